/*
 * types.h - the limits of replication, and the parts of struct replication. Read replication.h first.
 *
 * Terms: a *peer* is another node that shares a slot with this one. It can be this node's replica in some slots and its
 *   leader in others. A *run* is one attempt to send a stream: after a loss, a timeout or a new table, the leader
 *   starts a run with a higher number at the first unacknowledged change. A *page* is a message with items that a
 *   worker has read from its shard, as opposed to live writes. A *batch* is the stored body of a message.
 * Threads: the control core's. Memory: struct replication's.
 */
#ifndef REPLICATION_TYPES_H
#define REPLICATION_TYPES_H

#include "base/mail.h"
#include "base/now.h"
#include "proto/peer/repl_record.h"
#include "proto/repl_job.h"
#include "replication/full_cause.h"
#include "replication/hot.h"
#include "replication/pace.h"
#include "replication/read_grants.h"
#include "replication/readers.h"
#include "replication/reconcile.h"
#include "replication/reserve.h"
#include "ring/slot.h"

enum {
	REPL_WINDOW = 64,              /* unacknowledged messages of a stream */
	REPL_MESSAGE_LEN = 128 << 10,  /* of a message with several changes; a single change may be longer */
	REPL_MESSAGE_WEIGHT = 1 << 20, /* the same for the values that its patches make a replica allocate */
	REPL_GROUP_WINDOW = 4 << 20,   /* bytes of a group that are on their way to a replica */
	REPL_EARLY_MAX = 64,           /* messages of a stream that are buffered because they arrived out of order */
#ifdef MUTATIONS
	REPL_MAILS_MAX = 512,          /* the simulator starts millions of nodes */
	REPL_SLICE_NAMES = 512,
#else
	REPL_MAILS_MAX = 2048,         /* a group takes one for each message and worker */
	REPL_SLICE_NAMES = 32768,      /* changes in doubt that a round of the core reads, about */
#endif
	REPL_RECEIVE_BYTES = 64 << 20, /* default memory for received changes */
	REPL_READS_MAX = 4,            /* jobs that read a shard at the same time */
	REPL_READ_LEN = 64 << 10,      /* of a page */
	REPL_NAMES_LEN = 16 << 10,     /* of the list of keys that one job reads */
	REPL_NAMES_STEPS = 4096,       /* backlog entries that are examined for one such list */
	REPL_BACKLOG_BYTES = 32 << 20, /* default size of the backlog, and the least that the daemon takes */
	REPL_PARTS_MAX = 1024,         /* messages of a report of keys in doubt */
	REPL_CLAIMS_MAX = 512,
	REPL_BUSY_FACTOR = 4,          /* a replica whose link is busy is silent after this many times silent_ns */
	REPL_DISK_FACTOR = 2,          /* the same for a replica that has to write its log first */
	REPL_NOMINEES_MAX = 64,        /* in one message */
	REPL_REPAIRS_MAX = 64,         /* read repairs at the same time */
};

/* The retransmission timeout of a stream. It doubles after each timeout. */
#define REPL_RETRY_NS (20 * NS_PER_MS)
#define REPL_RETRY_MAX_NS (320 * NS_PER_MS)
/* A stream that is idle for this long sends an empty message if the replica lacks the latest commit point. */
#define REPL_COMMIT_NOTICE_NS (20 * NS_PER_MS)

/* --- sending (send.c) ------------------------------------------------------------------------- */

/* An unacknowledged message. */
struct repl_sent {
	uint64_t upto, cursor, at_ns; /* its last change; the resync's cursor after it; when it was sent */
	uint32_t bytes, bytes_out;    /* its length; the bytes in flight with it */
	bool more, page;              /* REPL_MORE, REPL_PAGE */
};

