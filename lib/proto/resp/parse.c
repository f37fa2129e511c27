/* parse.c - a pass: commands from the connection's text or its input, each made into requests by its own parser. */
#include <stdio.h>

#include "proto/resp/resp.h"

#include "base/check.h"
#include "proto/level.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/database.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/delegate/splice.h"
#include "proto/resp/delegate/step_text.h"
#include "proto/resp/gather.h"
#include "proto/resp/insight/pause.h"
#include "proto/resp/keys.h"
#include "proto/resp/length.h"
#include "proto/resp/plain.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/sentinel/port.h"
#include "ring/slot.h"

/* --- requests ----------------------------------------------------------------------- */

struct request *
resp_request(struct resp_parse *p, enum op op)
{
	struct request *request;

	CHECK(p->pass->count < FRAME_OPS_MAX);
	request = &p->pass->requests[p->pass->count++];
	memset(request, 0, sizeof *request);
	request->op = (uint8_t)op;
	request->verb = p->command ? p->command->verb : RESP_NONE;
	request->text_at = p->text_at;
	request->database = p->state->database;
	return request;
}

void
resp_refuse(struct resp_parse *p, enum resp_reply_code code)
{
	resp_request(p, OP_NONE)->local = (uint16_t)code;
}

void
resp_refuse_at(struct resp_parse *p, enum resp_reply_code code, uint32_t arg)
{
	resp_refuse(p, code);
	p->pass->requests[p->pass->count - 1].length = arg;
}

struct request *
resp_key_request(struct resp_parse *p, enum op op, struct view key)
{
	struct request *request;

	if (!resp_is_key(key)) {
		resp_refuse(p, resp_key_error(key));
		return NULL;
	}
	request = resp_request(p, op);
	request->key = key;
	return request;
}

bool
resp_room(struct resp_parse *p, uint32_t n)
{
	CHECK(n <= FRAME_OPS_MAX);
	p->retry = p->pass->count + n > FRAME_OPS_MAX;
	return !p->retry;
}

bool
resp_add_command(struct resp_parse *p, struct resp_piece *piece)
{
	struct blocks *blocks = p->pass->blocks;
	uint32_t len = piece->len;
	bool done;
	char head[24];

	if (!p->args.is_inline)
		return resp_piece_add(piece, blocks, p->args.text.data, p->args.text.len);
	done = resp_piece_add(piece, blocks, head, (uint32_t)snprintf(head, sizeof head, "*%u\r\n", p->args.count));
	for (uint32_t i = 0; done && i < p->args.count; i++) {
		uint32_t head_len = (uint32_t)snprintf(head, sizeof head, "$%u\r\n", p->args.at[i].len);

		done = resp_piece_add(piece, blocks, head, head_len) &&
		    resp_piece_add(piece, blocks, p->args.at[i].data, p->args.at[i].len) &&
		    resp_piece_add(piece, blocks, "\r\n", 2);
	}
	if (!done)
		piece->len = len;
	return done;
}

bool
resp_move_to_text(struct resp_parse *p)
{
	struct resp_memory *memory = resp_memory(p->state, p->pass->blocks);

	if (memory && p->is_gathered) {
		memory->text_at = 0;
	} else if (!memory || !resp_add_command(p, &memory->text)) {
		resp_refuse(p, RESP_REPLY_NO_BLOCK);
		return false;
	}
	memory->text_count = 1;
	return true;
}

bool
resp_go_on(struct resp_parse *p)
{
	struct resp_memory *memory;

	if (!p->replayed && !resp_move_to_text(p))
		return false;
	memory = p->state->memory;
	memory->going = p->command->verb;
	memory->phase = memory->ends = 0;
	memory->failed = memory->finished = false;
	memory->tally = (struct resp_tally){ 0 };
	memory->next = memory->next_at = memory->total = memory->done = 0;
	memory->sum = memory->cursor = memory->gathered_count = 0;
	memory->shard = 0;
	memory->walk = (struct walk){ 0 };
	memory->whole = (struct resp_mark){ p->args.count, p->replayed ? p->args.text.len : memory->text.len };
	p->stop = true;
	p->stay = p->replayed; /* from the input: it is behind us */
	return true;
}

void
resp_went_on(struct resp_parse *p)
{
	p->state->memory->going = RESP_NONE;
	p->stay = false;
	p->stop = true;
}

