/* connection.c - commands about the connection itself: HELLO, AUTH, CLIENT, PING, RESET, QUIT. */
#include <stdio.h>

#include "proto/resp/access/permit.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/commands/role.h"
#include "proto/resp/sentinel/failover.h"
#include "proto/resp/sentinel/port.h"

/* Answered by its composer alone. */
void
resp_parse_local(struct resp_parse *p)
{
	if (!resp_refuse_without_cluster(p))
		resp_refuse(p, RESP_REPLY_COMPOSED);
}

/* ... that tells of what the parser has done so far: it may not be ahead. */
void
resp_parse_alone(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_COMPOSED);
	p->stop = true;
	p->pass->settle = true;
}

void
resp_parse_ok(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_OK);
}

void
resp_parse_ping(struct resp_parse *p)
{
	resp_refuse(p, p->args.count > 2 ? RESP_REPLY_ARITY : RESP_REPLY_COMPOSED);
}

void
resp_compose_ping(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (!c->resp3 && (c->state->shown & RESP_SHOWN_LISTENS)) {
		resp_array(&c->out, 2);
		resp_bulk_text(&c->out, "pong");
		resp_bulk(&c->out, args.count == 1 ? view_of("", 0) : args.at[1]);
	} else if (args.count == 1) {
		resp_simple(&c->out, "PONG");
	} else {
		resp_bulk(&c->out, args.at[1]);
	}
}

void
resp_compose_echo(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	resp_bulk(&c->out, args.at[1]);
}

void
resp_parse_quit(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_OK);
	p->pass->close = true;
	p->stop = true;
}

void
resp_parse_asking(struct resp_parse *p)
{
	if (resp_refuse_without_cluster(p))
		return;
	p->state->mode |= RESP_MODE_ASKING;
	resp_refuse(p, RESP_REPLY_OK);
	/* It is for the command behind it. */
	p->stop = false;
}

void
resp_parse_readonly(struct resp_parse *p)
{
	if (resp_refuse_without_cluster(p))
		return;
	p->state->mode |= RESP_MODE_READONLY;
	resp_refuse(p, RESP_REPLY_OK);
}

void
resp_parse_readwrite(struct resp_parse *p)
{
	if (resp_refuse_without_cluster(p))
		return;
	p->state->mode &= (uint16_t)~RESP_MODE_READONLY;
	resp_refuse(p, RESP_REPLY_OK);
}

void
resp_parse_reset(struct resp_parse *p)
{
	resp_forget_transaction(p->state, p->pass->blocks);
	p->state->mode = stream_log_out(p->pass->facts) ? RESP_MODE_KNOWN : 0;
	p->state->database = 0;
	resp_parse_alone(p); /* it changes the version, as HELLO does */
}

void
resp_compose_reset(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_stop_tracking(c);
	resp_stop_listening(c);
	c->reply->tracks |= (c->state->shown & RESP_SHOWN_MONITORS) != 0;
	c->state->shown = 0;
	c->resp3 = false;
	c->out.muted = false;
	if (c->state->memory)
		resp_piece_give(&c->state->memory->name, c->reply->blocks);
	resp_simple(&c->out, "RESET");
}

/* --- AUTH, HELLO -------------------------------------------------------------------- */

/* EXEC counts its failing logins before its step (delegate/step_text.c). */
static bool
is_counted_failure(struct resp_parse *p, struct view user, struct view given)
{
	if (!p->replayed || p->state->memory->survey.counted_logins == 0 ||
	    stream_user_of_login(p->pass->facts, LOGIN_RESP, user, given)->is_on)
		return false;
	p->state->memory->survey.counted_logins--;
	return true;
}

static bool
authenticate(struct resp_parse *p, struct view user, struct view given)
{
	if (is_counted_failure(p, user, given) || !stream_log_in(p->pass->facts, LOGIN_RESP, user, given)) {
		resp_note_failed_login(p, user);
		return false;
	}
	p->state->mode |= resp_login_mode(p->pass->facts);
	return true;
}

/* A greeting is either run, or only foreseen. */
struct greeter {
	const struct stream_facts *facts;
	struct resp_parse *p;
	struct resp_greeting *foreseen;
};

static bool
try_login(const struct greeter *greeter, struct view name, struct view password)
{
	const struct acl_user *user;

	if (sentinel_is_open(greeter->facts)) {
		sentinel_note_login(greeter->facts, name, password);
		return true;
	}
	if (!greeter->foreseen)
		return authenticate(greeter->p, name, password);
	user = stream_user_of_login(greeter->facts, LOGIN_RESP, name, password);
	if (user->is_on)
		greeter->foreseen->user = user;
	greeter->foreseen->has_wrong_password = !user->is_on;
	return user->is_on;
}

