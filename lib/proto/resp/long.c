/*
 * long.c - commands of many keys that are longer than a connection's input: taken as they come.
 *
 * MSET, DEL, UNLINK, EXISTS and TOUCH may be of any length. Once one turns out to be too long, its name is consumed,
 * and each pass takes as many of its items (a key, or a key and its value) as are whole, at most FRAME_OPS_MAX; they
 * are parts of one command to its composer. Rejected: gathering it in several blocks first, as Redis would, for nothing
 * is gained: such a command is not atomic anyway. And MGET: values that were told could not be taken back when a later
 * key turns out to be bad.
 * A bad or forbidden key ends it: what stood before has been done. An MSET with a value that is too large comes here,
 * too, however short it is otherwise. It deletes all keys that it has not stored yet, so none keeps its old value
 * (oversized.c).
 * In a transaction the items are queued as they come, so they may span pieces. They follow a head with the command's
 * name and their number, which is the only inline command that a text can have.
 */
#include <stdio.h>

#include "base/check.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/atomic.h"

/* Number of arguments of an item. */
static uint32_t
step_of(const struct resp_memory *memory)
{
	return (uint32_t)resp_command(memory->long_verb)->step;
}

static void
begin_items(struct resp_parse *p, uint32_t count, bool oversized)
{
	struct resp_memory *memory = p->state->memory;

	memory->long_verb = p->command->verb;
	memory->long_left = memory->total = count;
	memory->done = 0;
	memory->sum = 0;
	memory->long_deletes = oversized;
	memory->tally = (struct resp_tally){ .error = oversized ? RESP_REPLY_TOO_LARGE : RESP_REPLY_COMPOSED };
}

/* Replies to a command that is being queued, and skips the items that are left. */
static void
end_queued(struct resp_parse *p, enum resp_reply_code code)
{
	struct resp_memory *memory = p->state->memory;

	p->state->skip_args = memory->long_left * step_of(memory);
	memory->long_left = 0;
	resp_end_queued(p, code);
}

static void
queue_part(struct resp_parse *p, struct view bytes)
{
	enum resp_reply_code code = resp_queue_bytes(p, bytes);

	if (code != RESP_REPLY_QUEUED || p->state->memory->long_left == 0)
		end_queued(p, code);
}

static void
queue_head(struct resp_parse *p)
{
	char head[RESP_VERB_NAME_SIZE + 12];

	snprintf(head, sizeof head, "%s %u\n", p->command->name, p->state->memory->total);
	p->state->memory->survey.must_stay = true;
	queue_part(p, view_text(head));
}

bool
resp_long_begin(struct resp_parse *p, const struct resp_hole *hole)
{
	bool oversized = hole->error == RESP_REPLY_TOO_LARGE, queues = p->state->mode & RESP_MODE_MULTI;
	const struct resp_args *args = &p->args;

	if (hole->error != RESP_REPLY_TOO_LONG && !oversized)
		return false;
	if (args->held == 0 || (queues && oversized) || resp_objection_to_head(p) != RESP_REPLY_COMPOSED ||
	    p->command->parse != resp_parse_each || p->command->verb == RESP_MGET ||
	    (args->count - 1) % (uint32_t)p->command->step != 0)
		return false;
	if (oversized && (p->command->verb != RESP_MSET || hole->arg % 2 != 0))
		return false;
	if (!oversized && resp_span_refusal(p, SPAN_PASSES, KIND_PLAIN) != RESP_REPLY_COMPOSED)
		return false;
	if (p->pass->count > 0) { /* what stands before it has a pass of its own */
		p->retry = true;
		return true;
	}
	if (!resp_memory(p->state, p->pass->blocks))
		return false;
	begin_items(p, (args->count - 1) / (uint32_t)p->command->step, oversized);
	p->pass->consumed += (uint32_t)(args->at[0].data + args->at[0].len + 2 - args->text.data);
	if (queues)
		queue_head(p);
	return true;
}

/* The item that `bytes` begin with, and how long it is. */
static enum resp_found
read_item(struct view bytes, uint32_t step, struct resp_args *args, struct resp_hole *hole, uint32_t *len)
{
	*args = (struct resp_args){ .text = bytes };
	*len = 0;
	for (uint32_t i = 0; i < step; i++) {
		enum resp_found found;

		args->count = i + 1; /* nothing behind it counts */
		found = resp_read_bulk(bytes, len, i, true, args, hole);
		if (found != RESP_WHOLE)
			return found;
		if (i == 0 && !resp_is_key(args->at[0])) {
			*hole = (struct resp_hole){ .error = resp_key_error(args->at[0]), .consumed = *len };
			return LIMIT_REFUSALS;
		}
	}
	return RESP_WHOLE;
}

