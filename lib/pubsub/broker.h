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

enum { WANTED_BUCKETS = 1 << 14 };

enum message_origin { ORIGIN_LOCAL, ORIGIN_REMOTE, ORIGINS };

struct broker {
	uint32_t worker_count;
	struct spin lock;
	_Atomic uint32_t names[CHANNEL_KINDS]; /* different ones, of all workers together */
	_Atomic uint32_t subscribers;          /* connections */
	_Atomic uint32_t blocked;              /* connections in a blocking pop */
	struct message_ring *rings[ORIGINS];
	struct channels *tables[WORKER_MAX];
	_Atomic uint32_t wanted[WANTED_BUCKETS]; /* by hash of a key: until when a waiter wants it (waiters.h) */
};

/* Returns NULL if memory is short. */
struct broker *broker_create(uint32_t worker_count);
void broker_destroy(struct broker *broker);

/* Counts one more subscriber of a worker's entry. With `name` the entry is new, and this fills it in. */
void broker_add(struct broker *broker, uint32_t worker, struct channel *channel, const struct channel_name *name);
/* Counts one less. Returns true if that was the last, and the entry has left the table. */
bool broker_remove(struct broker *broker, uint32_t worker, struct channel *channel);

struct audience {
	uint32_t receivers; /* subscriptions that match */
	uint32_t workers;   /* a bit for each that has one */
	uint64_t work;      /* of finding them */
};

struct audience broker_audience(struct broker *broker, const struct channel_name *name);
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
