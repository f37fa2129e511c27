/*
 * persistence.h - what workers and the control plane share with the thread that writes the log (log/recorder.h).
 *
 * Tickets: a worker asks for a sync or a checkpoint by raising `asked`, and the new value is its ticket. The recorder
 *   raises `done` or `refused` to that ticket when it has finished work that it began afterwards.
 * Durable writes: a worker raises its entry of `durable` to the number of such a write before it submits the write.
 *   The recorder then syncs at once, and commits the write only when it is synced.
 * Preparing a stop: a worker asks for a checkpoint, and names it in `stop_ticket`. If that is a snapshot, the recorder
 *   leaves it open until `stop_until_ns`, so that the stop only has to add the latest writes.
 * Threads: workers write `asked`, `durable` and those two, and the recorder all the rest. Any thread reads.
 * Memory: the node's.
 */
#ifndef PROTO_PERSISTENCE_H
#define PROTO_PERSISTENCE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* In the order of the setting's choices. */
enum persistence_mode { PERSISTENCE_OFF, PERSISTENCE_SNAPSHOT, PERSISTENCE_BATCH, PERSISTENCE_ALWAYS };

/* `handle` of OP_PERSIST. In a cluster a client's SYNC becomes CLUSTER_SYNC, which the control core answers. */
enum persistence_task { PERSISTENCE_SYNC, PERSISTENCE_CHECKPOINT, PERSISTENCE_CLUSTER_SYNC, PERSISTENCE_TASKS };

struct journal; /* journal.h */

struct persistence_tickets {
	_Atomic uint64_t asked, done, refused;
};

struct persistence_state {
	enum persistence_mode mode; /* set once, and not OFF */
	struct journal *journal;    /* set once; NULL: the node is not in a cluster */
	atomic_bool failed;         /* the log cannot be written, so writes are refused */
	atomic_bool full;           /* the log has only the disk's reserve left, so all but flushes are refused */
	atomic_bool hung;           /* the disk does not answer, so writes wait. Set by log/hang.h */
	_Atomic uint64_t beats;     /* rises while the recorder runs and its syncs end */
	struct persistence_tickets tickets[PERSISTENCE_TASKS];
	_Atomic uint64_t durable[WORKER_MAX]; /* each worker's last write that must be synced before its commit */
	_Atomic uint64_t stop_ticket, stop_until_ns;
	_Atomic uint64_t open_ticket;         /* of the snapshot that has all items and is left open; or 0 */
	/* figures */
	atomic_bool checkpointing, checkpoint_failed; /* one is running; the last one has failed */
	_Atomic uint64_t saved_ms;                    /* date of the last checkpoint; 0: there was none */
	_Atomic uint64_t unsaved;                     /* changes since that one began, or since the start */
	_Atomic uint64_t checkpoints, syncs, errors;
	_Atomic uint64_t log_bytes, written_bytes;    /* of the log; ever written by this process */
	_Atomic uint64_t load_bytes, loaded_bytes;    /* of the log at the start; read so far. Set by the loader */
	_Atomic uint64_t load_left_ms;                /* likewise: an estimate; 0: there is none */
};

/* Whether every change is logged, and not only snapshots are written. `state` is NULL if persistence is off. */
static inline bool
persistence_logs_changes(const struct persistence_state *state)
{
	return state && state->mode >= PERSISTENCE_BATCH;
}

/* Whether the node cannot take writes because of its disk. */
static inline bool
persistence_is_unwritable(const struct persistence_state *state)
{
	return state->failed || state->full || state->hung;
}

#endif
