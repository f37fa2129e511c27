#include "serve/notify/send_away.h"

#include "base/mutation.h"
#include "serve/insight/clients.h"

/* An idle connection needs a turn to end in. */
static void
offer_turn(struct serve *serve, uint32_t connection)
{
	struct notice_queue *queue = &serve->notices.queues[connection];

	queue->is_paused = serve->notifies = true;
	notices_schedule(&serve->notices, queue);
}

void
send_away(struct serve *serve, uint32_t connection)
{
	struct facts_client *entry = &serve->facts.table[connection];

	if (!serve->config.sentinel_name || entry->client.service != SERVICE_RESP || entry->must_leave)
		return;
	entry->must_leave = true;
	serve_count(serve, COUNTER_SENTINEL_CLOSED);
	offer_turn(serve, connection);
}

void
send_away_round(struct serve *serve, const struct now *now)
{
	struct sentinel *sentinel = &serve->sentinel;
	const bool is_stopping = atomic_load_explicit(&sentinel->is_stopping, memory_order_relaxed);
	const bool has_detached = serve->notices.is_detached && !sentinel->was_detached;
	/* If nobody has taken over, clients have no better node to go to. */
	const bool begins_to_stop = is_stopping && !sentinel->was_stopping && serve->ring &&
	    ring_executor(&serve->ring->snapshot.table, 0) != serve->ring->self;
	const bool has_changed_role = sentinel->send_away_ns != 0 && now->mono_ns >= sentinel->send_away_ns;
	const bool ends_all = has_detached || begins_to_stop || has_changed_role;

	if (has_changed_role)
		sentinel->send_away_ns = 0;
	sentinel->was_detached = serve->notices.is_detached;
	sentinel->was_stopping = is_stopping;
	for (uint32_t i = 0; ends_all && i < serve->facts.index_end; i++)
		if (clients_is_open(serve, i) && (has_detached || !serve->facts.table[i].is_sentinel))
			send_away(serve, i);
}

/* An idle client keeps its socket open until its next command, and must not count as a client meanwhile. */
static ON_WORKER void
depart(struct serve *serve, const struct turn *turn)
{
	struct facts_client *entry = &serve->facts.table[turn->id.index];

	if (entry->has_departed)
		return;
	entry->has_departed = entry->client.is_killed = true;
	serve->insight->departed++;
	pubsub_unsubscribe_all(&serve->pubsub, turn->blocks, turn->id.index);
	facts_hang_up(serve, turn->id.index);
}

bool
send_away_begin_turn(struct serve *serve, struct turn *turn)
{
	const struct facts_client *entry = &serve->facts.table[turn->id.index];
	const struct stream *stream = &serve->streams.table[turn->id.index];

	if (entry->is_sentinel && (entry->must_leave ||
	    (serve->notices.is_detached && !MUTATED(&serve->config, DETACHED_SENTINEL_ANSWERS)))) {
		/* A reset may reach a client that still connects. redis-rb then raises, and tries no other node. */
		turn->close = true;
		return false;
	}
	if (!entry->must_leave || turn->input.len > 0 || stream->body)
		return true;
	turn->finished = turn->has_fin = true;
	if (!stream->ask)
		depart(serve, turn);
	return true;
}

void
send_away_end_pass(struct serve *serve, const struct turn *turn)
{
	if (!serve->facts.table[turn->id.index].must_leave)
		return;
	if (turn->close)
		depart(serve, turn);
	else
		offer_turn(serve, turn->id.index);
}

void
send_away_close(struct serve *serve, uint32_t connection)
{
	if (serve->facts.table[connection].has_departed)
		serve->insight->departed--;
}
