/*
 * oversized.c - SET and its variants with a value that is refused for its size.
 *
 * Many cache libraries ignore a failed store, and would read the old value from then on. So the refused command
 * deletes the value that it would have replaced, as memcached does. Its conditions still hold: NX deletes nothing, and
 * IFEQ only the value that it names. A command that is wrong in another way, too, deletes nothing. Neither does one in
 * MULTI, as its transaction is discarded. MSET does the same in long.c. Where keys are protected, the old value stays.
 *
 * The options of SET follow the value. So its key waits in `made` while the value is skipped.
 */
#include "proto/resp/resp.h"

static void
delete_old_value(struct resp_parse *p, struct view key, const struct resp_set_options *options, uint16_t error)
{
	struct request *request = resp_request(p, stream_refusal_deletes(p->pass->facts) ? OP_DELETE : OP_NONE);

	request->key = key;
	request->local = error;
	request->value = options->equal;
	/* With these options, as in the SET, a hash is refused and stays. */
	if (options->equal.data)
		request->options = REQUEST_COMPARE;
	else if (options->get)
		request->options = REQUEST_OLD;
}

static bool
wait_for_options(struct resp_parse *p, const struct resp_hole *hole)
{
	struct resp_memory *memory = resp_memory(p->state, p->pass->blocks);
	struct view key = p->args.at[1];

	if (!memory)
		return false;
	memory->made.len = 0;
	if (!resp_piece_add(&memory->made, p->pass->blocks, key.data, key.len))
		return false;
	memory->oversized = hole->error;
	p->state->body_verb = RESP_SET;
	p->state->body_args = hole->skip_args;
	p->state->skip_bytes = hole->arg_len; /* without its line end, as after a body */
	p->state->skip_args = 0;
	return true;
}

bool
resp_oversized_begin(struct resp_parse *p, const struct resp_hole *hole)
{
	struct resp_set_options options = { 0 };
	enum resp_reply_code objection;
	enum resp_verb verb;

	if ((p->state->mode & RESP_MODE_MULTI) || p->args.held != hole->arg || p->args.held < 2 ||
	    !resp_is_key(p->args.at[1]))
		return false;
	objection = resp_objection_to_head(p);
	if (objection != RESP_REPLY_COMPOSED && objection != RESP_REPLY_MOVED) /* the client is not redirected */
		return false;
	verb = p->command->verb;
	options.get = verb == RESP_GETSET;
	if ((verb == RESP_SET || verb == RESP_GETSET) && hole->arg == 2) {
		if (hole->skip_args > 0)
			return wait_for_options(p, hole);
	} else if ((verb != RESP_SETEX && verb != RESP_PSETEX) || hole->arg != 3) {
		return false;
	} else if (!resp_expiry(p, p->args.at[2], verb == RESP_SETEX, false, &options.expiry_ms)) {
		return true;
	}
	delete_old_value(p, p->args.at[1], &options, hole->error);
	return true;
}

void
resp_oversized_end(struct resp_parse *p, const struct resp_set_options *options)
{
	const struct resp_piece *key = &p->state->memory->made;

	if (options->nx)
		resp_refuse(p, p->state->memory->oversized);
	else
		delete_old_value(p, view_of(key->bytes, key->len), options, p->state->memory->oversized);
	p->pass->settle = true; /* the next command may overwrite the key */
}
