/*
 * notify.h - the places in a round at which connections get what they have not asked for.
 *
 * Parts: track.h finds invalidations, messages.h published messages, and notices.h queues both. keyspace.h publishes
 *   the events of this worker's keys, and blocked.h wakes the connections that wait for an element.
 *   detached.h closes them all if the node gets no news from its cluster. For clients of Sentinel, sentinel.h announces
 *   a new leader, and send_away.h ends the connections that should not stay.
 * Cost: while serve->notifies is false, which notify_is_due() checks in each round, no other function needs a call.
 * Threads: the worker's lcore. Memory: allocated at creation, and mapped on first use.
 */
#ifndef SERVE_NOTIFY_NOTIFY_H
#define SERVE_NOTIFY_NOTIFY_H

#include "acl/acl.h"
#include "serve/state.h"

/* Nothing of this is available without config->relays. Returns false if memory is short. */
bool notify_init(struct serve *serve, const struct serve_config *config, uint64_t seed);
/* After all connections have ended. */
void notify_deinit(struct serve *serve) ON_WORKER;

static inline bool
notify_has_sentinel_news(const struct serve *serve)
{
	const struct sentinel *sentinel = &serve->sentinel;

	return serve->config.sentinel_name && (serve_condition(serve) != sentinel->condition ||
	    sentinel_waits(sentinel) || (serve->ring && serve->ring->serial != sentinel->serial) ||
	    atomic_load_explicit(&sentinel->is_stopping, memory_order_relaxed) != sentinel->was_stopping);
}

/* Whether a connection of this worker, of another one or of another node is to be told something. */
static inline bool
notify_is_due(const struct serve *serve)
{
	return serve->notifies || shard_is_watched(serve->shard) ||
	    atomic_load_explicit(&serve->facts.facts.keyspace_events, memory_order_relaxed) != 0 ||
	    (serve->pubsub.broker && broker_client_events(serve->pubsub.broker) != 0) ||
	    (serve->config.acl && serve->config.acl->generation != serve->facts.users_generation) ||
	    (serve->config.ring && (track_remote_watch_changed(&serve->tracks) || notify_has_sentinel_news(serve)));
}

/* Before a burst's turns, if notify_is_due(). */
void notify_begin_burst(struct serve *serve, struct burst *burst) ON_WORKER;
/* Returns false if nothing more may happen in this turn. */
bool notify_begin_turn(struct serve *serve, struct turn *turn, const struct stream *stream) ON_WORKER;
/* When a pass has been composed and settled. */
void notify_end_pass(struct serve *serve, struct turn *turn, const struct stream *stream) ON_WORKER;
/* When the burst has been composed. */
void notify_end_burst(struct serve *serve, struct burst *burst) ON_WORKER;
/* After the shard's background work. Returns whether the next round has work here. */
bool notify_tick(struct serve *serve, const struct now *now) ON_WORKER;
/* When a connection has ended. */
void notify_close(struct serve *serve, uint32_t connection) ON_WORKER;

/* Executes OP_SUBSCRIBERS. */
void notify_count_subscribers(struct serve *serve, const struct request *request, struct response *response) ON_WORKER;

#endif
