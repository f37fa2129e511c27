/*
 * replication.h - several nodes hold a slot's items, and one of them leads: the control core's half.
 *
 * Purpose: the first owner of a slot that is in sync is its leader. It executes all requests, and each write is committed (read by others,
 *   answered) only when every owner in sync has it. So when the leader dies, any of the others can go on. An epoch names the owners in sync, and
 *   nothing else changes who is (cluster.h).
 * How, as a leader (send.c): workers stage their writes (store.h). Changes of one worker are a stream to each replica: numbered messages that are
 *   applied in order and acknowledged cumulatively. What all replicas have is committed by the worker (`commit`).
 * How, as a replica (receive.c): workers apply changes at once, since nobody reads them here. Until the leader says that a change is committed, this
 *   node is unsure of its key: another replica may not have it.
 * A new leader (takeover.c): owners may differ in what was on its way when the old leader stopped. Each tells the new leader which keys it is unsure
 *   of, and the new leader stages what it has itself of these keys once more. When this is committed, all owners are equal. It executes requests only
 *   then, and not before the old leader has stopped for certain: it said so, or its lease is over.
 *   Rejected: to send whole logs around. A key's present state says the same, and nothing has to be undone.
 * Groups (groups.c): a replica applies the writes of a transaction together or not at all. So it does with what a new leader stages once more.
 * An owner that is not in sync (resync.c): removes what it has of the slot, and gets all items from the leader, in the stream with the live changes. Then
 *   the leader reports it, and the next epoch names it. If it was away for a moment, it keeps what it has, and gets what was written meanwhile (partial_resync.c).
 * Frozen slots (eligible.c): while a slot has an eligible replica, no write is acknowledged in it.
 * Claims (claims.c): what this node reports to the cluster about its replicas and about itself.
 * What comes in and goes out: tables, messages of other nodes, mails that workers have done, and time come in. Messages to post, mails for workers,
 *   commits, and the set of slots that this node executes go out, when the caller asks for them.
 * Evicted keys (repair.c): a leader that does not find a key may ask its replicas for it.
 * Comparing (compare.c): leader and replicas look all the time, a few items at a time, whether they have the same.
 * Hot keys (hot.h): owners report to each other what their clients read, so that all of them keep those keys.
 * Reads (reads.c): workers may answer as a replica what is known to be committed.
 * Threads: none of its own; the control core's. Workers read `readable`, and the caller publishes `commit` to them.
 * Memory: replication_init() takes it all. Pure.
 * Invariants: 1. a change is committed only when all owners in sync have it, and all that were reported as filled in this epoch. 2. `own` and `pending`
 *   have no slot in common, and this node leads both. 3. a replica applies messages of one run in their order, and never goes back to an earlier state.
 * Bounds: REPL_BACKLOG_BYTES bytes of names of keys that absent owners miss; who misses more gets everything. REPL_WINDOW messages are on their way in a stream, and as many bytes as pace.h allows. REPL_RECEIVE_BYTES bytes of received changes are kept: what
 *   finds no room is sent again. So a slow replica slows writes down, and memory stays as it is.
 */
#ifndef REPLICATION_REPLICATION_H
#define REPLICATION_REPLICATION_H

#include <stdatomic.h>

#include "base/blocks.h"
#include "base/mail.h"
#include "base/now.h"
#include "base/pkt.h"
#include "replication/backlog.h"
#include "replication/hot.h"
#include "replication/pace.h"
#include "proto/repl_job.h"
#include "proto/peer/change.h"
#include "proto/peer/repl_record.h"
#include "proto/peer/link.h"
#include "proto/replica.h"
#include "ring/lineage.h"
#include "ring/in_sync.h"
#include "store/store.h"

