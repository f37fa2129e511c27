/*
 * repl_job.h - the jobs that the control core gives to workers for replication (replication/replication.h).
 *
 * Purpose: only a shard's worker may change it, so the core mails it a job (mail.job). The worker does the job at once,
 *   outside its burst, and returns the mail.
 * Tables: a worker loads the current table before every job. So if a mail was sent after a table was published, its
 *   return proves two things. The worker runs nothing under older tables any more. And it has ended all commit waits in
 *   the slots that this table takes from the node (serve/commit_wait.h).
 * Threads: the core until the mail is sent and after it has returned; the worker in between.
 * Memory: the core's.
 * Bounds: READ, READ_KEYS, COMPARE, RESTAGE and CLEAR do one part at a time. The core sends them again with the
 *   returned cursor until that is REPL_JOB_END. RESTAGE makes no progress while too many writes are staged, and
 *   continues after the next commit.
 */
#ifndef PROTO_REPL_JOB_H
#define PROTO_REPL_JOB_H

#include "base/room_need.h"
#include "base/view.h"
#include "proto/slot_state.h"
#include "ring/slot.h"

enum repl_job_kind {
	/*
	 * Applies those of a leader's `changes` (proto/peer/change.h) that are in this worker's slots. They are not
	 * staged; replica.h keeps readers from uncommitted values. They replace any writes that are still staged from
	 * the time when this node led the slot.
	 */
	REPL_JOB_APPLY = 1,
	/* Writes the next live items of `slots` to `out` as changes, for a full resync. */
	REPL_JOB_READ,
	/*
	 * Stages the current state of the keys in `changes` again, so that it goes to all replicas. A flush among them
	 * removes the items below its version in those of `slots` that it names, and none if `slots` is NULL.
	 */
	REPL_JOB_RESTAGE,
	/* Removes the items and the fences of `slots`. Ends early if the worker has a newer table than `epoch`. */
	REPL_JOB_CLEAR,
	/* Like READ for the keys in `changes`, with a DELETE for each missing one. For partial resyncs and repairs. */
	REPL_JOB_READ_KEYS,
	/* Like CLEAR, but removes only the remembered outcomes of writes. */
	REPL_JOB_FORGET,
	/* Writes digests of the items listed in `changes`, or else of the next items, to `out`, for anti-entropy. */
	REPL_JOB_COMPARE,
	/* Stores a replica's copy of an evicted item, unless the key was written after write `written`. */
	REPL_JOB_REPAIR,
	/*
	 * Lists keys that clients have read here in `out` (proto/peer/hot_key.h): first those that eviction has just
	 * passed, then those among the next `steps` items from `cursor` on.
	 */
	REPL_JOB_HOT_LIST,
	/* Raises the heat of the keys listed in `changes`. Hot keys that are missing here are listed in `out`. */
	REPL_JOB_HOT_MARK,
	/* Writes the items of the keys listed in `changes` as changes. `cursor` returns the list's bytes used. */
	REPL_JOB_HOT_READ,
	/* Only for the log (journal.h): `slots` are complete. Then it copies the worker's slots to `states`, if set. */
	REPL_JOB_GRADE,
	/* Only for the log: `slots` have all writes up to `reached`, and all flushes below `flushed_below`. */
	REPL_JOB_BASELINE,
	/* From the log: clears `slots`, if set, and loads `changes`. Void under a newer table than `epoch`. */
	REPL_JOB_RELOAD,
	/* Goes on with a `reservation` for `need` (store/reservation.h), or ends it if that is NULL. */
	REPL_JOB_RESERVE,
	/* Lists the keys of `slots` that `policy` protects in `out`: those among `changes`, or else the next ones. */
	REPL_JOB_PROTECTED,
	/* Removes the keys that this worker has from such a list in `out`. `keys` counts the rest. */
	REPL_JOB_LACKING,
};

/* What the log must have done with a job before the core takes it back. */
enum repl_job_safety {
	REPL_JOB_WRITTEN = 0,
	REPL_JOB_SYNCED,
	REPL_JOB_SEALED, /* a barrier: a synced block says that it is synced, so damage to it cannot pass unnoticed */
};