bool
resp_goes_on(const struct resp_parse *p)
{
	return p->replayed && p->state->memory->going != RESP_NONE;
}

bool
resp_is_over(struct resp_parse *p)
{
	if (!p->state->memory->finished)
		return false;
	resp_went_on(p);
	p->stop = false;
	return true;
}

/* --- one command -------------------------------------------------------------------- */

static enum resp_reply_code
add_to_queue(struct resp_parse *p)
{
	struct resp_memory *memory = resp_memory(p->state, p->pass->blocks);
	enum resp_reply_code code;

	if (!memory)
		return RESP_REPLY_NO_BLOCK;
	if (p->is_gathered) {
		memory->queue.len += p->args.text.len;
		return RESP_REPLY_QUEUED;
	}
	code = resp_make_room(p, &memory->queue,
	    memory->queue.len + (p->args.is_inline ? resp_single_len(&p->args) : p->args.text.len));
	if (code != RESP_REPLY_COMPOSED)
		return code;
	CHECK(resp_add_command(p, &memory->queue));
	return RESP_REPLY_QUEUED;
}

static void
queue_command(struct resp_parse *p)
{
	const enum resp_reply_code code = add_to_queue(p);

	if (p->retry)
		return;
	if (code == RESP_REPLY_QUEUED)
		p->state->memory->queue_count++;
	else
		p->state->mode |= RESP_MODE_ABORTED;
	resp_refuse(p, code);
	if (p->state->memory && p->pass->facts->acl)
		resp_note_queued(p);
	if (p->state->memory)
		resp_survey_queued(&p->state->memory->survey, p);
	p->queued_len = p->args.is_inline || p->is_gathered ? 0 :
	    (p->queued_end == p->at ? p->queued_len : 0) + p->args.text.len;
	p->queued_end = p->at + p->args.text.len;
	if (!p->queued_key.data)
		p->queued_key = resp_any_key(p->command, &p->args);
}

static bool
spans_slots(const struct resp_parse *p)
{
	const struct resp_command *command = p->command;
	uint32_t first = (uint32_t)command->first, step = (uint32_t)command->step;
	uint32_t last = (uint32_t)command->last + (command->last < 0 ? p->args.count : 0);

	for (uint32_t i = first + step; step > 0 && i <= last && i < p->args.held; i += step)
		if (slot_of_key(p->args.at[i]) != slot_of_key(p->args.at[first]))
			return true;
	return false;
}

/*
 * A client whose slot map lacks a leader would miss that node's keys in a SCAN. So on resp.cluster_port a replica
 * answers MOVED, as in Redis Cluster, and the client corrects its map. A transaction that was queued is still executed,
 * and so is a command with keys of several slots, which has no single leader.
 */
static bool
replica_answers(const struct resp_parse *p)
{
	return !p->pass->facts->is_second_port || p->replayed || spans_slots(p) ||
	    ((p->state->mode & RESP_MODE_READONLY) && (p->command->flags & RESP_FLAG_READ));
}

/* Its first key is another node's, and clients are to go there. */
static bool
is_elsewhere(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	uint32_t first;

	if (!facts->ring || !facts->redirect || (p->state->mode & RESP_MODE_ASKING) ||
	    p->command->verb == RESP_RESTORE_ASKING)
		return false;
	first = resp_first_key(p->command, &p->args);
	return first > 0 && resp_elsewhere(facts, slot_of_key(p->args.at[first]), replica_answers(p));
}

static bool
is_silent(const struct resp_parse *p)
{
	enum resp_verb verb = p->command->verb;

	if (!resp_hears_only_messages(p->state) || p->replayed)
		return false;
	return verb != RESP_PING && verb != RESP_QUIT && verb != RESP_RESET && p->command->parse != resp_parse_subscribe;
}

