/*
 * batch.h - requests of connections, and their responses, from one node to another as they are.
 *
 * Purpose: body of a call (proto/peer/call.h) about requests that have no frame of their own: what protocols over
 *   streams ask can say more than the native protocol does, and keys and values are longer there.
 * Format, little-endian: a head of 16 bytes
 *    0 u8 version (1)  1 u8 0  2 u16 records  4 u32 0  8 u64 the sender's wall clock, ms since 1970
 *   and records one behind the other. Request:
 *    0 u32 length of the record, these 72 bytes included
 *    4 u8 index, its bit in the call's ops  5 u8 op  6 u16 flags  8 u16 slot  10 u16 key length
 *   12 u32 options  16 u32 value length  20 u32 client flags  24 u64 version  32 u64 expiry
 *   40 u64 delta  48 u64 initial  56 u64 handle  64 u32 offset  68 u32 length  72 key, value
 *   A value of more than VALUE_LEN_MAX bytes is not in its record. It has come in parts (proto/peer/call.h).
 *   A durable request (REQUEST_DURABLE) has 128 added to its op, and one outside database 0 has 64.
 *   Behind the requests, for each write that its sender has numbered (serve/number.h), 32 bytes; nodes of earlier
 *   releases do not look there:
 *    0 u64 client  8 u64 sequence  16 u64 floor  24 u8 index  25 u8 0  26 u16 after  28 u32 0
 *   An `after` other than 0 names the write's predecessor (REQUEST_AFTER).
 *   Response:
 *    0 u32 length of the record, these 48 bytes included
 *    4 u8 index  5 u8 status  6 u8 has_item  7 u8 state  8 u64 version  16 u64 expiry  24 u64 number
 *   32 u32 offset  36 u32 total length  40 u32 client flags  44 u32 value length  48 value
 *   With the status BUSY, the client flags are its cause (proto/busy.h).
 *   With bit 1 of byte 6, the response has the value of the one before it, and none of its own. Only an asker that
 *   sets CALL_PACED gets such responses.
 * Time: points in time are dates by the sender's wall clock; readers move them by the difference of both clocks, so
 *   that what is left of a lifetime stays what it was. Clocks no further apart than a way takes on a busy machine
 *   agree: then a time is what the client said, to the millisecond (PEXPIREAT, PEXPIRETIME).
 *   expiry_skew() allows more for a distant time.
 * Threads: any. Memory: borrowed; views die with the bytes.
 * Invariants: 1. readers never touch a byte outside. 2. a request that was read keeps request.h's invariants, names an
 *   operation that a node runs for another, and no flag of serve's own.
 */
#ifndef PROTO_PEER_BATCH_H
#define PROTO_PEER_BATCH_H

#include "base/bytes.h"
#include "base/limits.h"
#include "base/now.h"
#include "proto/request.h"

enum {
	BATCH_VERSION = 1,
	BATCH_HEAD_LEN = 16,
	BATCH_REQUEST_LEN = 72,
	BATCH_NUMBER_LEN = 32,
	BATCH_RESPONSE_LEN = 48,
	BATCH_CLOCKS_AGREE_MS = 20,
};

/* The bytes that travel in parts. */
static inline uint32_t
batch_long_len(const struct request *request)
{
	return request->value.len > VALUE_LEN_MAX ? request->value.len : 0;
}

static inline uint32_t
batch_request_size(const struct request *request)
{
	return BATCH_REQUEST_LEN + request->key.len + request->value.len - batch_long_len(request);
}

/* ... and of its number. */
static inline uint32_t
batch_number_size(const struct request *request)
{
	return request->flags & REQUEST_ONCE ? BATCH_NUMBER_LEN : 0;
}

static inline uint32_t
batch_response_size(const struct response *response)
{
	return BATCH_RESPONSE_LEN + response->value.len;
}

void batch_head_compose(struct writer *out, uint32_t records, struct now now);
void batch_request_compose(struct writer *out, uint32_t index, const struct request *request, struct now now);
/* The number of a write; nothing if it has none. */
void batch_number_compose(struct writer *out, uint32_t index, const struct request *request);
void batch_response_compose(struct writer *out, uint32_t index, const struct response *response, struct now now);
/* A response whose value is that of the response before it. */
void batch_shared_compose(struct writer *out, uint32_t index, const struct response *response, struct now now);

struct batch_reader {
	struct reader in;
	uint32_t left;  /* records */
	uint64_t sent_ms; /* the sender's date */
	int64_t ahead;  /* our date less that one, ms */
	int64_t stepped_ms; /* of our clock */
	struct view value; /* of the last response */
	struct view long_values; /* of the requests to come; the caller sets it */
};

/* False: of another version, or no batch. */
bool batch_open(struct batch_reader *batch, struct view bytes, struct now now);
/* The next one, its index in request->index; false at the end, and when the rest makes no sense (in.failed). */
bool batch_request_next(struct batch_reader *batch, struct request *request);
/* Behind the last request: the next number, for the request of that index. */
bool batch_number_next(struct batch_reader *batch, uint32_t *index, struct request *number);
bool batch_response_next(struct batch_reader *batch, uint32_t *index, struct response *response);

#endif
