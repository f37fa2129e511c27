/*
 * purge.h - the leader of a slot removes the fields of hashes that have expired (collection/field_expiry.h).
 *
 * Purpose: the removals are ordinary writes, so replicas, the log and tracking clients follow them. They come in front
 *   of a burst's requests, whose answers then wait for their commit. So a field that a client has missed does not
 *   return with a leader whose clock is behind, unless the purge has fallen behind.
 * Bounds: a round removes a few fields, and as many more as have got dates lately, so that it keeps up with writers.
 * Threads: the worker's lcore. Memory: the workspace of its attempt.
 */
#ifndef SERVE_REDIS_PAGES_PURGE_H
#define SERVE_REDIS_PAGES_PURGE_H

#include "serve/state.h"

static inline bool
purge_is_due(const struct serve *serve, const struct now *now)
{
	return serve->calendar->first_ms <= now_date(now);
}

void purge_run(struct serve *serve, const struct now *now) ON_WORKER;

#endif
