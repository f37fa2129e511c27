#include "proto/walk.h"

#include "ring/leaders.h"

enum {
	MEMBER_SHIFT = WALK_POSITION_BITS + WALK_SHARD_BITS,
	EPOCH_SHIFT = MEMBER_SHIFT + WALK_MEMBER_BITS,
	LEADER_BITS = WALK_MEMBER_BITS - (WALK_PLACE_BITS - MEMBER_SHIFT), /* of the member, with one writer */
	SHARD_MASK = (1 << WALK_SHARD_BITS) - 1,
	MEMBER_MASK = (1 << WALK_MEMBER_BITS) - 1,
	LEADER_MASK = (1 << LEADER_BITS) - 1,
	EPOCH_MASK = (1 << WALK_EPOCH_BITS) - 1,
	SECONDS_MASK = 15,
};

_Static_assert(WORKER_MAX <= SHARD_MASK + 1 && RING_MEMBERS_MAX <= MEMBER_MASK + 1, "a cursor can name every shard");
_Static_assert(EPOCH_SHIFT + WALK_EPOCH_BITS <= 53, "a double holds a cursor exactly");
_Static_assert(MEMBER_SHIFT == 32 && sizeof(struct walk) == 8, "layout");

struct walk
walk_of_cursor(uint64_t cursor, bool has_one_writer)
{
	const uint64_t member = cursor >> MEMBER_SHIFT & MEMBER_MASK;

	return (struct walk){ .place = (has_one_writer ? member >> LEADER_BITS << MEMBER_SHIFT : 0) | (uint32_t)cursor,
		.member = member & (has_one_writer ? LEADER_MASK : MEMBER_MASK),
		.epoch = cursor >> EPOCH_SHIFT & EPOCH_MASK, .has_one_writer = has_one_writer, .started = cursor != 0 };
}

struct walk
walk_in_step(uint64_t cursor, const struct ring_snapshot *ring, uint16_t self)
{
	const struct walk walk = walk_of_cursor(cursor, true);
	const uint64_t epoch = ring->topology.epoch;
	const uint16_t member = ring->topology.members[self].index & LEADER_MASK;
	const bool is_valid =
	    walk.member == member && ((epoch - walk.epoch) & EPOCH_MASK) <= epoch - ring->leaders_epoch;

	return (struct walk){ .place = is_valid ? walk.place : 0, .member = member, .epoch = epoch & EPOCH_MASK,
		.has_one_writer = true, .started = true };
}

uint64_t
walk_cursor(const struct walk *walk)
{
	const uint64_t place = walk->place;
	const uint64_t member =
	    walk->has_one_writer ? place >> MEMBER_SHIFT << LEADER_BITS | (walk->member & LEADER_MASK) : walk->member;

	return (uint64_t)walk->epoch << EPOCH_SHIFT | member << MEMBER_SHIFT | (uint32_t)place;
}

static uint32_t
position_bits(const struct walk *walk)
{
	return walk->has_one_writer ? WALK_PLACE_BITS : WALK_POSITION_BITS;
}

static uint64_t
shard_of(const struct walk *walk)
{
	return (uint64_t)walk->place >> position_bits(walk);
}

uint64_t
walk_position(const struct walk *walk)
{
	return walk->place & ((1ull << position_bits(walk)) - 1);
}

void
walk_go_to(struct walk *walk, uint64_t position)
{
	walk->place = shard_of(walk) << position_bits(walk) | (position & ((1ull << position_bits(walk)) - 1));
}

static const struct ring_snapshot *
ring_of(const struct stream_facts *facts)
{
	return facts ? facts->ring : NULL;
}

/* Moves to the first leader from a node index on. False: there is none. */
static bool
go_to_leader(struct walk *walk, const struct ring_snapshot *ring, uint32_t index)
{
	uint16_t position = ring_leader_from(ring, index);

	if (position != RING_NOBODY)
		walk->member = ring->topology.members[position].index & MEMBER_MASK;
	return position != RING_NOBODY;
}

