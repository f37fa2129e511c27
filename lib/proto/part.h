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

/* What an owner still has of a long reply. */
struct part_rest {
	struct view key;
	uint64_t handle;
	uint32_t left;
	uint8_t refusals; /* in a row */
};

static inline struct part_rest
part_rest_of(const struct response *first, struct view key)
{
	return (struct part_rest){ .key = key, .handle = first->number, .left = first->offset };
}

/* Completes an OP_PART. */
static inline void
part_ask(const struct part_rest *rest, struct request *request)
{
	request->key = rest->key;
	request->database = 0; /* the key has its prefix */
	request->handle = rest->handle;
	request->offset = rest->left;
}

enum part_result { PART_TAKEN, PART_AGAIN, PART_LOST };

static inline enum part_result
part_take(struct part_rest *rest, const struct response *response)
{
	enum { REFUSALS_MAX = 16 };

	if (response->status != OP_STATUS_OK)
		return op_status_is_busy(response->status) && ++rest->refusals < REFUSALS_MAX ? PART_AGAIN : PART_LOST;
	rest->refusals = 0;
	rest->left = response->offset;
	return PART_TAKEN;
}

#endif
