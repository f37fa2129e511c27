#include "proto/resp/delegate/blocking.h"

#include "base/relief.h"
#include "base/check.h"
#include "proto/resp/database.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/keys.h"
#include "proto/resp/writing.h"

enum { SEPARATE_KEYS_MAX = 256 }; /* the command is parsed again for each */
enum { READ_KEYS_MAX = 4096 };    /* so that their ids fit into one reply */

/* A first try, or the last one, is repeated for so long while too much is in flight. */
#define BUSY_PATIENCE_NS (10 * NS_PER_SEC)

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

/* --- streams ---------------------------------------------------------------------------------- */

static bool
reads_streams(const struct resp_command *command)
{
	return command->flags & RESP_FLAG_STREAMS;
}

bool
resp_may_wait(const struct resp_parse *p)
{
	struct resp_read_options options;

	if (!reads_streams(p->command))
		return true;
	options = resp_read_options(p->args.at, p->args.count);
	return options.blocks && options.keys > 0;
}

/* The consumers of one group compete like pops. Other readers take nothing away from each other. */
static struct wait_kind
kind_of(const struct resp_parse *p)
{
	struct wait_kind kind = { .type = p->command->type, .is_stream = reads_streams(p->command) };
	const uint32_t group = kind.is_stream ? resp_read_options(p->args.at, p->args.count).group : 0;

	if (group > 0)
		kind.group = waiters_group(p->pass->facts->waiters, p->args.at[group]);
	return kind;
}

static uint32_t
count_awaited_keys(const struct resp_parse *p)
{
	if (reads_streams(p->command))
		return resp_read_options(p->args.at, p->args.count).keys;
	return p->command->verb == RESP_BLMOVE || p->command->verb == RESP_BRPOPLPUSH ? 1 : p->args.count - 2;
}

/* Like resp_delegate_handled(), but with the ids of the first check's reply in place of the command's. */
static struct request *
delegate_with_ids(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	const uint32_t first_id = p->args.count - count_awaited_keys(p);
	struct resp_walk walk = resp_walk_from(&p->args, 0);
	struct resp_survey survey = { 0 };
	struct view argument;

	while (walk.index < first_id)
		CHECK(resp_walk_next(&walk, &argument));
	if (walk.at + memory->made.len > VALUE_LEN_MAX) {
		resp_refuse(p, RESP_REPLY_HANDLED_TOO_LONG);
		return NULL;
	}
	if (!resp_single_admit(p, walk.at + memory->made.len))
		return NULL;
	CHECK(memory->expanded.len == 0);
	CHECK(resp_piece_add(&memory->expanded, p->pass->blocks, p->args.text.data, walk.at) &&
	    resp_piece_add(&memory->expanded, p->pass->blocks, memory->made.bytes, memory->made.len));
	resp_survey_command(&survey, p);
	return resp_delegate_single(p, &survey, resp_any_key(p->command, &p->args),
	    view_of(memory->expanded.bytes, memory->expanded.len));
}

/* --- parsing ---------------------------------------------------------------------------------- */

/* The waiter borrows its keys, from the connection's text or from `spent`, which is given back with that. */
static struct view
lasting_key(struct resp_parse *p, struct view name)
{
	struct resp_piece *piece = &p->state->memory->spent;
	struct view key;

	if (!key_needs_prefix(p->state->database, name))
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
	uint32_t left = count_awaited_keys(p);
	struct resp_text_keys keys;
	struct view key;

	CHECK(p->state->memory->spent.len == 0);
	if ((p->state->database != 0 || resp_names_empty_key(p->command, &p->args, true)) &&
	    !resp_piece_reserve(&p->state->memory->spent, p->pass->blocks,
	    text->len + (uint64_t)left * DATABASE_PREFIX_LEN))
		return false;
	if (!relief_allows_keeping(p->pass->blocks, text->len + 1) ||
	    !waiter_enter(facts->waiters, p->pass->blocks, facts->client->waiter, p->pass->now, kind_of(p), left))
		return false;
	for (resp_text_keys_begin(&keys, view_of(text->bytes, text->len)); left > 0 && resp_text_keys_next(&keys, &key);
	    left--) {
		if (!waiter_add_key(facts->waiters, p->pass->blocks, facts->client->waiter, lasting_key(p, key))) {
			waiter_leave(facts->waiters, p->pass->blocks, facts->client->waiter);
			return false;
		}
	}
	return true;
}

static void
begin_check(struct resp_parse *p, struct request *request)
{
	struct delegation delegation = delegation_of(request);

	delegation.try = waiter_begin_check(p->pass->facts->client->waiter);
	delegation_store(request, &delegation);
	if (delegation.try == TRY_LOOK)
		request->op = OP_QUERY;
	p->stop = true;
}

/* Any other timeout is left to the owner, which also words the errors. */
static void
read_whole_seconds(struct waiter *waiter, struct view timeout)
{
	int64_t seconds;

	if (timeout.len > 2 && view_equal(view_after(timeout, timeout.len - 2), view_text(".0")))
		timeout.len -= 2;
	if (resp_number(timeout, &seconds) && seconds >= 0 && seconds <= INT32_MAX)
		waiter_set_timeout(waiter, (uint64_t)seconds * MS_PER_SEC);
}

