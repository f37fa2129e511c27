/*
 * replication.h - keeps the items of each slot on several nodes. This is the control core's part.
 *
 * Purpose: primary-backup replication with an in-sync set, as in Kafka or PacificA. Each slot has several owners, and
 *   the table of an epoch says which of them are in sync (ring/in_sync.h). The first owner in sync is the *leader* and
 *   executes all requests. The other owners are *replicas*. A write is *committed*, which means visible and
 *   acknowledged, only when every owner in sync has it. So any of them can take over when the leader dies. Only a new
 *   epoch changes the in-sync set (cluster/cluster.h).
 *
 * How a SET is replicated:
 *   1. The leader's worker *stages* the write (store/staged.h) and gives it its next write number, say 42. Other
 *      workers still read the old value. The answer waits in the worker's commit wait queue (serve/commit_wait.h).
 *   2. The leader's core reads the write from the shard and sends it to each replica as a *change*, in a REPL_CHANGES
 *      message (send.c). There is one *stream* of numbered messages for each pair of worker and replica.
 *   3. The replica's core has its workers apply the messages of a stream in order (receive.c), and acknowledges them
 *      cumulatively with REPL_APPLIED. The key is now *in doubt* there, because another replica may lack the change.
 *   4. When all replicas in sync have acknowledged write 42, the leader's core raises `commit[worker]` to 42.
 *      The worker then makes the value visible and sends the answer.
 *   5. The next message of the stream says that 42 is committed, and the key is no longer in doubt at the replica.
 *   If a replica stops acknowledging, writes wait. The leader reports the replica as silent (claims.c), the next epoch
 *   removes it from the in-sync set, and the writes commit without it.
 *
 * Why an old leader cannot answer, even if it is cut off and knows nothing of the new epoch:
 *   1. It needs every replica in sync to commit a write, and a replica that has the new table drops its changes.
 *   2. Its workers answer a read only under a lease (cluster/lease.h). A majority of the voters must renew the lease,
 *      and a voter refuses to once it has voted for a newer table.
 *   3. The new leader executes nothing until the old one has reported that it has stopped, or until the old lease has
 *      expired for certain. Meanwhile it replicates all keys in doubt again, so that the owners agree (takeover.h).
 *
 * Other parts:
 *   resync.h     brings an owner that is not in sync up to date, fully or from a backlog of written keys
 *   warm_restart.h  the latter also after a clean stop of the owner, whose log has its items
 *   groups.c     replicas apply the writes of a transaction atomically
 *   reserve.h    a large write gets room at all owners before it is staged
 *   eligible.c   frozen slots: no write is acknowledged while a slot has an eligible replica
 *   reads.c      replicas answer reads if the value is known to be committed
 *   readers.h    commits wait for a replica that has left the in-sync set, until it answers no more reads
 *   read_grants.h  a leader allows reads at a replica that has no key that the leader has evicted
 *   repair.c     read repair: a leader asks its replicas for a key that it may have evicted
 *   compare.c    anti-entropy: leader and replicas keep comparing their items, a few at a time
 *   reconcile.h  after a change of `eviction`, owners make sure that they all have the protected keys
 *   durable.c    with a log: changes are acknowledged when they are on disk, and a node reports what its disk has
 *   hot.h        owners report to each other which keys their clients read, so that all of them keep these keys
 *
 * Use: the module does no I/O. Tables, messages, finished mails and time go in through replication_on_*() and
 *   replication_tick(). The caller (node/replication.c) fetches messages, mails and claims, and publishes `own` and
 *   `commit` to the workers. The interface has the prefix replication_; internal and wire names have repl_.
 * Threads: the control core's. Workers read `readable`.
 * Memory: replication_init() takes it all, except for large groups and their keys in doubt. Pure.
 * Invariants:
 *   1. A write is committed only when all owners in sync have it, and all that were claimed as resynced in this epoch.
 *   2. `own` and `pending` have no slot in common, and this node leads the slots of both.
 *   3. A replica applies the messages of a stream in order, and never goes back to an earlier state.
 * Bounds: a stream has at most REPL_WINDOW messages in flight, and as many bytes as pace.h allows. A replica buffers
 *   REPL_RECEIVE_BYTES and drops what does not fit, which the leader then sends again. So a slow replica slows writes
 *   down, and memory grows only by the large groups that it has granted room for. An owner that misses more keys
 *   than the backlog holds gets a full resync.
 */
