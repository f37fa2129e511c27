/*
 * pending.h - helpers for operations in flight, shared by the files that implement a lane.
 *
 * Threads: the handle's. Memory: the lane's.
 */
#ifndef CLIENT_PENDING_H
#define CLIENT_PENDING_H

#include "base/bytes.h"
#include "client/handle.h"

static inline struct pending *
pending_at(const struct lane *lane, uint64_t sequence)
{
	return &lane->pending[sequence & lane->mask];
}

/* Returns the operation in flight with this sequence number, or NULL if it has completed or never existed. */
static inline struct pending *
pending_live(const struct lane *lane, uint64_t sequence)
{
	struct pending *pending = pending_at(lane, sequence);

	if (sequence < lane->floor || sequence >= lane->next || pending->sequence != sequence)
		return NULL;
	return pending;
}

static inline uint8_t *
pending_wire(const struct lane *lane, const struct pending *pending)
{
	return lane->wires[pending->sequence & lane->mask];
}

/* Returns how many bytes of operations fit into one frame of this lane. */
static inline uint32_t
lane_wire_room(const struct lane *lane)
{
	return WIRE_MAX - handle_tag_len(lane->handle) - handle_envelope_len(lane->handle);
}

/* Returns the key's slot as encoded in the request, or at least SLOT_COUNT for an operation without a key. */
static inline uint32_t
pending_slot(const struct lane *lane, const struct pending *pending)
{
	return op_has_key((enum op)pending->op) ? load_le16(pending_wire(lane, pending) + 2) : SLOT_COUNT;
}

static inline bool
pending_perhaps_executed(const struct pending *pending)
{
	return pending->tries > 0 && !(pending->clean && pending->refused);
}

/* Whether the operation only reads, so that it may also be sent to another node. */
static inline bool
pending_reads(const struct pending *pending)
{
	return op_is_read((enum op)pending->op);
}

/* Calls between the files that implement a lane. */
void lane_send_probe(struct path *path, uint64_t now_ns);
void lane_probe(struct path *path, uint64_t now_ns);
bool lane_detour_open(struct lane *lane);
void lane_send_hedge(struct lane *lane, struct pending *pending);

/* Whether another lane may send an operation instead of this one. */
bool lane_may_move(const struct pending *pending);
/* Moves an operation to another lane. It gets a new sequence number, as if never sent, but keeps its deadline. */
void lane_move(struct lane *from, struct pending *pending, struct lane *to);

/* Completes an operation. Its entry is freed before the completion callback runs, which may queue more operations. */
void lane_settle(struct lane *lane, struct pending *pending, enum slipring_status status,
    const struct native_result *result, const struct completion *from);

#endif