enum {
	REPL_WINDOW = 64,              /* messages of a stream that are not acknowledged */
	REPL_MESSAGE_LEN = 128 << 10,  /* of several changes; one alone may be longer */
	REPL_GROUP_BYTES = 8 << 20,    /* a replica holds so much back until a group is whole; a longer one is applied in parts */
	REPL_EARLY_MAX = 64,           /* messages of a stream that overtook others */
	REPL_MAILS_MAX = 512,
	REPL_RECEIVE_BYTES = 64 << 20,
	REPL_READS_MAX = 4,            /* parts of shards that are read out at the same time */
	REPL_READ_LEN = 64 << 10,
	REPL_NAMES_LEN = 16 << 10,     /* names of keys that are read out at once */
	REPL_NAMES_STEPS = 4096,       /* names that are looked at for it */
	REPL_BACKLOG_BYTES = 32 << 20,       /* names of keys that absent owners miss */
	REPL_PARTS_MAX = 64,           /* messages of a report of unsure keys */
	REPL_CLAIMS_MAX = 512,
	REPL_BUSY_FACTOR = 4,          /* a replica whose link is busy is silent after this many times silent_ns */
	REPL_REPAIRS_MAX = 64,           /* keys that replicas are asked for at the same time */
};

/* Without an acknowledgement a stream is sent again after so long, then after twice as long, and so on. */
#define REPL_RETRY_NS (20 * NS_PER_MS)
#define REPL_RETRY_MAX_NS (320 * NS_PER_MS)
/* A replica that knows of no commit for so long is told. */
#define REPL_COMMIT_NOTICE_NS (20 * NS_PER_MS)

/* Changes of one of our workers, on their way to a replica. */
struct repl_stream {
	uint64_t run;             /* messages are numbered anew in each run; 0: there was none */
	uint64_t next;            /* number of the first change that was not looked at */
	uint64_t message, acked; /* last message sent, and the last one that arrived with all before it */
	uint64_t received;        /* the last one that the replica has, applied or not */
	uint64_t safe;            /* changes up to this one are there, as far as they concern the replica */
	uint64_t commit_sent;     /* the replica knows that changes up to this one are committed */
	uint64_t retry_since_ns;        /* last acknowledgement, or when the oldest message that waits for one was sent last */
	uint64_t waiting_since_ns;        /* the same, but when it was sent first */
	bool waiting;               /* it still waits, in whatever run */
	uint64_t retry_ns;        /* patience now */
	bool behind;              /* the replica said that it does not know the table yet */
	uint64_t notice_ns;         /* the replica is told of commits then */
	uint32_t bytes_out;
	uint32_t group_bytes;        /* sent of a group that goes on in the next message; 0: none does */
	struct pace pace;
	struct repl_sent { uint64_t upto, cursor, at_ns; uint32_t bytes, bytes_out; bool more, page; } sent[REPL_WINDOW]; /* by message */
	/* filling */
	uint64_t compared;        /* where comparing goes on */
	uint64_t cursor, safe_cursor; /* where reading goes on; where it goes on after a new run */
	uint64_t read_upto;       /* the last part that was sent has the state after this change */
	uint32_t pages_out;       /* parts that are not acknowledged */
	uint32_t live_bytes;      /* so much of the changes that wait goes before the next part */
	uint32_t positions;       /* where it ends; 0: not known yet */
	struct repl_mail *read; /* a part of the shard: being read, or to be sent */
	bool read_done;           /* ... to be sent */
};

/* A message with changes, here. */
struct repl_batch {
	struct repl_batch *next;
	uint64_t message, upto, leader_ms;
	uint64_t position;        /* of its changes, in struct replica_reads; 0: it is no leader's stream */
	uint32_t workers;     /* bit w: worker w has something to apply, and was not told yet */
	uint32_t out;         /* workers that are at it */
	uint32_t staging;     /* keys that are staged once more: bit w, worker w is not through with them */
	bool more, page;      /* REPL_MORE, REPL_PAGE */
	bool doubted;           /* takeover_doubt_outcomes() */
	bool compares;        /* it changes nothing: a leader's items are compared with ours */
	uint32_t differ;      /* keys of which we have something else */
	uint32_t len, size;   /* of bytes; of the block */
	struct slot_set *flushed; /* CHANGE_FLUSH: slots of the leader */
	uint8_t bytes[];
};

struct repl_list { struct repl_batch *first, *last; };

/* Changes of a leader's worker, as they come here. */
struct repl_inflow {
	uint64_t run, next;       /* next: number of the message that is applied next */
	uint64_t applied;         /* messages up to this one have been applied */
	uint64_t reached;         /* workers got the changes up to this one, in whatever run */
	struct repl_list line;  /* in order: with workers, or waiting for mails */
	struct repl_batch *early; /* overtook others; by number */
	uint32_t early_count;
	struct repl_list in_doubt; /* applied, and not known to be committed */
	bool behind;              /* the next acknowledgement says that we are */
};

