/*
 * transaction.c - MULTI, EXEC and DISCARD.
 *
 * MULTI queues commands as they came, in one piece. EXEC makes them one step at the owner of their keys
 * (delegate/step_text.h), which also checks the watched keys (watch.c). If no step can have them, EXEC is refused.
 * Only two kinds of transactions become the connection's text instead, and run command by command: those that use no
 * keys, and those that resp.non_atomic allows.
 */
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/database.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/delegate/splice.h"
#include "proto/resp/delegate/step_text.h"
#include "proto/resp/keys.h"

enum { USUAL_REQUESTS = 8 }; /* of a transaction, with MULTI and EXEC */

void
resp_parse_multi(struct resp_parse *p)
{
	if (p->state->mode & RESP_MODE_MULTI) {
		resp_refuse(p, RESP_REPLY_NESTED);
		return;
	}
	if (!resp_room(p, USUAL_REQUESTS)) /* see delegate_from_input() */
		return;
	p->state->mode |= RESP_MODE_MULTI;
	if (p->state->memory)
		p->state->memory->survey = (struct resp_survey){ 0 };
	p->queued_key = view_of(NULL, 0);
	resp_refuse(p, RESP_REPLY_OK);
}

void
resp_parse_discard(struct resp_parse *p)
{
	bool multi = p->state->mode & RESP_MODE_MULTI;

	resp_refuse(p, multi ? RESP_REPLY_OK : RESP_REPLY_DISCARD_ALONE);
	if (multi)
		resp_forget_transaction(p->state, p->pass->blocks);
}

const struct resp_command *
resp_next_queued(struct view *text, struct resp_args *args)
{
	const struct resp_command *container;
	struct resp_hole hole;

	if (text->len == 0 || resp_read(*text, NULL, args, &hole) != RESP_WHOLE)
		return NULL;
	*text = view_after(*text, args->text.len);
	return resp_command_find(args->at, args->held, &container);
}

/* --- EXEC --------------------------------------------------------------------------- */

static void
refuse(struct resp_parse *p, enum resp_reply_code code)
{
	resp_forget_transaction(p->state, p->pass->blocks);
	resp_refuse(p, code);
}

/* Makes the queue the connection's text, and ends the transaction. */
static void
take_queue(struct resp_parse *p, struct resp_memory *memory)
{
	memory->text = memory->queue;
	memory->text_is_queue = memory->text.len > 0;
	memory->text_count = memory->queue_count;
	memory->text_at = 0;
	memory->spent = memory->watched;
	memory->queue = memory->watched = (struct resp_piece){ 0 };
	resp_forget_transaction(p->state, p->pass->blocks);
	p->stop = true;
}

static void
run_command_by_command(struct resp_parse *p, struct resp_memory *memory)
{
	take_queue(p, memory);
	resp_refuse(p, RESP_REPLY_COMPOSED);
}

/*
 * Most transactions arrive in one piece, and need nothing of the connection. Their text is then in the input, like that
 * of a single command, so they share their pass with others. Returns false for any other.
 */
static bool
delegate_from_input(struct resp_parse *p, const struct resp_memory *memory)
{
	const struct resp_survey *survey = &memory->survey;
	const uint32_t len = memory->queue.len;

	if (p->queued_len != len || p->queued_end != p->at || len > VALUE_LEN_MAX || memory->watched.len > 0 ||
	    resp_needs_step_text(survey) || survey->selects || survey->lists || survey->flushes)
		return false;
	if (resp_single_admit(p, 0)) {
		resp_delegate_single(p, survey, p->queued_key, view_of(p->pass->input.data + p->at - len, len));
		resp_forget_transaction(p->state, p->pass->blocks);
		p->stop |= p->state->mode & RESP_MODE_SUBSCRIBED; /* as in resp_parse_publish() */
	}
	return true;
}

static void
delegate_queue(struct resp_parse *p, struct resp_memory *memory, const struct resp_survey *survey)
{
	const uint64_t len = (uint64_t)memory->queue.len + memory->watched.len;

	if (!resp_delegation_has_room(p))
		return;
	if (memory->queue_count > RESP_LONG_ARGS_MAX || len > LONG_TEXT_MAX || !(resp_needs_step_text(survey) ?
	    resp_make_step_text(p, view_of(memory->queue.bytes, memory->queue.len), memory->watched.len) :
	    resp_piece_demand(&memory->queue, p->pass, len))) {
		refuse(p, RESP_REPLY_EXEC_TOO_LONG);
		return;
	}
	take_queue(p, memory);
	resp_delegate_text(p, survey, view_of(memory->spent.bytes, memory->spent.len));
}

