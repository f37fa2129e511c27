/*
 * broker.h - what the threads of a node share for pub/sub: its messages, and who is subscribed to what.
 *
 * Purpose: a publisher learns how many subscribers of the node get its message, and appends it to a ring. Each worker
 *   that has subscribers reads the rings and serves its own connections (serve/notify/messages.h). The control core
 *   sends the node's own messages to all other nodes, and appends theirs to a second ring (forward/broadcast.h). With
 *   one ring for both, two nodes whose rings are full would wait for each other.
 * Threads: a worker changes only its own table, under the lock, and reads it without. Others read it under the lock.
 * Memory: allocated by broker_create, and mapped on first use. The tables' entries are their workers'.
 * Invariants: a worker reads the rings exactly while it has subscribers or waiters.
 */
#ifndef PUBSUB_BROKER_H
#define PUBSUB_BROKER_H

#include "pubsub/channels.h"
#include "pubsub/message_ring.h"

enum { AWAITED_BUCKETS = 1 << 14, BROKER_EVENTS_BITS = 20, BROKER_INLINE_MAX = 512 << 10 };

enum message_origin { ORIGIN_LOCAL, ORIGIN_REMOTE, ORIGINS };

/* What is known of the keys with one hash (awaited.h). */
struct awaited {
	_Atomic uint32_t until_ms;       /* a waiter on some node wants such a key until then */
	_Atomic uint32_t held_until_ms;  /* replies to their writes are held no longer */
	_Atomic uint32_t queues;         /* of this node's waiters */
	_Atomic uint32_t called_queues;  /* those in which a sleeper is still to have its try */
	_Atomic uint32_t announced;      /* stands for a stream at which no waiter has looked since its announcement */
	_Atomic uint64_t announced_end;  /* position in the local ring behind the last announcement */
};

struct broker {
	uint32_t worker_count;
	uint32_t inline_max;                   /* a longer payload gets a crate (crate.h); less only in tests */
	_Atomic uint64_t seed;                 /* of the names' hashes; known once a worker listens */
	struct spin lock;
	_Atomic uint32_t names[CHANNEL_KINDS]; /* different ones, of all workers together */
	_Atomic uint32_t subscribers;          /* connections */
	_Atomic uint32_t blocked;              /* connections that have slept in a blocking pop */
	_Atomic uint32_t holders;              /* a bit for each worker with replies that wait for them */
	struct message_ring *rings[ORIGINS];
	struct channels *tables[WORKER_MAX];
	/*
	 * The keyspace events that a client has last asked for: a stamp above BROKER_EVENTS_BITS of enum keyspace_flag.
	 * The highest value holds in the whole cluster. 0: no client has.
	 */
	_Atomic uint64_t client_events;
	uint8_t apart[64]; /* workers read that in every round */
	struct awaited awaited[AWAITED_BUCKETS];
};

/* Returns NULL if memory is short. */
struct broker *broker_create(uint32_t worker_count);
void broker_destroy(struct broker *broker);

/* Counts one more subscriber of a worker's entry. With `name` the entry is new, and this fills it in. */
void broker_add(struct broker *broker, uint32_t worker, struct channel *channel, const struct channel_name *name);
/* Counts one less. Returns true if that was the last, and the entry has left the table. */
bool broker_remove(struct broker *broker, uint32_t worker, struct channel *channel);

static inline uint32_t
broker_client_events(const struct broker *broker)
{
	return atomic_load_explicit(&broker->client_events, memory_order_relaxed) & ((1u << BROKER_EVENTS_BITS) - 1);
}

/* For a client of this node. The date decides against a change that this node has not heard of. */
void broker_set_events(struct broker *broker, uint32_t flags, uint64_t date_ms);
/* For another node's `client_events`. Returns whether that is newer. */
bool broker_merge_events(struct broker *broker, uint64_t events);

struct audience {
	uint32_t receivers; /* subscriptions that match */
	uint32_t workers;   /* a bit for each that has one */
	uint64_t work;      /* of finding them */
};

struct audience broker_audience(struct broker *broker, const struct channel_name *name);
/* For the control core. */
bool broker_has_audience(struct broker *broker, const struct message *message);
/* The subscribers of exactly this name. */
uint32_t broker_subscribers(struct broker *broker, const struct channel_name *name);

/* A walk through the names of a kind. It finds each name once that has subscribers throughout. */
struct broker_walk {
	struct broker *broker;
	enum channel_kind kind;
	uint32_t bucket, worker;
	const struct channel *next;
};

/* The walk holds the lock, with pauses, so the caller must go on until broker_walk_next() returns false. */
struct broker_walk broker_walk_begin(struct broker *broker, enum channel_kind kind);
/* The name lasts until the next call. */
bool broker_walk_next(struct broker_walk *walk, struct view *name);

#endif