static void
start(struct resp_parse *p, struct request *request, bool goes_by_key)
{
	struct waiter *waiter = p->pass->facts->client->waiter;

	waiter->goes_by_key = goes_by_key;
	if (goes_by_key)
		read_whole_seconds(waiter, argument_at(&p->args, p->args.count - 1));
	waiter_start(p->pass->facts->waiters, waiter);
	if (!goes_by_key)
		begin_check(p, request);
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
	else if (reads_streams(p->command) && count_awaited_keys(p) > READ_KEYS_MAX)
		resp_refuse(p, RESP_REPLY_READ_KEYS_MANY);
	else
		request = goes_by_key ? resp_request(p, OP_NONE) : resp_delegate_handled(p);
	if (!request)
		return;
	if (resp_go_on(p) && enter(p)) {
		start(p, request, goes_by_key);
		return;
	}
	p->pass->count = (uint32_t)(request - p->pass->requests);
	if (p->state->memory)
		p->state->memory->finished = true;
	resp_refuse(p, RESP_REPLY_WAITS_FULL);
}

void
resp_parse_blocking(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	struct waiter *waiter = facts->client->waiter;
	struct request *request = NULL;
	enum resp_reply_code reply;

	if (!resp_goes_on(p)) {
		parse_first(p);
		return;
	}
	if (resp_is_over(p))
		return;
	if (waiter->next_try == TRY_NONE)
		reply = waiter->fails ? RESP_REPLY_UNBLOCKED : RESP_REPLY_NULL_ARRAY;
	else
		reply = resp_objection(p); /* the slot may have moved */
	if (reply != RESP_REPLY_COMPOSED)
		resp_refuse(p, reply);
	else if (waiter->goes_by_key)
		request = delegate_for_key(p, waiter->next_key);
	else
		request = p->state->memory->made.len > 0 ? delegate_with_ids(p) : resp_delegate_handled(p);
	CHECK(!p->retry); /* it is alone in its pass */
	if (request) {
		begin_check(p, request);
		return;
	}
	waiter_leave(facts->waiters, p->pass->blocks, waiter);
	resp_piece_give(&p->state->memory->made, p->pass->blocks);
	resp_went_on(p);
}

/* --- composing -------------------------------------------------------------------------------- */

bool
resp_took_nothing(const struct request *request, const struct response *response)
{
	return delegation_of(request).try != TRY_NONE && response->status == OP_STATUS_OK && response->value.len > 3 &&
	    response->value.data[0] == ':';
}

static enum check_result
judge_failure(const struct waiter *waiter, const struct now *now, const struct request *request, uint8_t status)
{
	const enum waiter_try try = delegation_of(request).try;
	const bool has_time = try != TRY_FIRST && now->mono_ns < waiter->deadline_ns;
	const uint64_t due_ns = try == TRY_FIRST ? waiter->began_ns : waiter->deadline_ns;
	const bool changes_nothing = try == TRY_LOOK || waiter_only_reads(waiter);

	/* A waiter that was called must not sleep beside its element until the next poll. */
	if (op_status_is_busy(status) && (has_time ? try == TRY_AGAIN : now->mono_ns < due_ns + BUSY_PATIENCE_NS))
		return CHECK_BUSY;
	if (has_time && (op_status_is_busy(status) || status == OP_STATUS_OWNER_DEAD ||
	    status == OP_STATUS_STALE_EPOCH || (status == OP_STATUS_OWNER_TIMEOUT && changes_nothing)))
		return CHECK_FAILED;
	return CHECK_FINAL;
}

/* Sets *ids to what follows the reply's first line. */
static enum check_result
judge_check(struct waiter *waiter, const struct now *now, const struct resp_run *run, struct view *ids)
{
	const struct view reply = run->responses->value;
	const uint8_t *end =
	    resp_took_nothing(run->requests, run->responses) ? memchr(reply.data, '\r', reply.len - 1) : NULL;
	int64_t outcome;

	if (!end || !resp_number(view_of(reply.data + 1, (uint32_t)(end - reply.data) - 1), &outcome))
		return judge_failure(waiter, now, run->requests, run->responses->status);
	*ids = view_after(reply, (uint32_t)(end - reply.data) + 2);
	if (outcome < 0)
		return outcome == TRY_HAS_SEEN ? CHECK_HAS_SEEN : CHECK_OTHER_TYPE;
	waiter_set_timeout(waiter, (uint64_t)outcome);
	return CHECK_EMPTY;
}

bool
resp_goes_on_blocking(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_reply *reply = c->reply;
	struct waiter *waiter = reply->facts->client->waiter;

	if (run->requests->local == RESP_REPLY_SINGLE) {
		struct resp_piece *made = &c->state->memory->made;
		struct view ids = { 0 };
		const enum check_result result = judge_check(waiter, reply->now, run, &ids);
		const bool lacks_room = made->len == 0 && !resp_piece_add(made, reply->blocks, ids.data, ids.len);

		waiter_end_check(reply->facts->waiters, waiter, reply->now, lacks_room ? CHECK_FINAL : result);
		if (result == CHECK_FINAL || lacks_room) {
			waiter_leave(reply->facts->waiters, reply->blocks, waiter);
			resp_piece_give(made, reply->blocks);
			c->state->memory->finished = true;
			if (lacks_room)
				resp_reply(c, RESP_REPLY_NO_BLOCK);
			return lacks_room;
		}
	}
	resp_postpone_reply(c);
	return true;
}
