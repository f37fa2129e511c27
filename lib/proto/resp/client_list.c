/*
 * client_list.c - CLIENT INFO and CLIENT LIST.
 *
 * Only a connection's own worker may read its state, so CLIENT LIST asks the other workers for their lines.
 */
#include <stdio.h>

#include "proto/resp/pubsub.h"
#include "proto/tracking.h"

/* --- one connection ----------------------------------------------------------------- */

enum { ADDRESS_SIZE = RESP_HOST_SIZE + 8 };

static const char *
address_of(const uint8_t ip[16], uint16_t port, char text[ADDRESS_SIZE])
{
	char host[RESP_HOST_SIZE];

	resp_host(ip, host);
	snprintf(text, ADDRESS_SIZE, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
	return text;
}

enum { FLAGS_SIZE = 8 };

/* Uses the same letters as Redis. */
static const char *
client_flags(const struct resp_state *state, const struct tracking *tracking, char flags[FLAGS_SIZE])
{
	char *at = flags;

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

static uint32_t
queued_bytes(const struct resp_memory *memory)
{
	uint32_t bytes = 0;

	for (uint32_t i = memory->queue_at; i < memory->queue_pieces; i++)
		bytes += memory->queue[i].size;
	return bytes;
}

/*
 * qbuf-free, argv-mem and oll are always 0: input memory is not reserved in advance, arguments are not copied, and all
 * replies are in one queue.
 */
void
resp_describe(const struct stream_facts *facts, const struct stream_client *client, const struct now *now,
    char line[STREAM_LINE_SIZE])
{
	static const struct resp_memory nothing;
	static const struct subscriber nobody;
	const struct subscriber *subscriber = client->subscriber ? client->subscriber : &nobody;
	const struct resp_state *state = (const struct resp_state *)client->state->bytes;
	const struct resp_memory *memory = state->memory ? state->memory : &nothing;
	const struct tracking *tracking = state->shown & RESP_SHOWN_TRACKS ? client->tracking : NULL;
	char flags[FLAGS_SIZE], peer[ADDRESS_SIZE], own[ADDRESS_SIZE];
	uint32_t queued = queued_bytes(memory);

	snprintf(line, STREAM_LINE_SIZE,
	    "id=%llu addr=%s laddr=%s name=%s age=%llu idle=%llu flags=%s db=%u sub=%u psub=%u ssub=%u multi=%lld "
	    "qbuf=%u qbuf-free=0 argv-mem=0 multi-mem=%u obl=%u oll=0 omem=%u tot-mem=%u "
	    "user=default redir=%lld resp=%d lib-name=%s lib-ver=%s\n",
	    (unsigned long long)client->id, address_of(client->peer.ip, client->peer.port, peer),
	    address_of(client->ip, client->peer.local_port, own), memory->name,
	    (unsigned long long)((now->mono_ns - client->opened_ns) / NS_PER_SEC),
	    (unsigned long long)(now->mono_ns > client->heard_ns ? (now->mono_ns - client->heard_ns) / NS_PER_SEC : 0),
	    client_flags(state, tracking, flags), database_number(&facts->databases, state->database),
	    subscriber->counts[CHANNEL_PLAIN], subscriber->counts[CHANNEL_PATTERN], subscriber->counts[CHANNEL_SHARDED],
	    state->mode & RESP_MODE_MULTI ? (long long)memory->queue_count : -1LL, client->input_len, queued,
	    client->output_len, client->output_len, client->input_len + queued + client->output_len,
	    tracking ? (long long)tracking->redirect : -1LL, state->shown & RESP_SHOWN_3 ? 3 : 2, memory->lib_name,
	    memory->lib_version);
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
	resp_verbatim(c, &text);
}

/* --- all connections ---------------------------------------------------------------- */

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
		resp_refuse(p, code);
		p->pass->requests[p->pass->count - 1].length = 3; /* the argument that the reply may name */
	} else if (!resp_goes_on(p)) {
		resp_go_on(p);
	} else if (!resp_is_over(p)) {
		request = resp_request(p, memory->shard == p->pass->facts->worker ? OP_NONE : OP_CLIENTS);
		request->slot = (uint16_t)memory->shard;
		request->handle = memory->cursor;
		p->stop = true;
	}
}

/* Names have no blanks, so " flags=P" can only be that field. */
static bool
is_listed(struct view line, const struct resp_args *args)
{
	struct view id = view_of(line.data + 3, (uint32_t)strspn((const char *)line.data + 3, "0123456789"));

	if (args->count == 2)
		return true;
	if (resp_is(args->at[2], "type"))
		return resp_is(args->at[3], memmem(line.data, line.len, " flags=P", 8) ? "pubsub" : "normal");
	for (uint32_t i = 3; i < args->held; i++)
		if (view_equal(args->at[i], id))
			return true;
	return false;
}

static void
gather_lines(struct resp_out *text, struct view lines, const struct resp_args *args)
{
	const uint8_t *end;

	while (lines.len > 0 && (end = memchr(lines.data, '\n', lines.len)) != NULL) {
		struct view line = view_of(lines.data, (uint32_t)(end + 1 - lines.data));

		if (is_listed(line, args))
			resp_put(text, line.data, line.len);
		lines = view_of(end + 1, lines.len - line.len);
	}
}

static void
gather_own(struct resp_out *text, const struct stream_reply *reply, const struct resp_args *args)
{
	char line[STREAM_LINE_SIZE];

	for (const struct stream_client *client = reply->facts->clients; client; client = client->next) {
		if (client->service != reply->facts->client->service)
			continue;
		resp_describe(reply->facts, client, reply->now, line);
		gather_lines(text, view_text(line), args);
	}
}

void
resp_compose_client_list(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_args args;
	struct resp_out text;

	if (run->responses->status == OP_STATUS_BUSY)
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