#ifndef REPLICATION_REPLICATION_H
#define REPLICATION_REPLICATION_H

#include <stdatomic.h>

#include "base/blocks.h"
#include "base/mail.h"
#include "base/now.h"
#include "base/pkt.h"
#include "base/seen.h"
#include "proto/journal.h"
#include "proto/peer/change.h"
#include "proto/peer/link.h"
#include "proto/peer/repl_record.h"
#include "proto/persistence.h"
#include "proto/replica.h"
#include "replication/backlog.h"
#include "replication/types.h"
#include "ring/in_sync.h"
#include "ring/lineage.h"
#include "store/store.h"

struct replication; /* defined at the end of this file */

/* --- setup ------------------------------------------------------------------------------------ */

struct replication_config {
	uint64_t self;      /* this node's member id */
	uint32_t worker_count;
	uint16_t peers_max;
	struct store *store;
	uint64_t silent_ns; /* a replica that acknowledges nothing for this long is reported as silent */
	uint64_t memory;    /* bytes for received changes; 0: REPL_RECEIVE_BYTES */
	uint32_t backlog;   /* bytes for the backlog of partial resyncs; 0: REPL_BACKLOG_BYTES */
	bool replica_reads; /* this node asks for read grants, and gives them (read_grants.h) */
	const struct persistence_state *persistence; /* with a journal; NULL: the node has no log */
	const _Atomic uint64_t *logged;              /* by worker: the log lets it commit its writes up to this one */
	uint32_t mutation;
};

/* Returns false if there is no memory. */
bool replication_init(struct replication *repl, const struct replication_config *config);
void replication_deinit(struct replication *repl);

/* --- tables and leases ------------------------------------------------------------------------ */

/* The table of a new epoch, with the facts that decide what this node may do under it. */
struct replication_table {
	const struct ring_snapshot *ring; /* must stay valid until the next table */
	bool named;              /* the table names this process, not an earlier one of the same node */
	bool follows;            /* this node has missed no epoch since the former table */
	bool leased;             /* without replication: slots that change hands wait for the former owner's lease */
	bool keeps_tenure;       /* likewise: this node's slots cannot have had another owner since the former table */
	bool vacant;             /* the store has no items at all */
	uint64_t lease_wait_ns;  /* after this time all leases of older tables have expired */
	/* Boot ids that clients know, by position. 0: unknown, or the member replicates no outcomes. NULL: all 0. */
	const uint16_t *boots;
	struct slot_set emptied; /* slots declared empty since the former table, also by tables that were skipped */
};

/* Switches to a new table. Afterwards repl->own has the slots that workers execute under it; publish both together. */
void replication_on_table(struct replication *repl, struct now now, const struct replication_table *table);
/* The current table has moved to another address. */
void replication_on_table_moved(struct replication *repl, const struct ring_snapshot *ring);
/* The boot ids under which the table's members are running by now, by position; 0: unknown. Updates repl->lineage. */
void replication_on_processes(struct replication *repl, const uint16_t *boots);
/* No worker is still in a round that began under an older table. Only the first call for each table has an effect. */
void replication_on_settled(struct replication *repl);
/* Whether replicas may still answer reads under the current table or an earlier one. */
bool replication_may_have_readers(const struct replication *repl);

/* Iterates over the former leaders that a takeover waits for. Set *at to 0 first. Returns a member id; 0 at the end. */
uint64_t replication_next_former_leader(const struct replication *repl, uint16_t *at);
/* The same for the replicas that commits wait for (readers.h). */
uint64_t replication_next_leaver(const struct replication *repl, uint32_t *at);
/* Such a member has no lease left (cluster_lease_has_expired), so this node need not wait for lease_wait_ns. */
void replication_on_lease_expired(struct replication *repl, uint64_t member);

/* --- input ------------------------------------------------------------------------------------ */