enum resync_state { RESYNC_NONE = 0, RESYNC_CLEARING, RESYNC_READING, RESYNC_ENDING, RESYNC_DONE };

/* What went into a fill. */
struct resync_summary {
	uint32_t number; /* of the peer's fills that went to their end; 0: none did */
	uint32_t slots;
	uint64_t bytes, begun_ns, took_ns;
	bool partial;     /* only what it had missed */
};

/* Comparing what a leader and a replica have (compare.c). */
struct repl_compare {
	uint64_t held_ns, ours_ns, theirs_ns; /* when keys that were named are read out; the next ones of ours; when keys are named to the leader */
	uint32_t turn;             /* as the leader: worker that reads next */
	struct repl_batch *held; /* as the leader: keys that the replica has; NULL: none are named */
	uint32_t held_left;        /* bit w: worker w has not read out its part of them */
	uint32_t worker;           /* as the replica: worker that reads, and where it goes on */
	uint64_t cursor;
	struct repl_mail *read;  /* ... keys that are to be named */
	bool read_done;
	struct repl_batch *differs; /* ... keys that are to be sent again; NULL: none are */
};

/* A key that this node may have evicted (repair.c). */
enum repair_state { REPAIR_FREE = 0, REPAIR_DUE, REPAIR_ASKED, REPAIR_STORING, REPAIR_DONE };

struct repl_repair {
	uint8_t state;              /* enum repair_state */
	uint8_t rank;               /* of the replica that is asked, among the slot's owners */
	bool background;            /* no caller waits for it (repair_hot_key) */
	uint16_t slot;
	uint64_t tag, question;     /* the caller's; which question has it */
	uint64_t after;             /* this node's last write when it was asked for */
	uint64_t asked_ns, deadline_ns;
	struct repl_batch *name;  /* the key; then what was found */
};

/* Slots that an owner had when an epoch ended, and where the names of keys begin that were written since. */
struct repl_absence {
	struct slot_set slots;
	uint64_t epoch, from;
};

struct repl_peer {
	uint64_t id, boot;        /* id 0: free; boot 0: not known yet */
	uint64_t busy_ns;         /* the link takes nothing for it until then */
	uint64_t bulk_ns;         /* set by the caller: when the link last made progress with queued data of it */
	bool synced;              /* it is in sync in some of our slots */
	bool leads;               /* we are in sync in some of its slots */
	bool needs_resync;               /* it is not in sync in some of ours */
	struct slot_set led;      /* it leads these slots */
	struct slot_set wanted;   /* changes in these slots go there */
	/* filling it */
	struct slot_set missing;  /* our slots in which it is an owner, and neither in sync nor eligible */
	struct slot_set eligible; /* our slots in which it is eligible: it needs no items of these */
	struct slot_set resync_slots;  /* those that are being filled */
	uint8_t resync;             /* enum resync_state */
	bool silent;
	bool unreachable;         /* it has not answered the request that begins its resync */
	bool partial;              /* the fill brings only what it missed, of which backlog_end is the end */
	bool keeps_items;               /* what we have is kept while it fills us */
	uint64_t resync_run, resync_due_ns; /* next try */
	uint64_t aborted_run;      /* what is on its way in runs up to this one may be of a fill that broke */
	struct resync_summary summary, last_summary; /* so far; of the last one that went to its end */
	uint64_t backlog_end;
	struct slot_set synced_slots, was_synced; /* by the table in force; by the former one */
	struct repl_absence absence;
	/* takeover: of our slots */
	bool report_expected;            /* it is in sync in pending slots, so it must tell what it is unsure of */
	bool was_leader;              /* it led some of them before */
	bool lease_expired;               /* and has no lease of that time any more */
	uint64_t parts;           /* bit i: part i of what it is unsure of has come in this epoch */
	uint32_t part_count;      /* 0: not known yet */
	bool ready_sent;          /* it knows that this node executes requests in all its slots */
	/* takeover: of its slots */
	bool ready;               /* it executes requests in all its slots */
	bool sent_before_ready;                /* it does not, and has told changes already */
	uint32_t part, skip;      /* next part to be sent, and how many keys were in those before */
	uint64_t report_ns;       /* it is told again then what we are unsure of */
	/* being filled by it */
	uint64_t clearing, cleared; /* fills for which our slots are being emptied, and have been */
	bool resyncs_us;          /* it has begun a resync of this node, and not ended it */
	uint64_t clear_run, complete_run; /* to be answered; 0: nothing is */
	uint64_t void_run;        /* changes of runs up to this one may be of a fill that broke, and come too late */
	uint32_t acks_due;            /* bit s: stream s is to be acknowledged */
	struct repl_compare compare;
	struct hot_peer hot;
	struct mail_line found;   /* items that it has asked for */
	struct repl_stream out[WORKER_MAX];
	struct repl_inflow in[WORKER_MAX];
};

