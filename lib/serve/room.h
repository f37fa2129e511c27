/*
 * room.h - delays writes until the memory that was evicted for them is free, which takes a grace period.
 *
 * Purpose: a full cache does not refuse a SET that only has to wait. Before a frame or pass runs, the worker checks
 *   that there is memory for all its writes. If not, the worker mails it to itself, a pass as an ask (ask.h) and a
 *   frame in a mail. It arrives again in the next round, as if another worker had sent it. Only its own connection
 *   waits for it.
 * Threads: the worker's lcore.
 * Bounds: a wait ends after ROOM_WAIT_MS. While the shard has something to free, the wait also lasts for
 *   ROOM_WAIT_PERIODS grace periods, which are long on an overloaded machine, and while shard_is_freeing(), but at most
 *   for ROOM_WAIT_MAX_MS. A write that still has no memory is then refused: slow readers or uploads hold the memory.
 *   Without a free mail, nothing waits.
 */
#ifndef SERVE_ROOM_H
#define SERVE_ROOM_H

#include "serve/state.h"

enum { ROOM_PLENTY = 4 << 20 };
enum { ROOM_WAIT_MS = 300, ROOM_WAIT_PERIODS = 32, ROOM_WAIT_MAX_MS = 3000 };

/*
 * Whether free memory is below what the writes of one burst's datagrams, or of a connection's unread input, may need.
 * If not, their sizes need not be added up.
 */
bool room_is_tight(const struct serve *serve);

/* Whether `bytes` are free beyond those reserved for this burst's writes. If not, starts to evict. */
bool room_has(struct serve *serve, const struct now *now, uint64_t bytes) ON_WORKER;

/*
 * Whether the writes among these requests must wait for memory, which is then being freed. Otherwise reserves their
 * memory until the burst has run.
 */
bool room_lacks(struct serve *serve, const struct now *now, struct request *requests, uint32_t count) ON_WORKER;

/* Whether a mail that found no memory may wait for another round. */
bool room_waits(const struct serve *serve, const struct now *now, struct mail *mail) ON_WORKER;

#endif
