/* Requests, grants and counts leases. lease.h explains the protocol. */
#include "cluster/lease.h"

#include <string.h>

#include "base/check.h"
#include "cluster/authority_state.h"
#include "cluster/cluster_state.h"

uint16_t
lease_position(const struct cluster *c, uint64_t id, uint64_t boot)
{
	const struct authority_table *table = &c->authority.committed;
	uint16_t position = table->copied ? ring_find_id(&table->ring, id) : RING_NOBODY;

	return position != RING_NOBODY && table->boots[position] == boot ? position : RING_NOBODY;
}

static uint16_t
own_position(const struct cluster *c)
{
	return lease_position(c, c->self->id, c->config.boot);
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

	memset(lease->granted_ns, 0, sizeof lease->granted_ns);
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
	return c->authority.committed.copied ? c->lease.next_ns : UINT64_MAX;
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

/* Extends the lease from the latest send time for which a majority of the voters has granted a request (rule 1). */
static void
count_grants(struct cluster *c)
{
	uint32_t needed = MUTATED(&c->config, LEASE_OF_ONE) ? 1 : authority_majority(&c->authority);
	uint64_t agreed_ns = 0;

	for (uint32_t i = 0; i < SYNC_VOTERS_MAX; i++) {
		uint32_t as_late = 0;

		for (uint32_t k = 0; k < SYNC_VOTERS_MAX; k++)
			as_late += c->lease.granted_ns[k] >= c->lease.granted_ns[i];
		if (as_late >= needed && c->lease.granted_ns[i] > agreed_ns)
			agreed_ns = c->lease.granted_ns[i];
	}
	CHECK(c->authority.committed.copied && needed >= 1 && needed <= SYNC_VOTERS_MAX);
	CHECK(agreed_ns <= c->now_ns || MUTATED(&c->config, WALL_CLOCK)); /* no lease is longer than lease_ns */
	count_expiry(c);
	if (agreed_ns && agreed_ns + c->config.lease_ns > c->lease.until_ns) {
		c->lease.until_ns = agreed_ns + c->config.lease_ns;
		c->lease.over = c->lease.over && c->now_ns >= c->lease.until_ns;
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
	const struct peer_lease lease = { .stamp = c->now_ns, .lease_us = (uint32_t)(c->config.lease_ns / NS_PER_US) };
	struct draft draft;

	CHECK(voter != c->self && self != RING_NOBODY && !c->config.witness);
	draft_open_member(&draft, c, voter);
	if (draft.packet) {
		peer_lease_compose(&draft.out, &lease, PEER_REPLY_WANTED);
		write_claims(c, self, &draft.out);
	}
	draft_send(&draft);
}

void
lease_tick(struct cluster *c)
{
	const struct authority_table *table = &c->authority.committed;
	uint16_t self = own_position(c);

	c->lease.over |= self == RING_NOBODY;
	if (!table->copied || c->now_ns < c->lease.next_ns)
		return;
	c->lease.next_ns = c->now_ns + c->config.lease_ns / 4;
	lease_times_update(c);
	if (self == RING_NOBODY || c->config.witness) /* a witness leads nothing, and so needs no lease */
		return;
	if (!reports_disk(table, self))
		sync_add(c->authority.config.sync->seen, self);
	for (uint16_t i = 0; i < table->ring.count; i++) {
		struct member *voter = authority_votes(table, i) && i != self ?
		    members_find(&c->members, table->ring.members[i].id) : NULL;

		if (i == self && may_grant(c)) {
			c->lease.granted_ns[voter_rank(table, i)] = c->now_ns;
			lease_note_expired(c, voter_rank(table, i), lease_expired_members(c));
		} else if (voter && voter->record.boot == table->boots[i]) {
			request_lease(c, self, voter);
		}
	}
	count_grants(c);
}

/* --- at a voter --------------------------------------------------------------------------------- */

/* Returns the sender's position, or RING_NOBODY unless it has our current table and that table lists its boot id. */
static uint16_t
sender_position(const struct arrival *arrival)
{
	const struct authority_table *table = &arrival->c->authority.committed;

	if (arrival->header.epoch != table->ring.epoch || arrival->header.epoch_digest != table->digest)
		return RING_NOBODY;
	return lease_position(arrival->c, arrival->header.sender, arrival->boot);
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
	if (lease.lease_us != c->config.lease_ns / NS_PER_US && !c->lease.times.may_differ)
		return;
	if (section->flags & PEER_REPLY_WANTED) {
		note_seen(c, position);
		grant_lease(arrival, lease);
	} else if (authority_votes(table, position) && lease.stamp <= c->now_ns) {
		uint64_t *granted_ns = &c->lease.granted_ns[voter_rank(table, position)];

		if (MUTATED(&c->config, LEASE_FROM_GRANT))
			*granted_ns = c->now_ns;
		if (lease.stamp > *granted_ns)
			*granted_ns = lease.stamp;
		lease_note_expired(c, voter_rank(table, position), lease.quiet);
		count_grants(c);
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

	if (position == RING_NOBODY)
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
	const struct authority_table *table = &c->authority.committed;
	uint16_t position = ring_find_id(&table->ring, c->self->id);

	return position != RING_NOBODY && table->boots[position] == c->config.boot;
}

bool
cluster_votes(const struct cluster *c)
{
	return cluster_is_named(c) &&
	    authority_votes(&c->authority.committed, ring_find_id(cluster_topology(c), c->self->id));
}
