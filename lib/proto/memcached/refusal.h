/*
 * refusal.h - reports the limits that memcached clients meet (base/refusal.h), also those of commands with noreply.
 *
 * Threads: the caller's. Memory: none.
 */
#ifndef PROTO_MEMCACHED_REFUSAL_H
#define PROTO_MEMCACHED_REFUSAL_H

#include "proto/refusal.h"
#include "proto/stream_facts.h"

enum memcached_limit {
	MEMCACHED_LIMIT_VALUE,
	MEMCACHED_LIMIT_KEY,
	MEMCACHED_LIMIT_LINE,
	MEMCACHED_LIMIT_HELD, /* no memory to keep a line or a decoded key */
	MEMCACHED_LIMIT_TEXT, /* nor for a large value */
	MEMCACHED_LIMIT_PARTS,
	MEMCACHED_LIMIT_DATAGRAM,
	MEMCACHED_LIMIT_OPERATIONS,
	MEMCACHED_LIMIT_REPLY,
};

/* Who is refused, and where to report that. All zero: nothing is reported. */
struct memcached_client {
	const struct refusal_log *log;
	const struct endpoint *peer;
};

static inline struct memcached_client
memcached_client_of(const struct stream_facts *facts)
{
	if (!facts || !facts->client)
		return (struct memcached_client){ 0 };
	return (struct memcached_client){ &facts->refusals, &facts->client->peer };
}

void memcached_refuse(struct memcached_client client, const char *command, enum memcached_limit limit);

/* For each request that is composed. */
static inline void
memcached_note_response(struct memcached_client client, const struct request *request, const struct response *response)
{
	if (__builtin_expect(response->status != OP_STATUS_OK, 0) && request->op != OP_NONE)
		refusal_note_status(client.log, request->op, client.peer, response->status);
}

#endif
