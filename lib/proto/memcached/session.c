/*
 * How: a pass takes whole commands as long as there is room for their requests. A command that is
 * not whole, or has no room, is given back and read again in a later pass; only what may be
 * long is not: a get of many keys goes on where it stopped, a large value goes to its item, and data
 * that is of no use is thrown away as it comes.
 */
#include "proto/memcached/session.h"

#include <stdio.h>

#include "base/blocks.h"
#include "base/bytes.h"
#include "base/check.h"
#include "proto/memcached/binary.h"
#include "proto/memcached/parser.h"
#include "proto/stream_facts.h"
#include "proto/stream_text.h"

_Static_assert(MEMCACHED_LINE_MAX + 2 * KEY_LEN_MAX < MEMCACHED_HELD_SIZE, "a line and its key");

bool
memcached_session_hold(struct memcached_session *session, struct blocks *blocks)
{
	if (!session->held && (session->held = blocks_take(blocks, sizeof *session->held)))
		memset(session->held, 0, offsetof(struct memcached_held, bytes));
	return session->held != NULL;
}

uint8_t *
memcached_parser_room(struct memcached_parser *p, uint32_t len)
{
	struct memcached_held *held;

	if (!memcached_session_hold(p->session, p->blocks))
		return NULL;
	held = p->session->held;
	if (len > MEMCACHED_HELD_SIZE - held->used) {
		p->full = true;
		return NULL;
	}
	held->used += len;
	return held->bytes + held->used - len;
}

/* Keeps the line of an ms. */
static bool
hold(struct memcached_parser *p, struct view line)
{
	uint8_t *room = memcached_parser_room(p, line.len);

	if (!room)
		return false;
	memcpy(room, line.data, line.len);
	p->session->held->line_at = (uint32_t)(room - p->session->held->bytes);
	p->session->held->line_len = line.len;
	return true;
}

static void
let_go(struct memcached_session *session, struct blocks *blocks)
{
	if (!session->held)
		return;
	memcached_large_release(&session->held->large, blocks);
	blocks_give(blocks, session->held, sizeof *session->held);
	session->held = NULL;
}

/* Whether a line that is not whole yet begins like a get, of which only its memory limits the keys. */
static bool
begins_a_get(const uint8_t *at, uint32_t len)
{
	static const char *const words[] = { "get ", "gets ", "gat ", "gats " };
	uint32_t blanks = 0;

	while (blanks < len && at[blanks] == ' ')
		blanks++;
	if (blanks > MEMCACHED_LEADING_BLANKS_MAX || len - blanks < sizeof "gets ")
		return false;
	for (uint32_t i = 0; i < sizeof words / sizeof *words; i++)
		if (memcmp(at + blanks, words[i], strlen(words[i])) == 0)
			return true;
	return false;
}

/* The next line. False: it is not whole yet, or so long that the connection is closed. */
static bool
next_line(struct memcached_parser *p, struct stream_pass *pass, struct view *line, uint32_t *next)
{
	struct memcached_session *session = p->session;
	const uint8_t *start = p->payload.data + p->at, *lf;
	uint32_t left = p->payload.len - p->at, known = p->at == 0 ? session->scanned : 0;

	lf = left > known ? memchr(start + known, '\n', left - known) : NULL;
	if (lf)
		left = (uint32_t)(lf - start);
	session->scanned = lf ? 0 : left;
	if (left > MEMCACHED_LINE_MAX && (left > MEMCACHED_GET_LINE_MAX || !begins_a_get(start, left))) {
		memcached_refuse(p->client, "a command", MEMCACHED_LIMIT_LINE);
		pass->close = true;
	}
	if (!lf && left > MEMCACHED_LINE_MAX)
		pass->wanted = left + 1; /* or a connection that holds as much as it may unasked would wait for us */
	if (!lf || pass->close)
		return false;
	*line = memcached_text_trim(view_of(start, left));
	*next = p->at + left + 1;
	return true;
}

static bool
is_meta(const struct request *request)
{
	return (request->verb & VERB_MASK) == VERB_META_SET;
}

