/*
 * commit_wait.h - the commit wait queue: every answer passes it, and waits there until its writes are committed.
 *
 * Purpose: with replicas, a write may be answered only when all of them have it (store.h, "Staging"). A worker writes
 *   only its own shard. No part of a frame's answer (packet, connection output or mail) leaves the worker until that
 *   shard has committed what the frame wrote there, and any uncommitted value that the frame read there.
 * How: serve_run marks such frames as `uncommitted`. Between running and composing, commit_wait_burst() takes them out
 *   of the burst and copies their requests and responses into an ask (proto/ask.h). It queues the ask with the number
 *   of the shard's last write. Numbers only grow, so the queue is sorted. When the shard has committed that write, the
 *   frame rejoins a burst after the frames that were just run, and is composed with them. Nothing is executed twice.
 *   A pass (pass.h) waits as it does for other workers, and is resumed with its ask.
 *   A mail stays with its frame, and goes on or returns home when the frame is composed.
 *   Rejected: composing first and keeping the bytes. A frame that times out needs a different reply.
 * Commit point: the control core publishes the last write that all replicas have (serve_config.commit).
 * Lease: another node may become a slot's leader before this node learns of it. The new leader executes nothing until
 *   this node's lease has expired (cluster/lease.h). So a read may be answered if the lease was still valid after the
 *   read: see lease_covers_read(). Otherwise the frame also waits, until the node has a lease again.
 * Flushes: a flush is a write of one shard, but hides items of all shards at once. So while any shard has an
 *   uncommitted flush, every frame that looked at a key or a listing waits for that commit, at every worker. The core
 *   wakes all workers for it.
 * Evictions: a frame that may have missed an evicted key waits for the delete that the eviction becomes.
 * Topology changes: when a slot moves to another node, its uncommitted writes are in doubt. Waiting frames that touch
 *   such a slot are answered at once, as if they had timed out. Passes are retried at the new leader
 *   instead (ask_repeat). If that leader may not replicate, the slot's entries in the deduplication table
 *   (once.h) become invalid, even if the slot returns.
 * With a log: in a cluster the core's commit point waits for it too, under any table. A single node's recorder
 *   (log/recorder.h) takes the place of the control core. It has no lease and no topology, and when its log fails, all
 *   waiting frames time out at once. Frames that wait for a ticket (log_wait.h) have a queue of their own, so that they
 *   delay no other.
 * Cost without replicas: a look at the lease after each burst of a cluster's node.
 * Threads: the worker's lcore.
 * Memory: COMMIT_WAIT_BYTES for native frames and mails. The ask of a pass is in its asker's memory.
 * Bounds: a frame times out after COMMIT_WAIT_MS, or at once if there is no memory to queue it. A write is then
 *   answered OWNER_TIMEOUT, because it may still be committed, and a read BUSY. The progress of a large group
 *   (base/progress.h) restarts that time.
 */
#ifndef SERVE_COMMIT_WAIT_H
#define SERVE_COMMIT_WAIT_H

#include "base/blocks.h"
#include "serve/serve.h"

enum {
#ifdef MUTATIONS
	COMMIT_WAIT_BYTES = 8 << 20, /* the simulator starts millions of nodes */
#else
	COMMIT_WAIT_BYTES = 32 << 20, /* about 30 000 answers to SETs; pages are mapped on first use */
#endif
	COMMIT_WAIT_MS = 700, /* below the timeout of forwarding nodes (FORWARD_PATIENCE_NS) */
	COMMIT_WAIT_LOG_MS = 10000, /* with a log: no other node waits, and a disk may stall for seconds */
	COMMIT_DELAY_MAX = 64,
};

struct commit_waiter;

/* Follows the commits of flushes in all shards. Flushes are counted as by store_flushes_staged(). */
struct flush_commits {
	uint64_t staged;           /* flushes staged by the time this burst had run */
	uint64_t committed;        /* all flushes up to this one are committed */
	uint64_t awaited;          /* becomes `committed` when each worker's commit point has reached `upto` */
	uint64_t upto[WORKER_MAX];
};

struct commit_wait {
	struct blocks blocks;
	struct waiter_queue {
		struct commit_waiter *first, *last; /* oldest first */
	} waiting, ended;          /* ended: timed out; they leave as soon as a burst has room */
	struct waiter_queue ticketed; /* wait for a sync or a checkpoint */
	struct commit_waiter *composed;     /* resumed in this burst; freed in the next one */
	uint64_t epoch;            /* the epoch against which waiting frames were last checked */
	uint64_t lost[SLOT_COUNT]; /* once_stamp() when another node last led the slot */
	uint64_t lease_ns;         /* end of the lease, as read in this burst; UINT64_MAX: no lease is needed */
	bool are_reads_safe;       /* the results of this burst's reads may be returned */
	uint64_t absences;         /* the shard's last round of evictions that is committed (store/absences.h) */
	struct flush_commits flushes;
	uint64_t progress, progress_ns; /* the node's count, and when it last rose */
	bool more;                 /* this burst had no room for all frames that may leave */
	/* for tests: serve_config.commit_delay */
	uint32_t delay, round;
	uint64_t written[COMMIT_DELAY_MAX]; /* the shard's last write in each recent round */
};

/* Returns NULL if memory is short. */
struct commit_wait *commit_wait_create(uint32_t commit_delay);
/* Call when the worker has stopped. Drops the answers that still wait. */
void commit_wait_destroy(struct serve *serve) ON_WORKER;

/* Call when replication starts or ends. Starts to stage writes, or commits all of them and stops staging. */
void commit_wait_switch(struct serve *serve, const struct now *now) ON_WORKER;
/* Without replicas: turns the queue on if the lease has not covered the burst. It turns itself off again. */
void commit_wait_guard(struct serve *serve, const struct burst *burst);
/* Takes frames that must wait out of the burst, and adds those that may leave now. */
void commit_wait_burst(struct serve *serve, struct burst *burst) ON_WORKER;
/* Whether another node has led the slot since a result was remembered, so that the write may be lost. */
bool commit_wait_is_in_doubt(const struct serve *serve, uint16_t slot, uint64_t stamp) ON_WORKER;
/* Whether the next round has work here even if no request or mail arrives. */
bool commit_wait_is_due(const struct serve *serve) ON_WORKER;

#endif
