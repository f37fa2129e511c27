/*
 * large_string.h - requests and responses of connections for strings that are longer than VALUE_LEN_MAX.
 *
 * Reading: the owner answers a plain GET, a GAT, and a write with REQUEST_OLD without the bytes. The response has
 *   STRING_HEAD_FLAGS, the string's length as `total_len`, and an empty value. Its `offset` bytes follow in parts
 *   (part.h).
 *   A GET may name a range, and gets only that. A short one is the response's value.
 *   A memcached client's read has REQUEST_MAY_PAGE. Its response keeps the client's flags and the usual `offset`, and
 *   all `total_len` bytes follow.
 * Writing: the value of a SET, APPEND, PREPEND or SETRANGE may be as long as a string, and that of a delegated request
 *   as long as a text. Such a value stands in a block, or in the request's `text` (base/long_text.h). Unless it is 0,
 *   the `delta` of an APPEND or PREPEND limits the length of the result.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_LARGE_STRING_H
#define PROTO_LARGE_STRING_H

#include "base/tree_format.h"
#include "proto/request.h"

static inline bool
response_is_large_string(const struct response *response)
{
	return __builtin_expect(response->client_flags == STRING_HEAD_FLAGS, 0) && response->value.len == 0 &&
	    response->total_len > 0;
}

/* Whether a request of a connection wants the bytes of a large string. Any other gets the head, or an error. */
static inline bool
request_reads_large_string(const struct request *request)
{
	if (request->op != OP_GET && request->op != OP_GAT)
		return (request->op == OP_SET || request->op == OP_DELETE) && (request->options & REQUEST_OLD);
	return (request->flags & REQUEST_MAY_PAGE) || !(request->flags &
	    (REQUEST_FLAT | REQUEST_RANGE | REQUEST_NO_VALUE | REQUEST_NO_BUMP | REQUEST_STATE | REQUEST_MEMCACHED));
}

static inline bool
request_extends_large_string(const struct request *request)
{
	return (request->op == OP_APPEND || request->op == OP_PREPEND) && (request->flags & REQUEST_MAY_PAGE);
}

static inline bool
request_may_be_long(const struct request *request)
{
	return op_is_delegated(request->op) || request->op == OP_SETRANGE ||
	    (request->op == OP_SET && !(request->options & REQUEST_COMPARE)) || request_extends_large_string(request);
}

struct byte_range {
	uint32_t from, len;
};

/* The arguments of GETRANGE. */
static inline void
request_want_bytes(struct request *request, int64_t first, int64_t last)
{
	request->length = 1;
	request->delta = (uint64_t)first;
	request->handle = (uint64_t)last;
}

/* The bytes that a request wants of a string of this length. */
static inline struct byte_range
request_bytes(const struct request *request, uint32_t len)
{
	int64_t first = (int64_t)request->delta, last = (int64_t)request->handle;

	if ((request->op != OP_GET && request->op != OP_ANSWERED) || request->length == 0 ||
	    (request->flags & REQUEST_MAY_PAGE))
		return (struct byte_range){ 0, len };
	if (first < 0 && last < 0 && first > last)
		return (struct byte_range){ 0, 0 };
	first = first >= 0 ? first : first + len > 0 ? first + len : 0;
	last = last >= 0 ? last : last + len > 0 ? last + len : 0;
	last = last < len ? last : (int64_t)len - 1;
	if (first > last)
		return (struct byte_range){ 0, 0 };
	return (struct byte_range){ (uint32_t)first, (uint32_t)(last - first + 1) };
}

#endif