/* The request stands alone in this pass; its value is asked for. */
static void
ask_for_value(struct memcached_parser *p, struct stream_pass *pass, struct view line)
{
	struct request *request = &p->requests[0];
	uint32_t len = request->value.len;

	request->value = view_of(NULL, 0);
	if (is_meta(request) || len > VALUE_LEN_MAX) {
		if (!hold(p, line)) {
			memcached_refuse(p->client, p->command, MEMCACHED_LIMIT_HELD);
			memcached_parser_skip(p, len);
			request->op = OP_NONE;
			request->verb = VERB_LINE | (is_meta(request) ? 0 : request->verb & VERB_QUIET);
			request->local = LINE_NO_MEMORY;
			return;
		}
		request->text_at = MEMCACHED_HELD;
	}
	p->session->step = STEP_VALUE;
	p->count = 0;
	pass->body = true;
	pass->body_request = *request;
	pass->body_len = len;
}

/* The value has come; what is behind it says whether it counts. False: the pass takes no further command. */
static bool
take_value(struct memcached_parser *p, struct stream_pass *pass)
{
	struct request *request = &p->requests[0];

	if (!pass->body_done)
		return false;
	if (p->payload.len < 2) {
		pass->wanted = 2;
		return false;
	}
	p->session->step = STEP_COMMAND;
	p->at = 2;
	p->count = 1;
	*request = pass->body_request;
	request->value = pass->body_value;
	if (p->payload.data[0] != '\r' || p->payload.data[1] != '\n') {
		request->op = OP_NONE;
		request->local = LINE_BAD_CHUNK;
		request->verb = VERB_LINE | (is_meta(request) ? 0 : request->verb & VERB_QUIET);
	}
	return pass->body_request.value.len <= VALUE_LEN_MAX;
}

/* The command's data has not come yet: its reply shall not come before. What it deletes goes at once. */
static void
owe_reply(struct memcached_parser *p)
{
	struct request *last = p->count > p->command_first ? &p->requests[p->count - 1] : NULL;

	if (!last || (last->verb & VERB_QUIET))
		return;
	if (last->verb == VERB_TOO_LARGE) {
		last->verb |= VERB_QUIET;
		p->session->owed = LINE_TOO_LARGE;
	} else {
		p->session->owed = last->local;
		p->count--;
	}
}

/* The command is read again later, and its data with it: nothing of it stays. */
static void
give_back(struct memcached_parser *p, struct stream_pass *pass)
{
	p->count = p->command_first;
	p->at = p->text_at;
	p->session->skip = 0;
	pass->more = p->full || p->first;
	pass->wanted = pass->more ? 0 : p->wanted - p->at;
}

/* One whole command. False: there is none, or no room for it. */
static bool
take_command(struct memcached_parser *p, struct stream_pass *pass)
{
	struct view line;
	uint32_t next;

	if (!next_line(p, pass, &line, &next))
		return false;
	p->text_at = p->at;
	p->command_first = p->count;
	p->at = next;
	memcached_parser_command(p, line);
	if (p->full || p->wanted) {
		give_back(p, pass);
		return false;
	}
	if (p->value) {
		p->value = false;
		ask_for_value(p, pass, line);
	}
	if (p->session->skip > 0)
		owe_reply(p);
	return !pass->body;
}

/* Data that is of no use. */
static void
skip_data(struct memcached_parser *p)
{
	uint32_t left = p->payload.len - p->at, len = p->session->skip < left ? p->session->skip : left;

	p->at += len;
	p->session->skip -= len;
	if (p->session->skip == 0 && p->session->owed != LINE_NONE) {
		memcached_parser_line(p, p->session->owed, false);
		p->session->owed = LINE_NONE;
	}
}

static void
parse_text(struct stream_pass *pass)
{
	struct memcached_session *session = memcached_session_of(pass->state);
	struct memcached_parser p = {
		.payload = pass->input, .now = pass->now, .requests = pass->requests, .session = session,
		.blocks = pass->blocks, .facts = pass->facts, .client = memcached_client_of(pass->facts),
	};
	bool on = true;

	skip_data(&p);
	if (session->step == STEP_VALUE)
		on = take_value(&p, pass);
	else if (session->step == STEP_DUMP)
		memcached_dump_ask(&p);
	else if (session->get_op != 0)
		memcached_parser_go_on(&p);
	while (on && session->step != STEP_DUMP && !p.stop && session->skip == 0 && p.at < p.payload.len && p.count < FRAME_OPS_MAX)
		on = take_command(&p, pass);
	pass->count = p.count;
	pass->consumed = p.at;
	if (session->step == STEP_DUMP)
		pass->more = pass->settle = true; /* the composer says where the next page begins */
	if (session->get_op != 0 || (session->held && session->step == STEP_COMMAND))
		pass->settle = true; /* an error would make the rest of a get silent; what is held is let go then */
	if (session->get_op != 0 || (p.count == FRAME_OPS_MAX && p.at < p.payload.len))
		pass->more = true;
	else if (p.stop)
		pass->close = true;
}