#define REPL_JOB_END UINT64_MAX
/* READ: the outcomes of writes follow the items, and their cursors begin here. */
#define REPL_JOB_OUTCOMES (1ull << 62)

struct repl_job {
	uint8_t kind;                 /* enum repl_job_kind */
	uint8_t policy;               /* APPLY, COMPARE: no key that this enum eviction_policy protects was evicted */
	uint64_t epoch;               /* RESTAGE is void under a newer table, which may have declared the slots empty */
	struct view changes;          /* READ_KEYS: the version of each record is the cursor that leads to it */
	uint64_t leader_ms;           /* APPLY: the leader's wall_ms at sending, to correct expiries for clock skew */
	const struct slot_set *slots; /* READ, COMPARE, CLEAR, FORGET; RESTAGE: the slots of a flush */
	const struct slot_set *outcome_slots; /* READ: `slots`, and slots of which only refusals are read; or NULL */
	uint64_t cursor;              /* where to continue, 0 at first. READ_KEYS: the cursor after the last key */
	uint32_t applied;             /* APPLY: bytes of `changes` that the worker has done in earlier rounds */
	uint8_t *out;                 /* READ, READ_KEYS, COMPARE: room for at least CHANGE_LEN_MAX */
	uint32_t out_size, out_len;
	uint32_t out_want;            /* the job stops when out_len has reached this */
	uint32_t steps;               /* HOT_LIST: items to sweep */
	uint64_t expiring_ms;         /* READ: unless 0, only the items that expire within this time */
	bool with_unreported;         /* READ, READ_KEYS: also expired keys that await their notification */
	bool items_only;              /* READ: without the outcomes and the fence that follow the items */
	bool without_trees;           /* PROTECTED: no heads and pages of large values */
	bool all;                     /* HOT_LIST: list hot items even if nobody has read them since the last report */
	bool is_in_resync;            /* APPLY: the leader may go on although this node is full */
	uint8_t reservation, reserver; /* RESERVE: its number; enum reserver */
	const struct room_need *need;
	/* for the log */
	uint8_t safety;               /* enum repl_job_safety */
	uint8_t grade;                /* CLEAR: enum slot_grade of the slots afterwards */
	bool is_for_resync;           /* CLEAR, FORGET */
	bool is_takeover;             /* APPLY: the leader has not made all owners equal yet */
	uint64_t flushed_below;       /* BASELINE */
	bool more;                    /* APPLY: this worker's next job belongs to the same group */
	struct slot_position position; /* APPLY: of the changes. GRADE: with stream_count, the slots' new one, */
	const uint64_t *reached;      /* whose number is that of the leader's worker */
	uint32_t stream_count;
	struct slot_state *states;
	/* results */
	bool is_journaled;            /* the log has to see it, as job number `journaled` */
	uint8_t verdict;              /* RESERVE: enum room_verdict */
	bool has_many_reads;          /* HOT_LIST: the next list should follow soon */
	bool is_void;                 /* RELOAD */
	bool has_cleared;             /* CLEAR: it has ended with the slots empty */
	uint8_t misfits;              /* APPLY: the PATCH_RESULTS (proto/peer/change.h) of all patches together */
	uint64_t journaled;           /* with a journal: the worker's last job in it when this one ended */
	uint64_t evicted;             /* evicted_mark() when it ended */
	uint64_t ran_ms;              /* the worker's wall_ms */
	uint32_t keys;                /* APPLY: keys that were compared and differ; COMPARE, HOT_READ: keys in `out`;
	                                 HOT_LIST: reads, and items that eviction had passed */
	uint64_t positions;           /* READ: the cursor's value at the end of the items */
	uint64_t requests;            /* READ, READ_KEYS: a count that rises with this worker's clients' requests */
	uint64_t written;             /* the shard's last write when the job ended; `out` shows the state after it.
	                                 For REPAIR this is an input */
};

#endif