/* Handles a message (proto/peer/repl_record.h) from the process `boot` of member `from`. */
void replication_on_message(struct replication *repl, struct now now, uint64_t from, uint64_t boot,
    struct view message);
/* The link has given up the message with this tag. Tags of other modules are ignored. */
void replication_on_lost(struct replication *repl, struct now now, uint64_t tag);
/* A member has restarted, so it has lost all that was not in its log. */
void replication_on_restart(struct replication *repl, struct now now, uint64_t member);
/* A worker has returned a mail with a job (proto/repl_job.h). */
void replication_on_mail(struct replication *repl, struct mail *mail);

/* Runs the timers, and picks up what workers have written since the last call. */
void replication_tick(struct replication *repl, struct now now);
/* When the next tick is due: mono_ns, or UINT64_MAX for never. */
uint64_t replication_deadline(const struct replication *repl, struct now now);
/* Lets the pages for replicas that had no room count in resync_pages_out, until they refuse a resync again. */
void replication_forget_refusals(struct replication *repl);

/* --- output ----------------------------------------------------------------------------------- */

struct replication_post {
	uint64_t member, tag;
	struct view head, body; /* valid until replication_posted() */
};

/* Fetches the next message for the link. Repeat this, with no other input in between, until it returns false. */
bool replication_post(struct replication *repl, struct now now, struct replication_post *post);
/* Reports whether the link has accepted that message. */
void replication_posted(struct replication *repl, struct now now, bool taken);
/* Returns the next mail, which is for worker mail->to, or NULL. */
struct mail *replication_next_mail(struct replication *repl);

/* The values are those of enum cluster_claim, which explains them. */
enum replication_claim_kind {
	REPL_CLAIM_RESYNCED = 1,
	REPL_CLAIM_SILENT = 2,
	REPL_CLAIM_NO_DATA = 4,
	REPL_CLAIM_UNFREEZE = 8,
};

struct replication_claim {
	uint64_t id, boot;            /* of the replica; boot is 0 in a claim about this node itself */
	uint8_t kind;                 /* enum replication_claim_kind */
	uint64_t epoch;               /* the claim holds under this table only */
	const struct slot_set *slots; /* RESYNCED: the slots. Valid until the next call into lib/replication */
};

/* Lists this node's claims about its replicas and about itself. Returns their number, at most `max`. */
uint32_t replication_claims(const struct replication *repl, struct replication_claim *claims, uint32_t max);

/* With a log: whether the node has its report for a table with dormant or empty slots (cluster/dormant.h). */
bool replication_has_report(const struct replication *repl);
/* Writes the report's slot states: at most SLOT_STATES_LEN_MAX bytes. */
void replication_compose_report(const struct replication *repl, struct writer *out);

/* --- read repair ------------------------------------------------------------------------------ */

/*
 * Asks the replicas for a key that this node leads and may have evicted. Returns false if they cannot be asked.
 * Otherwise the repair ends when a worker has stored what they had, or after a timeout of 100 ms.
 */
bool replication_repair_key(struct replication *repl, struct now now, struct view key, uint64_t tag);
/* Fetches the tag of a repair that has ended. Returns false if there is none. */
bool replication_next_repaired(struct replication *repl, uint64_t *tag);

/* --- queries ---------------------------------------------------------------------------------- */

/* Whether this node leads no slot, and no leader waits for its report of keys in doubt or for its REPL_SETTLED. */
bool replication_is_idle(const struct replication *repl);

/* A node in sync that is not known to have all protected keys (reconcile.h). */
struct replication_doubt {
	uint64_t id;         /* 0: there is none among this node and its peers */
	uint64_t checked;    /* keys so far */
	bool is_reconciling; /* otherwise it has not answered yet */
	bool lacks_room;     /* an owner is full, so missing keys are not sent */
};

struct replication_doubt replication_find_doubt(const struct replication *repl);
/* Checks the invariants. */
void replication_check(const struct replication *repl);

/* --- state ------------------------------------------------------------------------------------ */

