#include "serve/notify/track_notice.h"

#include "proto/ask.h"
#include "serve/state.h"

static uint32_t
queued_len(const struct tracker *tracker)
{
	return tracker->pending.len + tracker->deferred.len;
}

static bool
is_waiting(const struct tracker *tracker)
{
	return queued_len(tracker) > 0 || tracker->lost;
}

/* These two enclose every change of a tracker's queues, to keep the invariants. */
static void
begin_change(struct tracks *tracks, const struct tracker *tracker)
{
	tracks->waiting -= is_waiting(tracker);
	tracks->queued_bytes -= queued_len(tracker);
}

static void
end_change(struct tracks *tracks, const struct tracker *tracker)
{
	tracks->waiting += is_waiting(tracker);
	tracks->queued_bytes += queued_len(tracker);
}

void
track_notice_schedule(struct tracks *tracks, struct tracker *tracker)
{
	if (tracker->scheduled)
		return;
	tracker->scheduled = true;
	tracker->next_scheduled = NULL;
	if (tracks->first_scheduled)
		tracks->last_scheduled->next_scheduled = tracker;
	else
		tracks->first_scheduled = tracker;
	tracks->last_scheduled = tracker;
}

void
track_notice_wake(struct serve *serve, struct burst *burst)
{
	struct tracks *tracks = &serve->tracks;

	for (uint32_t i = 0; i < TRACK_WAKES && tracks->first_scheduled && burst->resumed_count < BURST_MAX; i++) {
		struct tracker *tracker = tracks->first_scheduled;
		uint32_t index = track_index(tracks, tracker);

		tracks->first_scheduled = tracker->next_scheduled;
		if (is_waiting(tracker) || tracker->paused)
			burst->resumed[burst->resumed_count++] =
			    (struct connection){ index, serve->streams.table[index].generation };
		tracker->scheduled = tracker->paused = false;
	}
}

/* --- queues ---------------------------------------------------------------------------- */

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
			if (view_equal(key, request->key))
				return true;
	}
	return false;
}

/* The tracker's own bytes are not in queued_bytes here. */
static bool
is_over_limit(const struct serve *serve, const struct tracker *tracker)
{
	uint32_t len = queued_len(tracker);

	return len > TRACK_QUEUE_MAX ||
	    (len > TRACK_QUEUE_MIN && serve->tracks.queued_bytes + len > serve->streams.blocks->region_size / 4);
}

static void
clear_queues(struct serve *serve, struct tracker *tracker)
{
	outq_clear(serve->streams.blocks, &tracker->pending);
	outq_clear(serve->streams.blocks, &tracker->deferred);
}

/* `tracker` is the receiver, a connection of this worker. */
static void
enqueue(struct serve *serve, struct tracker *tracker, const struct stream_notice *notice)
{
	struct tracks *tracks = &serve->tracks;
	const struct stream *stream = &serve->streams.table[track_index(tracks, tracker)];
	const struct stream_protocol *protocol = stream->service ? serve->config.protocols[stream->service] : NULL;
	struct outq *queue;

	if (!protocol || !protocol->notify || tracker->lost)
		return;
	queue = follows_own_write(stream->ask, notice) ? &tracker->deferred : &tracker->pending;
	begin_change(tracks, tracker);
	if (!protocol->notify(&stream->state, notice, serve->streams.blocks, queue) || is_over_limit(serve, tracker)) {
		clear_queues(serve, tracker);
		tracker->lost = true;
		serve_count(serve, COUNTER_TRACKING_CLOSED);
	}
	end_change(tracks, tracker);
	if (tracker->pending.len > 0 || tracker->lost)
		track_notice_schedule(tracks, tracker);
}

void
track_deliver(struct serve *serve, struct turn *turn, const struct stream *stream)
{
	struct tracks *tracks = &serve->tracks;
	struct tracker *tracker = &tracks->trackers[turn->id.index];

	turn->abort |= tracker->lost;
	if (queued_len(tracker) == 0 || !serve->config.protocols[stream->service]->is_between(&stream->state))
		return;
	begin_change(tracks, tracker);
	if (tracker->pending.len > 0)
		outq_splice(turn->out, &tracker->pending);
	if (tracker->deferred.len > 0 && !stream->ask)
		outq_splice(turn->out, &tracker->deferred);
	end_change(tracks, tracker);
}

void
track_notice_discard(struct serve *serve, struct tracker *tracker)
{
	begin_change(&serve->tracks, tracker);
	clear_queues(serve, tracker);
	tracker->lost = tracker->paused = false;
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

static void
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
static void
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