/* Slots that are emptied here. */
struct repl_clearing {
	struct slot_set slots;
	uint32_t out;        /* workers that are at it */
	uint64_t leader, run; /* who is told; 0: an epoch has declared them empty, or they are not ours any more */
	uint64_t epoch;
	bool vacate;         /* declared empty */
	bool keep;           /* items stay */
};

struct repl_mail {
	struct mail mail; /* first: a mail that comes home is one of these */
	struct repl_job job;
	struct repl_batch *batch; /* APPLY, AGAIN */
	uint64_t cursor;            /* AGAIN: where the job stood when it was sent */
	struct repl_clearing *clearing; /* CLEAR */
	struct repl_stream *stream; /* READ and the like; NULL: it has no use for it any more */
	struct repl_compare *compare; /* COMPARE as a replica; NULL: it has no use for it any more */
	struct repl_repair *repair;   /* REPAIR */
	uint64_t asker;             /* NAMED for a leader that may have evicted the key: its id; 0: the mail has a stream */
	uint64_t question;          /* ... and its question */
	struct slot_set slots;      /* READ */
	struct slot_set outcome_slots; /* READ */
	uint8_t buffer;             /* READ */
};

/* What a new leader's workers stage once more: one group each (groups.c). */
struct repl_tail {
	uint64_t from[WORKER_MAX], upto[WORKER_MAX]; /* the writes behind `from` */
	uint32_t open;                               /* bit w: worker w is still at it */
	bool begun;                                  /* under this table */
};

struct replication_config {
	uint64_t self; /* member id */
	uint32_t worker_count;
	uint16_t peers_max;
	const struct store *store;
	uint64_t silent_ns; /* a replica that acknowledges nothing for so long is reported */
	uint64_t memory;    /* for received changes; 0: REPL_RECEIVE_BYTES */
	uint32_t backlog;   /* for names of keys; 0: REPL_BACKLOG_BYTES */
	uint32_t mutation;
};

/* The table in force, and what else decides on what this node may do with it. */
struct replication_table {
	const struct ring_snapshot *ring; /* lives until the next one */
	bool named;             /* it names this very life of the node */
	bool follows;           /* nothing was decided between the former table and this one that this node does not know */
	bool vacant;            /* the store has no items at all */
	uint64_t lease_wait_ns; /* after so long no lease of an older table is left */
	const uint16_t *boots;  /* boot ids that clients know, by position; 0: it does not tell outcomes, or is not known. NULL: nobody does */
	struct slot_set emptied; /* declared empty since the former table, by this one or by tables that were skipped */
};

struct replication_counters {
	uint64_t changes_out, changes_in, bytes_out, bytes_in;
	uint64_t runs;      /* streams begun anew */
	uint64_t dropped;   /* messages without room, or of another epoch */
	uint64_t takeovers, restaged; /* keys that new leaders have staged again */
	uint64_t resyncs, resyncs_done, resyncs_aborted, malformed;
	uint64_t compared, differences; /* keys of replicas */
	uint64_t hot_reported, hot_resent; /* keys, counted for each peer */
	uint64_t resyncs_partial; /* of those filled: only what they had missed */
	uint64_t resync_pages_out; /* pages of resyncs that replicas have acknowledged */
	uint64_t resync_pages_in, resync_bytes_in;
	uint64_t slots_without_data; /* tables counted on this node for them, and it did not have their data */
	uint64_t under_replicated_writes; /* committed when fewer nodes than wanted had them */
};

