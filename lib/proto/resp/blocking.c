#include "proto/resp/blocking.h"

#include "base/check.h"
#include "proto/resp/keys.h"
#include "proto/resp/single.h"

/* --- parsing ---------------------------------------------------------------------------------- */

/* Makes the connection a waiter for the keys of its text. Returns false if memory is short. */
static bool
enter(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_piece *text = &p->state->memory->text;
	const enum resp_verb verb = p->command->verb;
	const bool is_sorted = verb == RESP_BZMPOP || verb == RESP_BZPOPMIN || verb == RESP_BZPOPMAX;
	uint32_t left = verb == RESP_BLMOVE || verb == RESP_BRPOPLPUSH ? 1 : p->args.count - 2;
	struct resp_text_keys keys;
	struct view key;

	if (!waiter_enter(facts->waiters, p->pass->blocks, facts->client->waiter, p->pass->now,
	    is_sorted ? TYPE_SORTED_SET : TYPE_LIST, left))
		return false;
	for (resp_text_keys_begin(&keys, view_of(text->bytes, text->len)); left > 0 && resp_text_keys_next(&keys, &key);
	    left--)
		waiter_add_key(facts->waiters, facts->client->waiter, key);
	return true;
}

static void
begin_try(struct resp_parse *p, struct request *request)
{
	request->version = waiter_begin_try(p->pass->facts->client->waiter);
	if (request->version == TRY_LOOK)
		request->op = OP_QUERY;
}

static void
parse_first(struct resp_parse *p)
{
	/* resp_go_on() may add a refusal. */
	struct request *request = resp_room(p, 2) ? resp_delegate_handled(p) : NULL;

	if (!request)
		return;
	if (resp_go_on(p) && enter(p)) {
		begin_try(p, request);
		return;
	}
	p->pass->count = (uint32_t)(request - p->pass->requests);
	if (p->state->memory)
		p->state->memory->finished = true;
	resp_refuse(p, RESP_REPLY_NO_BLOCK);
}

void
resp_parse_blocking(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	struct request *request = NULL;
	enum resp_reply_code refusal;

	if (!resp_goes_on(p)) {
		parse_first(p);
		return;
	}
	if (resp_is_over(p))
		return;
	refusal = resp_objection(p); /* the slot may have moved */
	if (refusal == RESP_REPLY_COMPOSED)
		request = resp_delegate_handled(p);
	else
		resp_refuse(p, refusal);
	CHECK(!p->retry); /* it is alone in its pass */
	if (request) {
		begin_try(p, request);
		return;
	}
	waiter_leave(facts->waiters, p->pass->blocks, facts->client->waiter);
	resp_went_on(p);
}

/* --- composing -------------------------------------------------------------------------------- */

/* Returns false if the try has taken an element, or has failed. */
static bool
read_outcome(const struct response *response, int64_t *outcome)
{
	const struct view reply = response->value;

	return response->status == OP_STATUS_OK && reply.len > 3 && reply.data[0] == ':' &&
	    resp_number(view_of(reply.data + 1, reply.len - 3), outcome);
}

/* Whether a try has changed nothing, and may succeed later. */
static bool
is_passing_failure(const struct request *request, uint8_t status)
{
	if (resp_try_of(request) == TRY_FIRST)
		return false;
	return status == OP_STATUS_BUSY || status == OP_STATUS_OWNER_DEAD || status == OP_STATUS_STALE_EPOCH ||
	    (status == OP_STATUS_OWNER_TIMEOUT && resp_try_of(request) == TRY_LOOK);
}

bool
resp_goes_on_blocking(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_reply *reply = c->reply;
	struct waiter *waiter = reply->facts->client->waiter;
	int64_t outcome = 0;
	const bool is_empty = read_outcome(run->responses, &outcome);

	if (is_empty && outcome > 0 && (uint64_t)outcome < (UINT64_MAX - waiter->began_ns) / NS_PER_MS)
		waiter->deadline_ns = waiter->began_ns + (uint64_t)outcome * NS_PER_MS;
	if ((is_empty && outcome == TRY_HAS_SEEN) || (reply->now->mono_ns < waiter->deadline_ns &&
	    (is_empty || is_passing_failure(run->requests, run->responses->status)))) {
		waiter_end_try(reply->facts->waiters, waiter, reply->now, outcome == TRY_HAS_SEEN);
		c->state->shown |= c->out.muted ? RESP_SHOWN_SKIP : 0; /* CLIENT REPLY SKIP means the last try */
		return true;
	}
	waiter_leave(reply->facts->waiters, reply->blocks, waiter);
	c->state->memory->finished = true;
	if (is_empty)
		resp_null_array(c);
	return is_empty;
}
