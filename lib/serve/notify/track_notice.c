#include "serve/notify/track_notice.h"

#include "proto/ask.h"
#include "serve/state.h"

/* Whether the notice may be the result of a write among the requests that the connection waits for. */
static bool
follows_own_write(const struct ask *ask, const struct stream_notice *notice)
{
	for (uint32_t i = 0; ask && i < ask->count; i++) {
		const struct request *request = &ask->requests[i];
		struct view key;

		if (request->op == OP_FLUSH || request->op == OP_COMMAND)
			return true;
		for (uint32_t at = 0; op_is_write(request->op) && stream_notice_next_key(notice, &at, &key);)
			if (view_equal(key, key_name(request->key)))
				return true;
	}
	return false;
}

/* `tracker` is the receiver, a connection of this worker. */
static ON_WORKER void
enqueue(struct serve *serve, struct tracker *tracker, const struct stream_notice *notice)
{
	const uint32_t index = track_index(&serve->tracks, tracker);
	const struct stream *stream = &serve->streams.table[index];
	const struct stream_protocol *protocol = stream->service ? serve->config.protocols[stream->service] : NULL;
	struct notice_queue *queue = &serve->notices.queues[index];
	bool is_queued;

	if (!protocol || !protocol->notify || queue->is_lost)
		return;
	notices_begin(&serve->notices, queue);
	is_queued = protocol->notify(&stream->state, notice, serve->streams.blocks,
	    follows_own_write(stream->ask, notice) ? &queue->deferred : &queue->pending);
	notices_end(serve, queue, COUNTER_TRACKING_CLOSED, !is_queued && notice->kind != NOTICE_LOST);
	if (!is_queued) /* NOTICE_LOST fails without any limit */
		notices_lose(serve, queue, COUNTER_TRACKING_CLOSED);
}

/* --- REDIRECT -------------------------------------------------------------------------- */

void
track_notice_send(struct serve *serve, struct tracker *tracker, struct stream_notice notice)
{
	struct tracks *tracks = &serve->tracks;
	const struct stream_facts *facts = &serve->facts.facts;
	uint64_t to = tracker->tracking.redirect;

	notice.redirected = to != 0;
	if (to == 0) {
		enqueue(serve, tracker, &notice);
	} else if (!stream_client_lives(facts, to)) {
		tracker->tracking.mode |= TRACKING_BROKEN;
		enqueue(serve, tracker, &(struct stream_notice){ .kind = NOTICE_BROKEN, .redirect = to });
	} else if (stream_client_worker(facts, to) == serve->config.worker) {
		enqueue(serve, &tracks->trackers[stream_client_index(facts, to)], &notice);
	} else {
		uint64_t *receivers = tracks->relays->receivers[stream_client_worker(facts, to)];

		__atomic_store_n(&receivers[stream_client_index(facts, to)], to, __ATOMIC_RELAXED);
		event_ring_put(tracks->relays->events[serve->config.worker], to, notice.kind, notice.key);
	}
}

static ON_WORKER void
receive_notice(struct serve *serve, const struct event_entry *entry)
{
	const struct stream_facts *facts = &serve->facts.facts;
	uint64_t to = entry->about;

	if (to == RELAY_NODES || stream_client_worker(facts, to) != serve->config.worker ||
	    !stream_client_lives(facts, to))
		return;
	enqueue(serve, &serve->tracks.trackers[stream_client_index(facts, to)],
	    &(struct stream_notice){ .kind = entry->by, .redirected = true, .key = event_name(entry) });
}

/* Notices were overwritten before this worker read them. They can only have been for connections in `receivers`. */
static ON_WORKER void
close_receivers(struct serve *serve)
{
	const uint64_t *receivers = serve->tracks.relays->receivers[serve->config.worker];
	const struct stream_facts *facts = &serve->facts.facts;

	for (uint32_t i = 0; i < serve->facts.index_end; i++)
		if (stream_client_lives(facts, __atomic_load_n(&receivers[i], __ATOMIC_RELAXED)))
			enqueue(serve, &serve->tracks.trackers[i],
			    &(struct stream_notice){ .kind = NOTICE_LOST, .redirected = true });
}

void
track_notice_receive(struct serve *serve)
{
	struct tracks *tracks = &serve->tracks;
	struct event_entry entry;

	for (uint32_t i = 0; i < serve->config.worker_count; i++) {
		enum event_found found = EVENT_NONE;

		for (uint32_t left = TRACK_EVENTS_MAX; i != serve->config.worker && left > 0; left--) {
			found = event_ring_next(tracks->relays->events[i], &tracks->relayed[i], &entry);
			if (found == EVENT_NONE)
				break;
			if (found == EVENT_ENTRY)
				receive_notice(serve, &entry);
			else
				close_receivers(serve);
		}
		tracks->behind |= found != EVENT_NONE;
	}
}