struct replication {
	struct replication_config config;
	const struct ring_snapshot *ring;
	uint64_t epoch;
	bool replicated, named;
	bool halts;               /* this node is about to stop, and must not be filled: writes would wait for it. Set by whoever runs this */
	bool paused;              /* owners that are not in sync get no items for now. Set by whoever runs this */
	bool settled;             /* no worker is in a round that began under an older table */
	bool cleared;             /* nothing old is left in slots that this table declares empty */
	bool clears_due;          /* there are slots to be cleared, as soon as workers have stopped writing there */
	bool reported;            /* what this node was unsure of as a leader is known, so it can be told */
	struct slot_set own;      /* executed here */
	struct slot_set pending;  /* led here, and not executed yet */
	struct slot_set complete;    /* this node has everything of them */
	struct slot_set vacated;  /* declared empty: to be cleared */
	struct slot_set blank;    /* known to begin empty, so this node may be in sync there without a resync */
	struct slot_set no_data;  /* the table counts on this node for them, and it does not have their data */
	struct slot_set frozen;   /* this node is in sync or eligible, and the slot has an eligible replica */
	struct slot_set eligible; /* this node is an eligible replica */
	struct slot_set retaken;  /* led here before as well, and pending again because they are or were frozen */
	struct slot_set held;     /* there may be items of them here */
	struct slot_set dropped;  /* held, and not ours any more: to be cleared as well */
	struct slot_set under_replicated;    /* fewer owners are in sync than the topology wants */
	uint16_t former_leaders[SLOT_COUNT];      /* leaders of the former table, as positions in: */
	uint64_t former_ids[RING_MEMBERS_MAX];
	uint16_t former_boots[RING_MEMBERS_MAX]; /* their boot ids */
	struct lineage lineage;   /* whose writes this node remembers */
	uint16_t former_positions[RING_MEMBERS_MAX]; /* where these stand in the table in force */
	uint64_t own_changes;     /* counts changes of `own` */
	uint64_t leases_end_ns;        /* no lease of former leaders is left then, whatever they say */
	uint64_t old_leases_end_ns;    /* the same for leaders of tables before the former one */
	uint64_t inherited_leases_end_ns;   /* the same for leaders before this node: who leads these slots now may know nothing of them */
	_Atomic uint64_t commit[WORKER_MAX]; /* workers may commit up to this write */
	uint64_t lost_upto[WORKER_MAX];      /* writes up to this one may be in slots that went to others */
	uint64_t needed[WORKER_MAX];         /* takeover: committed up to here, all owners are equal */
	struct repl_tail tail;
	uint64_t run;             /* the last one that was begun */
	struct repl_peer *peers;
	uint16_t *by_position;    /* of the ring's members: peer + 1 */
	struct replica_reads readable; /* for workers */
	bool readable_due;          /* it is to be said anew which slots may be read here */
	struct blocks blocks;
	struct repl_list orphans; /* changes whose leader is another one now: their keys are unsure until that one is ready */
	struct seen *orphans_seen;  /* scratch of orphans_compact() */
	struct repl_list restage;   /* keys that this node stages once more */
	struct mail_pool mails;
	struct mail_line line;    /* to be sent */
	uint8_t *read_buffers;
	uint8_t *scratch;         /* a message */
	uint64_t *flushed_below;          /* scratch, by slot */
	/* the message last handed out */
	struct repl_posting {
		struct repl_peer *peer; /* NULL: none */
		uint8_t kind;             /* enum repl_kind */
		uint8_t stream;
		bool numbered, page;      /* CHANGES: it has some; they are a part of the shard */
		bool more;                /* CHANGES: REPL_MORE */
		uint64_t next;            /* CHANGES: the stream goes on there */
		uint64_t committed;       /* CHANGES: the replica is told that so many are */
		uint32_t bytes, keys;
		uint32_t acks;            /* APPLIED: bit s, of stream s */
		bool last;                /* UNSURE */
	} posting;
	struct repl_repair repairs[REPL_REPAIRS_MAX];
	uint32_t repair_count;
	uint64_t question;          /* the last one */
	struct hot_node hot;
	/* absences (partial_resync.c) */
	struct backlog backlog;
	struct slot_set synced;     /* this node is in sync by the table in force, and has everything */
	struct repl_absence absence; /* its own */
	struct slot_set recorded;      /* keys of these slots are noted */
	uint64_t recorded_from;        /* somebody misses keys from here on */
	uint64_t recorded_upto[WORKER_MAX]; /* own writes up to this one have been looked at */
	bool recording;                 /* there are slots in `noted` */
	uint64_t resyncs_begun_ns, first_resync_done_ns; /* the first fill of this table began, the first one ended */
	uint32_t wake;            /* bit w: worker w may commit more */
	uint32_t reads;           /* bit i: buffer i is in use */
	uint32_t turn;            /* peer and stream that are looked at next */
	uint16_t peer_count;      /* peers from this one on were never used */
	uint16_t former_count;
	bool sent_before_ready;                /* a leader that is gone had told changes, and did not execute yet */
	bool reports_due, resyncs_claimed;
	bool any_pending, any_under_replicated; /* slots of these sets */
	bool any_frozen, any_no_data;
	bool unfreezes;           /* a write waits for a table without eligible replicas */
	struct replication_counters counters;
};

