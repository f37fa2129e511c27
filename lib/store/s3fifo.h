/*
 * s3fifo.h - eviction order of one shard: S3-FIFO, weighted by bytes.
 *
 * Intuition: most keys are used once. New keys pass through a small queue (10 %
 *   of the bytes) and leave soon unless they were read there; what was
 *   goes to the main queue, where every read buys another round. Who leaves
 *   the small queue is remembered as a fingerprint (ghost.h) and starts in the
 *   main queue if it comes back soon. A read changes nothing but a 2-bit
 *   counter in the item, and that only below 3.
 * Source: Yang et al., "FIFO queues are all you need for cache eviction"
 *   (SOSP 2023), algorithm 1, but with promotion at the first read. With two, a key
 *   that is read once in the small queue has to miss again before it may stay.
 * How: a queue entry is one word: the generation, and the low 28 bits of
 *   the position. Its other bits are the entry's lane (chain.h). An item that is
 *   removed leaves its entry behind; such stale entries are skipped when their
 *   turn comes, and swept when they grow many (s3fifo_sweep_due). An item
 *   that is replaced keeps its position and so its place. Doubly linked lists
 *   would need no sweep, but 8 bytes a position instead of 4 an item.
 * Threads: one owner. Memory: taken at init. Pure: the caller resolves entries.
 * Invariants: 1. small_bytes + main_bytes is the sum over live items.
 *   2. entries >= live items.
 * Bounds: a stale entry whose position and generation (4 bits) came to a new
 *   item gives that item a second, earlier turn; nothing else.
 */
#ifndef STORE_S3FIFO_H
#define STORE_S3FIFO_H

#include "store/chain.h"
#include "store/ghost.h"

enum {
	S3FIFO_FREQ_MAX = 3,
	S3FIFO_PROMOTE_FREQ = 1,
	S3FIFO_MARK_MAIN = 0x80, /* in item.mark: in the main queue; low 4 bits: generation */
};

struct s3fifo {
	struct chain small, main; /* records: generation | position */
	struct chain_pool pool;
	struct ghost ghost;
	uint64_t small_bytes, main_bytes;
	uint64_t items;
	uint64_t positions;
	uint8_t generation; /* of the last insertion */
};

/* A queue's entry, resolved by the caller to an item or found stale. */
struct s3fifo_entry {
	uint64_t position;
	uint8_t mark; /* what item.mark must be for the entry to be that item's */
};

/* All positions are below `end`, and the table has at most `positions` of them at a time. */
enum status s3fifo_init(struct s3fifo *queue, uint64_t end, uint64_t positions, uint32_t items_limit,
    uint64_t bytes_limit, struct error *error) MUST_USE;
/* Follows the size of a growing table, up to the numbers that s3fifo_init() was given. */
void s3fifo_fit(struct s3fifo *queue, uint64_t positions, uint32_t items_limit);
void s3fifo_deinit(struct s3fifo *queue);
/* Bytes it takes now: ghost, and chunks that were ever used. */
uint64_t s3fifo_bytes(const struct s3fifo *queue);

/* A new item; returns its mark. There must be fewer than `positions` entries (s3fifo_sweep_due). */
uint8_t s3fifo_insert(struct s3fifo *queue, uint64_t position, uint64_t digest, uint64_t bytes);
/* The same for an item that is known to be popular: it starts in the main queue. */
uint8_t s3fifo_insert_main(struct s3fifo *queue, uint64_t position, uint64_t bytes);
/* An item left the table. */
void s3fifo_remove(struct s3fifo *queue, uint8_t mark, uint64_t bytes);
/* An item was replaced in its place. */
void s3fifo_resize(struct s3fifo *queue, uint8_t mark, uint64_t old_bytes, uint64_t new_bytes);

/* The entry whose turn it is; false when there is none. It stays in its queue until s3fifo_drop(). */
bool s3fifo_next(struct s3fifo *queue, struct s3fifo_entry *entry);
/* The first entry of one queue, which stays there until s3fifo_drop(); false when there is none. */
bool s3fifo_peek(struct s3fifo *queue, bool in_main, struct s3fifo_entry *entry);
void s3fifo_drop(struct s3fifo *queue, bool in_main);
/*
 * Decides over the live item of an entry from s3fifo_next. True: evict it (the
 * caller then removes it). False: it stays, in the main queue, with *mark and *freq.
 */
bool s3fifo_judge(struct s3fifo *queue, const struct s3fifo_entry *entry, uint64_t digest,
    uint64_t bytes, uint8_t *mark, uint8_t *freq);

/* Are there so many stale entries that sweeping pays? */
bool s3fifo_sweep_due(const struct s3fifo *queue);
/*
 * Takes the next few entries out of a queue, and returns how many; 0 once a round, at its end. The caller returns the
 * live ones in their order, with the positions that they have now.
 */
uint32_t s3fifo_sweep_take(struct s3fifo *queue, bool in_main, struct s3fifo_entry entries[CHAIN_CHUNK_WORDS]);
void s3fifo_sweep_keep(struct s3fifo *queue, const struct s3fifo_entry *entry);

#endif