static enum resp_reply_code
read_auth(const struct greeter *greeter, const struct resp_args *args)
{
	if (args->count > 3)
		return RESP_REPLY_SYNTAX;
	if (args->count == 2 && !stream_needs_password(greeter->facts) && !sentinel_is_open(greeter->facts))
		return RESP_REPLY_NO_PASSWORD;
	return try_login(greeter, args->count == 3 ? args->at[1] : view_text("default"), args->at[args->count - 1]) ?
	    RESP_REPLY_OK : RESP_REPLY_WRONG_PASS;
}

void
resp_parse_auth(struct resp_parse *p)
{
	resp_refuse(p, read_auth(&(struct greeter){ p->pass->facts, .p = p }, &p->args));
}

/* Why a text is no name, or COMPOSED. */
static enum resp_reply_code
name_objection(struct view name, enum resp_reply_code bad)
{
	for (uint32_t i = 0; i < name.len; i++)
		if (name.data[i] < '!' || name.data[i] > '~')
			return bad;
	return name.len > (bad == RESP_REPLY_BAD_NAME ? RESP_NAME_MAX : RESP_LIBRARY_NAME_MAX) ?
	    RESP_REPLY_NAME_TOO_LONG :
	    RESP_REPLY_COMPOSED;
}

/* *bad becomes the number of an unknown option. */
static enum resp_reply_code
read_hello(const struct greeter *greeter, const struct resp_args *args, uint32_t *bad)
{
	enum resp_reply_code code = RESP_REPLY_COMPOSED;
	int64_t version = 2;

	if (args->count >= 2 && !resp_number(args->at[1], &version))
		code = RESP_REPLY_NOT_PROTO;
	else if (version < 2 || version > 3)
		code = RESP_REPLY_NO_PROTO;
	for (uint32_t i = 2; code == RESP_REPLY_COMPOSED && i < args->held; i++) {
		uint32_t left = args->held - 1 - i;

		if (resp_is(args->at[i], "auth") && left >= 2) {
			if (!try_login(greeter, args->at[i + 1], args->at[i + 2]))
				code = RESP_REPLY_WRONG_PASS;
			i += 2;
		} else if (resp_is(args->at[i], "setname") && left >= 1) {
			code = name_objection(args->at[++i], RESP_REPLY_BAD_NAME);
		} else {
			code = RESP_REPLY_BAD_HELLO;
			*bad = i;
		}
	}
	return code;
}

struct resp_greeting
resp_foresee_greeting(const struct stream_facts *facts, const struct resp_command *command,
    const struct resp_args *args)
{
	struct resp_greeting greeting = { 0 };
	const struct greeter greeter = { facts, .foreseen = &greeting };
	uint32_t bad;

	if (command->verb == RESP_AUTH)
		read_auth(&greeter, args);
	else if (args->count >= 2 && read_hello(&greeter, args, &bad) == RESP_REPLY_COMPOSED)
		resp_number(args->at[1], &greeting.version);
	return greeting;
}

void
resp_parse_hello(struct resp_parse *p)
{
	uint32_t bad = 0;
	enum resp_reply_code code = read_hello(&(struct greeter){ p->pass->facts, .p = p }, &p->args, &bad);

	if (code == RESP_REPLY_COMPOSED && !(p->state->mode & resp_login_mode(p->pass->facts)))
		code = RESP_REPLY_NO_AUTH_HELLO;
	if (!p->replayed) /* later parsers need the version: to delegate, and to refuse while subscribed */
		p->stop = p->pass->settle = true;
	resp_refuse_at(p, code, bad);
}

static void
keep_name(char *room, struct view name)
{
	memcpy(room, name.data, name.len);
	room[name.len] = 0;
}

/* Sets the connection's name; false: no block, and that is the reply. */
static bool
set_name(struct resp_compose *c, struct view name)
{
	struct resp_memory *memory = c->state->memory;

	if (!memory && name.len > 0)
		memory = resp_memory(c->state, c->reply->blocks);
	if (name.len > 0 && (!memory || !resp_piece_reserve(&memory->name, c->reply->blocks, name.len + 1))) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
		return false;
	}
	if (memory && memory->name.bytes)
		keep_name((char *)memory->name.bytes, name);
	return true;
}

