/*
 * client_list.c - CLIENT INFO and CLIENT LIST.
 *
 * Only a connection's own worker may read its state, so CLIENT LIST asks the other workers for their lines.
 */
#include <stdio.h>

#include "insight/client_line.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/rights.h"
#include "proto/tracking.h"

/* --- one connection ----------------------------------------------------------------- */

enum { FLAGS_SIZE = 8 };

/* Uses the same letters as Redis. */
static const char *
client_flags(const struct resp_state *state, const struct tracking *tracking, char flags[FLAGS_SIZE])
{
	char *at = flags;

	if (state->shown & RESP_SHOWN_MONITORS)
		*at++ = 'O';
	if (state->shown & RESP_SHOWN_LISTENS)
		*at++ = 'P';
	if (state->mode & RESP_MODE_MULTI)
		*at++ = 'x';
	if (state->memory && state->memory->going != RESP_NONE && !state->memory->finished &&
	    (resp_command(state->memory->going)->flags & RESP_FLAG_BLOCKING))
		*at++ = 'b';
	if (tracking)
		*at++ = 't';
	if (tracking && (tracking->mode & TRACKING_BROKEN))
		*at++ = 'R';
	if (tracking && (tracking->mode & TRACKING_BCAST))
		*at++ = 'B';
	if (at == flags)
		*at++ = 'N';
	*at = 0;
	return flags;
}

struct view
resp_client_name(const struct stream_state *state)
{
	const struct resp_memory *memory = resp_state_of(state)->memory;

	return view_text(memory && memory->name.bytes ? (const char *)memory->name.bytes : "");
}

/*
 * qbuf-free, argv-mem and oll are always 0: input memory is not reserved in advance, arguments are not copied, and all
 * replies are in one queue.
 */
uint32_t
resp_describe(const struct stream_facts *facts, const struct stream_client *client, const struct now *now,
    char line[STREAM_LINE_SIZE])
{
	static const struct resp_memory nothing;
	static const struct subscriber nobody;
	const struct subscriber *subscriber = client->subscriber ? client->subscriber : &nobody;
	const struct resp_state *state = resp_state_of(client->state);
	const struct resp_memory *memory = state->memory ? state->memory : &nothing;
	const struct tracking *tracking = state->shown & RESP_SHOWN_TRACKS ? client->tracking : NULL;
	const struct view user = stream_user_name(facts, client);
	char flags[FLAGS_SIZE];
	const uint32_t queued = memory->queue.size;
	const uint32_t len = stream_describe_client(client, now, (const char *)resp_client_name(client->state).data,
	    line);
	const uint32_t unsent = outq_len_of_both(client->out, client->wire);

	return len + (uint32_t)snprintf(line + len, STREAM_LINE_SIZE - len,
	    " flags=%s db=%u sub=%u psub=%u ssub=%u multi=%lld "
	    "qbuf=%u qbuf-free=0 argv-mem=0 multi-mem=%u obl=%u oll=0 omem=%u tot-mem=%u "
	    "cmd=%s user=%.*s redir=%lld resp=%d lib-name=%s lib-ver=%s "
	    "tot-net-in=%llu tot-net-out=%llu tot-cmds=%llu",
	    client_flags(state, tracking, flags), database_number(&facts->databases, state->database),
	    subscriber->counts[CHANNEL_PLAIN], subscriber->counts[CHANNEL_PATTERN], subscriber->counts[CHANNEL_SHARDED],
	    state->mode & RESP_MODE_MULTI ? (long long)memory->queue_count : -1LL, client->input_len, queued,
	    unsent, unsent, client->input_len + queued + unsent,
	    client->last_verb != RESP_NONE ? resp_command(client->last_verb)->name : "NULL", (int)user.len,
	    (const char *)user.data,
	    tracking ? (long long)tracking->redirect : -1LL, state->shown & RESP_SHOWN_3 ? 3 : 2, memory->lib_name,
	    memory->lib_version, (unsigned long long)client->bytes_in, (unsigned long long)client->bytes_out,
	    (unsigned long long)client->commands);
}

