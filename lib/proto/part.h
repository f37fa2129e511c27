/*
 * part.h - a reply that is longer than one response, and comes in parts (serve/redis/pages/long_reply.h).
 *
 * The first response is that of a delegated request or of a flat read (flat.h) which has allowed parts. If its `offset`
 *   is not 0, more follows: that is what is left, in a unit of the owner's, and `number` is a handle.
 * OP_PART asks for the next part, with the same key, the handle, and that `offset`. `length` limits the elements of a
 *   range, unless it is 0. The response is like the first. Each request but the last may be repeated. A part of
 *   a hash with expired fields may be empty.
 *   NOT_FOUND: the owner has dropped the reply, or another node leads the key now.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_PART_H
#define PROTO_PART_H

#include "proto/request.h"

static inline bool
response_has_parts(const struct response *response)
{
	return response->status == OP_STATUS_OK && response->offset != 0;
}

#endif
