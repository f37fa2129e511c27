/*
 * reply_scan.h - finds the end of a RESP2 or RESP3 reply whose bytes come in pieces.
 *
 * The replies are those of a node, so nothing is validated. Malformed bytes only move the end.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_RESP_DELEGATE_REPLY_SCAN_H
#define PROTO_RESP_DELEGATE_REPLY_SCAN_H

#include "base/bytes.h"

/* All zero before the first reply. */
struct reply_scan {
	uint64_t lines_left; /* each element that is still to come has one */
	uint64_t bytes_left; /* of a bulk string, with its line end */
	uint64_t number;     /* of the last line */
	bool is_negative;
	uint8_t type;        /* the first byte of the line at hand; 0 between lines */
};

/* Returns how many of the bytes belong to the reply at hand. After a complete reply, the next one begins. */
uint32_t reply_scan_take(struct reply_scan *scan, struct view bytes);

static inline bool
reply_scan_is_complete(const struct reply_scan *scan)
{
	return scan->lines_left == 0 && scan->bytes_left == 0;
}

/* The value of a complete reply that is an integer. */
static inline int64_t
reply_scan_integer(const struct reply_scan *scan)
{
	return (int64_t)(scan->is_negative ? 0 - scan->number : scan->number);
}

#endif
