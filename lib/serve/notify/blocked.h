/*
 * blocked.h - gives turns to the connections that are in a blocking command (pubsub/waiters.h), and announces keys.
 *
 * How: a waiter's connection is paused while it sleeps. It is closed as soon as its client's FIN is there, and before
 *   any further try. A poll of keys that this node leads needs no turn, because every worker may read every shard.
 * Threads: the worker's lcore. Memory: none of its own.
 */
#ifndef SERVE_NOTIFY_BLOCKED_H
#define SERVE_NOTIFY_BLOCKED_H

#include "serve/state.h"

/* Once a burst: polls, and ends waits at their deadlines. */
void blocked_round(struct serve *serve, const struct now *now) ON_WORKER;
/* Schedules the connections of waiters that were woken. */
void blocked_schedule(struct serve *serve);
/* For a turn without a pass in flight. Returns false if it has paused or closed the connection. */
bool blocked_may_go_on(struct serve *serve, struct turn *turn);
/* The reply to a write waits until the waiters of its keys have been served (pubsub/awaited.h). */
void blocked_hold(struct serve *serve, struct turn *turn, struct ask *ask);
/* At the end of a burst: resumes the connections of replies that need wait no longer, also at other workers. */
void blocked_release(struct serve *serve, struct burst *burst) ON_WORKER;
/* Before the connections end with their worker. */
void blocked_deinit(struct serve *serve) ON_WORKER;
/* At the owner, before a value with client flags is stored. */
void blocked_before_store(struct serve *serve, const struct now *now, const struct request *request) ON_WORKER;
/* Likewise, before a stream gets an entry, or a group may have something else to read. */
void blocked_wake_readers(struct serve *serve, const struct now *now, struct view key) ON_WORKER;

#endif
