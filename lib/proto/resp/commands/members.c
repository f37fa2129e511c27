#include "proto/resp/commands/members.h"

#include "ring/mapping.h"

/* A witness is a member that owns nothing and has no port. */
static bool
may_have_clients(const struct stream_facts *facts, uint16_t position)
{
	const uint8_t state = facts->ring->topology.members[position].state;

	if (position == facts->self || state == RING_DEAD || state == RING_LEFT)
		return false;
	return ring_state_owns(state) || facts->nodes[position].port != 0 || facts->nodes[position].tls_port != 0;
}

/* Whether the table goes on without a silent owner. If it were asked, no count would succeed after a failover. */
static bool
is_left_behind(const struct stream_facts *facts, uint16_t position)
{
	const struct ring_table *table = &facts->ring->table;
	const unsigned rank = ring_rank(table, 0, position);

	return mapping_has_one_slot() && facts->nodes[position].presence == PRESENCE_SUSPECTED && table->copied &&
	    rank < RING_OWNERS_MAX && !ring_is_synced(table, 0, rank);
}

/* Members are sorted by their ids, and `cursor` is the last one that was asked. */
bool
resp_ask_members(struct resp_parse *p, enum op op)
{
	const struct stream_facts *facts = p->pass->facts;
	struct resp_memory *memory = p->state->memory;

	for (uint16_t position = 0; facts->ring && position < facts->ring->topology.count; position++) {
		const uint64_t id = facts->ring->topology.members[position].id;

		if (id <= memory->cursor || !may_have_clients(facts, position) ||
		    (op == OP_SUBSCRIBERS && is_left_behind(facts, position)))
			continue;
		if (p->pass->count == FRAME_OPS_MAX)
			return false;
		resp_request(p, op)->delta = memory->cursor = id;
	}
	return true;
}

/* A dead node has nothing to count, and neither has an older one, which does not know the operation. */
static bool
is_answer(uint8_t status)
{
	return status == OP_STATUS_OK || status == OP_STATUS_OWNER_DEAD || status == OP_STATUS_BAD_REQUEST ||
	    status == OP_STATUS_UNKNOWN_OP;
}

void
resp_add_members(struct resp_memory *memory, const struct resp_run *run)
{
	for (uint32_t i = 1; i < run->count; i++) {
		memory->failed |= !is_answer(run->responses[i].status);
		memory->sum += run->responses[i].status == OP_STATUS_OK ? run->responses[i].number : 0;
	}
}
