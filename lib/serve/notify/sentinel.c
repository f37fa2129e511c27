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

static ON_WORKER void
announce_held(struct serve *serve)
{
	struct sentinel *sentinel = &serve->sentinel;
	struct sentinel_events events;

	for (uint32_t tls = 0; sentinel->announce_ns != 0 && tls < 2; tls++) {
		if (sentinel->views[tls].master.is_self && MUTATED(&serve->config, SWITCH_UNTOLD))
			continue;
		sentinel_find_events(serve->config.sentinel_name, &sentinel->former[tls], &sentinel->views[tls],
		    &events);
		tell_subscribers(serve, tls, &events);
	}
	sentinel->announce_ns = 0;
}

static bool
has_events(const struct serve *serve, const struct sentinel_view views[2])
{
	struct sentinel_events events = { .count = 0 };

	for (uint32_t tls = 0; events.count == 0 && tls < 2; tls++)
		sentinel_find_events(serve->config.sentinel_name, &serve->sentinel.views[tls], &views[tls], &events);
	return events.count > 0;
}

/* Events that are held go out before those of a later table. */
static ON_WORKER void
take_views(struct serve *serve, uint64_t due_ns)
{
	struct sentinel *sentinel = &serve->sentinel;
	struct sentinel_view views[2];

	for (uint32_t tls = 0; tls < 2; tls++)
		sentinel_view_of(&serve->facts.facts, tls, &views[tls]);
	if (sentinel->serial != 0 && has_events(serve, views)) {
		announce_held(serve);
		memcpy(sentinel->former, sentinel->views, sizeof views);
		sentinel->announce_ns = due_ns;
	}
	memcpy(sentinel->views, views, sizeof views);
}

static ON_WORKER void
tell_of_others(struct serve *serve, bool tls)
{
	const struct stream_facts *facts = &serve->facts.facts;
	struct sentinel *sentinel = &serve->sentinel;
	struct sentinel_events events;
	struct sentinel_node other;

	for (uint32_t at = 0; sentinel_next_other(facts, tls, &at, &other);) {
		sentinel_find_events_of(facts->sentinel_name, &sentinel->views[tls].master, &other,
		    &sentinel->others[tls][facts->ring->topology.members[at - 1].index], &events);
		if (sentinel->serial == 0 || events.count == 0)
			continue;
		announce_held(serve);
		tell_subscribers(serve, tls, &events);
	}
}

static ON_WORKER void
take_table(struct serve *serve, uint64_t now_ns)
{
	const struct serve_ring *ring = serve->ring;
	struct sentinel *sentinel = &serve->sentinel;
	const uint16_t leader = ring_executor(&ring->snapshot.table, 0);
	const uint16_t former = ring_find_id(&ring->snapshot.topology, sentinel->leader);
	const bool is_handover = former != RING_NOBODY && former != leader &&
	    ring->nodes[former].presence == PRESENCE_RUNNING;
	const bool leads = leader != RING_NOBODY && leader == ring->self &&
	    ring->nodes[leader].presence == PRESENCE_RUNNING; /* and not its former process */

	take_views(serve, now_ns + (is_handover ? SENTINEL_ANNOUNCE_MS * NS_PER_MS : 0));
	tell_of_others(serve, false);
	tell_of_others(serve, true);
	if (leads != sentinel->leads)
		sentinel->send_away_ns = now_ns + (is_handover && !leads ? SENTINEL_SEND_AWAY_MS * NS_PER_MS : 0);
	sentinel->leads = leads;
	sentinel->leader = leader != RING_NOBODY ? ring->snapshot.topology.members[leader].id : 0;
	sentinel->serial = ring->serial;
}

void
sentinel_round(struct serve *serve, const struct now *now)
{
	struct sentinel *sentinel = &serve->sentinel;

	sentinel->condition = serve_condition(serve);
	if (serve->ring && serve->ring->serial != sentinel->serial) {
		facts_refresh(serve, now);
		take_table(serve, now->mono_ns);
	}
	if (now->mono_ns >= sentinel->announce_ns)
		announce_held(serve);
}