/* The changes of one of this node's workers, on their way to one replica. */
struct repl_stream {
	uint64_t run;              /* each run numbers its messages from 1; 0: none has begun */
	uint64_t next;             /* the first change that has not been examined */
	uint64_t message, acked;   /* the last message sent; the last one applied, or received within a group */
	uint64_t received;         /* the last message that the replica has, applied or not */
	uint64_t safe;             /* the replica has all changes up to this one that concern it */
	uint64_t whole_upto;       /* changes up to this one are sent without patches (patches.c) */
	uint64_t commit_sent;      /* the last commit point sent to the replica */
	uint64_t retry_since_ns;   /* the last acknowledgement, or the latest transmission of the oldest message */
	uint64_t waiting_since_ns; /* the same, but its first transmission; decides when the replica is silent */
	uint64_t held_since_ns;    /* the first timeout of changes since some were last applied; 0: none */
	bool waiting;              /* an acknowledgement is outstanding, from this run or an earlier one */
	uint64_t retry_ns;         /* the current retransmission timeout */
	bool behind;               /* the replica has answered that it does not have this table yet */
	uint64_t notice_ns;        /* no message is sent only for the commit point before this time */
	uint32_t bytes_out;        /* in flight */
	uint32_t group_bytes;      /* sent so far of a group that continues in the next message; 0: none does */
	struct pace pace;
	struct repl_sent sent[REPL_WINDOW]; /* by message number */
	/* pages */
	uint64_t compared;         /* the cursor of anti-entropy in the shard */
	uint64_t cursor, safe_cursor; /* of the resync: after the last page sent, and after the last one acknowledged */
	uint64_t read_upto;        /* the last page sent shows the state after this change */
	uint32_t pages_out;        /* unacknowledged pages */
	struct page_pace page_pace;
	uint32_t live_bytes;       /* this many bytes of waiting changes go before the next page */
	uint64_t positions;        /* the cursor's value at the end of the shard; 0: not known yet */
	struct repl_mail *read;    /* the job that reads the next page, or NULL */
	bool read_done;            /* that page is ready to be sent */
};

/* The last message of changes that was composed. Other replicas at the same point of the stream get the same bytes. */
struct repl_encoded {
	const struct repl_peer *peer; /* it was composed for this one; NULL: there is none */
	uint8_t *bytes;               /* room for one message */
	uint64_t from, next;          /* its first change, and the one after its last */
	uint64_t patches_from;        /* patches_first() */
	uint32_t worker, len;
	uint32_t target_len;          /* it ends with the first group that goes beyond this length */
	uint16_t offered;             /* the peers before this index have had their chance to get it */
};

/* The message that replication_post() returned last. replication_posted() updates the state from it. */
struct repl_posting {
	struct repl_peer *peer; /* NULL: none */
	uint8_t kind;           /* enum repl_kind */
	uint8_t stream;
	bool numbered, page;    /* CHANGES: it is more than a commit notice; it is a page */
	bool more, durable;     /* CHANGES: REPL_MORE, REPL_DURABLE */
	uint64_t next;          /* CHANGES: the stream continues with this change */
	uint64_t committed;     /* CHANGES: the commit point in it */
	uint32_t bytes;
	uint64_t offset;        /* IN_DOUBT: in the orphans, of the next part */
	uint32_t acks;          /* APPLIED: bit s, it acknowledges stream s */
	bool last;              /* IN_DOUBT: it is the report's last part */
};

/* --- receiving (receive.c) -------------------------------------------------------------------- */

/* A list of changes (proto/peer/change.h), usually the body of a received message. */
struct repl_batch {
	struct repl_batch *next;
	uint64_t message, upto, leader_ms;
	uint64_t epoch;           /* the latest one in which its changes can have been executed */
	uint64_t serial;          /* as in proto/replica.h; 0: it is not from a leader's stream */
	uint32_t workers;         /* bit w: it has changes for worker w, which has not got its job yet */
	uint32_t out;             /* jobs that are with workers */
	uint32_t held;            /* those of `out` that have returned, and wait for the log */
	uint32_t syncs;           /* of the log, that have ended meanwhile */
	uint64_t disk_ns;         /* the longest such wait */
	uint32_t staging;         /* keys to be staged again: bit w, worker w has not finished them */
	bool more, page;          /* REPL_MORE, REPL_PAGE */
	bool durable;             /* REPL_DURABLE */
	bool is_in_resync;        /* its leader was resyncing this node */
	bool is_takeover;         /* no REPL_READY */
	struct slot_position log_position;
	bool doubted;             /* takeover_doubt_outcomes() */
	bool compares;            /* it has only COMPARE records, which change nothing */
	bool lacks_flushes;       /* it is known to have none */
	bool is_compacted;        /* orphans_compact() has passed it under this table */
	bool is_apart;            /* its memory is malloc's, and not a block */
	uint8_t misfits;          /* as in struct repl_job */
	uint32_t items;           /* its SETs and patches */
	uint64_t item_bytes;      /* their values */
	uint64_t weight;          /* `len`, and the values that its patches make */
	uint32_t differ;          /* compared keys that differ */
	uint32_t len, size;       /* of `bytes`; of the whole block */
	struct slot_set *flushed; /* the slots in which its flushes are staged again */
	uint8_t bytes[];
};

struct repl_list { struct repl_batch *first, *last; };