/* The cursor of one writer has only the low bits of its index. */
static void
complete_leader(struct walk *walk, const struct ring_snapshot *ring)
{
	struct walk at_leader = *walk;

	if (go_to_leader(&at_leader, ring, walk->member) && (at_leader.member & LEADER_MASK) == walk->member)
		*walk = at_leader;
}

void
walk_ask(struct walk *walk, const struct stream_facts *facts, enum walk_scope scope, struct request *request)
{
	const struct ring_snapshot *ring = ring_of(facts);
	uint16_t position;

	walk->has_one_writer = facts && facts->one_writer;
	request->slot = (uint16_t)shard_of(walk);
	request->handle = walk_position(walk);
	if (!ring)
		return;
	if (walk->has_one_writer)
		complete_leader(walk, ring);
	if (!walk->started) {
		walk->started = true;
		walk->epoch = ring->topology.epoch & EPOCH_MASK;
		if (scope == WALK_CLUSTER)
			go_to_leader(walk, ring, 0);
	}
	position = scope == WALK_CLUSTER ? ring_find_index(&ring->topology, walk->member) : facts->self;
	walk->lost = !ring_leaders_held_since(ring, walk->epoch, EPOCH_MASK) ||
	    (scope == WALK_CLUSTER && position == RING_NOBODY);
	if (walk->lost)
		request->op = OP_NONE;
	else if (position != facts->self)
		request->delta = ring->topology.members[position].id;
}

/* Whether the node has answered by a table with other leaders. */
static bool
is_of_other_leaders(const struct ring_snapshot *ring, const struct response *page)
{
	return ring && page->version != 0 && !ring_leaders_held_since(ring, page->version, UINT64_MAX);
}

static enum walk_step
wait_or_time_out(struct walk *walk, const struct now *now, enum walk_step step)
{
	uint8_t now_s = now->mono_ns / NS_PER_SEC & SECONDS_MASK;

	if (!walk->waiting)
		walk->waiting_since_s = now_s;
	walk->waiting = true;
	return ((now_s - walk->waiting_since_s) & SECONDS_MASK) > WALK_TIMEOUT_S ? WALK_TIMEOUT : step;
}

enum walk_step
walk_judge(struct walk *walk, const struct stream_facts *facts, const struct now *now,
    const struct response *response)
{
	const struct ring_snapshot *ring = ring_of(facts);
	uint8_t status = response->status;

	/* This comes first: a leader that has failed does not matter once others lead its slots. */
	if (ring && walk->started && (walk->lost || !ring_leaders_held_since(ring, walk->epoch, EPOCH_MASK))) {
		*walk = (struct walk){ .waiting = walk->waiting, .waiting_since_s = walk->waiting_since_s };
		return wait_or_time_out(walk, now, WALK_RESTARTED);
	}
	if (op_status_is_busy(status) || status == OP_STATUS_STALE_EPOCH)
		return wait_or_time_out(walk, now, WALK_AGAIN);
	if (status != OP_STATUS_OK && status != OP_STATUS_BAD_RANGE) /* a made-up position is an empty last page */
		return WALK_FAILED;
	if (is_of_other_leaders(ring, response))
		return wait_or_time_out(walk, now, WALK_AGAIN);
	walk->waiting = false;
	if (ring)
		walk->epoch = ring->topology.epoch & EPOCH_MASK;
	return WALK_PAGE;
}

bool
walk_advance(struct walk *walk, const struct stream_facts *facts, enum walk_scope scope,
    const struct response *response)
{
	const struct ring_snapshot *ring = ring_of(facts);

	walk_go_to(walk, response->number);
	if (walk_position(walk) != 0)
		return true;
	if (!walk->has_one_writer && shard_of(walk) + 1 < response->client_flags && shard_of(walk) < SHARD_MASK) {
		walk->place += 1 << WALK_POSITION_BITS;
		return true;
	}
	walk->place = 0;
	return ring && scope == WALK_CLUSTER && go_to_leader(walk, ring, walk->member + 1u);
}