static inline enum resp_reply_code
find_objection(struct resp_parse *p, bool is_whole)
{
	const struct resp_command *container;

	p->command = resp_command_find(p->args.at, p->args.held, &container);
	if (__builtin_expect(p->pass->facts->is_sentinel, 0))
		return sentinel_objection(p);
	if (!p->command) {
		p->command = container;
		return container ? RESP_REPLY_UNKNOWN_SUB : RESP_REPLY_UNKNOWN;
	}
	if (!resp_command_arity(p->command, p->args.count))
		return RESP_REPLY_ARITY;
	if (!(p->state->mode & RESP_MODE_KNOWN) && !(p->command->flags & RESP_FLAG_NO_AUTH))
		return RESP_REPLY_NO_AUTH;
	/* The places of such a command's keys are among the arguments that may be missing. */
	if (!is_whole && resp_has_movable_keys(p->command))
		return RESP_REPLY_TOO_LONG;
	if (is_whole && resp_is_long(&p->args)) {
		const enum resp_reply_code refusal = resp_length_refusal(p->command, p->args.longest);

		if (refusal != RESP_REPLY_COMPOSED)
			return refusal;
	}
	if (__builtin_expect(p->pass->facts->acl != NULL, 0) && !(is_whole ? resp_permits(p) : resp_permits_head(p)))
		return RESP_REPLY_DENIED;
	if (p->command->flags & RESP_FLAG_HANDLED) {
		enum resp_reply_code refusal = resp_handler_refusal(p->command, p->pass->facts->ring);

		if (refusal != RESP_REPLY_COMPOSED)
			return refusal;
	}
	if (is_elsewhere(p))
		return RESP_REPLY_MOVED;
	return is_silent(p) ? RESP_REPLY_SILENT : RESP_REPLY_COMPOSED;
}

enum resp_reply_code
resp_objection(struct resp_parse *p)
{
	return find_objection(p, true);
}

enum resp_reply_code
resp_objection_to_head(struct resp_parse *p)
{
	return find_objection(p, false);
}

/* HTTP on this port is somebody's browser, led here by somebody else: Redis closes at once, and so it is here. */
static bool
is_http(const struct resp_parse *p)
{
	return p->args.is_inline && (resp_is(p->args.at[0], "post") || resp_is(p->args.at[0], "host:"));
}

/*
 * Marks the command's reads, from request `first` on, that replicas may answer: the plain ones, and all after READONLY.
 * A transaction's reads belong together, and go to the leader.
 */
static void
set_level(const struct resp_parse *p, uint32_t first)
{
	struct stream_pass *pass = p->pass;
	uint32_t flags;

	if (!(p->command->flags & RESP_FLAG_READ) || p->replayed)
		return;
	flags = p->state->mode & RESP_MODE_READONLY ? level_flags(LEVEL_ONE) :
	    p->command->flags & (RESP_FLAG_ANY_COPY | RESP_FLAG_HANDLED) ? resp_plain_read_flags(p->state) : 0;
	for (uint32_t i = first; i < pass->count; i++)
		if (request_is_read(&pass->requests[i]) && request_level(&pass->requests[i]) == LEVEL_DEFAULT)
			pass->requests[i].flags |= flags;
}

void
resp_run_command(struct resp_parse *p)
{
	enum resp_reply_code code = resp_objection(p);
	bool queues = (p->state->mode & RESP_MODE_MULTI) && !p->replayed;

	if ((code == RESP_REPLY_UNKNOWN || code == RESP_REPLY_SENTINEL_ONLY) && is_http(p)) {
		p->pass->close = true;
		p->stop = true;
	} else if (code == RESP_REPLY_DENIED) {
		resp_deny(p);
		if (p->command->verb == RESP_EXEC)
			resp_forget_transaction(p->state, p->pass->blocks);
		else if (queues)
			p->state->mode |= RESP_MODE_ABORTED;
	} else if (code != RESP_REPLY_COMPOSED && p->command && p->command->verb == RESP_EXEC) {
		resp_forget_transaction(p->state, p->pass->blocks);
		resp_refuse(p, code == RESP_REPLY_ARITY ? RESP_REPLY_EXEC_ARITY : code == RESP_REPLY_SILENT ? RESP_REPLY_EXEC_SILENT : RESP_REPLY_EXEC_NO_AUTH);
	} else if (code != RESP_REPLY_COMPOSED) {
		if (queues)
			p->state->mode |= RESP_MODE_ABORTED;
		resp_refuse(p, code);
	} else if (queues && !(p->command->flags & RESP_FLAG_IN_MULTI)) {
		queue_command(p);
	} else {
		bool asking = p->state->mode & RESP_MODE_ASKING;
		uint32_t first = p->pass->count;

		p->command->parse(p);
		set_level(p, first);
		if (__builtin_expect(resp_work_factors[p->command->verb] != 0, 0))
			p->pass->settle = true;
		if (asking && !p->retry)
			p->state->mode &= (uint16_t)~RESP_MODE_ASKING;
	}
}

