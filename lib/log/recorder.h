/*
 * recorder.h - writes a node's changes and checkpoints to its log, and tells the workers what they may acknowledge.
 *
 * Purpose: the log takes the place of a replica. Workers stage their writes (store.h), and the recorder reads them as
 *   the control core would. It raises a worker's commit point when the write is as safe as the mode promises:
 *     batch     when the kernel has the block, so that it survives the process. A sync follows soon
 *     always    when the block is synced. All writes that arrive during one sync share the next one
 *     snapshot  at once, because changes are logged only during a checkpoint
 * In a cluster: the control core reads the staged writes too, and takes the recorder's commit points as one more limit.
 *   The recorder also logs the jobs of replication (jobs.c) and each slot's state (slots.h). It follows the workers
 *   even while nothing is logged, so there is no MEETING. After a disk error it lets nothing be acknowledged until
 *   there is a new log.
 * Checkpoints: the recorder begins a new segment, and has every worker read its shard page by page (proto/repl_job.h).
 *   Pages and live changes go into the log in the order in which they happened. When all shards are read, the manifest
 *   drops the older segments. A snapshot is a checkpoint that continues no log; it shows the state at its end.
 *
 *                  due, attached                                   all pages             the manifest
 *         IDLE ------------------------------------------> WALKING ---------> PUBLISHING ------------> IDLE
 *           |                                                 ^
 *           +--- due, detached ---> MEETING --- all workers --+
 *                                               have answered
 *
 *   The snapshot that prepares a stop stays in WALKING until that stop (proto/persistence.h).
 *   Changes go on in PUBLISHING. A detached log skips it, and waits for its manifest.
 *   While nothing is logged, workers commit by themselves. MEETING proves that they have stopped doing so.
 * Disk errors: a snapshot is abandoned. In the other modes writes are refused (persistence_state.failed), and the
 *   recorder keeps trying to write a new log from memory. The old log stays until that has succeeded. A checkpoint
 *   for which there is no space is put off, because its failure would be that of the log. Files that another program
 *   has removed count as a disk error.
 * A full disk: while the disk's reserve is short (reserve.h), the log goes on, but the workers only accept flushes.
 * Use: call recorder_step() when a worker has staged writes or has asked for something, when a mail has come back, when
 *   a sync is done, and at `deadline_ns`. Then send the mails in `sending`, and wake the workers in `waking`.
 * Threads: one, which is no worker: it waits for the disk. Memory: a block for each worker and one more. Pure.
 * Invariants: 1. Every prefix of the log that ends with a whole group is a state that each shard has had, apart
 *   from evicted keys.
 *   2. A flush is in the stamp of every block that is written after it.
 * Bounds: clients write at most half as much as a running checkpoint, apart from RECORDER_SLACK bytes. In mode batch,
 *   writes wait while a block has been unsynced for RECORDER_LAG_NS. Both waits count as progress (base/progress.h)
 *   if a large group has caused them, as long as the disk takes RECORDER_BYTES_PER_SEC.
 */
#ifndef LOG_RECORDER_H
#define LOG_RECORDER_H

#include "base/mail.h"
#include "base/now.h"
#include "log/reader.h"
#include "log/slots.h"
#include "log/writer.h"
#include "proto/journal.h"
#include "proto/persistence.h"
#include "proto/repl_job.h"
#include "store/store.h"

enum { RECORDER_SLACK = 8 << 20, RECORDER_BYTES_PER_SEC = 10 << 20 };

#define RECORDER_LAG_NS NS_PER_SEC

struct recorder_config {
	struct store *store;             /* its shards stage their writes */
	struct persistence_state *state; /* with the mode */
	_Atomic uint64_t *commits;       /* the commit point of each worker; all 0 */
	uint64_t sync_changes, sync_ns;  /* batch: a sync begins after so many changes, or this long after one */
	uint64_t snapshot_ns;            /* snapshot: the interval; 0: only when asked for, and at the stop */
	uint64_t checkpoint_bytes;       /* a shorter log gets no checkpoint. A segment is half as long */
	uint32_t page_bytes;             /* of items that a worker reads in one job; at most LOG_BODY_WANT */
	/* In a cluster, else NULL. */
	struct log_slots *slots;         /* as the loader has left them */
	_Atomic uint64_t *written;       /* memory that outlives the process, but not the page cache (startup.h) */
	uint32_t mutation;
};

/* A point in a worker's work: its writes and the jobs of its journal up to these. */
struct recorder_point {
	uint64_t write, job;
};

enum recorder_phase { RECORDER_IDLE, RECORDER_MEETING, RECORDER_WALKING, RECORDER_PUBLISHING,
	RECORDER_RELOADING /* reload.c */ };