struct replication_counters {
	uint64_t changes_out, changes_in, bytes_out, bytes_in;
	uint64_t changes_shared;           /* those of changes_out that were composed for another replica */
	uint64_t runs;                     /* restarts of streams */
	uint64_t dropped;                  /* messages that found no memory or were from another epoch */
	uint64_t takeovers, restaged;      /* restaged: lists of keys that this node has staged again */
	uint64_t resyncs, resyncs_done, resyncs_aborted, malformed;
	uint64_t compared, differences;    /* keys of replicas */
	uint64_t patches_in, misfits;      /* that this node has received; those of them that did not fit */
	uint64_t misfits_resent;           /* keys that replicas have asked for because of that */
	uint64_t last_differing;           /* the id of the replica that has reported a difference last */
	uint64_t hot_reported, hot_resent; /* keys, counted for each peer */
	uint64_t resyncs_partial;          /* those of resyncs_done that were partial */
	uint64_t resyncs_kept;             /* partial resyncs of this node that have begun after a restart */
	uint64_t resyncs_cleared;          /* full resyncs of this node that have begun with an enum full_cause, */
	uint64_t last_clearer, last_cause; /* and the leader and the cause of the last one */
	uint64_t resyncs_refused;          /* runs of resyncs of this node that found no room */
	uint64_t resync_pages_out;         /* acknowledged pages of resyncs, but not after a refusal (fullness.c) */
	uint64_t resync_pages_in, resync_bytes_in;
	uint64_t pruned;                   /* keys that this leader has deleted at replicas, because it lacked them */
	uint64_t slots_without_data;       /* tables counted on this node for them, and it did not have their data */
	uint64_t under_replicated_writes;  /* committed with fewer copies than the replication factor */
};

/* The parts are in types.h. A *position* is an index into the members of a table's topology. */
struct replication {
	struct replication_config config;
	const struct ring_snapshot *ring; /* the current table; NULL before the first one */
	uint64_t epoch;
	bool replicated, named; /* the table has replicas; it names this process */
	bool was_named;         /* the former table named this process */
	bool halts;             /* set by the caller: this node is about to stop, so it must refuse resyncs */
	bool log_failed;        /* its log cannot be written */
	bool withdraws;         /* this node must not stay in sync, because of its disk */
	bool lacks_base;        /* a patch of a protected key did not fit, so this node follows no leader (patches.c) */
	bool paused;            /* set by the caller: resyncs send no items for now */
	bool settled;           /* no worker is still in a round that began under an older table */
	bool cleared;           /* no old items are left in `vacated` */
	bool clears_due;        /* slots must be cleared as soon as workers have stopped writing in them */
	bool reported;          /* this node knows all its keys in doubt, and has reported them to itself */

	/* slots */
	struct slot_set own;      /* led and executed here */
	struct slot_set pending;  /* led here, but their takeover has not finished */
	struct slot_set complete; /* this node has all their data */
	struct slot_set vacated;  /* declared empty, so they must be cleared */
	struct slot_set blank;    /* known to begin empty, so this node may be in sync there without a resync */
	struct slot_set no_data;  /* the table counts on this node for them, and it does not have their data */
	struct slot_set frozen;   /* this node is in sync or eligible, and the slot has an eligible replica */
	struct slot_set eligible; /* this node is an eligible replica */
	struct slot_set retaken;  /* led here before as well, and pending again because they are or were frozen */
	struct slot_set held;     /* the store may have items of them */
	struct slot_set dropped;  /* held, but no longer owned, so they must be cleared */
	struct slot_set under_replicated; /* fewer owners are in sync than the replication factor */

	/* the former table */
	uint16_t former_leaders[SLOT_COUNT];         /* positions in that table, which index the next arrays */
	uint64_t former_ids[RING_MEMBERS_MAX];
	uint16_t former_boots[RING_MEMBERS_MAX];
	struct lineage lineage;                      /* the processes whose write outcomes this node remembers */
	uint64_t lineage_epochs[LINEAGE_MAX];        /* under which each entry was last added to */
	uint32_t lineage_slot_count;                 /* complete slots when the owners were last added */
	uint16_t running_boots[RING_MEMBERS_MAX];    /* as of the last replication_on_processes() */
	uint32_t running_count;
	uint16_t former_positions[RING_MEMBERS_MAX]; /* each member's position in the current table */

