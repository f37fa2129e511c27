/*
 * string_reply.h - answers a request outside any step with the bytes of a large string (proto/large_string.h).
 *
 * How: they come in parts, from a snapshot (long_reply.h). So the request itself takes constant time and never waits,
 *   as GET must not, and a string that is replaced or deleted meanwhile is not even copied.
 * Threads: the owner. Memory: that of the long reply.
 */
#ifndef SERVE_REDIS_PAGES_STRING_REPLY_H
#define SERVE_REDIS_PAGES_STRING_REPLY_H

#include "proto/large_string.h"
#include "serve/state.h"

static inline bool
string_is_wanted(const struct frame *frame, const struct request *request)
{
	return frame_is_pass(frame) && request_reads_large_string(request);
}

/* Replaces the head in a response. Call it in the burst in which the request has run. */
void string_reply_begin(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response) ON_WORKER;

#endif