void
resp_compose_client_info(struct resp_compose *c, const struct resp_run *run)
{
	char line[STREAM_LINE_SIZE];
	struct outq queue = { 0 };
	struct resp_out text;

	(void)run;
	resp_describe(c->reply->facts, c->reply->facts->client, c->reply->now, line);
	resp_out_begin(&text, c->reply->blocks, &queue);
	resp_text(&text, line);
	resp_text(&text, "\n");
	resp_verbatim(c, &text);
}

/* --- all connections ---------------------------------------------------------------- */

bool
resp_is_client_type(struct view type)
{
	return resp_is(type, "normal") || resp_is(type, "master") || resp_is(type, "replica") ||
	    resp_is(type, "slave") || resp_is(type, "pubsub");
}

struct view
resp_client_type(struct view type)
{
	return view_text(resp_is(type, "normal") ? "normal" : resp_is(type, "pubsub") ? "pubsub" : "replica");
}

static enum resp_reply_code
check_filter(const struct resp_args *args)
{
	int64_t id;

	if (args->count == 2)
		return RESP_REPLY_COMPOSED;
	if (args->count == 4 && resp_is(args->at[2], "type"))
		return resp_is_client_type(args->at[3]) ? RESP_REPLY_COMPOSED : RESP_REPLY_BAD_CLIENT_TYPE;
	if (args->count == 3 || !resp_is(args->at[2], "id"))
		return RESP_REPLY_SYNTAX;
	for (uint32_t i = 3; i < args->held; i++)
		if (!resp_number(args->at[i], &id))
			return RESP_REPLY_BAD_CLIENT_ID;
	return RESP_REPLY_COMPOSED;
}

void
resp_parse_client_list(struct resp_parse *p)
{
	enum resp_reply_code code = check_filter(&p->args);
	const struct resp_memory *memory = p->state->memory;
	struct request *request;

	if (code != RESP_REPLY_COMPOSED) {
		resp_refuse_at(p, code, 3);
	} else if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (!resp_is_over(p)) {
		request = resp_request(p, memory->shard == p->pass->facts->worker ? OP_NONE : OP_CLIENTS);
		request->slot = (uint16_t)memory->shard;
		request->handle = memory->cursor;
		p->stop = true;
	}
}

static bool
is_listed(struct view line, const struct resp_args *args)
{
	if (args->count == 2)
		return true;
	if (resp_is(args->at[2], "type"))
		return view_equal(resp_client_type(args->at[3]), client_line_type(line));
	for (uint32_t i = 3; i < args->held; i++)
		if (view_equal(args->at[i], client_line_field(line, "id")))
			return true;
	return false;
}

static void
gather_line(struct resp_out *text, struct view line, const struct resp_args *args)
{
	if (!is_listed(line, args))
		return;
	resp_put(text, line.data, line.len);
	resp_text(text, "\n");
}

static void
gather_lines(struct resp_out *text, struct view lines, const struct resp_args *args)
{
	struct view line;

	while (client_lines_next(&lines, &line))
		gather_line(text, line, args);
}

static void
gather_own(struct resp_out *text, const struct stream_reply *reply, const struct resp_args *args)
{
	char line[STREAM_LINE_SIZE];

	for (const struct stream_client *client = reply->facts->clients; client; client = client->next)
		if (client->service == reply->facts->client->service && !client->is_killed)
			gather_line(text, view_of(line, resp_describe(reply->facts, client, reply->now, line)), args);
}

void
resp_compose_client_list(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	struct resp_out text;

	if (op_status_is_busy(run->responses->status))
		return; /* request the same page again */
	resp_args_of(c, run, &args);
	resp_out_begin(&text, c->reply->blocks, &memory->gathered);
	if (memory->shard == c->reply->facts->worker)
		gather_own(&text, c->reply, &args);
	else
		gather_lines(&text, run->responses->value, &args);
	resp_flush(&text);
	memory->cursor = run->responses->number;
	memory->shard += memory->cursor == 0;
	memory->finished = text.failed || memory->shard == c->reply->facts->worker_count;
	if (text.failed) {
		outq_clear(c->reply->blocks, &memory->gathered);
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	} else if (memory->finished) {
		resp_verbatim(c, &text);
	}
}
