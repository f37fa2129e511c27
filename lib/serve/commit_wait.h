/*
 * commit_wait.h - the one place where answers leave a worker, and where they wait until the writes behind them are committed.
 *
 * Purpose: with replicas a write may be answered only when all of them have it (store.h, "Staging"). A worker writes only its
 *   own shard. So nothing that a frame is answered leaves this worker before its shard has committed what the frame wrote
 *   here, or what it read here before it was committed: no packet, no byte of a connection, no mail.
 * How: serve_run marks such frames (`uncommitted`). Between running and composing, commit_wait_burst takes those that must wait out
 *   of the burst and copies their requests and responses into an ask (proto/ask.h), which it puts into a queue with the
 *   number of the shard's last write. Numbers only grow, so the queue is in order. When the shard has committed that many
 *   writes, the frame joins a burst again, behind those that were just run, and is composed like them. Nothing is executed twice.
 *   A connection waits as it does for other workers: it is paused, and resumed with its ask.
 *   A mail stays with its frame, and travels on or home when the frame is composed.
 *   Rejected: to compose first and keep the bytes. A frame that has waited too long needs other ones.
 * Who commits: the control core says up to which write (serve_config.commit), when all replicas have it.
 * Lease: another node may lead a slot before this one knows. It executes nothing before the lease of this node is over (cluster.h). So what was
 *   read here may be answered if the lease was still valid after the reading. Else the frame waits, too, until there is a lease again.
 * Flushes: a flush is a write of one shard, but hides items of all shards at once. So while any shard has an
 *   uncommitted flush, every frame that looked at a key or a listing waits for that commit, at every worker. The core
 *   wakes all workers for it.
 * Tables: when a slot has gone to another node, nobody knows here what became of the writes that were not committed. Frames that wait and
 *   have to do with such a slot are answered at once, as if they had waited too long; those of connections ask the new leader instead (ask_repeat). Where that
 *   one may be of an older release, results that are remembered for repetitions (once.h) are worth nothing any more, even if the slot comes back.
 * Cost without replicas: one branch a burst.
 * Threads: the worker's lcore. Memory: COMMIT_WAIT_BYTES for datagrams and mails; a connection's ask is in the connection's own memory.
 * Bounds: after COMMIT_WAIT_MS, or at once when there is no memory to wait in, a write is answered OWNER_TIMEOUT, as it may
 *   still be committed, and a read BUSY.
 */
#ifndef SERVE_COMMIT_WAIT_H
#define SERVE_COMMIT_WAIT_H

#include "base/blocks.h"
#include "serve/serve.h"

enum {
#ifdef MUTATIONS
	COMMIT_WAIT_BYTES = 8 << 20, /* simulated nodes start by the million */
#else
	COMMIT_WAIT_BYTES = 32 << 20, /* some 30 000 answers to SETs; pages come with their first use */
#endif
	COMMIT_WAIT_MS = 700,    /* less than other nodes wait for an answer (FORWARD_PATIENCE_NS) */
	COMMIT_DELAY_MAX = 64,
};

struct waiter;

/* Follows the commits of flushes in all shards. Flushes are counted as by store_flushes_staged(). */
struct flush_commits {
	uint64_t staged;           /* when this burst had been run */
	uint64_t committed;        /* all flushes up to this one are */
	uint64_t awaited;          /* becomes `committed` when each worker's commit point has reached `upto` */
	uint64_t upto[WORKER_MAX];
};

struct commit_wait {
	struct blocks blocks;
	struct waiter_queue {
		struct waiter *first, *last; /* oldest first */
	} waiting, ended;          /* ended: they have their last answers, and leave as soon as there is room */
	struct waiter *composed;     /* frames of this burst: their memory is free when it has ended */
	uint64_t epoch;            /* of the table by which waiting frames were looked at last */
	uint64_t lost[SLOT_COUNT]; /* once_stamp() when a slot was last another node's */
	uint64_t lease_ns;         /* what the core said in this burst; UINT64_MAX: there is no need for a lease */
	struct flush_commits flushes;
	bool more;                 /* this burst had no room for all that may leave */
	/* serve_config.commit_delay */
	uint32_t delay, round;
	uint64_t written[COMMIT_DELAY_MAX]; /* by round: the shard's last write then */
};

/* NULL: no memory. */
struct commit_wait *commit_wait_create(uint32_t commit_delay);
/* The worker has stopped: nobody gets what still waits. */
void commit_wait_destroy(struct serve *serve) ON_WORKER;

/* The table is one with copies now, or is so no longer: writes are staged from now on, or all are committed. */
void commit_wait_switch(struct serve *serve, const struct now *now) ON_WORKER;
/* Takes frames that must wait out of the burst, and adds those that may leave now. */
void commit_wait_burst(struct serve *serve, struct burst *burst) ON_WORKER;
/* Whether another node has led the slot since a result was remembered, so that the write may be lost. */
bool commit_wait_is_in_doubt(const struct serve *serve, uint16_t slot, uint64_t stamp) ON_WORKER;
/* Whether the next round has something to do here, though nobody says anything. */
bool commit_wait_is_due(const struct serve *serve) ON_WORKER;

#endif
