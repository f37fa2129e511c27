/*
 * flat.h - reads that want the elements of a large collection, and not its head (base/tree_format.h).
 *
 * Purpose: the owner answers them with a flat value and its flags. So composers, other protocols and export files need
 *   not know of pages. A key without pages is read as ever, on any worker.
 * Request: GET or GAT with REQUEST_FLAT, and one of these wishes in `client_flags`. Every GET and GAT of the native
 *   protocol wants FLAT_WHOLE.
 * Only release 0.4.0 sends the wishes from FLAT_FIELD on, and names its command in `offset`. If the fields do not fit
 *   into a flat value, the owner composes the whole reply. That response has FLAT_REPLY_FLAGS, and may go on in parts.
 * META with REQUEST_FLAT gets the bytes that the pages take as its `number`, if the key has any.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_FLAT_H
#define PROTO_FLAT_H

#include "proto/request.h"

/* These numbers travel between nodes. */
enum flat_wish {
	FLAT_WHOLE = 0,    /* all elements, or TOO_LARGE */
	FLAT_OR_HEAD = 1,  /* all elements, or else the head */
	FLAT_IN_PARTS = 2, /* all elements, in parts (part.h) of up to `length` */
	/* Of a hash; for other types they get the head. Only the wishes above get its dates. */
	FLAT_FIELD = 3,    /* the field that `value` names */
	FLAT_FIELDS = 4,   /* those that it lists, as HDEL does; or TOO_LARGE */
	FLAT_SCAN = 5,     /* about `delta` fields from the cursor `handle` on; the response's `offset` is the next */
	FLAT_HASH = 6,     /* all fields; in parts if they exceed one value */
	FLAT_SHORT_HASH = 7, /* all fields, or TOO_LARGE */
	FLAT_COUNT = 8,    /* the head; the response's `offset` is how many of its fields have expired */
};

/* These numbers travel between nodes too. A scan has its pattern in `value`. */
enum flat_reader {
	FLAT_NO_READER = 0,
	FLAT_HGET, FLAT_HEXISTS, FLAT_HSTRLEN, FLAT_HMGET, FLAT_HGETALL, FLAT_HKEYS, FLAT_HVALS, FLAT_HSCAN,
	FLAT_HSCAN_NAMES, /* with NOVALUES */
	FLAT_READER_COUNT,
};
enum { FLAT_READS_RESP3 = 256 };

/* An item may have any flags, so these count only in a response without a version. */
#define FLAT_REPLY_FLAGS 0x52535031u /* RSP1 */

static inline enum flat_reader
flat_reader_of(const struct request *request)
{
	const uint32_t reader = request->offset % FLAT_READS_RESP3;

	return request->client_flags >= FLAT_FIELD && reader < FLAT_READER_COUNT ? reader : FLAT_NO_READER;
}

static inline bool
flat_reads_resp3(const struct request *request)
{
	return request->offset & FLAT_READS_RESP3;
}

static inline void
request_want_flat(struct request *request, enum flat_wish wish)
{
	request->flags |= REQUEST_FLAT;
	request->client_flags = wish;
}

#endif
