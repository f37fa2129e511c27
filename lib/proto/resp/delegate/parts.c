#include "proto/resp/delegate/parts.h"

#include "proto/part.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/delegate/delegation.h"
#include "proto/resp/refusal.h"

struct resp_parts {
	struct resp_parts *next;
	struct outq behind;
	struct resp_open_account account;
	struct part_rest rest;
	struct trailer trailer;
	bool is_muted;
	uint8_t key[];
};

static void
drop_first(struct resp_memory *memory, struct blocks *blocks)
{
	struct resp_parts *parts = memory->parts;

	memory->parts = parts->next;
	trailer_end(&parts->trailer);
	outq_clear(blocks, &parts->behind);
	resp_piece_give(&parts->account.record, blocks);
	blocks_give(blocks, parts, (uint32_t)sizeof *parts + parts->rest.key.len);
}

void
resp_forget_parts(struct resp_memory *memory, struct blocks *blocks)
{
	while (memory->parts)
		drop_first(memory, blocks);
}

struct outq *
resp_parts_queue(const struct resp_state *state)
{
	struct resp_parts *last = state->memory->parts;

	while (last->next)
		last = last->next;
	return &last->behind;
}

struct trailer *
resp_pending_trailer(const struct resp_state *state)
{
	struct trailer *last = NULL;

	for (struct resp_parts *parts = state->memory ? state->memory->parts : NULL; parts; parts = parts->next)
		last = parts->trailer.len > 0 ? &parts->trailer : last;
	return last;
}

static struct resp_parts *
add_parts(struct resp_compose *c, struct view key, const struct response *response, uint32_t trailer_len)
{
	struct resp_parts *parts, **end;

	if (c->out.muted && trailer_len == 0)
		return NULL;
	parts = resp_memory(c->state, c->reply->blocks) ?
	    blocks_take(c->reply->blocks, (uint32_t)sizeof *parts + key.len) : NULL;
	c->out.failed |= !parts;
	if (!parts && trailer_len > 0)
		pubsub_lose(c->reply->facts->pubsub, LOSS_ANY);
	if (!parts)
		return NULL;
	*parts = (struct resp_parts){ .rest = part_rest_of(response, view_of(parts->key, key.len)),
		.is_muted = c->out.muted };
	if (trailer_len > 0)
		trailer_begin(&parts->trailer, c->reply->facts, trailer_len);
	memcpy(parts->key, key.data, key.len);
	for (end = &c->state->memory->parts; *end;)
		end = &(*end)->next;
	*end = parts;
	resp_flush(&c->out);
	c->out.queue = &parts->behind;
	return parts;
}

/* RENAME fetches its own parts (rename_large.h). */
struct resp_open_account *
resp_note_parts(struct resp_compose *c, const struct resp_run *run)
{
	const struct delegation sent = delegation_of(run->requests);
	struct resp_parts *parts;

	if (!op_is_delegated(run->requests->op) || !sent.takes_parts || run->command->verb == RESP_RENAME)
		return NULL;
	parts = add_parts(c, run->requests->key, run->responses,
	    sent.messages == MESSAGES_TRAILED ? resp_trailer_len(run->responses) : 0);
	return parts ? &parts->account : NULL;
}

void
resp_put_large_string(struct resp_compose *c, const struct response *response)
{
	add_parts(c, response->key, response, 0);
}

void
resp_ask_for_rest(struct resp_parse *p, const struct part_rest *rest, enum resp_reply_code local)
{
	struct request *request = resp_request(p, OP_PART);

	request->local = (uint16_t)local;
	part_ask(rest, request);
	p->pass->settle = p->pass->more = true;
}

bool
resp_rest_advance(struct resp_compose *c, struct part_rest *rest, const struct response *response)
{
	const enum part_result result = part_take(rest, response);

	if (result == PART_LOST)
		resp_break_reply(c, resp_error_of(response->status));
	return result == PART_TAKEN;
}

void
resp_ask_for_part(struct resp_parse *p)
{
	resp_ask_for_rest(p, &p->state->memory->parts->rest, RESP_REPLY_PART);
}

bool
resp_is_part(const struct stream_reply *reply)
{
	return reply->count == 1 && reply->requests->local == RESP_REPLY_PART;
}

/* Returns false if the response is no part. */
static bool
take_part(struct resp_compose *c, struct resp_parts *parts)
{
	struct response response = *c->reply->responses;
	const struct insight_meter *meter = &c->reply->facts->meter;
	const uint64_t began_ns = meter_clock(meter);

	if (!resp_rest_advance(c, &parts->rest, &response))
		return false;
	response.value = trailer_take(&parts->trailer, response.value, parts->rest.left);
	if (!parts->is_muted)
		resp_put_value(&c->out, &response);
	parts->account.ns += response.version + meter_since(meter, began_ns);
	return true;
}

bool
resp_compose_part(struct resp_compose *c)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_parts *parts = memory->parts;
	const struct insight_meter *meter = &c->reply->facts->meter;

	if (parts->rest.left > 0 && (!take_part(c, parts) || parts->rest.left > 0))
		return true;
	if (!trailer_publish(&parts->trailer, c->reply->facts, c->reply->work_max != 0))
		return false;
	if (meter->stats && parts->account.verb != RESP_NONE) /* a command with strings was counted at once */
		resp_account_close(c, &parts->account);
	resp_flush(&c->out);
	outq_splice(c->out.queue, &parts->behind);
	drop_first(memory, c->reply->blocks);
	return true;
}
