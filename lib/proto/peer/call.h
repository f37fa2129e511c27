/*
 * call.h - operations that one node asks another to run, and what became of them.
 *
 * Purpose: bytes of the messages by which a key's owner is asked (forward/forward.h). A call has the
 *   native request frame that a client sent, or a batch. Its answer has native response frames, or a batch.
 * Format, little-endian: records one behind the other, each
 *    0 u32 length of the record, these 40 bytes included
 *    4 u8 version (1)  5 u8 kind  6 u8 flags, or the cause of the status BUSY (proto/busy.h)
 *    7 u8 call: how often it was forwarded (1); answer: enum op_status of the whole
 *    8 u64 call    the asker's number, copied by the answer
 *   16 u64 epoch   of the sender's ring
 *   24 u64 ops     bit i: operation i of the frame is asked for, or answered here
 *   32 u64 stale   answer: of `ops` those that were not run, as their keys are not the answerer's
 *   40 call: the request frame. Answer: response frames, each behind its length in two bytes.
 *   Kinds: 1 call, 2 answer; 3 and 4 are the same for Redis and memcached, and hold batches (proto/peer/batch.h)
 *   of requests and of responses.
 *   Kinds 5 and 6 are flow control (forward/flow.h), only for a batch with CALL_PACED. 5: the owner holds the responses
 *   of `ops`; the body is a u32, the bytes of their values. 6, without a body: the owner is to send the next message.
 *   Kind 7, without a body and with all bits of `ops` set: the owner is still working on the batch.
 *   Kind 10 is a part of the batch's long values (forward/parts.c): u32 their total length, u32 the part's offset,
 *   and its bytes. Kind 11, without a body, acknowledges it, or refuses the call by its status.
 *   An answer may hold some of a call's operations; the others come in another one. One whose
 *   status is not OK has no frames: nothing of `ops` was run. When it is OK, what has no result was run, and the result is lost.
 * Versions: a record of another version or kind is skipped by its length.
 * Threads: any. Memory: borrowed; views die with the message.
 * Invariants: 1. readers never touch a byte outside the message. 2. ops is not 0 and holds
 *   stale; a frame has 1..CALL_FRAME_MAX bytes.
 */
#ifndef PROTO_PEER_CALL_H
#define PROTO_PEER_CALL_H

#include "base/bytes.h"
#include "base/mail.h"
#include "proto/request.h"

enum {
	CALL_VERSION = 1,
	CALL_RECORD_LEN = 40,
	CALL_FRAME_MAX = MAIL_PAYLOAD_MAX,
	CALL_HELD_LEN = 4,
	CALL_PART_HEAD_LEN = 8,
	CALL_HOPS_MAX = 1, /* a node that was asked never asks on */
};

enum call_kind {
	CALL_ASK = 1, CALL_ANSWER = 2, CALL_BATCH = 3, CALL_BATCH_ANSWER = 4, CALL_HELD = 5, CALL_PULL = 6,
	CALL_WORKING = 7, CALL_PART = 10, CALL_PART_TAKEN = 11, /* watch.h and broadcast.h have 8 and 9 */
};

enum call_flag {
	CALL_PACED = 2, /* batch: the asker pulls large values, and reads responses that share a value (batch.h) */
	CALL_EAGER = 4, /* paced batch: the first message needs no pull */
	CALL_KEEP = 8,  /* pull: send nothing yet, but keep the responses */
	CALL_LONG = 16, /* batch: it has long values */
};

struct call_record {
	uint8_t kind;   /* enum call_kind */
	uint8_t flags;
	uint8_t hops;   /* ask */
	uint8_t status; /* answer: enum op_status */
	uint64_t call, epoch, ops, stale;
	struct view body;
};

/* The next record of this version; false at the end, and when the rest makes no sense (in->failed). */
bool call_record_next(struct reader *in, struct call_record *record);

/* Writes the 40 bytes of a record whose body of record->body.len bytes follows. */
void call_record_compose(const struct call_record *record, uint8_t out[CALL_RECORD_LEN]);

/*
 * The response frame that answers operations of a request frame (well-formed) with statuses:
 * of each in `ops`, by index. Not more than fits one frame. Cookie and epoch are 0; a tag's room is left.
 */
void call_statuses_compose(struct writer *out, struct view request, uint64_t ops, const uint8_t *statuses);

#endif
