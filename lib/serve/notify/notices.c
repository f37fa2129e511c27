#include "serve/notify/notices.h"

#include "serve/state.h"

static uint32_t
index_of(const struct notices *notices, const struct notice_queue *queue)
{
	return (uint32_t)(queue - notices->queues);
}

static uint32_t
queued_len(const struct notice_queue *queue)
{
	return queue->pending.len + queue->deferred.len;
}

static bool
is_waiting(const struct notice_queue *queue)
{
	return queued_len(queue) > 0 || queue->is_lost;
}

uint32_t
notices_subscriber_max(const struct serve *serve)
{
	const uint32_t bytes = serve->config.resp_subscriber_bytes;

	return bytes != 0 ? bytes : NOTICES_SUBSCRIBER_DEFAULT;
}

/* Blocks have heads, and are not all full. */
uint64_t
notices_memory_max(const struct serve *serve, uint64_t other_bytes)
{
	const uint64_t all = serve->streams.blocks->region_size, wanted = notices_subscriber_max(serve);
	const uint64_t own = all / 4 > BLOCK_MAX ? all / 4 : BLOCK_MAX;
	const uint64_t both = (wanted < all / 2 ? wanted : all / 2) / 8 * 9;

	return both > other_bytes + own ? both - other_bytes : own;
}

/* --- turns ------------------------------------------------------------------------------------ */

void
notices_schedule(struct notices *notices, struct notice_queue *queue)
{
	if (queue->is_scheduled)
		return;
	queue->is_scheduled = true;
	queue->next_scheduled = NULL;
	if (notices->first_scheduled)
		notices->last_scheduled->next_scheduled = queue;
	else
		notices->first_scheduled = queue;
	notices->last_scheduled = queue;
}

void
notices_wake(struct serve *serve, struct burst *burst)
{
	struct notices *notices = &serve->notices;

	for (uint32_t i = 0; i < NOTICES_WAKES && notices->first_scheduled; i++) {
		struct notice_queue *queue = notices->first_scheduled;
		const uint32_t index = index_of(notices, queue);
		const struct connection id = { index, serve->streams.table[index].generation };

		if (burst->resumed_count >= BURST_MAX || burst->reset_count == BURST_MAX)
			return;
		notices->first_scheduled = queue->next_scheduled;
		if (queue->is_lost)
			burst->resets[burst->reset_count++] = id;
		else if (is_waiting(queue) || queue->is_paused)
			burst->resumed[burst->resumed_count++] = id;
		queue->is_scheduled = queue->is_paused = false;
	}
}

/* --- queues ----------------------------------------------------------------------------------- */

static void
set_slow(struct notices *notices, struct notice_queue *queue, bool is_slow)
{
	queue->is_slow = is_slow;
	if (is_slow) {
		queue->slower = notices->newest_slow;
		queue->faster = NULL;
	}
	*(queue->slower ? &queue->slower->faster : &notices->slowest) = is_slow ? queue : queue->faster;
	*(queue->faster ? &queue->faster->slower : &notices->newest_slow) = is_slow ? queue : queue->slower;
}

void
notices_begin(struct notices *notices, const struct notice_queue *queue)
{
	notices->waiting -= is_waiting(queue);
	notices->held -= queue->pending.held + queue->deferred.held;
}

/* Restores the invariants after notices_begin() and a change. */
static void
end_change(struct notices *notices, struct notice_queue *queue)
{
	notices->waiting += is_waiting(queue);
	notices->held += queue->pending.held + queue->deferred.held;
	if (queue->is_slow != (queued_len(queue) > NOTICES_FEW + queue->crate_bytes))
		set_slow(notices, queue, !queue->is_slow);
}

static void
clear(struct serve *serve, struct notice_queue *queue, bool is_lost)
{
	notices_begin(&serve->notices, queue);
	outq_clear(serve->streams.blocks, &queue->pending);
	outq_clear(serve->streams.blocks, &queue->deferred);
	queue->is_lost = is_lost;
	end_change(&serve->notices, queue);
}

void
notices_lose(struct serve *serve, struct notice_queue *queue, enum counter reason)
{
	if (queue->is_lost)
		return;
	clear(serve, queue, true);
	notices_schedule(&serve->notices, queue);
	serve_count(serve, reason);
}

/* The same for a client that reads too slowly. */
static ON_WORKER void
lose_slow(struct serve *serve, struct notice_queue *queue, enum counter reason, enum refusal_remedy remedy)
{
	const bool tracks = reason == COUNTER_TRACKING_CLOSED;

	if (!queue->is_lost)
		refusal_note(&serve->facts.facts.refusals, tracks ? "the tracking" : "the subscriptions",
		    &serve->facts.table[index_of(&serve->notices, queue)].client.peer,
		    tracks ? "too many unread invalidations; the connection is closed" :
		    "too many unread messages; the connection is closed", remedy);
	notices_lose(serve, queue, reason);
}

void
notices_lose_subscriber(struct serve *serve, struct notice_queue *queue)
{
	lose_slow(serve, queue, COUNTER_PUBSUB_CLOSED_SLOW, REMEDY_SUBSCRIBER_MEMORY);
}

bool
notices_lose_slowest(struct serve *serve)
{
	struct notice_queue *queue = serve->notices.slowest;
	bool listens;

	if (!queue)
		return false;
	listens = subscriber_listens(&serve->pubsub.subscribers[index_of(&serve->notices, queue)]);
	lose_slow(serve, queue, listens ? COUNTER_PUBSUB_CLOSED_SLOW : COUNTER_TRACKING_CLOSED,
	    listens ? REMEDY_SUBSCRIBER_MEMORY : REMEDY_TCP_MEMORY);
	return true;
}

void
notices_end(struct serve *serve, struct notice_queue *queue, enum counter reason, bool has_failed)
{
	struct notices *notices = &serve->notices;

	end_change(notices, queue);
	if (queued_len(queue) > queue->crate_bytes + notices_subscriber_max(serve))
		lose_slow(serve, queue, reason, REMEDY_SUBSCRIBER_MEMORY);
	else if (has_failed)
		lose_slow(serve, queue, reason, REMEDY_TCP_MEMORY);
	else if (queue->pending.len > 0)
		notices_schedule(notices, queue);
	while (notices->held > notices_memory_max(serve, serve->messages.shared_bytes) && notices_lose_slowest(serve))
		;
}

void
notices_deliver(struct serve *serve, struct turn *turn, const struct stream *stream)
{
	struct notice_queue *queue = &serve->notices.queues[turn->id.index];
	struct facts_client *entry = &serve->facts.table[turn->id.index];
	const uint32_t len = queued_len(queue);

	turn->abort |= queue->is_lost;
	if (len == 0 || !serve->config.protocols[stream->service]->is_between(&stream->state))
		return;
	notices_begin(&serve->notices, queue);
	outq_splice(turn->out, &queue->pending);
	if (!stream->ask)
		outq_splice(turn->out, &queue->deferred);
	end_change(&serve->notices, queue);
	entry->client.bytes_out += len - queued_len(queue);
	entry->unsampled += len - queued_len(queue);
	if (entry->unsampled >= SAMPLE_LARGE)
		sample_connection(serve, serve->streams.now_ns, turn->id.index);
}

void
notices_discard(struct serve *serve, uint32_t connection)
{
	struct notice_queue *queue = &serve->notices.queues[connection];

	clear(serve, queue, false);
	queue->is_paused = false;
	queue->barrier = 0;
}
