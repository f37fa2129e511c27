/*
 * long.c - commands of many keys that are longer than a connection's input: taken as they come.
 *
 * MSET, DEL, UNLINK, EXISTS and TOUCH may be of any length outside MULTI. If one with more items (a key, or a key and
 * its value) than a pass has room for turns out to be too long, its name is consumed, and each pass takes as many items
 * as are whole. They are parts of one command to its composer, which is not atomic. An item with a large value is
 * gathered (gather.h), and so is a whole command with fewer items, or an MGET: values that were told could not be taken
 * back when a later key turns out to be bad.
 * A bad or forbidden key ends it: what stood before has been done. An MSET with a value that is refused for its size
 * comes here, too, however short it is otherwise. It deletes all keys that it has not stored yet, so none keeps its old
 * value (oversized.c).
 */
#include "proto/resp/access/permit.h"
#include "proto/resp/database.h"
#include "proto/resp/gather.h"
#include "proto/resp/length.h"

/* Number of arguments of an item. */
static uint32_t
step_of(const struct resp_memory *memory)
{
	return (uint32_t)resp_command(memory->long_verb)->step;
}

static void
begin_items(struct resp_parse *p, uint16_t error)
{
	struct resp_memory *memory = p->state->memory;

	memory->long_verb = p->command->verb;
	memory->long_left = memory->total = (p->args.count - 1) / (uint32_t)p->command->step;
	memory->done = 0;
	memory->sum = 0;
	memory->long_deletes = error != RESP_REPLY_COMPOSED;
	memory->tally = (struct resp_tally){ .error = error };
}

static bool
has_items(struct resp_parse *p)
{
	return p->args.held > 0 && !(p->state->mode & RESP_MODE_MULTI) &&
	    resp_objection_to_head(p) == RESP_REPLY_COMPOSED && p->command->parse == resp_parse_each &&
	    p->command->verb != RESP_MGET && (p->args.count - 1) % (uint32_t)p->command->step == 0;
}

static bool
is_value(const struct resp_parse *p, const struct resp_hole *hole)
{
	return p->command->verb == RESP_MSET && hole->arg % 2 == 0;
}

bool
resp_long_begin(struct resp_parse *p, const struct resp_hole *hole)
{
	const struct resp_args *args = &p->args;
	const bool is_large = hole->error == RESP_REPLY_TOO_LARGE;
	struct resp_hole refused = *hole;

	if ((hole->error != RESP_REPLY_TOO_LONG && !is_large) || !has_items(p) || (is_large && !is_value(p, hole)))
		return false;
	refused.error = RESP_REPLY_COMPOSED;
	if ((args->count - 1) / (uint32_t)p->command->step <= FRAME_OPS_MAX ||
	    p->pass->facts->non_atomic == NON_ATOMIC_NONE) {
		if (resp_gather_begin(p, &refused))
			return true;
		if (!is_large)
			return false;
	} else if (is_large) {
		refused.error = resp_length_refusal(p->command, hole->arg_len);
	}
	p->retry = p->pass->count > 0; /* what stands before it has a pass of its own */
	if (p->retry)
		return true;
	if (!resp_memory(p->state, p->pass->blocks))
		return false;
	begin_items(p, refused.error);
	p->pass->consumed += (uint32_t)(args->at[0].data + args->at[0].len + 2 - args->text.data);
	return true;
}

/* The item that `bytes` begin with, and how long it is. */
static enum resp_found
read_item(struct resp_parse *p, struct view bytes, uint32_t step, struct resp_hole *hole, uint32_t *len)
{
	struct resp_args *args = &p->args;

	*args = (struct resp_args){ .text = bytes };
	*len = 0;
	for (uint32_t i = 0; i < step; i++) {
		enum resp_found found;

		args->count = i + 1; /* nothing behind it counts */
		found = resp_read_bulk(bytes, len, i, RESP_FROM_CLIENT, args, hole);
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
ask_key(struct resp_parse *p, struct view key, struct view value)
{
	struct resp_memory *memory = p->state->memory;

	resp_each_request(p, key, memory->long_deletes ? view_of(NULL, 0) : value, RESP_PART);
	if (memory->long_deletes)
		p->pass->requests[p->pass->count - 1].op = stream_refusal_deletes(p->pass->facts) ? OP_DELETE : OP_META;
	memory->long_left--;
}

void
resp_long_take_item(struct resp_parse *p)
{
	ask_key(p, p->args.at[0], p->args.at[1]);
}

/* The pass has no other items. After a bad key, what is left of the command is skipped. */
void
resp_long_refuse_item(struct resp_parse *p, const struct resp_hole *hole)
{
	struct resp_memory *memory = p->state->memory;

	if (hole->arg == 1)
		stream_count(p->pass->facts, COUNTER_TOO_LARGE);
	if (memory->tally.error == RESP_REPLY_COMPOSED)
		memory->tally.error = hole->error;
	p->pass->consumed += hole->consumed;
	p->state->skip_bytes = hole->skip_bytes;
	if (hole->arg == 1) {
		memory->long_deletes = true;
		ask_key(p, p->args.at[0], view_of(NULL, 0));
		return;
	}
	resp_request(p, OP_NONE)->initial = RESP_PART; /* the last part, with which the error is composed */
	memory->total = memory->done + 1;
	p->state->skip_args = memory->long_left * step_of(memory) - 1;
	memory->long_left = 0;
}

bool
resp_long_refuse_gathered(struct resp_parse *p, const struct resp_hole *hole)
{
	struct resp_walk walk;
	struct view value;

	if (hole->arg > 2 * FRAME_OPS_MAX || !has_items(p) || !is_value(p, hole))
		return false;
	/* Only the first keys were judged. */
	walk = resp_walk_from(&p->args, 1);
	for (uint32_t i = 1; i < hole->arg && resp_walk_next(&walk, &value); i++)
		if (i % 2 == 1 && (!resp_is_key(value) || !resp_permits_item(p, value)))
			return false;
	begin_items(p, hole->error);
	walk = resp_walk_from(&p->args, 1);
	for (uint32_t i = 1; i < hole->arg && resp_walk_next(&walk, &value); i++)
		if (i % 2 == 1)
			ask_key(p, value, view_of(NULL, 0));
	stream_count(p->pass->facts, COUNTER_TOO_LARGE);
	p->state->skip_bytes = hole->skip_bytes;
	return true;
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
		enum resp_found found = read_item(p, rest, step, &hole, &len);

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
			if (hole.arg != 1 || memory->long_deletes || !resp_gather_item(p, &hole))
				resp_long_refuse_item(p, &hole);
			break;
		}
		ask_key(p, p->args.at[0], step == 2 ? p->args.at[1] : view_of(NULL, 0));
		pass->consumed += len;
	}
	pass->settle = pass->count > 0;
	pass->more = pass->is_held || (pass->settle && pass->wanted == 0 && pass->consumed < pass->input.len);
}
