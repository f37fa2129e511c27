/* Requests, grants and counts leases. lease.h explains the protocol. */
#include "cluster/lease.h"

#include <string.h>

#include "base/check.h"
#include "cluster/authority_state.h"
#include "cluster/cluster_state.h"

static uint16_t
named_position(const struct cluster *c, uint64_t id, uint64_t boot)
{
	const struct authority_table *table = &c->authority.committed;
	uint16_t position = ring_find_id(&table->ring, id);

	return position != RING_NOBODY && table->boots[position] == boot ? position : RING_NOBODY;
}

uint16_t
lease_position(const struct cluster *c, uint64_t id, uint64_t boot)
{
	return c->authority.committed.copied ? named_position(c, id, boot) : RING_NOBODY;
}

/* Whether this node takes part in leases under the current table. It does so before they are needed. */
static bool
has_leases(const struct cluster *c)
{
	return c->authority.committed.copied ||
	    (c->sync && c->config.feature_level >= FEATURE_RELEASE_0_5 && cluster_topology(c)->epoch != 0);
}

static uint16_t
own_position(const struct cluster *c)
{
	return has_leases(c) ? named_position(c, c->self->id, c->config.boot) : RING_NOBODY;
}

/* Such a member has seen a table only when its disk has (dormant.h). */
static bool
reports_disk(const struct authority_table *table, uint16_t position)
{
	return table->has_disks && table->disks[position] != 0;
}

/* Returns the index of a voter among the table's voters. */
static uint32_t
voter_rank(const struct authority_table *table, uint16_t position)
{
	uint32_t rank = 0;

	for (uint16_t i = 0; i < position; i++)
		rank += authority_votes(table, i);
	CHECK(authority_votes(table, position) && rank < SYNC_VOTERS_MAX); /* tables with more voters are refused */
	return rank;
}

/* Whether this node may grant leases: it is a voter, and has not voted for a newer table (rule 2). */
static bool
may_grant(const struct cluster *c)
{
	const struct authority_table *table = &c->authority.committed;
	uint16_t self = own_position(c);

	return self != RING_NOBODY && authority_votes(table, self) && c->authority.known <= table->ring.epoch &&
	    !c->authority.is_disputed;
}

/* Hashes the boot ids of the table's voters. */
static uint64_t
voters_digest(const struct authority_table *table)
{
	uint64_t digest = 1;

	for (uint16_t i = 0; i < table->ring.count; i++)
		if (authority_votes(table, i))
			digest = (digest ^ table->boots[i]) * 0xbf58476d1ce4e5b9ull;
	return digest;
}

void
lease_begin(struct cluster *c)
{
	struct lease *lease = &c->lease;
	uint64_t voters = voters_digest(&c->authority.committed);

	if (!has_leases(c))
		return;
	memset(lease->rounds, 0, sizeof lease->rounds);
	lease->asked = 0;
	/* A new leader waits only for a lease of the present length. */
	lease->until_ns = now_earlier(lease->until_ns, c->now_ns + lease_length_ns(c));
	memset(lease->expired_by, 0, sizeof lease->expired_by);
	memset(lease->reported, 0, sizeof lease->reported);
	lease->reported_ns = 0;
	lease->next_ns = lease->begun_ns = c->now_ns;
	if (voters != lease->voters_digest)
		lease->voters_ns = c->now_ns;
	lease->voters_digest = voters;
	lease_times_update(c);
}

uint64_t
lease_deadline(const struct cluster *c)
{
	return has_leases(c) ? c->lease.next_ns : UINT64_MAX;
}

/* Counts a lease that expired before it was renewed. */
static void
count_expiry(struct cluster *c)
{
	if (c->lease.over || c->lease.until_ns == 0 || c->now_ns < c->lease.until_ns)
		return;
	c->lease.over = true;
	c->lease.expired++;
}

static uint32_t
count_needed_grants(const struct cluster *c)
{
	const struct authority *authority = &c->authority;

	if (MUTATED(&c->config, LEASE_OF_ONE))
		return 1;
	if (authority->committed.copied && authority->committed.ring.replication > 1)
		return authority_majority(authority);
	return authority_veto_count(authority);
}

