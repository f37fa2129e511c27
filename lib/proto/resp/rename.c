/*
 * rename.c - RENAME, by which Spring gives a session a new id when its user logs in.
 *
 * The two keys may be on different nodes. So it takes three passes: the item is read, stored under the new name, and deleted if it is still the same. If it
 * is not, all begins again. Others may find both keys meanwhile, but never none. Where one worker has both, the last two steps are one, behind a guard.
 */
#include "proto/resp/resp.h"

enum { READING, STORING, DELETING };
enum { TRIES_MAX = 8 };

/* What was read: `made` has this, and then the value. */
struct found {
	uint64_t version, expiry_ms;
	uint32_t client_flags;
};

static void
ask_delete(struct resp_parse *p, const struct found *found)
{
	struct request *request = resp_key_request(p, OP_DELETE, p->args.at[1]);

	request->flags = REQUEST_CAS;
	request->version = found->version;
}

static void
ask_store(struct resp_parse *p, const struct found *found, uint32_t len)
{
	bool together = resp_same_place(p, p->args.at[1], p->args.at[2]);
	struct request *request;

	if (together) {
		request = resp_key_request(p, OP_GUARD, p->args.at[1]);
		request->version = found->version;
		request->length = 2;
	}
	request = resp_key_request(p, OP_SET, p->args.at[2]);
	request->value = view_of(found + 1, len - (uint32_t)sizeof *found);
	request->client_flags = found->client_flags;
	request->expiry_ms = found->expiry_ms;
	if (together)
		ask_delete(p, found);
}

void
resp_parse_rename(struct resp_parse *p)
{
	const struct resp_memory *memory = p->state->memory;

	if (!resp_goes_on(p)) {
		if (resp_has_bad_key(p))
			resp_refuse(p, RESP_REPLY_BAD_KEY);
		else
			resp_go_on(p);
		return;
	}
	if (resp_is_over(p))
		return;
	p->stop = true;
	if (memory->phase == READING)
		resp_key_request(p, OP_GET, p->args.at[1]);
	else if (memory->phase == STORING)
		ask_store(p, (const void *)memory->made.bytes, memory->made.len);
	else
		ask_delete(p, (const void *)memory->made.bytes);
}

/* These return the reply, or COMPOSED when another pass follows. */
static enum resp_reply_code
keep_found(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	struct found found;

	if (response->status != OP_STATUS_OK)
		return RESP_REPLY_NO_SUCH_KEY;
	resp_args_of(c, run, &args);
	if (view_equal(args.at[1], args.at[2]))
		return RESP_REPLY_OK;
	found = (struct found){ response->version, response->expiry_ms, response->client_flags };
	memory->phase = STORING;
	memory->made.len = 0;
	return resp_piece_add(&memory->made, c->reply->blocks, &found, sizeof found) &&
	    resp_piece_add(&memory->made, c->reply->blocks, response->value.data, response->value.len) ? RESP_REPLY_COMPOSED : RESP_REPLY_NO_BLOCK;
}

static enum resp_reply_code
take_step(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	uint8_t status = run->responses->status;

	for (uint32_t i = 0; i < run->count; i++)
		if (resp_error_of(run->responses[i].status) != RESP_REPLY_COUNT)
			return resp_error_of(run->responses[i].status);
	if (memory->phase == READING)
		return keep_found(c, run);
	if (status == OP_STATUS_CHANGED || status == OP_STATUS_EXISTS) {
		memory->phase = READING;
		return ++memory->ends < TRIES_MAX ? RESP_REPLY_COMPOSED : RESP_REPLY_KEEPS_CHANGING;
	}
	if (memory->phase == DELETING || run->count > 1)
		return RESP_REPLY_OK;
	memory->phase = DELETING;
	return RESP_REPLY_COMPOSED;
}

void
resp_compose_rename(struct resp_compose *c, const struct resp_run *run)
{
	enum resp_reply_code code = take_step(c, run);

	if (code == RESP_REPLY_COMPOSED)
		return;
	resp_reply(c, code);
	resp_piece_give(&c->state->memory->made, c->reply->blocks);
	c->state->memory->finished = true;
}