struct repl_fullness {
	uint64_t applying[WORKER_MAX]; /* bytes of the batches that each worker has not returned */
	uint64_t group_items[WORKER_MAX]; /* of the largest group that was held back since the last tick */
	uint32_t evicting;             /* bit w: that worker was last told of such a group */
	uint64_t repeat_ns;
	bool is_full, holds_changes;   /* this node */
	bool has_full_peer, peers_sweep; /* peers_sweep: each such peer has said REPL_SWEEPS */
	struct slot_set slots;         /* in which such a peer is in sync */
};

/* Consecutive messages of a stream: the serial number of the first, or 0 if there is none, and the last change. */
struct repl_doubt_span { uint64_t serial, upto; };

/*
 * The messages of a stream that are not known to be committed (reads.c). `awaited` does not grow, so that a steady
 * stream of writes cannot keep its keys in doubt.
 */
struct repl_doubt {
	uint64_t committed;
	struct repl_doubt_span awaited, later;
};

/* The receiving end of a stream: the changes of one of the leader's workers. */
struct repl_inflow {
	uint64_t refused_run; /* its resync has found no room here */
	uint64_t run, next;        /* next: number of the message that is expected next */
	uint64_t applied;          /* messages of `run` up to this one have been applied; below `next` */
	uint64_t disk_ns;          /* for the next acknowledgement: the longest of its batches */
	uint64_t reached;          /* workers have got the changes up to this one, in any run */
	struct repl_list line;     /* received in order, and with workers or waiting for mails */
	struct repl_batch *early;  /* received out of order; sorted by number */
	uint32_t early_count;
	struct repl_list in_doubt; /* applied, but not known to be committed */
	struct repl_doubt doubt;
	bool behind;               /* the next acknowledgement has REPL_BEHIND */
};

/* --- resync (resync.h) ------------------------------------------------------------------------ */

enum resync_state { RESYNC_NONE = 0, RESYNC_CLEARING, RESYNC_READING, RESYNC_ENDING, RESYNC_DONE };

/* Statistics of one resync. */
struct resync_summary {
	uint32_t number; /* counts the peer's finished resyncs; 0: none has finished */
	uint32_t slots;
	uint64_t bytes, begun_ns, took_ns;
	bool partial;
};

/* An owner has left the in-sync sets of `slots`. The backlog has the keys that were written since. */
struct repl_absence {
	struct slot_set slots;
	uint64_t epoch, from;   /* the last epoch in which it was in sync; the backlog's position at that time */
	uint64_t begun_ms;      /* by this node's wall clock */
	struct slot_set kept;   /* the owner has stayed in sync in these since `epoch`, and none was declared empty */
	struct slot_set added;  /* the slots that have last moved from `kept` to `slots`, */
	uint64_t added_epoch;   /* and the last epoch in which the owner was in sync in those */
	uint8_t cause;          /* enum full_cause: why slots were taken out of `slots` last */
	bool is_restored;       /* it is that of an earlier process of this node (warm_restart.h), */
	uint8_t complete_under; /* which was complete under this policy */
};

/* What a restarted owner's clock means for its resync by one leader (warm_restart.h). */
struct warm_clock {
	uint64_t expiring_ms;  /* the leader also sends the keys that expire within this time; 0: none */
	uint64_t behind_ms;    /* keys expire so much later here than at the leader */
	uint64_t caught_up_ms; /* those that the leader has not sent are gone at this wall_ms; 0: not known yet */
};

enum clearing_kind {
	CLEARING_DROP = 0, /* the items go, before a full resync or for good */
	CLEARING_VACATE,   /* the same, in slots that begin empty with this node in sync */
	CLEARING_KEEP,     /* a partial resync: the items stay, and only the outcomes of writes are forgotten */
	/* with a log (durable.c) */
	CLEARING_EMPTY,    /* the items go, in slots that the table declares empty */
	CLEARING_SEAL,     /* a resync has ended */
	CLEARING_GRADE,    /* this node's items have become the slots' state */
	CLEARING_REPORT,   /* the log's slot states are read */
	CLEARING_BASELINE, /* baseline.c */
};

/* A job that all of this node's workers are running for some slots. */
struct repl_clearing {
	struct slot_set slots;
	uint32_t out;         /* jobs that are with workers */
	uint64_t leader, run; /* the resync that asked for it, or 0 */
	uint64_t epoch;
	uint8_t kind;         /* enum clearing_kind */
	/* SEAL, BASELINE: as in struct repl_job */
	struct slot_position position;
	uint64_t reached[WORKER_MAX], flushed_below;
	uint32_t stream_count;
};

/* --- with a log (durable.c) ------------------------------------------------------------------- */

enum report_step { REPORT_NONE = 0, REPORT_TO_CLEAR, REPORT_TO_READ, REPORT_WAITING, REPORT_READY };