/* Extends the lease from the latest send time for which enough voters have granted a request (rule 1). */
static void
count_grant(struct cluster *c, uint16_t voter, uint64_t stamp_ns)
{
	const uint32_t needed = count_needed_grants(c);
	struct lease *lease = &c->lease;

	CHECK(needed >= 1 && (stamp_ns <= c->now_ns || MUTATED(&c->config, WALL_CLOCK)));
	count_expiry(c);
	for (struct lease_round *round = lease->rounds; round < lease->rounds + LEASE_ROUNDS; round++) {
		const uint64_t from_ns = MUTATED(&c->config, LEASE_FROM_GRANT) ? c->now_ns : round->stamp_ns;

		if (round->stamp_ns == 0 || round->stamp_ns > stamp_ns || sync_has(round->granted, voter))
			continue;
		sync_add(round->granted, voter);
		if (++round->count < needed || from_ns + lease_length_ns(c) <= lease->until_ns)
			continue;
		c->authority.leased_ns = lease->until_ns = from_ns + lease_length_ns(c);
		lease->over = lease->over && c->now_ns >= lease->until_ns;
	}
}

/* --- requests ------------------------------------------------------------------------------------- */

static void
write_claims(const struct cluster *c, uint16_t self, struct writer *out)
{
	const uint32_t *claims;
	uint32_t count = claims_of(&c->authority.config.sync->claims, self, &claims);
	uint8_t *section;

	if (count == 0 || writer_left(out) < PEER_SECTION_LEN + 2 * count)
		return;
	section = peer_section_begin(out, PEER_CLAIMS, 0);
	for (uint32_t i = 0; i < count; i++)
		writer_le16(out, (uint16_t)claims[i]);
	peer_section_end(out, section);
}

static void
request_lease(struct cluster *c, uint16_t self, struct member *voter)
{
	const struct peer_lease lease = { .stamp = c->lease.rounds[0].stamp_ns,
		.lease_us = (uint32_t)(lease_length_ns(c) / NS_PER_US) };
	struct draft draft;

	CHECK(voter != c->self && self != RING_NOBODY && !c->config.witness);
	draft_open_member(&draft, c, voter);
	if (draft.packet) {
		peer_lease_compose(&draft.out, &lease, PEER_REPLY_WANTED);
		write_claims(c, self, &draft.out);
	}
	draft_send(&draft);
}

static void
begin_round(struct cluster *c, uint16_t self)
{
	const struct authority_table *table = &c->authority.committed;
	struct lease_round *rounds = c->lease.rounds;

	memmove(rounds + 1, rounds, (LEASE_ROUNDS - 1) * sizeof *rounds);
	rounds[0] = (struct lease_round){ .stamp_ns = c->now_ns };
	count_expiry(c);
	if (!may_grant(c))
		return;
	count_grant(c, self, c->now_ns);
	if (table->copied)
		lease_note_expired(c, voter_rank(table, self), lease_expired_members(c));
}

void
lease_tick(struct cluster *c)
{
	const struct authority_table *table = &c->authority.committed;
	struct lease *lease = &c->lease;
	uint16_t self = own_position(c);

	lease->over |= self == RING_NOBODY;
	if (!has_leases(c) || c->now_ns < lease->next_ns)
		return;
	lease->next_ns = c->now_ns + (table->copied ? c->config.lease_ns : CLUSTER_LEASE_MAX_NS) / LEASE_ROUNDS;
	lease_times_update(c);
	if (self == RING_NOBODY || c->config.witness) /* a witness leads nothing, and so needs no lease */
		return;
	if (!reports_disk(table, self))
		sync_add(c->authority.config.sync->seen, self);
	if (lease->asked == 0)
		begin_round(c, self);
	for (uint32_t left = LEASE_ASKED_MAX; left > 0 && lease->asked < table->ring.count; lease->asked++) {
		const uint16_t i = lease->asked;
		struct member *voter = authority_votes(table, i) && i != self ?
		    members_find(&c->members, table->ring.members[i].id) : NULL;

		if (voter && voter->record.boot == table->boots[i]) {
			request_lease(c, self, voter);
			left--;
		}
	}
	if (lease->asked == table->ring.count)
		lease->asked = 0;
}

/* --- at a voter --------------------------------------------------------------------------------- */

/* Returns the sender's position, or RING_NOBODY unless it has our current table and that table lists its boot id. */
static uint16_t
sender_position(const struct arrival *arrival)
{
	const struct authority_table *table = &arrival->c->authority.committed;

	if (arrival->header.epoch != table->ring.epoch || arrival->header.epoch_digest != table->digest)
		return RING_NOBODY;
	return has_leases(arrival->c) ? named_position(arrival->c, arrival->header.sender, arrival->boot) : RING_NOBODY;
}

