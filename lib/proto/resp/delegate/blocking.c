#include "proto/resp/delegate/blocking.h"

#include "base/check.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/keys.h"
#include "proto/resp/writing.h"

enum { SEPARATE_KEYS_MAX = 256 }; /* the command is parsed again for each */

/* --- keys of several slots -------------------------------------------------------------------- */

/* Job queues wait for all their queues in one command, and do not need it to be atomic. 0: it cannot go by key. */
static uint32_t
count_separate_keys(const struct resp_parse *p)
{
	const enum resp_verb verb = p->command->verb;
	struct resp_survey survey = { 0 };
	struct view key;

	if (verb != RESP_BLPOP && verb != RESP_BRPOP && verb != RESP_BZPOPMIN && verb != RESP_BZPOPMAX)
		return 0;
	for (struct resp_keys keys = resp_keys_of(p->command, &p->args); resp_keys_next(&keys, &key);)
		resp_survey_key(&survey, p->pass->facts, key);
	if (survey.keys != p->args.count - 2) /* a bad key was skipped */
		return 0;
	return survey.crosses_slots && p->args.text.len <= VALUE_LEN_MAX &&
	    p->pass->facts->non_atomic != NON_ATOMIC_NONE ? survey.keys : 0;
}

static struct view
argument_at(const struct resp_args *args, uint32_t index)
{
	struct resp_walk walk = resp_walk_from(args, 0);
	struct view argument = { 0 };

	while (walk.index <= index)
		CHECK(resp_walk_next(&walk, &argument));
	return argument;
}

/* Like resp_delegate_handled(), but without the other keys. */
static struct request *
delegate_for_key(struct resp_parse *p, uint32_t index)
{
	const struct view key = argument_at(&p->args, 1 + index);
	struct resp_survey survey = { .writes = true };
	struct resp_piece *piece;
	struct writer out;

	if (!resp_single_admit(p, resp_single_len(&p->args)))
		return NULL;
	piece = &p->state->memory->expanded;
	CHECK(piece->len == 0); /* a blocking pop joins no other command */
	out = writer_of(piece->bytes, piece->size);
	resp_write_head(&out, '*', 3);
	resp_write_bulk(&out, p->args.at[0]);
	resp_write_bulk(&out, key);
	resp_write_bulk(&out, argument_at(&p->args, p->args.count - 1));
	CHECK(!out.failed);
	piece->len = (uint32_t)(out.at - piece->bytes);
	resp_survey_key(&survey, p->pass->facts, key);
	return resp_delegate_single(p, &survey, key, view_of(piece->bytes, piece->len));
}

/* --- parsing ---------------------------------------------------------------------------------- */

/* The waiter borrows its keys, from the connection's text or from `spent`, which is given back with that. */
static struct view
lasting_key(struct resp_parse *p, struct view name)
{
	struct resp_piece *piece = &p->state->memory->spent;
	struct view key;

	if (p->state->database == 0)
		return name;
	key = key_in_database(piece->bytes + piece->len, p->state->database, name);
	piece->len += key.len;
	CHECK(piece->len <= piece->size);
	return key;
}

/* Makes the connection a waiter for the keys of its text. Returns false if memory is short. */
static bool
enter(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_piece *text = &p->state->memory->text;
	const enum resp_verb verb = p->command->verb;
	uint32_t left = verb == RESP_BLMOVE || verb == RESP_BRPOPLPUSH ? 1 : p->args.count - 2;
	struct resp_text_keys keys;
	struct view key;

	CHECK(p->state->memory->spent.len == 0);
	if (p->state->database != 0 && !resp_piece_reserve(&p->state->memory->spent, p->pass->blocks,
	    text->len + (uint64_t)left * DATABASE_PREFIX_LEN))
		return false;
	if (!waiter_enter(facts->waiters, p->pass->blocks, facts->client->waiter, p->pass->now, p->command->type, left))
		return false;
	for (resp_text_keys_begin(&keys, view_of(text->bytes, text->len)); left > 0 && resp_text_keys_next(&keys, &key);
	    left--)
		waiter_add_key(facts->waiters, facts->client->waiter, lasting_key(p, key));
	return true;
}

static void
begin_try(struct resp_parse *p, struct request *request)
{
	struct delegation delegation = delegation_of(request);

	delegation.try = waiter_begin_try(p->pass->facts->client->waiter);
	delegation_store(request, &delegation);
	if (delegation.try == TRY_LOOK)
		request->op = OP_QUERY;
	p->stop = true;
}

static void
parse_first(struct resp_parse *p)
{
	const uint32_t separate_keys = count_separate_keys(p);
	const bool goes_by_key = separate_keys > 0;
	struct request *request = NULL;

	if (!resp_room(p, 2) || !resp_delegation_has_room(p)) /* resp_go_on() may add a refusal */
		return;
	if (separate_keys > SEPARATE_KEYS_MAX)
		resp_refuse(p, RESP_REPLY_POP_KEYS_MANY);
	else
		request = goes_by_key ? delegate_for_key(p, 0) : resp_delegate_handled(p);
	if (!request)
		return;
	if (resp_go_on(p) && enter(p)) {
		p->pass->facts->client->waiter->goes_by_key = goes_by_key;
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
	struct waiter *waiter = facts->client->waiter;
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
		request = waiter->goes_by_key ? delegate_for_key(p, waiter->next_key) : resp_delegate_handled(p);
	else
		resp_refuse(p, refusal);
	CHECK(!p->retry); /* it is alone in its pass */
	if (request) {
		begin_try(p, request);
		return;
	}
	waiter_leave(facts->waiters, p->pass->blocks, waiter);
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
	if (delegation_of(request).try == TRY_FIRST)
		return false;
	return status == OP_STATUS_BUSY || status == OP_STATUS_OWNER_DEAD || status == OP_STATUS_STALE_EPOCH ||
	    (status == OP_STATUS_OWNER_TIMEOUT && delegation_of(request).try == TRY_LOOK);
}

static bool
postpone_reply(struct resp_compose *c)
{
	c->state->shown |= c->out.muted ? RESP_SHOWN_SKIP : 0; /* CLIENT REPLY SKIP means the last try */
	return true;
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
	if (is_empty && outcome != TRY_HAS_SEEN && waiter_skip_key(reply->facts->waiters, waiter))
		return postpone_reply(c);
	if ((is_empty && outcome == TRY_HAS_SEEN) || (reply->now->mono_ns < waiter->deadline_ns &&
	    (is_empty || is_passing_failure(run->requests, run->responses->status)))) {
		waiter_end_try(reply->facts->waiters, waiter, reply->now, outcome == TRY_HAS_SEEN);
		return postpone_reply(c);
	}
	waiter_leave(reply->facts->waiters, reply->blocks, waiter);
	c->state->memory->finished = true;
	if (is_empty)
		resp_null_array(c);
	return is_empty;
}
