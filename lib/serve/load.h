/*
 * load.h - loads the records of a log (log/reader.h) into a worker's shard.
 *
 * Threads: the worker's lcore. Memory: the shard's.
 */
#ifndef SERVE_LOAD_H
#define SERVE_LOAD_H

#include "serve/serve.h"

/* The records of a log's block, on their way into one worker's shard. */
struct serve_load {
	struct view changes;
	const struct slot_set *cleared; /* slots whose items are to be removed first; NULL: none, or it is done */
	uint64_t clear_position;
	bool expiries_passed; /* items with an expiry have expired */
	bool is_serving;      /* the worker has clients, so it cannot wait for room as in store/load.h */
	bool lacks_base;      /* result: a protected key is missing, because its patch did not fit as it had to */
};

/*
 * Applies this worker's records, as a replica would. The store has the log's last flush already. Returns false if it
 * has only cleared a part of the slots, and must be called again.
 */
bool serve_load(struct serve *serve, const struct now *now, struct serve_load *load) MUST_USE ON_WORKER;

#endif