/* --- the connection's text ---------------------------------------------------------- */

static void
replay_command(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;
	struct view rest = view_of(memory->text.bytes + memory->text_at, memory->text.len - memory->text_at);
	struct resp_mark none = { 0, 0 };
	struct resp_hole hole;
	enum resp_found found = resp_read_on(rest, RESP_FROM_TEXT, NULL, &p->args, &hole,
	    memory->going != RESP_NONE ? &memory->whole : &none);

	CHECK(found == RESP_WHOLE);
	if (memory->going != RESP_NONE) {
		p->command = resp_command(memory->going);
		p->stay = true;
		p->command->parse(p);
	} else {
		resp_run_command(p);
	}
	if (!p->retry && !p->stay)
		memory->text_at += p->args.text.len;
}

/* Commands of the connection's text, as many as have room. */
static void
parse_text(struct resp_parse *p)
{
	struct resp_memory *memory = p->state->memory;

	p->replayed = true;
	while (memory->text_at < memory->text.len && p->pass->count < FRAME_OPS_MAX) {
		if (p->stop && p->pass->count > 0)
			break;
		p->text_at = RESP_IN_TEXT | memory->text_at;
		p->retry = p->stay = false;
		if (!memory->splice || memory->going != RESP_NONE || !resp_splice_parse(p))
			replay_command(p);
		if (p->retry)
			break;
	}
	p->replayed = false;
	p->pass->settle = true;
	p->pass->more = true;
	p->stop = true;
}

/* --- the input ---------------------------------------------------------------------- */

/* What is left of a command that was refused for its size. False: it goes on behind the input. */
static bool
skip(struct resp_parse *p)
{
	struct stream_pass *pass = p->pass;
	struct resp_state *state = p->state;

	for (;;) {
		uint32_t left = pass->input.len - pass->consumed;
		uint32_t len = state->skip_bytes < left ? state->skip_bytes : left;
		struct view rest;
		const uint8_t *end;
		int64_t number;

		pass->consumed += len;
		state->skip_bytes -= len;
		if (state->skip_bytes > 0)
			return false;
		if (state->skip_args == 0)
			return true;
		rest = view_of(pass->input.data + pass->consumed, pass->input.len - pass->consumed);
		end = rest.len > 0 ? memchr(rest.data, '\r', rest.len) : NULL;
		if ((!end && rest.len <= RESP_LINE_MAX) || (end && end + 2 > rest.data + rest.len))
			return false;
		if (!end || rest.data[0] != '$' || !resp_number(view_of(rest.data + 1, (uint32_t)(end - rest.data) - 1), &number) ||
		    number < 0 || number > RESP_BULK_MAX) {
			if (pass->count == FRAME_OPS_MAX) { /* what was refused is its last reply */
				pass->more = true;
				return false;
			}
			p->text_at = pass->consumed;
			p->command = NULL;
			resp_refuse(p, RESP_REPLY_BROKEN_BULK);
			pass->close = true;
			return false;
		}
		pass->consumed += (uint32_t)(end + 2 - rest.data);
		state->skip_bytes = (uint32_t)number + 2;
		state->skip_args--;
	}
}

/* Whether the argument that is not whole is a value to be asked for as a body; asks. */
static bool
ask_for_body(struct resp_parse *p, const struct resp_hole *hole)
{
	struct stream_pass *pass = p->pass;
	struct resp_set_options options = { 0 };
	uint32_t value;

	if (hole->arg_len < STREAM_BODY_MIN || (p->state->mode & RESP_MODE_MULTI) || p->args.held != hole->arg ||
	    p->args.held < 2 || resp_objection_to_head(p) != RESP_REPLY_COMPOSED)
		return false;
	if (p->command->verb != RESP_SET && p->command->verb != RESP_SETNX && p->command->verb != RESP_GETSET &&
	    p->command->verb != RESP_SETEX && p->command->verb != RESP_PSETEX)
		return false;
	value = p->command->verb == RESP_SETEX || p->command->verb == RESP_PSETEX ? 3 : 2;
	if (hole->arg != value || !resp_is_key(p->args.at[1]))
		return false;
	if (value == 3) {
		uint32_t count = pass->count;

		options.has_expiry = resp_expiry(p, p->args.at[2], p->command->verb == RESP_SETEX, false, &options.expiry_ms);
		pass->count = count;
		if (!options.has_expiry)
			return false; /* it is refused when it is whole */
	}
	memset(&pass->body_request, 0, sizeof pass->body_request);
	pass->body_request.verb = p->command->verb;
	pass->body_request.key = p->args.at[1];
	pass->body_request.database = p->state->database;
	resp_set_request(&pass->body_request, p->command->verb, &options);
	p->state->mode &= (uint16_t)~RESP_MODE_ASKING;
	p->state->body_verb = p->command->verb;
	p->state->body_args = p->args.count - value - 1;
	p->state->mark = (struct resp_mark){ 0, 0 };
	pass->body = true;
	pass->body_len = hole->arg_len;
	pass->consumed = p->at + hole->arg_at;
	return true;
}

