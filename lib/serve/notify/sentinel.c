#include "serve/notify/sentinel.h"

#include "base/mutation.h"
#include "proto/resp/sentinel/events.h"
#include "serve/insight/clients.h"
#include "serve/state.h"

static ON_WORKER void
tell_subscribers(struct serve *serve, bool tls, const struct sentinel_events *events)
{
	for (uint32_t i = 0; events->count > 0 && i < serve->facts.index_end; i++) {
		const struct facts_client *entry = &serve->facts.table[i];
		struct notice_queue *queue = &serve->notices.queues[i];
		bool is_queued;

		if (!clients_is_open(serve, i) || !entry->is_sentinel || entry->tls != tls || queue->is_lost ||
		    !sentinel_listens(entry->client.state))
			continue;
		notices_begin(&serve->notices, queue);
		is_queued = sentinel_tell(entry->client.state, events, serve->streams.blocks, &queue->pending);
		notices_end(serve, queue, COUNTER_PUBSUB_CLOSED_SLOW, !is_queued);
	}
}

void
sentinel_round(struct serve *serve, const struct now *now)
{
	struct sentinel *sentinel = &serve->sentinel;
	struct sentinel_events events;
	struct sentinel_view view;

	sentinel->condition = serve_condition(serve);
	if (!serve->ring || serve->ring->serial == sentinel->serial)
		return;
	facts_refresh(serve, now);
	for (uint32_t tls = 0; tls < 2; tls++) {
		sentinel_view_of(&serve->facts.facts, tls, &view);
		if (sentinel->serial != 0 && !(view.master.is_self && MUTATED(&serve->config, SWITCH_UNTOLD))) {
			sentinel_find_events(serve->config.sentinel_name, &sentinel->views[tls], &view, &events);
			tell_subscribers(serve, tls, &events);
		}
		sentinel->views[tls] = view;
	}
	sentinel->serial = serve->ring->serial;
}
