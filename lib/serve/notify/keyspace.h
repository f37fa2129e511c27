/*
 * keyspace.h - keyspace notifications: publishes what happens to the keys that this worker leads.
 *
 * How: a write's events follow from its operation, and from what the key had before and has after it. So they are the
 *   same for all protocols. Handlers name their own event. Expiries and evictions come from the store
 *   (store/departures.h). An event is held until the shard has committed all writes before it. Those of a transaction
 *   or script are collected apart until its write set is committed.
 * Once in a cluster: replicas keep an expired key until its leader removes it by a replicated write, and the event
 *   waits for that write. So a new leader still has exactly the keys whose expiry nobody has reported.
 * Loss: if a slot moves while its event is held, nobody knows whether the write will stay. That, and more events than
 *   can be held, closes the subscribers of keyspace channels. Expiry slows down before it could cause this.
 * Threads: the owner. Memory: four event rings, allocated when notifications are first turned on.
 */
#ifndef SERVE_NOTIFY_KEYSPACE_H
#define SERVE_NOTIFY_KEYSPACE_H

#include "pubsub/keyspace.h"
#include "serve/serve.h"

struct keyspace_queues;

struct keyspace {
	uint32_t flags;             /* enum keyspace_flag; 0: off, and then only keyspace_begin_burst() does anything */
	enum keyspace_event named;  /* set by a handler for its next write; 0: the event follows from the operation */
	struct keyspace_queues *queues;
};

void keyspace_deinit(struct serve *serve) ON_WORKER;

/* Follows the setting and the table. */
void keyspace_begin_burst(struct serve *serve) ON_WORKER;
/* Publishes the events whose writes are committed. */
void keyspace_end_burst(struct serve *serve, const struct now *now) ON_WORKER;
/* After the shard's background work. Returns whether events can be published. */
bool keyspace_tick(struct serve *serve, const struct now *now) ON_WORKER;

/* These two enclose a write. The first returns the key's item, and reports it if it has expired. */
const struct item *keyspace_before(struct serve *serve, const struct now *now, const struct request *request) ON_WORKER;
void keyspace_after(struct serve *serve, const struct now *now, const struct request *request,
    const struct item *before, enum op_status status) ON_WORKER;

/* One more event of the last write. */
void keyspace_add(struct serve *serve, enum keyspace_event event, struct view key);

/* A long step's events are collected apart from those of the steps between its slices. */
void keyspace_select_step(struct serve *serve, bool is_long);
/* These two enclose the life of a write set. */
void keyspace_begin_step(struct serve *serve);
void keyspace_end_step(struct serve *serve, bool is_committed) ON_WORKER;

#endif
