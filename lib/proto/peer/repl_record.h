/*
 * repl_record.h - wire format of the messages between a slot's leader and its replicas (lib/replication).
 *
 * Format, little-endian: a message of the link has one record after the other. They are framed like those of call.h,
 *   so a node that does not know them skips them by their length.
 *    0 u32 length of the record, these 56 bytes included
 *    4 u8 version (1)  5 u8 kind  6 u8 stream: the leader's worker  7 u8 flags
 *    8 u64 epoch of the sender's table   16 u64 run   24 u64 message   32 u64 upto   40 u64 committed
 *   48 u64 wall_ms of the sender
 *   56 body
 *   A room need: u32 item_bytes, gain_bytes, record_bytes, writes, stores, new_keys and gain_keys; u16 slot; u8 kind.
 *   A nominee: u64 id, u16 tag, u8 database.
 * Threads: any. Memory: borrowed; views die with the message. Pure.
 * Invariants: readers never touch a byte outside the message.
 */
#ifndef PROTO_PEER_REPL_RECORD_H
#define PROTO_PEER_REPL_RECORD_H

#include "base/bytes.h"
#include "base/limits.h"
#include "base/room_need.h"
#include "base/tree_format.h"

enum { REPL_VERSION = 1, REPL_HEAD_LEN = 56, REPL_NEED_LEN = 31, REPL_NOMINEE_LEN = 11 };

enum repl_kind {
	/*
	 * Leader to replica: changes (change.h) of one worker. The messages of a run are numbered from 1 and applied in
	 * this order. upto: number of the last change that it covers. committed: the stream's commit point.
	 */
	REPL_CHANGES = 16,
	/*
	 * The acknowledgement: all messages of the run up to `message` are applied. Those up to `upto` have arrived,
	 * and may wait for the rest of their group. committed: the nanoseconds that they have waited for the log, or 0.
	 */
	REPL_APPLIED = 17,
	/*
	 * Owner to new leader: keys that may differ between the owners, as changes of which only the keys count. It
	 * also says that the sender executes nothing in these slots any more. message: number of this part, from 0.
	 * upto: number of parts, in the last one. committed: milliseconds until the leases of leaders before the sender
	 * have expired.
	 */
	REPL_IN_DOUBT = 18,
	/*
	 * Leader to owner: a resync begins, so clear the leader's slots. upto: drop changes of runs up to this one.
	 * With REPL_KEEP, an owner that was last in sync in epoch `message` may keep its items instead; committed:
	 * the milliseconds since then. Without the flag, `message` is an enum full_cause.
	 */
	REPL_CLEAR = 19,
	/*
	 * The answer. With REPL_KEEP the items are kept, and the body has the keys in doubt. committed: unless it is 0,
	 * the owner also needs the keys that expire within so many milliseconds.
	 */
	REPL_CLEARED = 20,
	/*
	 * Leader to owner: the resync has delivered everything. committed: the leader is complete under this policy.
	 * message: four boot ids of ended processes whose outcomes were among that (ring/lineage.h); 0 is none.
	 */
	REPL_COMPLETE = 21,
	REPL_COMPLETE_ACK = 22, /* the answer */
	REPL_HELD = 23,         /* replica to leader: some of its keys, as COMPARE records, for the leader to compare */
	REPL_DIFFERS = 24,      /* replica to leader: keys that differ and must be sent again, as DELETE records */
	REPL_WANT = 25,         /* leader to replica: keys for a read repair, as DELETE records. run numbers it */
	REPL_FOUND = 26,        /* an answer to request `run`: the items, and a DELETE for each missing key */
	REPL_HOT = 27,          /* owner to owner: keys that its clients read (hot_key.h). run numbers the report */
	REPL_HOT_ACK = 28,      /* the answer: report `run` has arrived, so the next one may follow */
	REPL_HOT_MISSING = 29,  /* replica to leader: reported keys that it lacks (hot_key.h) */
	/* The following are for lib/node, under tables that name disks. */
	REPL_REPORT = 30,       /* member to voter, with enum repl_report_flag and slot states (slot_state.h) */
	REPL_SYNC = 31,         /* member to member: sync the log. run numbers the request */
	REPL_SYNCED = 32,       /* the answer */
	/* `run` numbers a reservation, for a large write of the leader's `stream`. */
	REPL_RESERVE = 33,      /* leader to owner, repeated. The body is a room need; without one it is a renewal */
	REPL_RESERVED = 34,     /* the answer. message: enum room_verdict */
	REPL_RELEASE = 35,      /* leader to owner: the write is committed, or was given up */
	REPL_NOMINEES = 36,     /* owner to leader: names of large values that it asks to have evicted */
	/* Likewise, between any two members (replication/reconcile.h). A policy is an enum eviction_policy. */
	REPL_PROTECTION = 37,   /* message: the sender's policy. upto: the keys that it has checked */
	/*
	 * Asks for the keys that policy `upto` protects, at worker `stream` from cursor `message` on. The body is a
	 * bitmap of slots. run numbers the question.
	 */
	REPL_LIST = 38,
	/*
	 * The answer has DELETE records, whose client flags are the lengths of the values. message: the next cursor, or
	 * all ones. upto: the sender's workers.
	 */
	REPL_LISTED = 39,
	/* Likewise. Member to leader: its workers use the table of `epoch` (replication/readers.h). */
	REPL_SETTLED = 40,
	/*
	 * Owner to owner: a question for a read grant (replication/read_grants.h). run: the receiver's generation that
	 * the sender knows. upto: a stamp, never 0. message: bit s, the sender lacks the commit point of stream s.
	 */
	REPL_MAY_READ = 41,
	/* The answer. run: the sender's generation. upto: the question's stamp, or 0 in a revocation. */
	REPL_READ_GRANT = 42,
	REPL_RUN_UNKNOWN = 43,  /* the answer to a REPL_COMPLETE of a resync that the owner has forgotten */
	REPL_KIND_END
};

