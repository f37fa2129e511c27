#include "cluster/handover.h"

#include "cluster/cluster_state.h"
#include "cluster/succession.h"

#define REPEAT_NS (50 * NS_PER_MS)
#define VALID_NS (10 * REPEAT_NS)

/* Returns 0 if nobody leads. */
static uint64_t
leader_id(struct cluster *c)
{
	sync_owners(&c->authority);
	const uint16_t leader = sync_leader(&c->sync->before, 0);

	return leader != RING_NOBODY ? cluster_topology(c)->members[leader].id : 0;
}

/* The owners that are in sync and run, apart from the leader. With an id, only that member counts. */
static unsigned
find_replicas(const struct cluster *c, uint64_t id)
{
	const struct ring_table *table = &c->sync->before;
	unsigned replicas = table->synced[0] & ~ring_leader_bit(table, 0);

	for (unsigned n = 0; n < ring_places(table, 0); n++) {
		const uint16_t position = ring_owner(table, 0, n);
		const struct member *member = members_find(&c->members, cluster_topology(c)->members[position].id);

		if (!member || member->record.state != PEER_ALIVE || (id != 0 && member->id != id) ||
		    member->record.boot != c->authority.committed.boots[position])
			replicas &= ~(1u << n);
	}
	return replicas;
}

void
handover_order(struct cluster *c, uint64_t heir)
{
	if (!cluster_marks(c) || !succession_applies(&c->authority))
		return;
	const uint64_t leader = leader_id(c);
	const uint16_t position = succession_choose(&c->authority, &c->members, find_replicas(c, heir));

	if (position != RING_NOBODY)
		c->handover = (struct handover){ .leader = leader, .heir = cluster_topology(c)->members[position].id,
			.end_ns = c->now_ns + HANDOVER_NS };
}

static void
note_heir(struct cluster *c, uint64_t heir)
{
	if (c->sync->heir != heir)
		authority_hurry(&c->authority, c->now_ns);
	c->sync->heir = heir;
	c->sync->heir_end_ns = c->now_ns + VALID_NS;
}

void
handover_tick(struct cluster *c)
{
	struct handover *order = &c->handover;
	uint8_t body[8];

	if (!c->sync)
		return;
	if (c->now_ns >= c->sync->heir_end_ns)
		c->sync->heir = 0;
	if (order->heir != 0 && (c->now_ns >= order->end_ns || leader_id(c) != order->leader))
		order->heir = 0;
	if (order->heir == 0 || c->now_ns < order->next_ns)
		return;
	order->next_ns = c->now_ns + REPEAT_NS;
	note_heir(c, order->heir);
	store_le64(body, order->heir);
	draft_tell_all(c, PEER_HANDOVER, view_of(body, sizeof body));
}

void
handover_receive(const struct arrival *arrival, struct view body)
{
	struct cluster *c = arrival->c;
	struct reader in = reader_of(body.data, body.len);
	const uint64_t heir = reader_le64(&in);

	if (in.failed)
		c->counters.malformed++;
	else if (cluster_marks(c) && arrival->header.epoch_digest == c->authority.committed.digest)
		note_heir(c, heir);
}
