/*
 * copy.h - bytes between a slot's leader and its replicas (lib/replication).
 *
 * Format, little-endian: records one behind the other in a message of the link, framed as those of call.h are, so that a node that does
 *   not know them skips them by their length:
 *    0 u32 length of the record, these 56 bytes included
 *    4 u8 version (1)  5 u8 kind  6 u8 stream: the leader's worker  7 u8 flags
 *    8 u64 epoch of the sender's table   16 u64 run   24 u64 message   32 u64 upto   40 u64 committed   48 u64 wall_ms of the sender
 *   56 body
 * Threads: any. Memory: borrowed; views die with the message. Pure.
 * Invariants: readers never touch a byte outside the message.
 */
#ifndef PROTO_PEER_REPL_RECORD_H
#define PROTO_PEER_REPL_RECORD_H

#include "base/bytes.h"
#include "base/limits.h"

enum { REPL_VERSION = 1, REPL_HEAD_LEN = 56 };

enum repl_kind {
	/*
	 * Leader to replica: changes (change.h) of one worker. Messages of a run are numbered from 1, and are applied in this order.
	 * upto: number of the last change that it covers. committed: so many changes are committed.
	 */
	REPL_CHANGES = 16,
	REPL_APPLIED = 17,  /* and back: all messages of the run up to `message`. Those up to `upto` have arrived, and may wait for the rest of their group */
	/*
	 * An owner to a slot's new leader: keys that may differ between owners, as changes of which only the keys count. It executes nothing in these slots
	 * any more. message: number of this part, from 0; upto: number of parts; committed: milliseconds that it would have waited itself for older leases.
	 */
	REPL_IN_DOUBT = 18,
	/*
	 * Leader to an owner that is not in sync: remove what you have of my slots, you will be filled. upto: changes of runs up to this one are not for you any more.
	 * REPL_KEEP: or keep it, if you were in sync in epoch `message`, and say in your answer which keys you are unsure of, as in UNSURE.
	 */
	REPL_CLEAR = 19,
	REPL_CLEARED = 20,  /* and back. REPL_KEEP: it is kept */
	REPL_COMPLETE = 21,    /* leader to this owner: you have everything of my slots */
	REPL_COMPLETE_ACK = 22, /* and back */
	REPL_HELD = 23,     /* a replica to its leader: some keys that it has, as COMPARE (change.h), so that the leader compares these */
	REPL_DIFFERS = 24,  /* and keys of which it has something else than the leader, as DELETE: they are to be sent again */
	/*
	 * A leader to a replica: what do you have of these keys, which stand there as DELETEs? run is the question's number, which the answers repeat. Each of
	 * them has items, and DELETEs for keys that are missing.
	 */
	REPL_WANT = 25,
	REPL_FOUND = 26,
	/* An owner to another: keys that its clients read (hot_key.h). run numbers the report. */
	REPL_HOT = 27,
	REPL_HOT_ACK = 28,     /* and back: report `run` has arrived, so the next one may follow */
	REPL_HOT_MISSING = 29, /* a replica to its leader: reported keys that it lacks (hot_key.h) */
	REPL_KIND_END
};

enum repl_flag {
	REPL_READY = 1,  /* CHANGES: the leader executes requests in all its slots */
	REPL_KEEP = 1,   /* CLEAR, CLEARED */
	REPL_BEHIND = 2, /* APPLIED: the replica does not know the epoch yet; send again soon */
	REPL_MORE = 4,   /* CHANGES: it ends in the middle of a group, and is applied together with the next message. Earlier releases apply it at once */
	REPL_PAGE = 8,   /* CHANGES: items as they were read out, perhaps later than change `upto` */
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
/* The next record; false at the end, and when the rest makes no sense (in->failed). */
bool repl_record_next(struct reader *in, struct repl_record *record);
/* Writes the head of a record whose body of record->body.len bytes follows. */
void repl_record_compose(const struct repl_record *record, uint8_t out[REPL_HEAD_LEN]);

#endif