static void
ask_item(struct resp_parse *p, struct view value)
{
	struct resp_memory *memory = p->state->memory;

	resp_each_request(p, p->args.at[0], memory->long_deletes ? view_of(NULL, 0) : value, RESP_PART);
	if (memory->long_deletes)
		p->pass->requests[p->pass->count - 1].op = stream_refusal_deletes(p->pass->facts) ? OP_DELETE : OP_META;
	memory->long_left--;
}

/* An item cannot be taken; the pass has no others. After a bad key, what is left of the command is skipped. */
static void
refuse_item(struct resp_parse *p, const struct resp_hole *hole)
{
	struct resp_memory *memory = p->state->memory;

	if (hole->error == RESP_REPLY_TOO_LARGE)
		stream_count(p->pass->facts, COUNTER_TOO_LARGE);
	if (memory->tally.error == RESP_REPLY_COMPOSED)
		memory->tally.error = hole->error;
	p->pass->consumed += hole->consumed;
	p->state->skip_bytes = hole->skip_bytes;
	if (p->state->mode & RESP_MODE_MULTI) {
		end_queued(p, hole->error);
		p->state->skip_args -= hole->arg + 1;
		return;
	}
	if (hole->arg == 1) {
		memory->long_deletes = true;
		ask_item(p, view_of(NULL, 0));
		return;
	}
	resp_request(p, OP_NONE)->initial = RESP_PART; /* the last part, with which the error is composed */
	memory->total = memory->done + 1;
	p->state->skip_args = memory->long_left * step_of(memory) - 1;
	memory->long_left = 0;
}

void
resp_long_parse(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct stream_pass *pass = p->pass;
	uint32_t step = step_of(memory), len;

	p->command = resp_command(memory->long_verb);
	p->text_at = 0;
	while (memory->long_left > 0 && pass->count < FRAME_OPS_MAX) {
		struct view rest = view_of(pass->input.data + pass->consumed, pass->input.len - pass->consumed);
		struct resp_hole hole = { 0 };
		enum resp_found found = read_item(rest, step, &p->args, &hole, &len);

		if (found != RESP_CUT && found != RESP_BROKEN && p->args.held > 0 &&
		    !resp_permits_item(p, p->args.at[0])) {
			hole = (struct resp_hole){ .error = RESP_REPLY_DENIED_KEY,
				.consumed = (uint32_t)(p->args.at[0].data - rest.data) + p->args.at[0].len + 2 };
			found = LIMIT_REFUSALS;
		}
		if (found == RESP_CUT) {
			pass->wanted = hole.wanted;
			break;
		}
		if (found != RESP_WHOLE && pass->count > 0) /* in a pass of its own */
			break;
		if (found == RESP_BROKEN) {
			memory->long_left = 0;
			resp_stop_broken(p, &hole);
			return;
		}
		if (found == LIMIT_REFUSALS) {
			refuse_item(p, &hole);
			break;
		}
		if (p->state->mode & RESP_MODE_MULTI) {
			memory->long_left--;
			queue_part(p, view_of(rest.data, len));
		} else {
			ask_item(p, step == 2 ? p->args.at[1] : view_of(NULL, 0));
		}
		pass->consumed += len;
	}
	pass->settle = pass->count > 0;
	pass->more = pass->settle && pass->wanted == 0 && pass->consumed < pass->input.len;
}

/* It begins a pass. So EXEC, which may parse its first pass twice, never gets this far. */
void
resp_long_replay_head(struct resp_parse *p)
{
	const struct resp_command *container;
	int64_t count;

	p->retry = p->pass->count > 0;
	if (p->retry)
		return;
	p->command = resp_command_find(p->args.at, 1, &container);
	CHECK(p->command && resp_number(p->args.at[1], &count));
	begin_items(p, (uint32_t)count, false);
}

void
resp_long_replay(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	uint32_t step = step_of(memory), len;
	struct resp_hole hole;

	p->command = resp_command(memory->long_verb);
	while (memory->long_left > 0 && memory->text_at < memory->text.len && p->pass->count < FRAME_OPS_MAX) {
		struct view rest = view_of(memory->text.bytes + memory->text_at, memory->text.len - memory->text_at);

		CHECK(read_item(rest, step, &p->args, &hole, &len) == RESP_WHOLE);
		ask_item(p, step == 2 ? p->args.at[1] : view_of(NULL, 0));
		memory->text_at += len;
	}
	p->stop = true;
}
