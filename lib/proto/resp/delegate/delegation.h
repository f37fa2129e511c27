/*
 * delegation.h - what an OP_COMMAND or OP_QUERY asks for (delegate.h), and where that stands in a request.
 *
 * Format: requests travel between nodes, so these places never change. Only this file knows them.
 *   key           any one of the keys' names, with the prefix of the connection's database; it selects the owner
 *   value         `offset` bytes of commands, and then the watched keys
 *   length        key_count
 *   client_flags  the RESP version of the replies
 *   delta         messages
 *   handle        rules.alias in 16 bits, 8 bits of enum delegation_bit, and the author
 *   version       try
 *   initial       user
 *   expiry_ms     command_count
 * Threads: any. Memory: borrowed.
 */
#ifndef PROTO_RESP_DELEGATE_DELEGATION_H
#define PROTO_RESP_DELEGATE_DELEGATION_H

#include "base/check.h"
#include "proto/request.h"
#include "proto/stream_facts.h"
#include "pubsub/waiters.h"

/* How the response may carry what the commands publish (commands/pubsub.h). Each includes those before it. */
enum message_wish { MESSAGES_NONE, MESSAGES_INLINE, MESSAGES_QUOTED, MESSAGES_TRAILED };

struct delegation {
	struct view commands; /* RESP arrays */
	/* Directly behind the commands. For each, little-endian: u64 version (0: missing), u32 length, stored key. */
	struct view watched;
	uint32_t key_count;          /* that the commands name */
	uint32_t command_count;      /* of a transaction; only for the sender */
	struct database_rules rules; /* of the sender */
	uint64_t author;             /* with takes_accesses: stream_client_token() of the connection; else 0 */
	uint64_t user;               /* the id of a restricted user whose commands have scripts or listings; else 0 */
	enum waiter_try try;         /* of a blocking pop that may wait (blocking.h) */
	enum message_wish messages;
	bool resp3;
	bool takes_parts;       /* the reply may come in parts (proto/part.h) */
	bool is_one_command;    /* so a range of a collection can be the end of the reply */
	bool has_no_work_limit; /* the sender knows that the length of the commands bounds their work */
	bool takes_accesses;    /* the response is to name the keys that were read and written (accessed.h) */
	bool takes_calls;       /* the response is to show what scripts have called (insight/script_calls.h) */
	bool takes_version;     /* the reply is followed by the u64 version of the step's writes (rename_large.h) */
	bool feeds_waiters;     /* only for the sender (serve_first.h) */
};

enum delegation_bit {
	DELEGATION_PARTS = 17, DELEGATION_ONE, DELEGATION_NO_LIMIT, DELEGATION_FEEDS,
	DELEGATION_ACCESSES, DELEGATION_VERSION, DELEGATION_CALLS, DELEGATION_AUTHOR = 64 - STREAM_TOKEN_BITS,
};

/*
 * All zero for a request of another operation. A composer may get a refused request as OP_ANSWERED. But an answered
 * request may also have been an OP_PART, whose offset lies beyond its value.
 * Most callers want one field, and inlining leaves the others out.
 */
static inline __attribute__((always_inline)) struct delegation
delegation_of(const struct request *request)
{
	const uint64_t bits = request->handle;

	if (!op_is_delegated(request->op) && (request->op != OP_ANSWERED || request->offset > request->value.len))
		return (struct delegation){ 0 };
	return (struct delegation){ .commands = view_of(request->value.data, request->offset),
		.watched = view_after(request->value, request->offset), .key_count = request->length,
		.rules = { .alias = (uint16_t)bits },
		.try = request->version <= TRY_LOOK ? (enum waiter_try)request->version : TRY_NONE,
		.resp3 = request->client_flags == 3,
		.messages = request->delta <= MESSAGES_TRAILED ? (enum message_wish)request->delta : MESSAGES_NONE,
		.takes_parts = bits >> DELEGATION_PARTS & 1, .is_one_command = bits >> DELEGATION_ONE & 1,
		.has_no_work_limit = bits >> DELEGATION_NO_LIMIT & 1, .feeds_waiters = bits >> DELEGATION_FEEDS & 1,
		.takes_accesses = bits >> DELEGATION_ACCESSES & 1, .author = bits >> DELEGATION_AUTHOR,
		.takes_version = bits >> DELEGATION_VERSION & 1, .takes_calls = bits >> DELEGATION_CALLS & 1,
		.user = request->initial, .command_count = (uint32_t)request->expiry_ms };
}

static inline uint32_t
delegation_flag(bool is_set, enum delegation_bit bit)
{
	return is_set ? 1u << bit : 0;
}

static inline void
delegation_store(struct request *request, const struct delegation *delegation)
{
	const struct view commands = delegation->commands;

	CHECK(delegation->watched.len == 0 || delegation->watched.data == commands.data + commands.len);
	request->value = view_of(commands.data, commands.len + delegation->watched.len);
	request->offset = commands.len;
	request->length = delegation->key_count;
	request->client_flags = delegation->resp3 ? 3 : 2;
	request->delta = delegation->messages;
	request->handle = delegation->rules.alias | delegation->author << DELEGATION_AUTHOR |
	    delegation_flag(delegation->takes_parts, DELEGATION_PARTS) |
	    delegation_flag(delegation->is_one_command, DELEGATION_ONE) |
	    delegation_flag(delegation->has_no_work_limit, DELEGATION_NO_LIMIT) |
	    delegation_flag(delegation->feeds_waiters, DELEGATION_FEEDS) |
	    delegation_flag(delegation->takes_version, DELEGATION_VERSION) |
	    delegation_flag(delegation->takes_calls, DELEGATION_CALLS) |
	    delegation_flag(delegation->takes_accesses, DELEGATION_ACCESSES);
	request->version = delegation->try;
	request->initial = delegation->user;
	request->expiry_ms = delegation->command_count;
}

#endif
