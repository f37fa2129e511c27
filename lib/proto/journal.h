/*
 * journal.h - how the workers and the control core of a cluster node share their work with its log (log/recorder.h).
 *
 * Purpose: a node's items change through staged writes, and through the jobs of replication (repl_job.h). The log must
 *   have both in the order in which each worker ran them, and neither may be acknowledged before the log has it.
 * How: a worker lists each job that has changed its shard, and returns the mail as always. The recorder reads the job,
 *   and raises `safe` when the job is as safe as it asks to be. Until then the core keeps the mail, and with it the
 *   job's memory (replication/durable.c). So to the rest of replication the disk looks like a slow worker.
 * Threads: each field names its writer. Memory: the node's.
 * Bounds: the core has at most JOURNAL_JOBS mails, so a list cannot overflow.
 */
#ifndef PROTO_JOURNAL_H
#define PROTO_JOURNAL_H

#include <stdatomic.h>

#include "proto/repl_job.h"

enum { JOURNAL_JOBS = 2048 };

/* Jobs are numbered from 1. */
struct journal_shard {
	const struct repl_job *jobs[JOURNAL_JOBS]; /* the worker */
	_Alignas(64) _Atomic uint64_t count;       /* the worker */
	_Alignas(64) _Atomic uint64_t safe;        /* the recorder: the core may take the jobs up to this one back */
};

struct journal {
	struct journal_shard shards[WORKER_MAX];
	/* The core, for the positions of staged writes (slot_state.h). */
	uint64_t boot;
	_Atomic uint64_t led_epochs[SLOT_COUNT]; /* an epoch of this node's latest time as the slot's leader */
	/* The core asks for the former state of slots (log/reload.c). The recorder clears `is_asked` at the end. */
	struct {
		struct slot_set slots;
		uint64_t epoch;
		atomic_bool is_asked;
	} reload;
};

/* The worker. */
static inline void
journal_add(struct journal_shard *shard, struct repl_job *job)
{
	uint64_t number = atomic_load_explicit(&shard->count, memory_order_relaxed) + 1;

	job->journaled = number;
	job->is_journaled = true;
	shard->jobs[number % JOURNAL_JOBS] = job;
	atomic_store_explicit(&shard->count, number, memory_order_release);
}

static inline const struct repl_job *
journal_job(const struct journal_shard *shard, uint64_t number)
{
	return shard->jobs[number % JOURNAL_JOBS];
}

#endif
