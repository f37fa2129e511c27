/*
 * slot_state.h - what a node's disk has of a slot: its grade and its position. The log and reports share the encoding.
 *
 * Purpose: when no running node has a slot any more, the cluster compares these to choose one disk (cluster/dormant.h).
 * Positions: a leader numbers the writes of each worker for as long as its process runs, and a slot has one worker. So
 *   positions of the same leader are ordered by number. Leaders follow each other, so other positions are ordered by
 *   epoch: any epoch in which that leader led the slot will do.
 * Exact positions: two logs with the same exact position have the same writes and flushes of the slot. A flush, a
 *   takeover or a resync makes a position inexact, and the leader's next baseline exact again (replication/baseline.c).
 *   The low byte of `leader` is odd if it is inexact, and else names that baseline.
 * Format, little-endian, one entry after the other:
 *    0 u16 slot; with bit 15 set the entry ends here, and has the state of the entry before it
 *    2 u8 grade   3 u32 leader   7 u64 epoch   15 u64 number
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef PROTO_SLOT_STATE_H
#define PROTO_SLOT_STATE_H

#include "base/bytes.h"
#include "base/limits.h"

enum { SLOT_STATE_LEN = 23, SLOT_STATES_LEN_MAX = SLOT_COUNT * SLOT_STATE_LEN };

enum { SLOT_INEXACT = 1, SLOT_BASELINE_BITS = 0xff };

enum slot_grade {
	SLOT_UNUSABLE = 0, /* no items, or only part of them. A position is that of a former state (log/slots.h) */
	SLOT_PREFIX,       /* a state that the slot has had; the last acknowledged writes may be missing */
	SLOT_COMPLETE,     /* every write that the node acknowledged */
};

struct slot_position {
	uint64_t epoch, number;
	uint32_t leader; /* slot_leader_of() its process; 0: the slot was not written since it began empty */
};

struct slot_state {
	struct slot_position position;
	uint8_t grade; /* enum slot_grade */
};

static inline uint32_t
slot_leader_of(uint64_t boot)
{
	return (uint32_t)(boot >> 32 ^ boot) | SLOT_INEXACT;
}

static inline uint32_t
slot_leader_exact(uint64_t boot, uint8_t generation)
{
	return (slot_leader_of(boot) & ~(uint32_t)SLOT_BASELINE_BITS) | (uint8_t)(generation << 1);
}

static inline bool
slot_position_is_exact(const struct slot_position *position)
{
	return position->leader != 0 && !(position->leader & SLOT_INEXACT);
}

static inline bool
slot_position_has_leader_of(const struct slot_position *a, const struct slot_position *b)
{
	return (a->leader ^ b->leader) <= SLOT_BASELINE_BITS;
}

static inline bool
slot_position_is_same(const struct slot_position *a, const struct slot_position *b)
{
	return a->leader == b->leader && a->epoch == b->epoch && a->number == b->number;
}

static inline bool
slot_position_is_later(const struct slot_position *a, const struct slot_position *b)
{
	return slot_position_has_leader_of(a, b) ? a->number > b->number : a->epoch > b->epoch;
}

/* `previous` is the state of the entry before this one, or NULL. */
void slot_state_compose(struct writer *out, uint16_t slot, const struct slot_state *state,
    const struct slot_state *previous);
/* *state must still be that of the entry before, or zero. Returns false at the end, or if in->failed. */
bool slot_state_next(struct reader *in, uint16_t *slot, struct slot_state *state);

#endif
