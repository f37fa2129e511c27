/* Decides when this node proposes the next table. */
#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/recovery.h"
#include "cluster/sync.h"

#define URGENT_SETTLE_NS (10 * NS_PER_MS) /* lets related failures, such as both ends of a link, be noticed together */

/* Returns how many live voters propose before this node, or -1 if this node does not propose. */
static int
rank_of(const struct authority *authority, const struct members *members)
{
	const struct authority_config *config = &authority->config;
	uint64_t epoch = authority->proposal.ring.epoch;
	int rank = 0;

	/* A witness is the only voter when it has replaced the last owner, which is dead. Nobody else could propose. */
	if (config->witness && (!authority->committed.copied || authority_voter_count(authority) > 1))
		return -1;
	if (authority_voter(authority, members, config->id, config->boot, epoch) == RING_NOBODY)
		return -1;
	for (uint16_t i = 0; i < members->count && members_at(members, i)->id < config->id; i++) {
		const struct member *member = members_at(members, i);

		rank += member->record.state == PEER_ALIVE &&
		    authority_voter(authority, members, member->id, member->record.boot, epoch) != RING_NOBODY;
	}
	return rank < 8 ? rank : 8;
}

static bool
is_founder(const struct authority *authority, const struct member *member)
{
	for (uint8_t i = 0; i < authority->config.founder_count; i++)
		if (peer_address_equal(&authority->config.founders[i], &member->record.address))
			return true;
	return false;
}

/*
 * Whether this node is on the majority side of any partition. It must see a majority of each of these groups:
 * - The known members. Dead ones count until their slots have moved.
 * - The founders, before the first table. Otherwise that table could be too small to decide a successor.
 * - The members that it monitors itself. A node that is cut off from a large cluster knows most members only through
 * gossip, which no longer arrives.
 */
bool
authority_sees_majority(const struct authority *authority, const struct members *members)
{
	uint32_t known = 0, seen = 0, founders = 0, watched = 1, heard = 1; /* this node itself hears and is heard */
	bool founding = authority->committed.ring.epoch == 0;

	for (uint16_t i = 0; i < members->count; i++) {
		const struct member *member = members_at(members, i);
		uint8_t state = member->record.state;
		bool here = state == PEER_ALIVE || state == PEER_LEAVING;

		founders += founding && here && is_founder(authority, member);
		seen += here;
		known += state >= PEER_ALIVE && state <= PEER_DEAD &&
		    (state != PEER_DEAD || ring_is_owner(&authority->committed.ring, member->id));
		watched += member->watched && state >= PEER_ALIVE;
		heard += member->watched && here;
	}
	if (founding && founders < authority_majority(authority))
		return false;
	return seen * 2 + (MUTATED(&authority->config, HALF_IS_MAJORITY) ? 1 : 0) > known && heard * 2 > watched;
}

/*
 * Whether to leave another proposer's Paxos round undisturbed. The proposer that we voted for gets a round's time.
 * Otherwise slow rounds would preempt each other forever. It gets that time again when an ACCEPT shows that it reached
 * a majority. Repeated PREPAREs extend nothing, because their sender may reach only this node.
 */
static bool
other_round_is_running(const struct authority *authority, const struct members *members, uint64_t now_ns)
{
	const struct member *proposer = members_find(members, authority->promised.proposer);

	return authority->voted_ns && now_ns < authority->voted_ns + authority_round_ns(authority) && proposer &&
	    proposer->record.state < PEER_SUSPECTED;
}

/* A node that has just started knows some members only from its disk. They are not absent before it has asked. */
static bool
is_uninformed(const struct authority *authority, const struct members *members, uint64_t now_ns)
{
	for (uint16_t i = 0; now_ns < authority->start_ns + authority->config.found_delay_ns && i < members->count; i++)
		if (members_at(members, i)->record.boot == PEER_BOOT_RESTORED)
			return true;
	return false;
}

/* Whether sync_build_table() has to complete the proposal. */
static bool
needs_sync_build(const struct authority *authority)
{
	return authority->proposal.copied || authority->committed.copied ||
	    (authority->config.sync && authority->config.sync->moves);
}

/*
 * Returns a hash of the wanted table, to detect changes. With replication the table is built only when this node is
 * about to propose it, so the hash of its inputs (sync->key) is used instead.
 */
static uint64_t
digest_wanted(struct authority *authority)
{
	struct authority_table *proposal = &authority->proposal;

	if (needs_sync_build(authority)) {
		proposal->digest = 0;
		return authority->config.sync->key;
	}
	authority_table_seal(proposal);
	return proposal->digest;
}

/*
 * Whether requests wait for the next table, so that the settle time must be short. When several nodes die at once, some
 * are suspected a moment before the others. While any silent node is not yet suspected, the proposal is delayed, so
 * that it does not rely on that node.
 */
static bool
is_urgent(const struct authority *authority, uint64_t now_ns)
{
	const struct sync *sync = authority->config.sync;

	return (authority->proposal.copied || authority->committed.copied) && sync->urgent &&
	    !MUTATED(&authority->config, SILENCE_SETTLES) &&
	    (!sync->unclear || now_ns >= authority->differs_ns + 2 * authority->config.silence_ns);
}

/*
 * Whether the wanted table has been stable for long enough, and it is this node's turn to propose it. The settle time
 * lets several changes share an epoch. The end of the last resync has no others to wait for.
 */
static bool
is_our_turn(const struct authority *authority, const struct members *members, uint64_t now_ns, bool urgent)
{
	bool complete = authority->committed.copied && authority->config.sync->completes;
	uint64_t settle_ns = urgent || complete ? URGENT_SETTLE_NS : authority->config.settle_ns;
	uint64_t turn_ns = (urgent ? 100 : 400) * NS_PER_MS;
	int rank;

	if (now_ns < authority->changed_ns + settle_ns && now_ns < authority->differs_ns + 4 * settle_ns)
		return false;
	if (authority_is_early(authority, members, now_ns) || other_round_is_running(authority, members, now_ns))
		return false;
	if (authority->saved != authority->changes || is_uninformed(authority, members, now_ns) ||
	    recovery_waits(authority, members))
		return false;
	rank = rank_of(authority, members);
	return rank >= 0 && now_ns >= authority->retry_ns && authority->alone_ns < now_ns && /* a majority is in view */
	    now_ns >= authority->differs_ns + settle_ns + (uint64_t)rank * turn_ns;
}

bool
authority_due(struct authority *authority, const struct members *members, uint64_t now_ns)
{
	struct authority_table *proposal = &authority->proposal;
	uint64_t digest;

	if (!authority_wanted(authority, members, now_ns, proposal)) {
		authority->wanted_digest = 0;
		authority->differs_ns = 0;
		return false;
	}
	proposal->ring.epoch = authority_next(authority, members);
	digest = digest_wanted(authority);
	if (authority->differs_ns == 0)
		authority->differs_ns = now_ns;
	if (authority->wanted_digest != digest) {
		authority->wanted_digest = digest;
		authority->changed_ns = now_ns;
	}
	if (!is_our_turn(authority, members, now_ns, is_urgent(authority, now_ns)))
		return false;
	return !needs_sync_build(authority) || sync_build_table(authority, members, proposal);
}
