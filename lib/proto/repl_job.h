/*
 * repl_job.h - what the control core has a worker do, so that several nodes hold a slot's items.
 *
 * Purpose: only a shard's owner may touch it, so the core mails a job to the worker (SERVICE_COPY, mail.copying). The worker does it at
 *   once, outside of its burst, and sends the mail home.
 *   APPLY  a leader's changes (proto/peer/change.h) are applied here, those of this worker's slots. They are not staged: what a replica holds
 *          is read by nobody. Where writes of this node are still staged, from the time when it led the slot, the leader's changes take their place.
 *   READ   live items of some slots are written as changes, for a replica that has none of them.
 *   NAMED  the same of some keys: their present state, or that they are gone, for a replica that has the others.
 *   COMPARE  what the values of some items come to, so that a replica can look whether it has the same: of those in `changes`, or of the next ones.
 *   REPAIR  one item that this node had given up, as a replica has it, is stored again if nobody has written the key since write `written`.
 *   AGAIN  the present state of keys is staged once more, so that it goes to all replicas. Of `changes` only the keys count; a flush takes
 *          what `slots` have below its version, as far as it names them, or nothing without them.
 *   CLEAR  items of some slots are removed, and so are the slots' fences. FORGET: only what is remembered of writes there.
 *          CLEAR ends early when the worker has a newer table than `epoch`.
 *   HOT_LIST  lists keys that clients have read here in `out` (proto/peer/hot_key.h): first those that eviction has
 *          just passed, then those among the next `steps` items from `cursor` on.
 *   HOT_MARK  raises the heat of the keys listed in `changes`. Hot keys that are missing here are listed in `out`.
 *   HOT_READ  writes the items of the keys listed in `changes` as changes. `cursor` returns the list's bytes used.
 *   Before any job the worker takes notice of the table in force. So when a mail is home that was sent after a table was published, its worker runs
 *   nothing under older ones any more, and has ended the wait of all answers in slots that this table takes from the node (serve/commit_wait.h).
 * Threads: the core until the mail is sent, and again when it is home; the worker in between.
 * Memory: the core's.
 * Bounds: READ, NAMED, COMPARE, AGAIN and CLEAR do a part at a time. They are sent again with the cursor that came back until it is REPL_JOB_END. AGAIN may come back
 *   as it was: then too many writes are staged, and it goes on after the next commit.
 */
#ifndef PROTO_REPL_JOB_H
#define PROTO_REPL_JOB_H

#include "base/view.h"
#include "ring/slot.h"

enum repl_job_kind {
	REPL_JOB_APPLY = 1, REPL_JOB_READ, REPL_JOB_RESTAGE, REPL_JOB_CLEAR, REPL_JOB_READ_KEYS, REPL_JOB_FORGET, REPL_JOB_COMPARE,
	REPL_JOB_REPAIR, REPL_JOB_HOT_LIST, REPL_JOB_HOT_MARK, REPL_JOB_HOT_READ,
};

#define REPL_JOB_END UINT64_MAX
/* READ: behind the items come outcomes, from here on. */
#define REPL_JOB_OUTCOMES (1ull << 62)

struct repl_job {
	uint8_t kind;                 /* enum repl_job_kind */
	uint64_t epoch;               /* AGAIN: it counts only while this table is in force. A newer one may have declared the slots empty */
	struct view changes;          /* APPLY, AGAIN; NAMED: only the keys count, and the version is the cursor that leads to each */
	uint64_t leader_ms;           /* APPLY: the leader's wall_ms when it sent them; expiries are moved by the difference */
	const struct slot_set *slots; /* READ, COMPARE, CLEAR, FORGET; APPLY, AGAIN: whose items a flush takes */
	const struct slot_set *outcome_slots; /* READ: `slots`, and slots of which only refusals are read; or NULL */
	uint64_t cursor;              /* READ, COMPARE, AGAIN, CLEAR: where to go on, 0 at first; NAMED: where to go on when all of these are told */
	uint8_t *out;                 /* READ, NAMED, COMPARE: room for at least CHANGE_LEN_MAX */
	uint32_t out_size, out_len;   /* fills the room until `out_want` bytes are used */
	uint32_t out_want;
	uint32_t steps;               /* HOT_LIST: items to sweep */
	bool all;                     /* HOT_LIST: list hot items even if nobody has read them since the last report */
	/* what the worker says */
	uint32_t keys;                /* APPLY: keys that were compared and differ; COMPARE, HOT_READ: keys in `out`;
	                                 HOT_LIST: items that eviction had passed */
	uint32_t positions;           /* READ: the cursor goes up to here, as long as items are read */
	uint64_t written;             /* READ, NAMED, COMPARE, AGAIN: number of the shard's last write when it was done: the state told is the one after that write. REPAIR: see there */
};

#endif
