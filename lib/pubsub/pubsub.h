/*
 * pubsub.h - one worker's side of pub/sub: what its connections subscribe to, and what they publish.
 *
 * How: a subscription is in two lists, its channel's and its connection's.
 * Threads: the worker's lcore. Memory: subscriptions and channels are in the connections' blocks.
 * Invariants: a subscription gets every message that has counted it, and no local one that was published before it.
 * Bounds: subscriptions and waiters take at most half of the blocks, and no connection gets all of that.
 */
#ifndef PUBSUB_PUBSUB_H
#define PUBSUB_PUBSUB_H

#include "base/blocks.h"
#include "base/counters.h"
#include "pubsub/broker.h"

struct subscription {
	struct channel *channel;
	struct subscription *next, **link;    /* of the channel; `link` points to the pointer to this one */
	struct subscription *newer, *older;   /* of the connection and of the same kind, in a circle */
	uint64_t since;                       /* position in the local ring */
	uint32_t connection;
};

/* A connection. All zero: it has no subscription. */
struct subscriber {
	struct subscription *oldest[CHANNEL_KINDS];
	uint32_t counts[CHANNEL_KINDS];
	uint64_t bytes; /* of blocks, as if it shared no channel */
};

struct pubsub {
	/* set once */
	struct broker *broker;
	struct subscriber *subscribers; /* by index of connection */
	struct counters *counters;
	uint64_t seed;                  /* of the hash; secret, and the same for all workers */
	uint32_t worker;
	/* owner lcore */
	uint32_t wake;                  /* readers of the local ring that have something new; the caller clears it */
	uint32_t losses[ORIGINS][LOSS_KINDS]; /* of the rings, as far as this worker has dealt with them */
	uint64_t bytes;                 /* of blocks; 0: the worker has neither subscribers nor waiters */
};

static inline bool
subscriber_listens(const struct subscriber *subscriber)
{
	return subscriber->counts[CHANNEL_PLAIN] + subscriber->counts[CHANNEL_PATTERN] +
	    subscriber->counts[CHANNEL_SHARDED] > 0;
}

struct channel_name pubsub_name(const struct pubsub *pubsub, enum channel_kind kind, struct view text);
struct channel_name pubsub_name_of(const struct pubsub *pubsub, const struct message *message);

/* Whether a connection that has `own` bytes may take `more`. */
bool pubsub_allows(const struct pubsub *pubsub, const struct blocks *blocks, uint64_t own, uint64_t more);
/* Memory for a subscription or a waiter. The worker reads the rings while it has any. NULL: it is short. */
void *pubsub_take(struct pubsub *pubsub, struct blocks *blocks, uint32_t size);
void pubsub_give(struct pubsub *pubsub, struct blocks *blocks, void *memory, uint32_t size);

/* Does nothing if the connection has this subscription. Returns false if memory is short. */
bool pubsub_subscribe(struct pubsub *pubsub, struct blocks *blocks, uint32_t connection,
    const struct channel_name *name);
/* Returns NULL if the connection is not subscribed to the name. */
struct subscription *pubsub_find(const struct pubsub *pubsub, uint32_t connection, const struct channel_name *name);
void pubsub_unsubscribe(struct pubsub *pubsub, struct blocks *blocks, struct subscription *subscription);
void pubsub_unsubscribe_all(struct pubsub *pubsub, struct blocks *blocks, uint32_t connection);

/* These three publish nothing and return false while a reader is more than `backlog_max` behind (message_ring.h). */
bool pubsub_publish(struct pubsub *pubsub, const struct message *message, uint32_t backlog_max,
    struct audience *audience);
/* The payload becomes a crate, as by crate_of(). So this also fails while the pool of crates is full. */
bool pubsub_publish_large(struct pubsub *pubsub, const struct message *message, struct long_text *text,
    uint32_t backlog_max, struct audience *audience);
/* Likewise for records that are PAYLOAD_QUOTED. They must lie within `quoted`, and all others be PAYLOAD_INLINE. */
bool pubsub_publish_all(struct pubsub *pubsub, struct view records, struct view quoted, struct long_text *text,
    uint32_t backlog_max);
/* Messages could not be published. Those who may have missed them are disconnected, on all nodes. */
void pubsub_lose(struct pubsub *pubsub, enum message_loss loss);

#endif
