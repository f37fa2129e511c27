/*
 * turn_store.h - the plaintext that a filter above a transport (tls/filter.h) keeps for a connection.
 *
 * Purpose: it is in the transport's blocks, so the transport applies its memory limits to it as to its own queues, and
 *   frees it as soon as the connection ends. Otherwise relief (relief.h) would go on closing other connections.
 *   The functions take a table by connection index, or NULL if there is no filter.
 * Threads: the owner lcore's. Memory: the filter has the table.
 */
#ifndef BASE_TURN_STORE_H
#define BASE_TURN_STORE_H

#include "base/intake.h"

struct turn_store {
	struct intake in;
	struct outq out;
};

static inline uint64_t
turn_store_held(const struct turn_store *stores, uint32_t index)
{
	return stores ? (uint64_t)stores[index].out.held + intake_held(&stores[index].in) : 0;
}

/* As outq_copy_out(). */
static inline bool
turn_store_copy_out(struct blocks *blocks, struct turn_store *stores, uint32_t index, bool is_overdue)
{
	return !stores || outq_copy_out(blocks, &stores[index].out, is_overdue);
}

static inline void
turn_store_clear(struct blocks *blocks, struct turn_store *stores, uint32_t index)
{
	if (!stores)
		return;
	intake_clear(blocks, &stores[index].in);
	outq_clear(blocks, &stores[index].out);
}

#endif