void
resp_stop_broken(struct resp_parse *p, const struct resp_hole *hole)
{
	p->command = NULL;
	resp_refuse_at(p, hole->error, hole->byte);
	p->pass->consumed = p->pass->input.len;
	p->pass->close = true;
	p->stop = true;
}

void
resp_stop_refused(struct resp_parse *p, const struct resp_hole *hole)
{
	const bool is_too_large = hole->arg_len > VALUE_LEN_MAX || hole->error == RESP_REPLY_TEXT_NO_MEMORY;

	p->state->skip_bytes = hole->skip_bytes;
	p->state->skip_args = hole->skip_args;
	p->pass->consumed = p->at + hole->consumed;
	if (p->state->mode & RESP_MODE_MULTI)
		p->state->mode |= RESP_MODE_ABORTED;
	if (is_too_large)
		stream_count(p->pass->facts, COUNTER_TOO_LARGE);
	if (is_too_large && !p->command && resp_oversized_begin(p, hole))
		return;
	if (p->denial.reason != ACL_ALLOWED) {
		resp_deny(p);
		return;
	}
	p->command = NULL;
	resp_refuse(p, hole->error);
}

/* The options behind a value that is not in the input. False: they are not whole yet, or the command is refused. */
static bool
parse_options_behind(struct resp_parse *p, struct resp_set_options *options)
{
	struct stream_pass *pass = p->pass;
	struct resp_args *args = &p->args;
	struct resp_hole hole = { 0 };
	uint32_t at = 2;

	args->text = pass->input;
	args->count = p->state->body_args;
	args->held = 0;
	args->is_inline = args->quoted = false;
	pass->wanted = 2;
	if (pass->input.len < pass->wanted)
		return false;
	p->command = resp_command(p->state->body_verb);
	p->text_at = 0;
	for (uint32_t i = 0; i < args->count; i++) {
		enum resp_found found = resp_read_bulk(pass->input, &at, i, RESP_FROM_CLIENT, args, &hole);

		if (found == RESP_CUT)
			pass->wanted = hole.wanted;
		else if (found == LIMIT_REFUSALS)
			resp_stop_refused(p, &hole);
		else if (found != RESP_WHOLE)
			resp_stop_broken(p, &hole);
		if (found != RESP_WHOLE)
			return false;
	}
	pass->wanted = 0;
	pass->consumed = at;
	if (args->count > args->held) {
		resp_refuse(p, RESP_REPLY_SYNTAX);
		return false;
	}
	return args->count == 0 || resp_set_options(p, args->at, args->held, options);
}

static void
parse_behind_body(struct resp_parse *p)
{
	struct stream_pass *pass = p->pass;
	struct resp_set_options options = { 0 };
	struct request *request;

	if (!parse_options_behind(p, &options))
		return;
	request = resp_request(p, OP_SET);
	*request = pass->body_request;
	request->text_at = 0;
	request->value = pass->body_value;
	if (p->args.count > 0)
		resp_set_request(request, p->command->verb, &options);
	if (options.equal.data && pass->body_value.data)
		resp_set_if_equal(p, options.equal);
	else if (options.equal.data) /* there was no room for the value; what the key has now must stay */
		*request = (struct request){ .op = OP_NONE, .verb = request->verb, .local = RESP_REPLY_NO_MEMORY };
}

static void
parse_behind_oversized(struct resp_parse *p)
{
	struct resp_set_options options = { 0 };

	if (parse_options_behind(p, &options))
		resp_oversized_end(p, &options);
	if (p->pass->count > 0)
		p->state->memory->oversized = RESP_REPLY_COMPOSED;
}