enum repl_flag {
	REPL_READY = 1,  /* CHANGES: the leader's takeover has finished in all its slots */
	REPL_KEEP = 1,   /* CLEAR, CLEARED: the resync is partial */
	REPL_BEHIND = 2, /* APPLIED: the replica does not have this epoch yet; retransmit soon */
	REPL_MORE = 4,   /* CHANGES: the group continues, so wait for the next message */
	REPL_FULL = 4,   /* APPLIED: the replica is full of protected keys (store/protection.h). Also in PROTECTION */
	REPL_NO_ROOM = 8, /* APPLIED: so full that it takes no more pages of this run's resync */
	REPL_PAGE = 8,   /* CHANGES: items read from the shard, which may be newer than change `upto` */
	REPL_DURABLE = 16, /* CHANGES: acknowledge it when it is synced to disk, with all earlier changes */
	REPL_WORKING = 16, /* APPLIED: a large group or the disk delays the acknowledgements, and makes progress */
	REPL_LARGE = 32,   /* APPLIED: always set, or release 0.4.0 would send groups beyond 8 MiB in parts */
	REPL_FLUSHING = 32, /* CHANGES: a flush is uncommitted in some stream, so `committed` allows no reads yet */
	REPL_PATCHES = 64, /* APPLIED: the replica takes patches, and so does its log */
	REPL_SWEEPS = 128, /* APPLIED: it is FULL only until its nominees are evicted */
	REPL_NO_BASE = 1,  /* DIFFERS: patches of these keys did not fit */
	REPL_RECONCILES = 2, /* DIFFERS, PROTECTION: the sender may lack keys that were evicted under another policy */
	REPL_ASKS = 1,     /* PROTECTION: the sender wants such a record in return */
	REPL_AUTO = 8,     /* PROTECTION: the policy is EVICTION_AUTO. `message` is EVICTION_ALL, for level 10 */
	REPL_NAMED = 1,    /* LIST: the body has records of a REPL_LISTED instead, and only these keys count */
	REPL_NO_TREES = 2, /* LIST: without the heads and pages of large values */
	REPL_GRANT = 1,    /* MAY_READ: the sender wants a grant. READ_GRANT: it gets one */
};

enum repl_report_flag {
	REPL_HAS_STATES = 1,   /* the sender's disk follows this epoch, and the body has its usable dormant slots */
	REPL_STOP_CLUSTER = 2, /* the operator asks for a table in which all slots are dormant */
	REPL_ACCEPT_LOSS = 4,  /* the operator asks to wake the dormant slots with whatever has been reported */
};

struct repl_record {
	uint8_t kind;   /* enum repl_kind */
	uint8_t stream; /* below WORKER_MAX */
	uint8_t flags;  /* enum repl_flag */
	uint64_t epoch, run, message, upto, committed, wall_ms;
	struct view body;
};

/* Whether a message is made of these records, and not of calls. */
bool repl_is_message(struct view message);
/* The kind of its first record, or 0. */
static inline uint8_t
repl_message_kind(struct view message)
{
	return repl_is_message(message) ? message.data[5] : 0;
}

/* Parses the next record. Returns false at the end, or if the input is malformed (in->failed). */
bool repl_record_next(struct reader *in, struct repl_record *record);
/* Writes the head of a record whose body of record->body.len bytes follows. */
void repl_record_compose(const struct repl_record *record, uint8_t out[REPL_HEAD_LEN]);

/* The parsers return false if the input is too short or invalid. */
bool repl_need_parse(struct view body, struct room_need *need);
void repl_need_compose(struct writer *out, const struct room_need *need);
bool repl_nominee_next(struct reader *in, struct tree_name *name);
void repl_nominee_compose(struct writer *out, const struct tree_name *name);

#endif