/* False: no memory. */
bool replication_init(struct replication *repl, const struct replication_config *config);
void replication_deinit(struct replication *repl);

/* Another table is in force. Afterwards copies->own says which slots workers execute under it; publish both together. */
void replication_on_table(struct replication *repl, struct now now, const struct replication_table *table);
/* The table in force stands elsewhere now. */
void replication_on_table_moved(struct replication *repl, const struct ring_snapshot *ring);
/* No worker is in a round any more that began under an older table. Once for each table. */
void replication_on_settled(struct replication *repl);

/*
 * Former leaders that this node waits for, one after the other: member ids, 0 at the end. `at` begins with 0. When one has no lease of an older table any more
 * (cluster_lease_has_expired), replication_on_lease_expired() says so. Otherwise it is waited for until lease_wait_ns is over.
 */
uint64_t replication_next_former_leader(const struct replication *repl, uint16_t *at);
void replication_on_lease_expired(struct replication *repl, uint64_t member);

/* A message of a life of a member, made of the records of proto/peer/repl_record.h. */
void replication_on_message(struct replication *repl, struct now now, uint64_t from, uint64_t boot, struct view message);
/* The message of this tag will not arrive, or did not need to. Tags of others are passed over. */
void replication_on_lost(struct replication *repl, struct now now, uint64_t tag);
/* A member restarted: it has nothing. */
void replication_on_restart(struct replication *repl, struct now now, uint64_t member);
/* A worker has done a job (SERVICE_COPY). */
void replication_on_mail(struct replication *repl, struct mail *mail);

/*
 * Asks replicas for a key that this node leads and may have evicted. False: nobody can be asked. Otherwise replication_next_repaired() says so when they were, and a worker has
 * stored what there was. At most a tenth of a second.
 */
bool replication_repair_key(struct replication *repl, struct now now, struct view key, uint64_t tag);
bool replication_next_repaired(struct replication *repl, uint64_t *tag);

/* The next message to be posted; its views live until replication_posted(). False: none. */
struct replication_post {
	uint64_t member, tag;
	struct view head, body;
};
bool replication_post(struct replication *repl, struct now now, struct replication_post *post);
/* Whether the link took it. */
void replication_posted(struct replication *repl, struct now now, bool taken);
/* The next mail, for worker mail->to. NULL: none. */
struct mail *replication_next_mail(struct replication *repl);

/* What time brings, and what workers have written meanwhile. */
void replication_tick(struct replication *repl, struct now now);
/* When to call it: mono_ns, UINT64_MAX never. */
uint64_t replication_deadline(const struct replication *repl, struct now now);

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
	const struct slot_set *slots; /* FILLED: the resynchronized slots. Valid until the next call into lib/replication */
};

/* Lists this node's claims about its replicas and about itself. Returns their number, at most `max`. */
uint32_t replication_claims(const struct replication *repl, struct replication_claim *claims, uint32_t max);

/* Whether this node leads nothing, and nobody waits for what it knows. */
bool replication_is_idle(const struct replication *repl);

void replication_check(const struct replication *repl);

#endif
