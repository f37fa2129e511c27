#include "serve/notify/detached.h"

#include "base/mutation.h"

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
detached_round(struct serve *serve)
{
	const bool was_detached = serve->notices.is_detached;

	serve->notices.is_detached = is_detached(serve);
	for (uint32_t i = 0; serve->notices.is_detached && !was_detached && i < serve->facts.index_end; i++)
		close_if_waiting(serve, i);
}

/* The condition may have changed since the round began. */
void
detached_check(struct serve *serve, uint32_t connection)
{
	if (is_detached(serve))
		close_if_waiting(serve, connection);
}