enum { REPL_BASELINE_HEAD_LEN = 9 };

/* baseline.c */
struct repl_baseline {
	struct slot_set synced; /* where this node was in sync under the former table */
	uint64_t flushes;       /* store_flushes_staged() when the last one was chosen */
	uint32_t len;           /* 0: there is none to send */
	uint8_t bytes[REPL_BASELINE_HEAD_LEN + 8 * WORKER_MAX];
	uint8_t generation;
	bool is_due;
};

struct repl_durable {
	struct repl_baseline baseline;
	uint64_t syncs, synced_ns;         /* the log's count as working.c has seen it, and when it last rose */
	uint64_t tick_ns;                  /* of the last tick */
	uint64_t reloaded_epoch;           /* under which the log was last asked for former states */
	struct mail_line held[WORKER_MAX]; /* returned mails whose jobs are not safe yet */
	struct slot_set offered;           /* dormant under the last table that named this process */
	struct slot_set ungraded;          /* to be graded complete */
	struct slot_state *states;         /* by slot, for the report */
	uint8_t step;                      /* enum report_step, under the current table */
	bool is_reading, grades_due;       /* `states` is with the log; `ungraded` is not empty */
};

/* --- anti-entropy (compare.c) and read repair (repair.c) -------------------------------------- */

struct repl_compare {
	/* When to read next: as the leader `held` and its own keys, as the replica the keys for REPL_HELD. */
	uint64_t held_ns, ours_ns, theirs_ns;
	/* as the leader */
	uint32_t turn;              /* the worker that reads next */
	struct repl_batch *held;    /* the keys of the replica's last REPL_HELD, or NULL */
	uint32_t held_left;         /* bit w: worker w has not got the job to read its part of them */
	/* as the replica */
	uint32_t worker;            /* the worker that reads next, from `cursor` on */
	uint64_t cursor;
	struct repl_mail *read;     /* the job that lists keys for REPL_HELD */
	bool read_done;
	struct repl_batch *differs; /* keys for REPL_DIFFERS, or NULL */
	uint8_t differs_flags;      /* of that message */
};

enum repair_state { REPAIR_FREE = 0, REPAIR_DUE, REPAIR_ASKED, REPAIR_STORING, REPAIR_DONE };

/* The read repair of one key that this node may have evicted. */
struct repl_repair {
	uint8_t state;           /* enum repair_state */
	uint8_t rank;            /* of the replica that is asked, among the slot's owners */
	bool background;         /* no caller waits for it (repair_hot_key) */
	uint16_t slot;
	uint64_t tag, question;  /* the caller's tag; the number of the REPL_WANT that has the key */
	uint64_t after;          /* the worker's last write when the repair began */
	uint64_t asked_ns, deadline_ns;
	struct repl_batch *name; /* the key, and later the item that was found */
};

/* --- peers and jobs --------------------------------------------------------------------------- */

struct repl_peer {
	uint64_t id, boot;      /* id 0: the entry is free; boot 0: not known yet */
	uint64_t busy_ns;       /* the link has refused a message, and is not tried again before this time */
	uint64_t bulk_ns;       /* set by the caller: when the link last made progress with queued data of the peer */
	uint64_t full_until_ns; /* it has said that it is full (fullness.c); 0: it has not */
	bool sweeps;            /* REPL_SWEEPS */
	bool synced;            /* it is in sync in some slots that this node leads */
	bool leads;             /* it leads slots in which this node is complete or was the leader */
	bool takes_patches;     /* REPL_PATCHES */
	bool needs_resync;      /* it is out of sync, or returning, in some slots that this node leads */
	struct slot_set led;    /* the slots that it leads */
	struct slot_set wanted; /* it gets this node's changes in these slots */

	/* this node resyncs the peer */
	struct slot_set missing;      /* slots led here that it owns, but is neither in sync nor eligible in */
	struct slot_set eligible;     /* slots led here in which it is eligible: it needs no items of these */
	struct slot_set resync_slots; /* the slots of the current resync */
	uint8_t resync;               /* enum resync_state */
	bool silent;                  /* it has acknowledged nothing for silent_ns */
	bool unreachable;             /* it has not answered the request that begins its resync */
	bool has_no_room;             /* it has refused a resync of protected keys, and has finished none since */
	bool partial;                 /* the resync sends only the keys in the backlog, up to backlog_end */
	bool keeps_items;             /* the other direction: the peer's resync of this node is partial */
	uint64_t resync_run, resync_due_ns; /* identifies the resync; when to begin it or repeat its request */
	uint64_t aborted_run;         /* messages of runs up to this one may belong to an aborted resync */
	struct resync_summary summary, last_summary; /* of the current resync; of the last finished one */
	uint64_t backlog_end;
	uint64_t expiring_ms;         /* a partial resync also sends the keys that expire within this time, unless 0 */
	struct slot_set synced_slots, was_synced; /* where it is in sync by the current table; by the former one */
	struct repl_absence absence;