static void
parse_commands(struct memcached_session *session, struct stream_pass *pass)
{
	const bool is_large = session->step == STEP_VALUE && session->held && session->held->large.stage != LARGE_NONE;

	if (session->step != STEP_VALUE)
		let_go(session, pass->blocks);
	if (session->language == LANGUAGE_UNKNOWN && pass->input.len > 0)
		session->language = pass->input.data[0] == MEMCACHED_BINARY_MAGIC ? LANGUAGE_BINARY : LANGUAGE_TEXT;
	if (session->language == LANGUAGE_TEXT && memcached_lacks_login(session, pass->facts))
		pass->close = true; /* as memcached -S: the binary protocol alone can ask who is there */
	else if (session->language == LANGUAGE_TEXT)
		parse_text(pass);
	else if (session->language == LANGUAGE_BINARY)
		memcached_binary_parse(pass);
	if (is_large && pass->count > 0)
		memcached_large_end(session, pass,
		    session->language == LANGUAGE_TEXT ? OP_STATUS_OUT_OF_MEMORY : BINARY_NO_MEMORY);
	if (pass->body_len > VALUE_LEN_MAX)
		memcached_large_begin(session, pass);
	if (memcached_value_len_max(pass->facts) > VALUE_LEN_MAX)
		memcached_large_allow(pass);
}

static void
parse(struct stream_pass *pass)
{
	struct memcached_session *session = memcached_session_of(pass->state);

	pass->count = pass->consumed = pass->wanted = pass->body_len = 0;
	pass->close = pass->more = pass->settle = pass->body = false;
	if (!session->held || !memcached_large_takes_pass(session, pass))
		parse_commands(session, pass);
	if (pass->finished && !pass->more && !pass->body)
		pass->close = true; /* what is left of the input is no whole command */
}

static bool
compose_commands(struct stream_reply *reply)
{
	if (memcached_session_of(reply->state)->language == LANGUAGE_BINARY)
		return memcached_binary_compose(reply);
	return reply->count == 1 && reply->requests->verb == VERB_DUMP ? memcached_dump_compose(reply) : memcached_compose_pass(reply);
}

static bool
compose(struct stream_reply *reply)
{
	const struct memcached_session *session = memcached_session_of(reply->state);
	const bool is_whole = session->held ? memcached_large_compose(reply, compose_commands) :
	    compose_commands(reply);

	reply->goes_on |= session->held && session->held->large.replies;
	return is_whole;
}

static bool
awaits_rest_of_text(const struct stream_state *state)
{
	const struct memcached_held *held = ((const struct memcached_session *)state->bytes)->held;

	return held && held->large.stage == LARGE_ARRIVES && held->large.text;
}

static void
release(struct stream_state *state, struct blocks *blocks)
{
	let_go(memcached_session_of(state), blocks);
}

static uint32_t
describe(const struct stream_facts *facts, const struct stream_client *client, const struct now *now,
    char line[STREAM_LINE_SIZE])
{
	const uint32_t len = stream_describe_client(client, now, "", line);
	const struct view user = stream_user_name(facts, client);

	return len + (uint32_t)snprintf(line + len, STREAM_LINE_SIZE - len,
	    " flags=N qbuf=%u omem=%u cmd=%s user=%.*s tot-net-in=%llu tot-net-out=%llu tot-cmds=%llu",
	    client->input_len, outq_len_of_both(client->out, client->wire),
	    client->last_op != OP_NONE ? op_name(client->last_op) : "NULL", (int)user.len, (const char *)user.data,
	    (unsigned long long)client->bytes_in, (unsigned long long)client->bytes_out,
	    (unsigned long long)client->commands);
}

const struct stream_protocol memcached_stream_protocol = { .name = "memcached", .parse = parse, .compose = compose,
	.awaits_rest_of_text = awaits_rest_of_text, .release = release, .describe = describe };