void
resp_compose_hello(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct resp_args args;
	int64_t version = 0;

	resp_args_of(c, run, &args);
	for (uint32_t i = 2; i + 1 < args.held; i++) {
		if (resp_is(args.at[i], "auth"))
			i += 2;
		else if (!set_name(c, args.at[++i]))
			return;
	}
	if (args.count >= 2 && resp_number(args.at[1], &version)) {
		c->resp3 = version == 3;
		c->state->shown = (uint16_t)((c->state->shown & ~RESP_SHOWN_3) | (c->resp3 ? RESP_SHOWN_3 : 0));
	}
	resp_map(c, facts->is_sentinel ? 6 : 7);
	resp_bulk_text(&c->out, "server");
	resp_bulk_text(&c->out, "redis");
	resp_bulk_text(&c->out, "version");
	resp_bulk_text(&c->out, RESP_REDIS_VERSION);
	resp_bulk_text(&c->out, "proto");
	resp_integer(&c->out, c->resp3 ? 3 : 2);
	resp_bulk_text(&c->out, "id");
	resp_integer(&c->out, (int64_t)facts->client->id);
	resp_bulk_text(&c->out, "mode");
	resp_bulk_text(&c->out, facts->is_sentinel ? "sentinel" : resp_is_cluster(facts) ? "cluster" : "standalone");
	if (!facts->is_sentinel) {
		resp_bulk_text(&c->out, "role");
		resp_bulk_text(&c->out, resp_role(facts) == ROLE_MASTER ? "master" : "replica");
	}
	resp_bulk_text(&c->out, "modules");
	resp_array(&c->out, 0);
}

/* --- CLIENT ------------------------------------------------------------------------- */

void
resp_parse_client_setname(struct resp_parse *p)
{
	resp_refuse(p, name_objection(p->args.at[2], RESP_REPLY_BAD_NAME));
}

void
resp_compose_client_setname(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (set_name(c, args.at[2]))
		resp_simple(&c->out, "OK");
}

void
resp_parse_client_setinfo(struct resp_parse *p)
{
	struct view what = p->args.at[2];

	if (resp_is(what, "lib-name"))
		resp_refuse(p, name_objection(p->args.at[3], RESP_REPLY_BAD_LIB_NAME));
	else if (resp_is(what, "lib-ver"))
		resp_refuse(p, name_objection(p->args.at[3], RESP_REPLY_BAD_LIB_VER));
	else
		resp_refuse_at(p, RESP_REPLY_BAD_SETINFO, 2);
}

void
resp_compose_client_setinfo(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = resp_memory(c->state, c->reply->blocks);
	struct resp_args args;

	if (!memory) {
		resp_reply(c, RESP_REPLY_NO_BLOCK);
		return;
	}
	resp_args_of(c, run, &args);
	keep_name(resp_is(args.at[2], "lib-name") ? memory->lib_name : memory->lib_version, args.at[3]);
	resp_simple(&c->out, "OK");
}

void
resp_compose_client_getname(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	if (resp_client_name(c->reply->state).len > 0)
		resp_bulk(&c->out, resp_client_name(c->reply->state));
	else
		resp_null(c);
}

void
resp_compose_client_id(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, (int64_t)c->reply->facts->client->id);
}

/* ON or OFF of what makes no difference here: no connection is closed to make room, and every use of a key counts. */
void
resp_parse_client_switch(struct resp_parse *p)
{
	resp_refuse(p, resp_is(p->args.at[2], "on") || resp_is(p->args.at[2], "off") ? RESP_REPLY_OK : RESP_REPLY_SYNTAX);
}

void
resp_parse_client_reply(struct resp_parse *p)
{
	struct view what = p->args.at[2];

	resp_refuse(p, resp_is(what, "on") || resp_is(what, "off") || resp_is(what, "skip") ? RESP_REPLY_COMPOSED :
	    RESP_REPLY_SYNTAX);
}

void
resp_compose_client_reply(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;

	resp_args_of(c, run, &args);
	if (resp_is(args.at[2], "on")) {
		c->state->shown &= (uint16_t)~(RESP_SHOWN_MUTE | RESP_SHOWN_SKIP);
		c->out.muted = false;
		resp_simple(&c->out, "OK");
	} else if (resp_is(args.at[2], "off")) {
		c->state->shown |= RESP_SHOWN_MUTE;
	} else if (!(c->state->shown & RESP_SHOWN_MUTE)) {
		c->state->shown |= RESP_SHOWN_SKIP;
	}
}
