#include "proto/resp/commands/hash_operation.h"

#include "proto/peer/feature.h"

static struct request *
ask_with_list(struct resp_parse *p, enum op op, struct view key, struct view list)
{
	struct request *request;

	if (list.len > VALUE_LEN_MAX) {
		resp_refuse(p, RESP_REPLY_HASH_TOO_LARGE);
		return NULL;
	}
	request = resp_key_request(p, op, key);
	if (request)
		request->value = list;
	p->pass->settle = true; /* it may be deferred (serve/redis/pages/request.h) */
	return request;
}

struct request *
resp_hash_request(struct resp_parse *p, enum op op, struct view key, const struct view *strings, uint32_t count)
{
	struct resp_memory *memory = resp_memory(p->state, p->pass->blocks);
	struct request *request;
	uint32_t len = 0;
	uint8_t *at;

	for (uint32_t i = 0; i < count; i++)
		len += hash_string_size(strings[i]);
	if (!memory || !resp_piece_reserve(&memory->made, p->pass->blocks, len)) {
		resp_refuse(p, RESP_REPLY_NO_BLOCK);
		return NULL;
	}
	at = memory->made.bytes;
	for (uint32_t i = 0; i < count; i++)
		at = hash_put_string(at, strings[i]);
	p->stop = true;
	request = ask_with_list(p, op, key, view_of(memory->made.bytes, len));
	if (!request)
		resp_piece_give(&memory->made, p->pass->blocks);
	return request;
}

/* The arguments after the key are already in hash format, except in an inline command. */
struct request *
resp_hash_request_of_arguments(struct resp_parse *p, enum op op)
{
	const struct resp_args *args = &p->args;

	return args->is_inline ? resp_hash_request(p, op, args->at[1], args->at + 2, args->count - 2) :
	    ask_with_list(p, op, args->at[1], view_after(args->text, resp_walk_from(args, 2).at));
}

void
resp_forget_hash_list(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (memory && run->requests->value.data == memory->made.bytes)
		resp_piece_give(&memory->made, c->reply->blocks);
}

bool
resp_needs_hash_operation(const struct resp_parse *p)
{
	return (p->command->flags & RESP_FLAG_HASH_WRITE) && resp_may_be_joined(p) && p->args.text.len <= VALUE_LEN_MAX;
}

void
resp_parse_hash_operation(struct resp_parse *p)
{
	const enum resp_verb verb = p->command->verb;
	struct request *request = NULL;
	int64_t delta = 0;

	if (verb == RESP_HINCRBY && !resp_number(p->args.at[3], &delta))
		resp_refuse(p, RESP_REPLY_NOT_INTEGER);
	else if (verb == RESP_HINCRBY)
		request = ask_with_list(p, OP_HINCR, p->args.at[1], p->args.at[2]);
	else if (verb != RESP_HDEL && p->args.count % 2 != 0)
		resp_refuse(p, RESP_REPLY_ARITY);
	else
		request = resp_hash_request_of_arguments(p, verb == RESP_HDEL ? OP_HDEL : OP_HSET);
	if (!request)
		return;
	request->flags = verb == RESP_HSETNX ? REQUEST_ADD : 0;
	request->delta = (uint64_t)delta;
}

void
resp_compose_hash_operation(struct resp_compose *c, const struct resp_run *run)
{
	uint8_t status = run->responses->status;

	resp_forget_hash_list(c, run);
	if (status == OP_STATUS_TOO_LARGE)
		resp_reply(c, RESP_REPLY_HASH_TOO_LARGE);
	else if (status == OP_STATUS_OVER_LIMIT)
		resp_reply(c, RESP_REPLY_HANDLED_WRITES);
	else if (status == OP_STATUS_NOT_A_NUMBER)
		resp_reply(c, RESP_REPLY_FIELD_NOT_INTEGER);
	else if (status == OP_STATUS_OK && run->command->verb == RESP_HMSET)
		resp_reply(c, RESP_REPLY_OK);
	else if (status == OP_STATUS_OK && (run->command->flags & RESP_FLAG_SCRIPT))
		resp_reply(c, RESP_REPLY_ONE);
	else
		resp_compose_number(c, run);
}
