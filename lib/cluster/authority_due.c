/* When this node proposes another table. */
#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"

#define URGENT_SETTLE_NS (10 * NS_PER_MS) /* two ends of a link, or several dead nodes, are noticed about together */

/* How many live voters come before this node in the order of proposing; -1: it proposes nothing, as a witness or without a vote. */
static int
rank_of(const struct authority *authority, const struct members *members)
{
	const struct authority_config *config = &authority->config;
	uint64_t epoch = authority->proposal.ring.epoch;
	int rank = 0;

	if (config->witness || authority_voter(authority, members, config->id, config->boot, epoch) == RING_NOBODY)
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
 * A majority of those we know is in view, the dead among them until others have their slots; of the founders, before there is a
 * table: it would be too small to go on from. And of those we watch ourselves: who is cut off from a large cluster knows most of
 * it by hearsay, and that ends.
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
 * Whom we voted for has AUTHORITY_ROUND_NS to itself, or rounds that last longer than the next proposer waits would end each other for
 * ever; and as much again when an ACCEPT shows that it reached a majority. Promises alone prolong nothing: who asks again and
 * again may reach nobody but us.
 */
static bool
other_round_is_running(const struct authority *authority, const struct members *members, uint64_t now_ns)
{
	const struct member *proposer = members_find(members, authority->promised.proposer);

	return authority->voted_ns && now_ns < authority->voted_ns + AUTHORITY_ROUND_NS && proposer &&
	    proposer->record.state < PEER_SUSPECTED;
}

/* Whether sync_build_table() completes what is proposed. */
static bool
needs_sync_build(const struct authority *authority)
{
	return authority->proposal.copied || authority->committed.copied || (authority->config.sync && authority->config.sync->moves);
}

/*
 * What is wanted, as one number, so that a change of it is noticed. With copies the table itself is drawn up only when this node is to propose
 * it: sync->key stands for it.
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
 * Requests wait for the next table: there is little time to let things settle. But when several died at once, some of them are known to be silent a moment
 * earlier than others, and must not be taken for those who can go on.
 */
static bool
is_urgent(const struct authority *authority, uint64_t now_ns)
{
	const struct sync *sync = authority->config.sync;

	return (authority->proposal.copied || authority->committed.copied) && sync->urgent && !MUTATED(&authority->config, SILENCE_SETTLES) &&
	    (!sync->unclear || now_ns >= authority->differs_ns + 2 * authority->config.silence_ns);
}

/* Whether it has been this node's turn for long enough, if nothing is wanted but what is wanted now. */
static bool
is_our_turn(const struct authority *authority, const struct members *members, uint64_t now_ns, bool urgent)
{
	uint64_t settle_ns = urgent ? URGENT_SETTLE_NS : authority->config.settle_ns, turn_ns = (urgent ? 100 : 400) * NS_PER_MS;
	int rank;

	if (now_ns < authority->changed_ns + settle_ns && now_ns < authority->differs_ns + 4 * settle_ns)
		return false;
	if (authority_is_early(authority, members, now_ns) || other_round_is_running(authority, members, now_ns))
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