static void
note_seen(struct cluster *c, uint16_t position)
{
	struct sync *sync = c->authority.config.sync;

	if (reports_disk(&c->authority.committed, position) && !MUTATED(&c->config, SEEN_BEFORE_CLEARED))
		return;
	if (sync->has_empty_slots && !(sync->seen[position / 64] >> position % 64 & 1))
		authority_hurry(&c->authority, c->now_ns);
	sync->seen[position / 64] |= 1ull << position % 64;
}

static void
grant_lease(struct arrival *arrival, struct peer_lease lease)
{
	struct cluster *c = arrival->c;
	uint64_t lease_ns = MUTATED(&c->config, GRANT_ENDS_LIKE_OWN) ? c->config.lease_ns : lease.lease_us * NS_PER_US;
	uint64_t end_ns = c->now_ns + lease_outlast_ns(c, lease_ns);

	if (!may_grant(c))
		return;
	CHECK(sender_position(arrival) != RING_NOBODY); /* rule 2; lease_section() has dropped other requests */
	CHECK(end_ns - c->now_ns >= lease_ns || MUTATED(&c->config, LEASES_END_AT_ONCE));
	if (end_ns > arrival->member->leased_ns)
		arrival->member->leased_ns = end_ns;
	if (c->authority.committed.copied)
		lease.quiet = lease_expired_members(c);
	peer_lease_compose(&arrival->answer.out, &lease, 0);
}

void
lease_section(struct arrival *arrival, const struct peer_section *section)
{
	struct cluster *c = arrival->c;
	const struct authority_table *table = &c->authority.committed;
	uint16_t position = sender_position(arrival);
	struct peer_lease lease;

	if (!peer_lease_parse(section->body, &lease)) {
		c->counters.malformed++;
		return;
	}
	if (position == RING_NOBODY)
		return; /* one node lacks the newest table */
	if (section->flags & PEER_REPLY_WANTED) {
		note_seen(c, position);
		grant_lease(arrival, lease);
	} else if (authority_votes(table, position) && lease.stamp <= c->now_ns) {
		count_grant(c, position, lease.stamp);
		if (table->copied)
			lease_note_expired(c, voter_rank(table, position), lease.quiet);
	}
}

static bool
is_claim_valid(uint16_t claim, uint16_t sender)
{
	unsigned kind = claim & 15;

	return kind != CLAIM_NONE && (kind <= CLAIM_WITHDRAWN || (claim >> 4 == sender && !(kind & CLAIM_RESYNCED)));
}

void
lease_claims(struct arrival *arrival, struct view body)
{
	struct cluster *c = arrival->c;
	uint16_t position = sender_position(arrival), list[CLAIMS_OF_ONE_MAX];
	struct reader in = reader_of(body.data, body.len);
	uint32_t count = 0;

	if (position == RING_NOBODY || !c->authority.committed.copied)
		return;
	while (reader_left(&in) >= 2 && count < CLAIMS_OF_ONE_MAX) {
		uint16_t claim = reader_le16(&in);

		if ((count > 0 && claim >> 4 <= list[count - 1] >> 4) ||
		    claim >> 4 >= c->authority.committed.ring.count || !is_claim_valid(claim, position)) {
			c->counters.malformed++;
			return;
		}
		list[count++] = claim;
	}
	if (claims_set(&c->authority.config.sync->claims, position, list, count))
		authority_hurry(&c->authority, c->now_ns);
}

/* --- for the caller ------------------------------------------------------------------------------- */

const struct ring_in_sync *
cluster_marks(const struct cluster *c)
{
	return c->authority.committed.copied ? c->authority.committed.marks : NULL;
}

uint64_t
cluster_lease_ns(const struct cluster *c)
{
	return c->lease.until_ns;
}

bool
cluster_is_named(const struct cluster *c)
{
	return named_position(c, c->self->id, c->config.boot) != RING_NOBODY;
}

bool
cluster_needs_lease(const struct cluster *c)
{
	if (c->authority.committed.copied)
		return true;
	return has_leases(c) && !c->config.serves_cut_off && cluster_known_feature_level(c) >= FEATURE_RELEASE_0_5 &&
	    !MUTATED(&c->config, ONE_COPY_UNLEASED);
}

bool
cluster_votes(const struct cluster *c)
{
	return cluster_is_named(c) &&
	    authority_votes(&c->authority.committed, ring_find_id(cluster_topology(c), c->self->id));
}
