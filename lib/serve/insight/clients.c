#include "serve/insight/clients.h"

#include <stdio.h>

#include "insight/client_line.h"
#include "serve/notify/blocked.h"

enum { LOOKS_PER_PAGE = 256 }; /* connections; a line takes about a microsecond */
enum { RETRY_MS = 2 };         /* other workers do not report that they have given a long text back */

bool
clients_is_open(const struct serve *serve, uint32_t connection)
{
	return serve->streams.table[connection].service != 0 && !serve->facts.table[connection].client.is_killed;
}

/* Returns the line without its end; empty if the connection is not for this action. */
static struct view
describe(struct serve *serve, const struct now *now, uint32_t connection, enum clients_action action, char *line)
{
	const struct stream_client *client = &serve->facts.table[connection].client;
	const struct stream_protocol *protocol = serve->config.protocols[client->service];
	struct traffic rate;
	uint32_t len;

	if (!clients_is_open(serve, connection) || !protocol->describe ||
	    (action == CLIENTS_LIST_REDIS && client->service != SERVICE_RESP))
		return view_of(line, 0);
	len = protocol->describe(&serve->facts.facts, client, now, line);
	if (action != CLIENTS_LIST_REDIS) {
		rate = hot_client_rate(&serve->insight->hot[serve->config.worker], now->mono_ns, client->id);
		len += (uint32_t)snprintf(line + len, STREAM_LINE_SIZE - len, " protocol=%s requests=%llu bytes=%llu",
		    protocol->name, (unsigned long long)rate.requests, (unsigned long long)rate.bytes);
	}
	CHECK(len < STREAM_LINE_SIZE);
	return view_of(line, len);
}

void
clients_kill(struct serve *serve, uint32_t connection)
{
	notices_lose(serve, &serve->notices.queues[connection], COUNTER_CLIENTS_KILLED);
	facts_hang_up(serve, connection);
	serve->facts.table[connection].client.is_killed = serve->notifies = true;
}

static ON_WORKER void
take_page(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const uint64_t end = serve->facts.index_end, page_end = request->handle + LOOKS_PER_PAGE;
	char *page = (char *)serve->scratch + serve->scratch_used;
	uint64_t index = request->handle;
	uint32_t len = 0;

	for (; index < end && index < page_end && len + STREAM_LINE_SIZE <= KEYS_WIDE_MAX; index++) {
		const struct view line = describe(serve, now, (uint32_t)index, request->client_flags, page + len);

		if (line.len == 0 || !client_filter_matches(request->value, line))
			continue;
		if (request->client_flags == CLIENTS_KILL)
			clients_kill(serve, (uint32_t)index);
		len += line.len;
		page[len++] = '\n';
		response->total_len++;
	}
	response->value = view_of(page, len);
	response->number = index < end ? index : 0;
	serve->scratch_used += len;
}

static ON_WORKER bool
unblock(struct serve *serve, const struct now *now, uint64_t id, bool fails)
{
	const uint32_t connection = serve->facts.index_end > 0 ? stream_client_index(&serve->facts.facts, id) : 0;

	if (connection >= serve->facts.index_end || !clients_is_open(serve, connection) ||
	    serve->facts.table[connection].client.id != id ||
	    !waiter_unblock(&serve->waiters, &serve->waiters.table[connection], now, fails))
		return false;
	blocked_schedule(serve);
	return true;
}

void
clients_execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	respond(response, OP_STATUS_OK);
	response->client_flags = serve->config.worker_count;
	if (request->client_flags > CLIENTS_UNBLOCK || request->value.len > CLIENT_FILTER_SIZE)
		respond(response, OP_STATUS_BAD_REQUEST);
	else if (!serve->config.relays && request->client_flags >= CLIENTS_KILL)
		return; /* nothing can wake or end a connection */
	else if (request->client_flags == CLIENTS_UNBLOCK)
		response->total_len = unblock(serve, now, request->version, request->length == 1);
	else if (SCRATCH_SIZE - serve->scratch_used < KEYS_WIDE_MAX)
		respond(response, OP_STATUS_BUSY_REPLY_SPACE);
	else
		take_page(serve, now, request, response);
}

/* --- held connections ------------------------------------------------------------------------- */

void
clients_note_paused(struct serve *serve, uint32_t connection, bool is_paused)
{
	struct facts_client *entry = &serve->facts.table[connection];

	if (entry->is_paused != is_paused)
		serve->insight->paused += is_paused ? 1 : UINT32_MAX;
	entry->is_paused = is_paused;
}

void
clients_hold(struct serve *serve, struct turn *turn, bool lacks_memory)
{
	CHECK(serve->config.relays);
	if (lacks_memory && serve->facts.retry_ns == 0)
		serve->facts.retry_ns = serve->streams.now_ns + RETRY_MS * NS_PER_MS;
	serve->facts.table[turn->id.index].is_held = serve->notifies = true;
	if (serve->facts.facts.meter.pause > serve->facts.held_under)
		serve->facts.held_under = serve->facts.facts.meter.pause;
	clients_note_paused(serve, turn->id.index, !lacks_memory);
	turn->pause = true;
	turn->again = false;
}

void
clients_round(struct serve *serve, const struct now *now)
{
	struct facts *facts = &serve->facts;

	if ((facts->retry_ns == 0 || now->mono_ns < facts->retry_ns) &&
	    (facts->held_under == PAUSE_NONE || insight_pause(serve->insight, now->mono_ns) >= facts->held_under))
		return;
	facts->retry_ns = 0;
	facts->held_under = PAUSE_NONE;
	for (uint32_t i = 0; i < facts->index_end; i++) {
		if (!facts->table[i].is_held || !clients_is_open(serve, i))
			continue;
		facts->table[i].is_held = false;
		clients_note_paused(serve, i, false);
		serve->notices.queues[i].is_paused = true;
		notices_schedule(&serve->notices, &serve->notices.queues[i]);
	}
}
