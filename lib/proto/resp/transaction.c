/*
 * transaction.c - MULTI, EXEC and DISCARD.
 *
 * MULTI queues commands as they came, in one piece; EXEC makes them the connection's text and runs it. It asks by
 * guards whether the watched keys (watch.c) still have their versions.
 * EXEC makes the transaction one step at the owner of its keys if it can (delegate/step_text.h). Otherwise it runs in
 * passes. A single pass within the scope is joined (atomic.h), and so still atomic: known scripts while Lua is off,
 * and a flush before the last key, need that. Any other transaction is refused, or if resp.non_atomic allows it, has its guards in passes
 * of their own, and others' commands may come between. Commands are always run in order, and all of them or, when a
 * guard fails, none.
 */
#include "proto/resp/atomic.h"
#include "proto/resp/delegate/step_text.h"

void
resp_parse_multi(struct resp_parse *p)
{
	if (p->state->mode & RESP_MODE_MULTI) {
		resp_refuse(p, RESP_REPLY_NESTED);
		return;
	}
	p->state->mode |= RESP_MODE_MULTI;
	if (p->state->memory)
		p->state->memory->survey = (struct resp_survey){ 0 };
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

/* Asks for as many guards as have room, from `next_at` on, and moves that behind them. */
static void
ask_guards(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct reader in = resp_piece_reader(&memory->spent);
	struct view key;
	uint64_t version;

	reader_take(&in, memory->next_at);
	while (p->pass->count < FRAME_OPS_MAX && resp_watched_next(&in, &key, &version)) {
		struct request *guard = resp_request(p, OP_GUARD);

		guard->key = key;
		guard->version = version;
		guard->database = 0; /* the key has the prefix of the database in which it was watched */
	}
	memory->next_at = memory->spent.len - (uint32_t)reader_left(&in);
}

static bool
has_guards_left(const struct resp_memory *memory)
{
	return memory->next_at < memory->spent.len;
}

/* Makes the pass's requests a part of EXEC, which goes on with exec_guarded(). */
static void
go_on_after_guards(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	for (uint32_t i = 0; i < p->pass->count; i++)
		p->pass->requests[i].initial = RESP_PART;
	memory->text_at = 0;
	memory->whole = (struct resp_mark){ 0, 0 };
	memory->going = RESP_EXEC;
	memory->failed = false;
	memory->total = memory->done = 0;
	p->stop = p->pass->more = p->pass->settle = true;
}

/* EXEC gets this reply, and none of its commands runs. */
static void
discard_queue(struct resp_parse *p, enum resp_reply_code code)
{
	struct resp_memory *memory = p->state->memory;

	memory->going = RESP_NONE;
	memory->text_at = memory->text.len;
	memory->text_is_queue = false;
	resp_refuse(p, code);
	p->stop = true;
}

/* Behind a pass of guards. */
static void
exec_guarded(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	p->stay = true;
	if (memory->failed) {
		discard_queue(p, memory->refused);
	} else if (has_guards_left(memory)) {
		ask_guards(p);
		go_on_after_guards(p);
	} else if (memory->text_count == 0) {
		discard_queue(p, RESP_REPLY_EMPTY);
	} else {
		memory->going = RESP_NONE;
		resp_refuse(p, RESP_REPLY_COMPOSED);
	}
}

/* Parses as many queued commands as have room behind EXEC's own requests. */
static enum resp_span
parse_queue(struct resp_parse *p)
{
	const struct resp_command *exec = p->command;
	struct view text = p->args.text;
	uint32_t text_at = p->text_at;

	resp_parse_text(p);
	p->args.text = text;
	p->text_at = text_at;
	p->command = exec;
	p->retry = p->stay = false;
	if (p->state->memory->survey.crosses_slots)
		return SPAN_WORKERS;
	return resp_span_max(resp_span_of_pass(p), resp_text_left(p->state->memory) ? SPAN_PASSES : SPAN_ATOMIC);
}

/* Whether a request of the pass could meet a limit by itself, while the others run. */
static bool
may_fail_alone(const struct stream_pass *pass)
{
	for (const struct request *request = pass->requests; request < pass->requests + pass->count; request++)
		if (op_is_delegated(request->op) || (request->op == OP_GET && (request->flags & REQUEST_FLAT)))
			return true;
	return false;
}

/* One pass on strings is still a step, however large they are. */
static bool
must_fail_whole(const struct resp_parse *p, enum resp_span span)
{
	const enum step_limit limit = p->state->memory->text_limit;

	if (p->pass->facts->non_atomic == NON_ATOMIC_ALL)
		return false;
	return limit == STEP_LIMIT_COMMAND ||
	    ((limit == STEP_LIMIT_DATA || step_limit_is_bound(limit)) &&
	    (span != SPAN_ATOMIC || may_fail_alone(p->pass)));
}

static enum resp_reply_code
find_refusal(const struct resp_parse *p, enum resp_span span, uint32_t guards)
{
	const enum step_limit limit = p->state->memory->text_limit;

	if (must_fail_whole(p, span) && step_limit_is_bound(limit))
		return resp_bound_reply(limit, true);
	if (must_fail_whole(p, span))
		return limit == STEP_LIMIT_DATA ? RESP_REPLY_EXEC_DATA : RESP_REPLY_EXEC_COMMAND;
	if (span == SPAN_PASSES && p->state->memory->survey.crosses_slots)
		span = SPAN_WORKERS;
	if (guards > 0) /* forwarding never splits what is guarded */
		return resp_span_refusal(p, span, KIND_CONDITIONAL);
	return resp_span_refusal(p, resp_exceeds_message(p, p->state->memory->text.len) ? SPAN_PASSES : span,
	    KIND_PLAIN);
}

static void
run_queue(struct resp_parse *p, uint32_t guards)
{
	uint16_t mode = p->state->mode; /* parsers of commands such as READONLY change it */
	enum resp_span span = parse_queue(p);
	enum resp_reply_code refusal = find_refusal(p, span, guards);

	if (p->state->memory->text.len == 0) /* without a queue, guards of whatever slots are all there is to ask */
		return;
	if (refusal == RESP_REPLY_COMPOSED && span != SPAN_ATOMIC)
		stream_count(p->pass->facts, COUNTER_EXEC_NON_ATOMIC);
	if (refusal != RESP_REPLY_COMPOSED) {
		p->state->mode = mode;
		p->state->database = p->state->memory->text_database;
		p->pass->count = 0;
		p->pass->close = false;
		discard_queue(p, refusal);
	} else if (resp_has_one_owner(span)) {
		for (uint32_t i = 0; i < guards; i++)
			p->pass->requests[i].length = p->pass->count - i - 1;
		resp_join(p, 0);
	} else if (guards > 0) {
		p->state->mode = mode;
		p->state->database = p->state->memory->text_database;
		p->pass->count = guards; /* the queue is parsed again if they hold */
		p->state->memory->next_at = p->state->memory->spent.len; /* parsing the queue may have used it */
		go_on_after_guards(p);
	}
}

/* There are more guards than fit into a pass. Without a queue there is nothing that they could fail to protect. */
static void
ask_many_guards(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	const bool is_empty = memory->text_count == 0;
	enum resp_reply_code refusal = is_empty ? RESP_REPLY_COMPOSED :
	    find_refusal(p, resp_span_max(resp_span_of_pass(p), SPAN_PASSES), p->pass->count);

	/* A command goes on only while the text has one. */
	if (is_empty && !resp_piece_add(&memory->text, p->pass->blocks, "*1\r\n$4\r\nEXEC\r\n", 14))
		refusal = RESP_REPLY_NO_BLOCK;
	if (refusal != RESP_REPLY_COMPOSED) {
		p->pass->count = 0;
		discard_queue(p, refusal);
		return;
	}
	if (!is_empty)
		stream_count(p->pass->facts, COUNTER_EXEC_NON_ATOMIC);
	go_on_after_guards(p);
}

void
resp_exec_in_passes(struct resp_parse *p)
{
	uint32_t guards;

	p->state->memory->text_exec = false;
	p->state->memory->next_at = 0;
	p->command = resp_command(RESP_EXEC);
	ask_guards(p);
	guards = p->pass->count;
	if (has_guards_left(p->state->memory)) {
		ask_many_guards(p);
		return;
	}
	if (guards == 0)
		resp_refuse(p, RESP_REPLY_COMPOSED);
	run_queue(p, guards);
}

/* Adds the watched keys to a copy of the queue's survey, and makes room for them behind the queue. */
static bool
prepare_delegation(struct resp_parse *p, struct resp_survey *survey)
{
	struct resp_memory *memory = p->state->memory;
	struct reader in = resp_piece_reader(&memory->watched);
	uint32_t len = memory->queue.len + memory->watched.len;
	struct view key;
	uint64_t version;

	*survey = memory->survey;
	while (resp_watched_next(&in, &key, &version))
		resp_survey_key(survey, p->pass->facts, key);
	return memory->queue_count > 0 && memory->queue_count <= RESP_LONG_ARGS_MAX &&
	    resp_can_delegate(p, survey, len) && resp_piece_demand(&memory->queue, p->pass, len);
}

void
resp_parse_exec(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct resp_survey survey;
	bool delegates;

	if (p->replayed) {
		exec_guarded(p);
		return;
	}
	if (!(p->state->mode & RESP_MODE_MULTI)) {
		resp_refuse(p, RESP_REPLY_EXEC_ALONE);
		return;
	}
	if (p->state->mode & RESP_MODE_ABORTED) {
		resp_refuse(p, RESP_REPLY_EXEC_ABORT);
		resp_forget_transaction(p->state, p->pass->blocks);
		return;
	}
	delegates = memory && prepare_delegation(p, &survey);
	if (delegates && !resp_delegation_has_room(p))
		return;
	if (delegates && resp_needs_step_text(&survey))
		delegates = resp_make_step_text(p, view_of(memory->queue.bytes, memory->queue.len),
		    memory->watched.len);
	/* Otherwise a pass of its own, so that as much as possible is in one. */
	if (!delegates && p->pass->count > 0) {
		p->retry = true;
		return;
	}
	p->state->mode &= (uint16_t)~RESP_MODE_MULTI;
	if (!memory) {
		resp_refuse(p, RESP_REPLY_EMPTY);
		return;
	}
	memory->text = memory->queue;
	memory->queue = (struct resp_piece){ 0 };
	memory->text_is_queue = memory->text.len > 0;
	memory->text_count = memory->queue_count;
	memory->text_at = 0;
	memory->spent = memory->watched;
	memory->watched = (struct resp_piece){ 0 };
	resp_forget_watched(p->state, p->pass->blocks);
	memory->queue_count = 0;
	memory->text_exec = delegates;
	memory->text_limit = STEP_WITHIN_LIMITS;
	memory->text_database = p->state->database;
	if (delegates)
		resp_delegate_text(p, &survey, view_of(memory->spent.bytes, memory->spent.len));
	else
		resp_exec_in_passes(p);
}

/* Nil says that a key has changed, and so that nothing was executed. */
void
resp_compose_exec(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	enum resp_reply_code refused =
	    run->requests->key.len > 0 ? resp_guards_refusal(run, RESP_REPLY_NULL_ARRAY) : RESP_REPLY_COUNT;

	if (run->part) {
		memory->failed = refused != RESP_REPLY_COUNT;
		memory->refused = (uint16_t)refused;
	} else if (refused != RESP_REPLY_COUNT) {
		c->state->shown |= RESP_SHOWN_VOID;
		c->state->database = memory->text_database; /* the parser has seen the queue's SELECTs */
		resp_reply(c, refused);
	} else {
		resp_array(&c->out, memory->text_count);
		memory->owed = c->out.muted ? 0 : memory->text_count;
	}
}