/* While release 0.4.0 may be a member, its clients must get the same at every node. */
static bool
allows_non_atomic(const struct stream_facts *facts)
{
	return facts->non_atomic == NON_ATOMIC_PLAIN || (facts->non_atomic == NON_ATOMIC_COMMANDS && facts->ring &&
	    facts->ring->stored_level < FEATURE_RELEASE_0_5);
}

/* Adds the watched keys to a copy of the queue's survey. */
static struct resp_survey
survey_all(const struct resp_parse *p, const struct resp_memory *memory)
{
	struct reader in = resp_piece_reader(&memory->watched);
	struct resp_survey survey = memory->survey;
	struct view key;
	uint64_t version;

	while (resp_watched_next(&in, &key, &version))
		resp_survey_key(&survey, p->pass->facts, key);
	return survey;
}

static void
execute(struct resp_parse *p, struct resp_memory *memory)
{
	const struct resp_survey survey = survey_all(p, memory);
	/* A flush that is alone has nothing to be divided from. */
	const bool flushes = survey.flushes && !(survey.misplaces_flush && memory->queue_count == 1);

	if (survey.keys == 0 && !survey.has_scripts && !survey.lists && !flushes) {
		run_command_by_command(p, memory);
	} else if (!survey.crosses_slots && !survey.misplaces_flush) {
		if (!delegate_from_input(p, memory))
			delegate_queue(p, memory, &survey);
	} else if (memory->watched.len == 0 && allows_non_atomic(p->pass->facts)) {
		stream_count(p->pass->facts, COUNTER_EXEC_NON_ATOMIC);
		run_command_by_command(p, memory);
	} else if (p->pass->facts->clustered && !p->pass->facts->ring) { /* its scope is not known yet */
		refuse(p, RESP_REPLY_NOT_JOINED);
	} else {
		refuse(p, survey.crosses_slots ? RESP_REPLY_EXEC_CROSS_SLOT : RESP_REPLY_EXEC_FLUSH);
	}
}

void
resp_parse_exec(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	if (!(p->state->mode & RESP_MODE_MULTI)) {
		resp_refuse(p, RESP_REPLY_EXEC_ALONE);
	} else if (p->state->mode & RESP_MODE_ABORTED) {
		refuse(p, RESP_REPLY_EXEC_ABORT);
	} else if (!memory || (memory->queue_count == 0 && memory->watched.len == 0)) {
		refuse(p, RESP_REPLY_EMPTY);
	} else {
		memory->survey.splices |= memory->queue_count == 0; /* the step gets a text, whose reply nobody reads */
		execute(p, memory);
	}
}

/* Of a transaction that runs command by command. */
void
resp_compose_exec(struct resp_compose *c, const struct resp_run *)
{
	struct resp_memory *memory = c->state->memory;

	resp_array(&c->out, memory->text_count);
	memory->owed = c->out.muted ? 0 : memory->text_count;
}

static enum resp_reply_code
describe_limit(const struct resp_run *run)
{
	const uint64_t limit = run->responses->number;

	if (step_limit_is_bound(limit))
		return resp_bound_reply(limit, true);
	if (limit == STEP_LIMIT_KILLED)
		return RESP_REPLY_EXEC_KILLED;
	if (limit == STEP_LIMIT_COMMAND || limit == STEP_LIMIT_MEMORY || limit == STEP_LIMIT_DEPTH)
		return RESP_REPLY_EXEC_COMMAND;
	return limit == STEP_LIMIT_WRITES && run->requests->op == OP_QUERY ? RESP_REPLY_HANDLED_MEMORY :
	    RESP_REPLY_EXEC_DATA;
}

/* The survey is that of a later transaction if this one was delegated from the input. */
static void
put_replies(struct resp_compose *c, const struct resp_run *run)
{
	const struct resp_survey *survey =
	    run->requests->local == RESP_REPLY_DELEGATED ? &c->state->memory->survey : NULL;
	const struct delegation sent = delegation_of(run->requests);

	resp_array(&c->out, sent.command_count);
	if (survey && survey->splices) {
		resp_splice_begin(c, run, resp_take_delegated(c, run->responses));
		return;
	}
	if (survey && survey->selects)
		c->state->database = resp_database_after(&sent.rules, sent.commands, c->state->database);
	resp_put_delegated(c, run->responses);
}

/* Nil says that a key has changed, and so that nothing was executed. */
void
resp_compose_step(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if (response->status == OP_STATUS_CHANGED)
		resp_null_array(c);
	else if (response->status == OP_STATUS_OVER_LIMIT)
		resp_reply(c, describe_limit(run));
	else if (response->status == OP_STATUS_BAD_REQUEST) /* an older node has just joined */
		resp_reply(c, RESP_REPLY_NEEDS_UPGRADE);
	else if (!resp_failed(c, response))
		put_replies(c, run);
}
