/*
 * each.c - DEL, UNLINK, EXISTS, TOUCH, MGET and MSET outside a step: one request for each key.
 *
 * So their keys may be in any slots, unless resp.non_atomic is `none`. Within the scope (delegate/delegate.h) such a
 * command is atomic: its requests are joined (proto/step.h), or it is delegated if a pass cannot hold them.
 * Keys of different slots that happen to have the same worker are beyond the scope, so that a program is refused for
 * all such keys and not for a random part of them.
 */
#include "proto/level.h"
#include "proto/resp/delegate/delegate.h"
#include "proto/resp/length.h"
#include "proto/resp/refusal.h"
#include "proto/step.h"

void
resp_each_operation(struct request *request)
{
	switch (request->verb) {
	case RESP_DEL:
	case RESP_UNLINK:
		request->op = OP_DELETE;
		break;
	case RESP_MSET:
		request->op = OP_SET;
		break;
	case RESP_EXISTS:
		request->op = OP_META;
		break;
	default:
		request->op = OP_GET;
		request->flags = request->verb == RESP_TOUCH ? REQUEST_NO_VALUE : 0;
	}
}

void
resp_each_request(struct resp_parse *p, struct view key, struct view value, uint8_t part)
{
	struct request *request = resp_request(p, OP_NONE);

	resp_each_operation(request);
	request->key = key;
	request->value = value;
	request->initial = part;
}

/* Asks for as many keys as have room, from where the walk stands. */
static uint32_t
ask_keys(struct resp_parse *p, struct resp_walk *walk, uint8_t part)
{
	uint32_t asked = 0;
	struct view key;

	while (p->pass->count < FRAME_OPS_MAX && resp_walk_next(walk, &key)) {
		struct view value = { 0 };

		if (p->command->step == 2)
			resp_walk_next(walk, &value);
		resp_each_request(p, key, value, part);
		asked++;
	}
	return asked;
}

bool
resp_refuse_bad_key(struct resp_parse *p)
{
	struct resp_walk walk = resp_walk_from(&p->args, 1);
	struct view key, value;

	while (resp_walk_next(&walk, &key)) {
		if (!resp_is_key(key)) {
			resp_refuse(p, resp_key_error(key));
			return true;
		}
		if (p->command->step == 2)
			resp_walk_next(&walk, &value);
	}
	return false;
}

/* Only a delegated write is rolled back. That takes longer, and is worth it where a full node is no exception. */
static bool
wants_rollback(const struct resp_parse *p, uint32_t pairs)
{
	return pairs > 1 && p->pass->facts->may_be_full;
}

/* Reads of level one may be stale, so they are not atomic. */
static void
join_requests(struct resp_parse *p, uint32_t count)
{
	const struct stream_facts *facts = p->pass->facts;
	struct request *first = p->pass->requests + p->pass->count - count;

	step_join(first, count);
	if (facts->non_atomic != NON_ATOMIC_NONE || !(facts->reads_replicas || (p->state->mode & RESP_MODE_READONLY)))
		return;
	for (uint32_t i = 0; count > 1 && i < count; i++)
		first[i].flags |= op_is_read(first[i].op) ? level_flags(LEVEL_QUORUM) : 0;
}

static void
begin_each(struct resp_parse *p, uint32_t step, uint32_t n)
{
	const struct stream_facts *facts = p->pass->facts;
	const bool is_long = n > FRAME_OPS_MAX || (n > 1 && resp_is_long(&p->args));
	const bool is_strict = n > 1 && facts->non_atomic == NON_ATOMIC_NONE;
	const bool reads_at_replicas =
	    facts->clustered && facts->reads_replicas && (p->command->flags & RESP_FLAG_READ) && !is_strict;
	const bool is_in_scope = n == 1 || resp_is_in_scope(p);
	struct resp_walk walk = resp_walk_from(&p->args, 1);

	if ((is_long || (step == 2 && wants_rollback(p, n))) && is_in_scope && !reads_at_replicas &&
	    resp_delegate_command(p))
		return;
	/* Forwarding may split requests that exceed one message. */
	if (is_strict && (!is_in_scope || is_long || (facts->clustered && p->args.text.len > VALUE_LEN_MAX))) {
		resp_refuse(p, is_in_scope ? RESP_REPLY_NOT_ATOMIC : RESP_REPLY_CROSS_SLOT);
	} else if (n > FRAME_OPS_MAX) {
		resp_go_on(p);
	} else if (resp_room(p, n)) {
		ask_keys(p, &walk, 0);
		if (is_in_scope && !is_long)
			join_requests(p, n);
	}
}

void
resp_parse_each(struct resp_parse *p)
{
	uint32_t step = (uint32_t)p->command->step, n = (p->args.count - 1) / step;
	struct resp_memory *memory = p->state->memory;
	struct resp_walk walk;

	if (p->replayed && memory->going != RESP_NONE) {
		walk = (struct resp_walk){ &p->args, 1 + memory->next * step, memory->next_at };
		if (memory->next == 0)
			walk = resp_walk_from(&p->args, 1);
		memory->total = n;
		memory->next += ask_keys(p, &walk, RESP_PART);
		memory->next_at = walk.at;
		p->stop = true;
		if (memory->next == n)
			resp_went_on(p);
	} else if (step == 2 && p->args.count % 2 == 0) {
		resp_refuse(p, RESP_REPLY_ARITY);
	} else if (!resp_refuse_bad_key(p)) {
		begin_each(p, step, n);
	}
}

void
resp_compose_sum(struct resp_compose *c, const struct resp_run *run)
{
	uint64_t sum = 0;

	if (resp_any_failed(c, run))
		return;
	for (uint32_t i = 0; i < run->count; i++)
		sum += run->responses[i].status == OP_STATUS_OK;
	if (run->part)
		sum = c->state->memory->sum += sum;
	if (run->last)
		resp_integer(&c->out, (int64_t)sum);
}

/*
 * A client takes any element for a value or a miss, so a failure replaces the whole reply. If earlier parts have been
 * sent already, closing the connection is the only way left to report it.
 */
static bool
mget_failed(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;

	if (run->part && memory->failed)
		return true;
	for (uint32_t i = 0; i < run->count; i++) {
		enum resp_reply_code code = resp_error_of(run->responses[i].status);

		if (code == RESP_REPLY_COUNT)
			continue;
		if (run->first)
			resp_reply(c, code);
		else if (!c->out.muted)
			resp_break_reply(c, code);
		if (run->part)
			memory->failed = true;
		return true;
	}
	return false;
}

void
resp_compose_mget(struct resp_compose *c, const struct resp_run *run)
{
	if (mget_failed(c, run))
		return;
	if (run->first)
		resp_array(&c->out, run->part ? c->state->memory->total : run->count);
	for (uint32_t i = 0; i < run->count; i++) {
		if (run->responses[i].status == OP_STATUS_OK && !resp_is_collection(&run->responses[i]))
			resp_value(c, &run->responses[i]);
		else
			resp_null(c);
	}
}

void
resp_compose_mset(struct resp_compose *c, const struct resp_run *run)
{
	if (!resp_any_failed(c, run) && run->last)
		resp_simple(&c->out, "OK");
}
