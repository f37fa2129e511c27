#include "serve/notify/notify.h"

#include <stdlib.h>

#include "proto/resp/insight/monitor.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/sentinel/events.h"
#include "serve/access.h"
#include "serve/insight/clients.h"
#include "serve/notify/blocked.h"
#include "serve/notify/detached.h"
#include "serve/notify/send_away.h"

bool
notify_init(struct serve *serve, const struct serve_config *config, uint64_t seed)
{
	if (!track_init(&serve->tracks, config))
		return false;
	if (!config->relays)
		return true;
	serve->pubsub = (struct pubsub){ .broker = config->relays->broker, .counters = config->counters, .seed = seed,
		.worker = config->worker };
	for (uint32_t origin = 0; origin < ORIGINS; origin++)
		serve->pubsub.broker->rings[origin]->crates.limit = notices_subscriber_max(serve);
	serve->facts.facts.pubsub = &serve->pubsub;
	serve->facts.facts.token_seed = seed ^ config->start_wall_ms;
	serve->pubsub.subscribers = calloc(config->connections_max + 1, sizeof(struct subscriber));
	serve->notices.queues = calloc(config->connections_max + 1, sizeof(struct notice_queue));
	serve->messages.text = malloc(RESP_MESSAGE_SIZE);
	serve->facts.facts.waiters = &serve->waiters;
	return serve->pubsub.subscribers && serve->notices.queues && serve->messages.text &&
	    waiters_init(&serve->waiters, &serve->pubsub, config->connections_max, &serve->notifies);
}

void
notify_deinit(struct serve *serve)
{
	messages_sweep(serve, true);
	holds_deinit(&serve->holds);
	keyspace_deinit(serve);
	waiters_deinit(&serve->waiters);
	free(serve->messages.text);
	free(serve->notices.queues);
	free(serve->pubsub.subscribers);
	track_deinit(&serve->tracks);
}

static bool
is_in_use(const struct serve *serve)
{
	const struct tracks *tracks = &serve->tracks;

	return tracks->count > 0 || tracks->watching || tracks->behind || serve->notices.waiting > 0 ||
	    serve->notices.first_scheduled || serve->pubsub.bytes > 0 || serve->messages.first_shared ||
	    serve->holds.first || serve->keyspace.flags != 0 || serve->notices.is_detached || serve->asks.held.first ||
	    serve->monitors.first || serve->facts.held_under != PAUSE_NONE || serve->facts.retry_ns != 0;
}

void
notify_begin_burst(struct serve *serve, struct burst *burst)
{
	if (!serve->pubsub.broker)
		return;
	if (serve->config.acl)
		access_round(serve);
	detached_round(serve);
	if (serve->config.sentinel_name) {
		sentinel_round(serve, &burst->now);
		send_away_round(serve, &burst->now);
	}
	keyspace_begin_burst(serve);
	track_round(serve, &burst->now);
	messages_sweep(serve, false);
	holds_sweep(serve, &burst->now);
	messages_read(serve, &burst->now);
	blocked_round(serve, &burst->now);
	clients_round(serve, &burst->now);
	if (serve->monitors.first)
		monitor_round(serve);
	notices_wake(serve, burst);
	serve->notifies = is_in_use(serve);
}

static bool
listens(const struct serve *serve, const struct turn *turn)
{
	const struct facts_client *entry = &serve->facts.table[turn->id.index];

	if (entry->is_sentinel)
		return sentinel_listens(entry->client.state);
	return subscriber_listens(&serve->pubsub.subscribers[turn->id.index]) || entry->is_monitor;
}

bool
notify_begin_turn(struct serve *serve, struct turn *turn, const struct stream *stream)
{
	if (serve->config.sentinel_name && !send_away_begin_turn(serve, turn))
		return false;
	notices_deliver(serve, turn, stream);
	turn->listens = listens(serve, turn);
	if (turn->abort)
		return false;
	if (stream->ask || serve->facts.table[turn->id.index].is_sentinel)
		return true;
	if (!blocked_may_go_on(serve, turn))
		return false;
	if (turn->listens && turn->input.len > 0 && !stream->body && !messages_have_passed(serve, turn->id.index)) {
		turn->again = true;
		return false;
	}
	if (!track_must_wait(serve, turn->id.index))
		return true;
	turn->pause = serve->notices.queues[turn->id.index].is_paused = true;
	return false;
}

void
notify_end_pass(struct serve *serve, struct turn *turn, const struct stream *stream)
{
	serve->notifies = true; /* the next round computes the exact value */
	if (stream->service == SERVICE_RESP)
		monitor_set(serve, turn->id.index, resp_is_monitor(&stream->state) && !turn->close);
	notices_deliver(serve, turn, stream);
	if (turn->close) /* the client may keep its socket open, and must not count as a receiver meanwhile */
		pubsub_unsubscribe_all(&serve->pubsub, turn->blocks, turn->id.index);
	turn->listens = listens(serve, turn);
	if (!stream->ask)
		blocked_may_go_on(serve, turn);
	blocked_schedule(serve);
	if (serve->config.ring)
		detached_check(serve, turn->id.index);
	if (!stream->ask)
		send_away_end_pass(serve, turn);
}

/* This worker's subscribers get their turns in the next round already, for what it has published in this one. */
static ON_WORKER void
read_own_messages(struct serve *serve, struct burst *burst)
{
	const uint32_t own = 1u << serve->config.worker;

	if (!(serve->pubsub.wake & own))
		return;
	serve->pubsub.wake &= ~own;
	serve->messages.is_behind |= serve->notices.first_scheduled != NULL;
	if (serve->messages.is_behind) /* this round has done its share */
		return;
	messages_read(serve, &burst->now);
	blocked_schedule(serve);
	notices_wake(serve, burst);
}

void
notify_end_burst(struct serve *serve, struct burst *burst)
{
	keyspace_end_burst(serve, &burst->now);
	read_own_messages(serve, burst);
	blocked_release(serve, burst);
}

bool
notify_tick(struct serve *serve, const struct now *now)
{
	return keyspace_tick(serve, now) || serve->notices.first_scheduled || serve->tracks.behind ||
	    serve->messages.is_behind || serve->monitors.is_behind;
}

void
notify_close(struct serve *serve, uint32_t connection)
{
	pubsub_unsubscribe_all(&serve->pubsub, serve->streams.blocks, connection);
	monitor_set(serve, connection, false);
	notices_discard(serve, connection);
	waiter_leave(&serve->waiters, serve->streams.blocks, &serve->waiters.table[connection]);
	blocked_schedule(serve);
	track_close(serve, connection);
	send_away_close(serve, connection);
}

void
notify_count_subscribers(struct serve *serve, const struct request *request, struct response *response)
{
	const struct channel_name name =
	    pubsub_name(&serve->pubsub, request->client_flags == 1 ? CHANNEL_SHARDED : CHANNEL_PLAIN, request->value);

	respond(response, OP_STATUS_OK);
	response->number = serve->pubsub.broker ? broker_subscribers(serve->pubsub.broker, &name) : 0;
}
