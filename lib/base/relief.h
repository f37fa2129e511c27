/*
 * relief.h - chooses the connections to close when a worker runs short of blocks (connection memory).
 *
 * Purpose: the connections that have held the most memory for the longest time are closed before a new client is
 *   refused.
 * How: when less than an eighth of the blocks is free, connections are closed until a quarter is free. A connection's
 *   cost is the bytes that it holds times how long it has waited for its peer, which either does not read or has sent
 *   half a request.
 *   The caller makes two passes over its connections, 1.4 ms for 100 000: relief_count(), then relief_takes().
 *   Backpressure comes first: a connection that holds a large share of the free memory gets no more requests executed,
 *   so pipelines slow down instead.
 *   Rejected: closing the newest connection, which hits an arbitrary client; a fixed limit per connection, which many
 *   connections together exceed; a list by age, which every reply would have to enter and leave.
 * Threads: the owner of the blocks. Memory: the caller's.
 */
#ifndef BASE_RELIEF_H
#define BASE_RELIEF_H

#include "base/blocks.h"

enum {
	RELIEF_SCARCE = 8,       /* relief begins when less than 1/8 is free */
	RELIEF_ENOUGH = 4,       /* and ends when 1/4 is */
	RELIEF_OUTPUT_SHARE = 8, /* a connection's output may take 1/8 of the spare memory */
	RELIEF_INPUT_SHARE = 2,  /* and requests that it sends while its output waits, 1/2 */
	RELIEF_PAUSE_MS = 100,   /* after passes that freed too little, because the application holds the memory */
	RELIEF_CLASSES = 64,
	RELIEF_MODEST_SHARE = 64,
};

struct relief_cost {
	uint64_t bytes;
	uint32_t waited_ms;
};

struct relief {
	uint64_t wanted;                /* bytes still to be freed */
	uint64_t bytes[RELIEF_CLASSES]; /* held by connections, by log2 of their cost */
	uint32_t from;                  /* connections of this class and above are closed */
};

/* Free bytes beyond the point at which relief begins. */
static inline uint64_t
relief_spare(const struct blocks *blocks)
{
	uint64_t left = blocks->region_size - blocks->used, kept = blocks->region_size / RELIEF_SCARCE;

	return left > kept ? left - kept : 0;
}

static inline bool
relief_allows_output(const struct blocks *blocks, uint32_t held)
{
	return held <= relief_spare(blocks) / RELIEF_OUTPUT_SHARE;
}

static inline bool
relief_allows_input(const struct blocks *blocks, uint32_t held)
{
	return held < relief_spare(blocks) / RELIEF_INPUT_SHARE;
}

/*
 * Whether a connection may have `own` bytes of a budget, of which `left` stay free then. A large share must leave a
 * third as much, and `reserve` for the modest ones. So no connection gets all, nor do a hundred together.
 */
static inline bool
relief_allows_share(uint64_t own, uint64_t left, uint64_t reserve)
{
	return own <= left / RELIEF_MODEST_SHARE || left >= reserve + own / 3;
}

/* The same for a new block that the application keeps while its client pleases, and which relief does not see. */
static inline bool
relief_allows_keeping(const struct blocks *blocks, uint32_t len)
{
	const uint64_t left = blocks->region_size - blocks->used, size = blocks_rounded(len);

	return relief_allows_share(size, left > size ? left - size : 0, blocks->region_size / RELIEF_ENOUGH);
}

/* since_ms: the time since relief last ended with bytes still wanted. */
static inline bool
relief_is_due(const struct blocks *blocks, uint32_t since_ms)
{
	return blocks->region_size - blocks->used < blocks->region_size / RELIEF_SCARCE && since_ms >= RELIEF_PAUSE_MS;
}

void relief_begin(struct relief *relief, const struct blocks *blocks);
void relief_count(struct relief *relief, struct relief_cost cost);
/* Between the two passes. */
void relief_choose(struct relief *relief);
/* True: the caller must close this connection. */
bool relief_takes(struct relief *relief, struct relief_cost cost);

#endif
