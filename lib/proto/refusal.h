/*
 * refusal.h - the statuses of operations that name a limit or invite a retry, for base/refusal.h.
 *   Redis clients have resp/refusal.h.
 *
 * Threads: any. Memory: none.
 */
#ifndef PROTO_REFUSAL_H
#define PROTO_REFUSAL_H

#include "base/refusal.h"
#include "proto/busy.h"

static inline bool
op_status_is_limit(uint8_t status)
{
	return status == OP_STATUS_TOO_LARGE || status == OP_STATUS_BAD_KEY || status == OP_STATUS_OUT_OF_MEMORY;
}

/* This answer is how a backup learns that it must read a collection by its pages. */
static inline bool
op_asks_for_pages(uint8_t op, uint8_t status)
{
	return op == OP_GET && status == OP_STATUS_TOO_LARGE;
}

/* Does nothing for any other status. */
static inline void
refusal_note_status(const struct refusal_log *log, uint8_t op, const struct endpoint *client, uint8_t status)
{
	if (__builtin_expect(op_status_is_limit(status), 0))
		refusal_note(log, op == OP_ANSWERED ? "a command" : op_name(op), client, op_status_text(status),
		    status == OP_STATUS_OUT_OF_MEMORY ? REMEDY_EVICTION : REMEDY_NONE);
	else if (__builtin_expect(status >= OP_STATUS_BUSY, 0))
		refusal_count(log, busy_cause_of(status));
}

/* The same for a result of the native protocol. */
static inline void
refusal_note_result(const struct refusal_log *log, uint8_t op, const struct endpoint *client, uint8_t status)
{
	if (__builtin_expect(status != OP_STATUS_OK, 0) && !op_asks_for_pages(op, status))
		refusal_note_status(log, op, client, status);
}

#endif