/* The recorder's view of one worker. */
struct recorder_shard {
	struct mail *mail;
	struct repl_job job;
	uint8_t *page;    /* a block, into which the worker reads */
	uint64_t cursor;  /* at which that page begins */
	uint64_t evicted; /* the mark (store/evicted.h) up to which evictions are logged */
	struct recorder_point logged;  /* it is in the log, or needs not be */
	struct recorder_point syncing; /* `logged` when the running sync began */
	struct recorder_point synced;
	uint64_t durable_job, barrier_job; /* the last ones that wait for a sync, and for a seal */
	/* A block says that the jobs up to this one are synced; that block is being synced; it is synced. */
	uint64_t sealable_job, sealing_job, sealed_job;
	bool away;        /* the worker has the mail */
	bool has_page;    /* it has come back with a page that is not logged yet */
};

/* Blocks that no finished sync covers. */
struct recorder_batch {
	uint64_t since_ns; /* when the first one was written; 0: there is none */
	uint64_t changes;
	uint64_t block;    /* the last one, once their sync has begun */
	uint64_t ticket;   /* the PERSISTENCE_SYNC that this sync answers */
};

struct recorder_checkpoint {
	uint64_t segment;    /* its first */
	uint64_t ticket;     /* the PERSISTENCE_CHECKPOINT that it answers */
	uint64_t writes;     /* of all workers when it began */
	uint64_t bytes_from; /* writer.bytes at that time */
	uint64_t page_bytes;
	uint64_t spare_bytes; /* the free space beyond what its pages need */
};

struct recorder_reload {
	struct log_reader reader;
	struct log_block block;
	bool has_block;                 /* it is read, and begins the next pages */
	struct slot_set slots, cleared; /* all that are reloaded; those that the current pages clear first */
};

struct recorder_flushes {
	struct flush state;
	uint64_t fences[SCOPE_COUNT];
};

struct recorder {
	/* results of a step; the caller clears `sending`, `waking`, `wakes_core` and the flags of errors */
	uint32_t sending;     /* bit w: shards[w].mail is to be sent to worker w */
	uint32_t waking;      /* bit w: worker w has news */
	bool wakes_core;
	uint64_t deadline_ns;
	bool has_error, has_reload_error;
	struct error error;
	struct recorder_shard shards[WORKER_MAX];

	struct recorder_config config;
	struct log_writer writer;
	struct now now;
	uint32_t worker_count;
	enum recorder_phase phase;
	struct recorder_checkpoint checkpoint;
	struct recorder_reload reload;
	uint32_t reload_failures;
	uint64_t reload_retry_ns;
	struct recorder_batch dirty, syncing;
	struct slot_set slots; /* all */
	struct slot_set cancelled; /* slots that the manifest must cancel in the snapshot */
	bool has_cancelled;
	uint64_t cancel_retry_ns;
	uint8_t *block;        /* of changes */
	uint64_t fences[SCOPE_COUNT]; /* of a single node, as the log has them since the last checkpoint began */
	uint64_t delayed_flush; /* the store's (store/flush.h), as of the last comparison of fences */
	struct recorder_flushes whole; /* those whose transactions the log has whole */
	uint64_t group_bytes;  /* of the blocks that the next one continues */
	uint64_t large_upto;   /* writer.bytes behind the last large group, while commits may still wait for it; or 0 */
	uint64_t sync_grace_ns; /* the running sync of such a group counts as progress until then */
	uint32_t body_len;     /* of `block` */
	bool flushed;          /* the next block must be written even if it is empty */
	bool stopping, has_ended; /* recorder_stop() was called; nothing more will be written */
	uint64_t log_bytes_from;  /* what writer.bytes would have been at the log's beginning */
	uint64_t synced_bytes, syncing_bytes; /* writer.bytes when the last finished sync began, and the running one */
	uint64_t saved_writes;    /* checkpoint.writes of the last one that succeeded */
	uint64_t missed_evictions; /* evicted_missed() of all shards when the last checkpoint began */
	uint64_t load_evictions;  /* items that the load has dropped, and the log still has */
	uint64_t space_bytes, space_ns; /* the free space is checked again at this writer.bytes, or this time */
	uint64_t snapshot_due_ns, retry_ns, retry_pause_ns, seal_ns, check_ns;
	bool has_lost_files;      /* the manifest's log; until a checkpoint has replaced it */
};

/*
 * Takes over the log that has been loaded into the store: `manifest` and `end` are the reader's. Call it before any
 * worker runs. A snapshot stays until a newer one is whole. Returns NULL with *error.
 */
struct recorder *recorder_create(const struct recorder_config *config, struct log_disk *disk,
    const struct log_manifest *manifest, struct log_place end, struct now now, struct error *error) MUST_USE;
void recorder_destroy(struct recorder *recorder);

void recorder_step(struct recorder *recorder, struct now now);
/* A worker has returned the mail of a job. */
void recorder_on_mail(struct recorder *recorder, const struct mail *mail);

/*
 * Call when the workers have stopped; mails that they still had are forgotten. Then call recorder_step() and run its
 * jobs until recorder_has_stopped(). If the writer's manifest has LOG_STOPPED then, everything is on the disk.
 */
void recorder_stop(struct recorder *recorder);
bool recorder_has_stopped(const struct recorder *recorder);

#endif
