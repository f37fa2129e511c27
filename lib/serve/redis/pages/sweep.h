/*
 * sweep.h - the leader of a slot deletes the pages that have lost their key (store/reap.h).
 *
 * Purpose: the deletes are ordinary writes, so replicas and the log follow them. A new leader goes on where the former
 *   one has stopped, because every owner knows its own suspects.
 * Threads: the worker's lcore, between requests. Memory: none.
 */
#ifndef SERVE_REDIS_PAGES_SWEEP_H
#define SERVE_REDIS_PAGES_SWEEP_H

#include "serve/state.h"

/* Whether this node may write in a slot without a request. */
bool sweep_may_write(const struct serve *serve, uint16_t slot);
/* Tells the shard in which slots it nominates large values (store/nominees.h). Call it for each new table. */
void sweep_see_slots(struct serve *serve);
/* Returns whether it has more to do at once. */
bool sweep_tick(struct serve *serve, const struct now *now) ON_WORKER;

#endif