	/* this node takes slots over */
	bool report_expected; /* it is in sync in pending slots, so it must report its keys in doubt */
	bool was_leader;      /* it led pending slots under the former table */
	bool lease_expired;   /* and its lease of that time has expired */
	uint64_t parts[REPL_PARTS_MAX / 64]; /* bit i: part i of its report has arrived in this epoch */
	uint32_t parts_in, part_count;       /* so many have; of all, or 0: not known yet */
	bool ready_sent;      /* REPL_READY was sent to it */

	/* the peer takes slots over */
	bool ready;             /* it has sent REPL_READY: its takeover has finished */
	bool sent_before_ready; /* it has sent changes, and its takeover has not finished */
	uint32_t part;          /* the next part of this node's report, */
	uint64_t offset;        /* and the bytes of the orphans before it */
	uint64_t report_ns;     /* when to send the report again */

	/* the peer resyncs this node */
	uint64_t clearing, cleared;       /* the resync_run for which clearing has begun; for which it has finished */
	uint64_t sealing, sealed;         /* with a log: the same for the barrier at its end */
	uint64_t inherited_boots;         /* the `message` of its last REPL_COMPLETE */
	struct warm_clock clock;
	bool resyncs_us;                  /* it has begun a resync of this node, and not ended it */
	uint64_t clear_run, complete_run; /* REPL_CLEARED or REPL_COMPLETE_ACK is due for this run; 0: it is not */
	uint64_t unknown_run;             /* likewise REPL_RUN_UNKNOWN */
	uint64_t void_run;                /* changes of runs up to this one are dropped: the peer's aborted_run */

	uint16_t baseline_taken; /* 1 plus the generation of its baseline under this table, or 0 */
	bool baseline_sent;      /* this node's */
	uint32_t working_due;   /* bit s: the next acknowledgement of stream s has REPL_WORKING */
	uint32_t acks_due;      /* bit s: stream s must be acknowledged */
	uint32_t streams_in_doubt; /* bit s: in[s].doubt awaits a commit */
	struct read_grant_asker asker;
	struct read_grant_holder holder;
	struct repl_compare compare;
	struct reconcile_peer reconcile;
	struct hot_peer hot;
	struct repl_peer_room room;
	uint32_t nominees_len;
	uint8_t nominees[REPL_NOMINEES_MAX * REPL_NOMINEE_LEN]; /* the body of its next REPL_NOMINEES */
	struct mail_line found; /* answers to its REPL_WANT that wait to be sent */
	struct repl_stream out[WORKER_MAX]; /* by this node's worker */
	struct repl_inflow in[WORKER_MAX];  /* by the peer's worker */
};

/* A job for a worker (proto/repl_job.h), with what the core needs when it returns. */
struct repl_mail {
	struct mail mail;               /* must be first: a returning mail is cast to this struct */
	struct repl_job job;
	struct repl_batch *batch;       /* APPLY, RESTAGE, COMPARE, LACKING */
	uint64_t cursor;                /* RESTAGE: the job's cursor when it was sent */
	struct repl_clearing *clearing; /* CLEAR, FORGET, GRADE */
	struct repl_stream *stream;     /* jobs that read a page; NULL: the page is no longer needed */
	struct repl_compare *compare;   /* COMPARE at a replica; NULL: the result is no longer needed */
	struct repl_repair *repair;     /* REPAIR */
	uint64_t held_ns;               /* about when it began to wait for the log */
	uint64_t asker;                 /* READ_KEYS for a repair, HOT_READ, PROTECTED: the peer's id. Otherwise 0 */
	uint64_t question;              /* the number of the asker's REPL_WANT or REPL_LIST */
	struct slot_set slots;          /* job.slots of jobs that read */
	struct slot_set outcome_slots;  /* READ */
	uint8_t buffer;                 /* index of the read buffer of jobs that read */
};

/* The writes that a new leader stages again. Those of each worker form one group (groups.c). */
struct repl_tail {
	uint64_t from[WORKER_MAX], upto[WORKER_MAX]; /* the writes after `from`, up to `upto` */
	uint32_t open;                               /* bit w: worker w is still staging */
	uint32_t is_void;                            /* bit w: a table has interrupted it, so its part is not sent */
	bool begun;                                  /* under the current table */
	struct slot_set slots;                       /* that were pending then */
};

#endif
