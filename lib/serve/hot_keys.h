/*
 * hot_keys.h - a worker's part in exchanging hot keys with other owners (replication/hot.h).
 *
 * Purpose: the jobs HOT_LIST and HOT_MARK of proto/repl_job.h.
 * Threads: the worker's lcore, between its bursts. Memory: the core's, and the shard's.
 * Bounds: a list has about `out_want` bytes; `out_size` leaves room for one more entry.
 */
#ifndef SERVE_HOT_KEYS_H
#define SERVE_HOT_KEYS_H

#include "proto/repl_job.h"
#include "serve/serve.h"

void hot_keys_list(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;
/* `out` may be the memory of `changes`. */
void hot_keys_mark(struct serve *serve, const struct now *now, struct repl_job *job) ON_WORKER;

/* The keys that this worker has read as a replica and not listed yet, as in proto/peer/hot_key.h. */
struct hot_reads {
	uint32_t len;
	uint8_t bytes[32 << 10];
};

/* Call for each read that this worker answers as a replica, so that the key's leader does not evict it. */
void hot_keys_note_read(struct serve *serve, const struct item *item, uint16_t slot) ON_WORKER;

#endif