/* Room for an inline command that is quoted: one a pass, as composers read its words, too. */
static struct resp_piece *
words_of(struct resp_parse *p, uint32_t wanted)
{
	struct resp_memory *memory;

	if (p->pass->count > 0) {
		p->retry = true;
		return NULL;
	}
	memory = resp_memory(p->state, p->pass->blocks);
	if (!memory || !resp_piece_reserve(&memory->words, p->pass->blocks, wanted)) {
		p->retry = true;
		resp_refuse(p, RESP_REPLY_NO_BLOCK);
		p->pass->close = true;
		return NULL;
	}
	return &memory->words;
}

/* The command at p->at. False: the pass ends before it. */
static bool
parse_one(struct resp_parse *p)
{
	struct stream_pass *pass = p->pass;
	struct view rest = view_of(pass->input.data + p->at, pass->input.len - p->at);
	const enum resp_source source = p->state->mode & RESP_MODE_KNOWN ? RESP_FROM_CLIENT :
	    p->state->mode & RESP_MODE_ADMITTED ? RESP_FROM_SENTINEL : RESP_FROM_STRANGER;
	struct resp_hole hole = { 0 };
	enum resp_found found = resp_read_on(rest, source, NULL, &p->args, &hole, &p->state->mark);

	if (found != RESP_CUT)
		p->state->mark = (struct resp_mark){ 0, 0 };
	p->text_at = p->at;
	p->command = NULL;
	if (found == RESP_NEEDS_WORDS) {
		struct resp_piece *words = words_of(p, hole.wanted);

		if (!words)
			return false;
		found = resp_read(rest, words, &p->args, &hole);
		p->stop = pass->settle = true; /* the next pass may overwrite the words */
	}
	if (__builtin_expect(pass->facts->meter.pause != PAUSE_NONE, 0) && found != RESP_BROKEN && resp_must_pause(p)) {
		pass->is_held = p->retry = true;
		return false;
	}
	switch (found) {
	case RESP_WHOLE:
		if (p->args.count > 0)
			resp_run_command(p);
		if (p->retry)
			return false;
		pass->consumed = p->at + p->args.text.len;
		return true;
	case LIMIT_REFUSALS:
		if (!p->args.is_inline && resp_long_begin(p, &hole))
			return !p->retry;
		if (p->denial.reason == ACL_ALLOWED &&
		    (p->args.is_inline ? resp_gather_inline : resp_gather_begin)(p, &hole))
			return !p->retry;
		if (p->denial.reason == ACL_ALLOWED)
			p->command = NULL;
		resp_stop_refused(p, &hole);
		return true;
	case RESP_CUT:
		p->retry = p->may_be_long; /* the parts must come before a large value is received */
		if (!p->retry && resp_gather_message(p, &hole))
			return !p->retry;
		if (!p->retry && !ask_for_body(p, &hole))
			pass->wanted = hole.wanted;
		return false;
	default:
		resp_stop_broken(p, &hole);
		return false;
	}
}

static void
parse_input(struct resp_parse *p)
{
	struct stream_pass *pass = p->pass;

	for (;;) {
		if (p->state->skip_bytes > 0 || p->state->skip_args > 0) {
			/* Who waits for others keeps a copy of the pass: what was skipped is not to be in the next one's. */
			if (skip(p))
				pass->more = pass->consumed < pass->input.len;
			break;
		}
		if (p->state->memory && p->state->memory->gather.verb != RESP_NONE) {
			resp_gather(p);
			break;
		}
		if (p->state->memory && p->state->memory->long_left > 0) {
			resp_long_parse(p);
			if (p->state->memory->gather.verb == RESP_NONE)
				break;
			continue;
		}
		if (pass->consumed == pass->input.len)
			break;
		if (pass->count == FRAME_OPS_MAX || p->stop) {
			pass->more = !pass->close;
			break;
		}
		p->at = pass->consumed;
		p->retry = p->stay = false;
		if (!parse_one(p)) {
			pass->more = p->retry && !pass->close;
			break;
		}
	}
	if (p->state->memory && resp_text_left(p->state->memory)) {
		pass->more = true;
		pass->settle = true;
	}
	if (pass->more || pass->close)
		pass->wanted = 0;
}

static void
open_connection(struct resp_state *state, const struct stream_facts *facts)
{
	state->opened = true;
	if (sentinel_is_open(facts) || (facts->acl ? stream_user(facts)->is_on : !facts->password))
		state->mode |= resp_login_mode(facts);
}

