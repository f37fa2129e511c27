#include "serve/notify/detached.h"

#include "base/mutation.h"
#include "serve/insight/clients.h"

static bool
is_detached(const struct serve *serve)
{
	return stream_is_detached(serve_condition(serve), serve->ring ? &serve->ring->snapshot : NULL) &&
	    !MUTATED(&serve->config, DETACHED_NODE_KEEPS_WAITERS);
}

static ON_WORKER void
close_if_waiting(struct serve *serve, uint32_t connection)
{
	struct notice_queue *queue = &serve->notices.queues[connection];
	const struct waiter *waiter = &serve->waiters.table[connection];

	if (waiter->state == WAITER_TRYING && waiter->next_try != TRY_LOOK)
		return;
	if (subscriber_listens(&serve->pubsub.subscribers[connection]))
		notices_lose(serve, queue, COUNTER_PUBSUB_CLOSED_GAP);
	else if (waiter_rests(waiter) || waiter->state == WAITER_TRYING)
		notices_lose(serve, queue, COUNTER_BLOCKED_CLOSED);
	else if (serve->tracks.trackers[connection].at && !serve->streams.table[connection].ask)
		notices_lose(serve, queue, COUNTER_TRACKING_CLOSED);
}

void
detached_send_away(struct serve *serve, uint32_t connection)
{
	struct facts_client *entry = &serve->facts.table[connection];

	if (serve->config.sentinel_name && entry->client.service == SERVICE_RESP)
		entry->must_leave = serve->notifies = true;
}

static ON_WORKER void
close_for_sentinel(struct serve *serve, uint32_t connection)
{
	struct notice_queue *queue = &serve->notices.queues[connection];

	if (!serve->config.sentinel_name || !clients_is_open(serve, connection) || queue->is_lost)
		return;
	detached_send_away(serve, connection);
	queue->is_paused = true; /* an idle connection needs a turn to be closed in */
	notices_schedule(&serve->notices, queue);
}

void
detached_round(struct serve *serve)
{
	const bool was_detached = serve->notices.is_detached;

	serve->notices.is_detached = is_detached(serve);
	for (uint32_t i = 0; serve->notices.is_detached && !was_detached && i < serve->facts.index_end; i++) {
		close_if_waiting(serve, i);
		close_for_sentinel(serve, i);
	}
}

/* The condition may have changed since the round began. */
void
detached_check(struct serve *serve, struct turn *turn)
{
	struct facts_client *entry = &serve->facts.table[turn->id.index];

	if (!is_detached(serve)) {
		entry->must_leave = false;
		return;
	}
	close_if_waiting(serve, turn->id.index);
	if (entry->is_sentinel) {
		turn->abort = true;
	} else if (entry->must_leave && !serve->streams.table[turn->id.index].ask && !turn->close) {
		turn->close = true;
		turn->again = false;
		facts_hang_up(serve, turn->id.index);
		serve_count(serve, COUNTER_SENTINEL_CLOSED);
	}
}
