/*
 * direct.h - the short way for an everyday command: one handler on one collection, mostly without a write set.
 *
 * Purpose: such a command replaces or removes at most one item that others can see, which is atomic by itself. It has
 *   the same handler as in an attempt (attempt.h), and so the same reply.
 * How: direct_prepare() runs the handler in the workspace. The caller then finds room for the reply, and calls
 *   direct_commit(). Either gives up at anything unusual: an error, a new encoding, much work, little memory, keyspace
 *   events, a flush that has come between. direct_undo() then leaves nothing changed, and an attempt runs the command.
 * Pages change in place if the shard allows that (store/page_items.h). Only those that need new items take a write set.
 * Threads: the owner. Memory: the attempt's.
 */
#ifndef SERVE_REDIS_RUN_DIRECT_H
#define SERVE_REDIS_RUN_DIRECT_H

#include "base/prefetch.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/call.h"

/* With more, reading and writing the value would probably exceed WORK_LIGHT. */
enum { FOUND_LEN_MAX = WORK_LIGHT / 2 };

struct direct {
	struct item *found;           /* NULL: the key is missing */
	bool has_pages;               /* `found` is a head */
	const struct opened *changed; /* NULL: the key stays as it is */
	struct call call;
};

/* Runs the attempt's single command within WORK_LIGHT, and writes its reply. Returns false if it gives up. */
bool direct_prepare(struct attempt *attempt, struct direct *direct) ON_WORKER;
/* Publishes or stages the result, and counts it. Returns false if it gives up. */
bool direct_commit(struct attempt *attempt, const struct direct *direct) ON_WORKER;

/* A binary search would wait for one cache miss after the other. The burst has asked for the first lines. */
static inline void
direct_prefetch(struct view value)
{
	enum { PREFETCHED_LEN_MAX = 2048 };

	for (uint32_t at = 448; at < value.len && at < PREFETCHED_LEN_MAX; at += 64)
		prefetch_read(value.data + at);
}

static inline void
direct_undo(struct attempt *attempt)
{
	pages_undo(&attempt->storage.undo);
}

#endif
