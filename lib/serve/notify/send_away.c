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
send_away_round(struct serve *serve)
{
	struct sentinel *sentinel = &serve->sentinel;
	const bool is_stopping = atomic_load_explicit(&sentinel->is_stopping, memory_order_relaxed);
	const bool has_detached = serve->notices.is_detached && !sentinel->was_detached;
	/* If nobody has taken over, clients have no better node to go to. */
	const bool begins_to_stop = is_stopping && !sentinel->was_stopping && serve->ring &&
	    ring_executor(&serve->ring->snapshot.table, 0) != serve->ring->self;

	sentinel->was_detached = serve->notices.is_detached;
	sentinel->was_stopping = is_stopping;
	for (uint32_t i = 0; (has_detached || begins_to_stop) && i < serve->facts.index_end; i++)
		if (clients_is_open(serve, i) && (has_detached || !serve->facts.table[i].is_sentinel))
			send_away(serve, i);
}

bool
send_away_begin_turn(struct serve *serve, struct turn *turn)
{
	const struct facts_client *entry = &serve->facts.table[turn->id.index];

	if (entry->is_sentinel && (entry->must_leave ||
	    (serve->notices.is_detached && !MUTATED(&serve->config, DETACHED_SENTINEL_ANSWERS)))) {
		/* A reset may reach a client that still connects. redis-rb then raises, and tries no other node. */
		turn->close = true;
		return false;
	}
	if (entry->must_leave && turn->input.len == 0 && !serve->streams.table[turn->id.index].body)
		turn->finished = turn->has_fin = true;
	return true;
}

void
send_away_end_pass(struct serve *serve, uint32_t connection)
{
	if (serve->facts.table[connection].must_leave)
		offer_turn(serve, connection);
}