static void
parse_general(struct stream_pass *pass)
{
	struct resp_memory *memory = resp_state(pass->state)->memory;
	struct resp_parse p;

	resp_parse_begin(&p, pass);
	if (!p.state->opened)
		open_connection(p.state, pass->facts);
	if (resp_has_parts(p.state) && !pass->body_done) { /* a GET is not known to be long when it is parsed */
		resp_ask_for_part(&p);
		return;
	}
	if (memory && memory->expanded.bytes) /* its pass has been answered */
		resp_piece_give(&memory->expanded, pass->blocks);
	while (memory && resp_text_left(memory)) {
		parse_text(&p);
		if (pass->count > 0)
			return;
		p.stop = pass->more = pass->settle = false; /* what went on had its answer already */
	}
	if (memory && (memory->text.bytes || memory->spent.bytes || memory->text_is_queue) && !resp_text_left(memory))
		resp_forget_text(memory, pass->blocks);
	if (pass->body_done) {
		parse_behind_body(&p);
	} else if (memory && memory->oversized && p.state->skip_bytes == 0) {
		parse_behind_oversized(&p);
	} else {
		parse_input(&p);
		return;
	}
	/* Commands behind the value are the next pass's: when nothing more comes from the peer, they are still to be answered. */
	pass->more = pass->consumed > 0 && pass->consumed < pass->input.len && !pass->close;
}

static void
name_long_texts(struct stream_pass *pass, const struct resp_memory *memory)
{
	const struct resp_piece *const pieces[] = { &memory->text, &memory->expanded, &memory->made };

	for (struct request *request = pass->requests; request < pass->requests + pass->count; request++) {
		if (request->value.len <= VALUE_LEN_MAX)
			continue;
		request->text = NULL;
		for (size_t i = 0; i < sizeof pieces / sizeof(struct resp_piece *); i++)
			if ((uintptr_t)request->value.data - (uintptr_t)pieces[i]->bytes < pieces[i]->size)
				request->text = pieces[i]->text;
	}
}

/* Not inlined, so that plain commands in database 0 save no registers for it. */
static void __attribute__((noinline))
parse_with_prefixes(struct stream_pass *pass)
{
	struct resp_state *state = resp_state(pass->state);
	const bool is_done = state->database != 0 && resp_plain_parse(pass);

	resp_trim_keys(state->memory, pass->blocks);
	for (uint32_t i = 0; state->database != 0 && i < pass->count; i++)
		pass->requests[i].database = state->database;
	if (!is_done)
		parse_general(pass);
	if (state->memory && (state->memory->text.text || state->memory->expanded.text || state->memory->made.text))
		name_long_texts(pass, state->memory);
	resp_prefix_keys(pass);
}

static void
parse(struct stream_pass *pass)
{
	pass->count = pass->consumed = pass->wanted = 0;
	pass->close = pass->more = pass->settle = pass->body = pass->is_held = false;
	if (resp_state(pass->state)->database != 0 || !resp_plain_parse(pass))
		parse_with_prefixes(pass);
}

/* Commands with one key and a short reply settle only because they may be deferred, or for the prefix of their key. */
static bool
may_go_ahead(const struct stream_pass *pass)
{
	const struct resp_memory *memory = resp_state(pass->state)->memory;

	if (memory && (memory->text.bytes || memory->expanded.bytes || memory->made.bytes || memory->words.bytes))
		return false;
	for (const struct request *request = pass->requests; request < pass->requests + pass->count; request++) {
		const struct resp_command *command = request->verb < RESP_VERB_COUNT ? resp_command(request->verb) : NULL;

		if (!command || !resp_has_one_key(command) || (request->text_at & RESP_IN_TEXT))
			return false;
		if (request->op == OP_COMMAND &&
		    (request->local != RESP_REPLY_SINGLE || !(command->flags & RESP_FLAG_BRIEF)))
			return false;
	}
	return true;
}

const struct stream_protocol resp_stream_protocol = {
	.name = "resp", .parse = parse, .compose = resp_compose_pass, .release = resp_release,
	.notify = resp_notify, .is_between = resp_is_between, .describe = resp_describe, .is_joined = resp_is_joined,
	.abandon = resp_abandon, .client_name = resp_client_name, .survives_reload = resp_survives_reload,
	.may_go_ahead = may_go_ahead, .awaits_rest_of_text = resp_awaits_rest_of_text, .counts_commands = true,
};