	/* takeover and commit */
	uint64_t own_changes;                /* counts the changes of `own` */
	uint64_t own_seen;                   /* set by the caller: all workers use `own` as of this count */
	uint64_t leases_end_ns;              /* by then the leases of the former table have expired for certain */
	uint64_t old_leases_end_ns;          /* the same for leaders that cannot be asked, or led under older tables */
	uint64_t inherited_leases_end_ns;    /* the same for this node's predecessors; reported to its successors */
	_Atomic uint64_t commit[WORKER_MAX]; /* the worker may commit its writes up to this number */
	uint64_t lost_upto[WORKER_MAX];      /* writes up to this number may be in slots that another node leads now */
	uint64_t needed[WORKER_MAX];         /* the takeover waits until writes up to this number are committed */
	struct repl_tail tail;
	struct repl_fullness fullness;
	struct repl_room room;
	uint64_t progress, working_ns;       /* the node's own count at the last REPL_WORKING; none is due before */

	uint64_t run;                  /* the last run number that was used */
	struct repl_peer *peers;
	uint16_t *by_position;         /* index in `peers` plus one, or 0 if the member is no peer */
	struct replica_reads readable; /* read by workers */
	bool readable_due;             /* readable.sources must be computed again */
	uint64_t read_serial;          /* of the last message that was received (proto/replica.h) */
	struct repl_readers readers;
	struct read_grants read_grants;
	struct blocks blocks;          /* memory for batches */
	struct repl_list orphans;      /* changes in doubt whose leader was replaced (takeover.h) */
	struct seen orphans_seen;      /* while orphans_compact() is not done */
	uint64_t orphan_names;         /* that it has kept */
	uint64_t own_offset;           /* in the orphans, of the next part of the report to this node itself */
	struct repl_list restage;      /* keys that this node must stage again */
	struct mail_pool mails;
	struct mail_line line;         /* mails for replication_next_mail() */
	uint8_t *read_buffers;         /* REPL_READS_MAX buffers for jobs that read a shard */
	uint8_t *scratch;              /* room for one message */
	uint64_t *flushed_below;       /* scratch of flushes_compose(), by slot */
	uint64_t *lapsed;              /* by slot: the last epoch in which this node was neither in sync nor eligible */
	struct repl_posting posting;
	struct repl_encoded encoded;
	struct repl_repair repairs[REPL_REPAIRS_MAX];
	uint32_t repair_count;
	uint64_t question;             /* number of the last REPL_WANT */
	struct repl_reconcile reconcile;
	struct reconcile_news reconcile_news;
	struct hot_node hot;
	struct repl_durable durable;

	/* partial resync */
	struct backlog backlog;
	struct slot_set synced;             /* this node is in sync by the current table, and has all data */
	struct repl_absence absence;        /* this node's own */
	struct slot_set recorded;           /* keys written in these slots go into the backlog */
	uint64_t recorded_from;             /* the oldest backlog position that an absent owner needs */
	uint64_t recorded_upto[WORKER_MAX]; /* this node's writes up to this number have been examined */
	bool recording;                     /* `recorded` is not empty */

	uint64_t resyncs_begun_ns, first_resync_done_ns; /* under the current table */
	uint32_t wake;          /* bit w: commit[w] has advanced; cleared by the caller */
	uint32_t reads;         /* bit i: read buffer i is in use */
	uint32_t turn;          /* the peer and stream that replication_post() looks at next */
	uint16_t peer_count;    /* entries of `peers` from this index on were never used */
	uint16_t former_count;  /* members of the former table */
	bool sent_before_ready; /* a leader that is gone had sent changes before its takeover had finished */
	bool reports_due, resyncs_claimed;      /* the claims have changed; they include finished resyncs */
	bool any_pending, any_under_replicated; /* these sets are not empty */
	bool any_frozen, any_no_data;
	bool unfreezes;         /* a write waits for a table without eligible replicas */
	struct replication_counters counters;
};

#endif
