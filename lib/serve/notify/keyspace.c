#include "serve/notify/keyspace.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mutation.h"
#include "proto/resp/commands/pubsub.h"
#include "serve/level.h"
#include "serve/notify/key_events.h"
#include "serve/route.h"
#include "store/departures.h"

enum { EXPIRY_PAUSE_WORDS = EVENT_RING_WORDS / 16 }; /* about a thousand held events */

/* The events of an open write set. In this ring and in `held`, `by` is the event. */
struct step_events {
	struct event_ring ring;
	uint64_t begun_at;
	bool is_collecting;
	struct view renamed_to; /* the key that RENAME has just stored */
};

struct keyspace_queues {
	struct departures departures;
	struct event_ring held;
	struct step_events steps[2];
	bool is_in_long_step;        /* selects one of them */
	uint64_t departed_at;
	/* Positions in `held`. A fixed set of events is awaited at a time, so that later ones cannot delay it. */
	uint64_t held_at;            /* the first event that is not published */
	uint64_t awaited_end;        /* those before this one may be published when `awaited_write` is committed */
	uint64_t removed_end;        /* the expired keys before this one have had their removals staged */
	uint64_t awaited_write;
	uint64_t epoch;              /* the held events were checked against this table */
	uint64_t led_epoch;          /* of the table that `departures` follows */
	bool is_half_published;      /* the first held event has gone to its key's channel already */
};

static struct step_events *
step_of(struct keyspace_queues *queues)
{
	return &queues->steps[queues->is_in_long_step];
}

static void
drop_held(struct keyspace_queues *queues)
{
	queues->held_at = queues->awaited_end = queues->removed_end = event_ring_end(&queues->held);
	queues->is_half_published = false;
}

static uint64_t
epoch_of(const struct serve_ring *ring)
{
	return ring ? ring->snapshot.topology.epoch : 0;
}

void
keyspace_deinit(struct serve *serve)
{
	if (serve->keyspace.queues)
		shard_report_departures(serve->shard, NULL);
	free(serve->keyspace.queues);
}

/* --- settings and tables ---------------------------------------------------------------------- */

static ON_WORKER void
set_flags(struct serve *serve, uint32_t flags)
{
	struct keyspace *keyspace = &serve->keyspace;

	if (!keyspace->queues && !(keyspace->queues = calloc(1, sizeof *keyspace->queues)))
		return; /* the next round tries again */
	keyspace->flags = flags;
	keyspace->queues->led_epoch = UINT64_MAX;
	keyspace->queues->epoch = epoch_of(serve->ring);
	if (flags == 0)
		drop_held(keyspace->queues);
	shard_report_departures(serve->shard,
	    flags & (KEYSPACE_EXPIRED | KEYSPACE_EVICTED) ? &keyspace->queues->departures : NULL);
}

/* A removal would cost a frozen slot its eligible replicas, so its expired keys wait like those of a replica. */
static void
follow_table(struct serve *serve)
{
	struct keyspace_queues *queues = serve->keyspace.queues;
	struct departures *departures = &queues->departures;
	const uint64_t epoch = epoch_of(serve->ring);
	const bool waits = serve->copied && (serve->keyspace.flags & KEYSPACE_EXPIRED);

	if (epoch == queues->led_epoch &&
	    (!serve->ring || memcmp(&departures->led, &serve->ring->own, sizeof departures->led) == 0))
		return;
	queues->led_epoch = epoch;
	departures->led = departures->waiting = (struct slot_set){ .bits = { 0 } };
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++) {
		if (route_is_ours(serve, slot))
			slot_set_add(&departures->led, slot);
		if (waits && (!route_is_ours(serve, slot) || level_is_frozen(serve, slot)) &&
		    !MUTATED(&serve->config, REPLICAS_EXPIRE_ALONE))
			slot_set_add(&departures->waiting, slot);
	}
}

void
keyspace_begin_burst(struct serve *serve)
{
	uint32_t flags = resp_keyspace_events(&serve->facts.facts);

	if (!(flags & (KEYSPACE_BY_KEY | KEYSPACE_BY_EVENT)))
		flags = 0;
	if (flags != serve->keyspace.flags)
		set_flags(serve, flags);
	if (serve->keyspace.flags != 0)
		follow_table(serve);
}

/* --- events ----------------------------------------------------------------------------------- */

void
keyspace_add(struct serve *serve, enum keyspace_event event, struct view key)
{
	struct keyspace_queues *queues = serve->keyspace.queues;

	if (keyspace_event_is_selected(event, serve->keyspace.flags))
		event_ring_put(step_of(queues)->is_collecting ? &step_of(queues)->ring : &queues->held, 0, event, key);
}

/* Not while a write set is open: these keys are gone even if it is aborted. */
static ON_WORKER void
take_departures(struct serve *serve)
{
	struct keyspace_queues *queues = serve->keyspace.queues;
	struct event_entry entry;
	enum event_found found;

	while (!step_of(queues)->is_collecting &&
	    (found = event_ring_next(&queues->departures.keys, &queues->departed_at, &entry)) != EVENT_NONE) {
		if (found == EVENT_LOST)
			pubsub_lose(&serve->pubsub, LOSS_KEYSPACE);
		else
			keyspace_add(serve, entry.by == DEPARTURE_EXPIRED ? KEY_EVENT_EXPIRED : KEY_EVENT_EVICTED,
			    event_name(&entry));
	}
}

const struct item *
keyspace_before(struct serve *serve, const struct now *now, const struct request *request)
{
	const struct item *item = shard_find(serve->shard, now, request->key, request->digest);

	if (!item)
		shard_take_expired(serve->shard, now, request->key, request->digest);
	return item;
}

void
keyspace_after(struct serve *serve, const struct now *now, const struct request *request, const struct item *before,
    enum op_status status)
{
	struct keyspace_queues *queues = serve->keyspace.queues;
	struct key_write write = { .request = request, .before = before, .status = status,
		.after = shard_find(serve->shard, now, request->key, request->digest), .named = serve->keyspace.named };
	/* Only in a step is the verb known to be RESP's. */
	const bool renames =
	    step_of(queues)->is_collecting && (request->verb == RESP_RENAME || request->verb == RESP_RENAMENX);
	enum keyspace_event events[KEY_EVENTS_MAX];
	uint32_t count;

	if (renames)
		write.named = request->op == OP_SET ? KEY_EVENT_RENAME_TO : KEY_EVENT_RENAME_FROM;
	count = key_events_of(&write, events);
	take_departures(serve);
	for (uint32_t i = 0; i < count; i++) {
		if (key_event_leaves(events[i] - 1)) /* it is stored first, but Redis reports it last */
			step_of(queues)->renamed_to = request->key;
		else
			keyspace_add(serve, events[i], request->key);
		if (key_event_leaves(events[i]))
			keyspace_add(serve, events[i] + 1, step_of(queues)->renamed_to);
	}
}

void
keyspace_select_step(struct serve *serve, bool is_long)
{
	if (serve->keyspace.queues)
		serve->keyspace.queues->is_in_long_step = is_long;
}

void
keyspace_begin_step(struct serve *serve)
{
	struct step_events *step = step_of(serve->keyspace.queues);

	step->is_collecting = true;
	step->begun_at = event_ring_end(&step->ring);
}

void
keyspace_end_step(struct serve *serve, bool is_committed)
{
	struct step_events *step = step_of(serve->keyspace.queues);
	struct event_entry entry;
	enum event_found found;

	step->is_collecting = false;
	take_departures(serve);
	while (is_committed && (found = event_ring_next(&step->ring, &step->begun_at, &entry)) != EVENT_NONE)
		if (found == EVENT_LOST)
			pubsub_lose(&serve->pubsub, LOSS_KEYSPACE);
		else
			keyspace_add(serve, (enum keyspace_event)entry.by, event_name(&entry));
}

/* --- publishing ------------------------------------------------------------------------------- */

static bool
publish(struct serve *serve, const char *kind, uint8_t database, struct view name, struct view payload)
{
	char channel[CHANNEL_LEN_MAX];
	const int len = snprintf(channel, sizeof channel, "__%s@%u__:", kind,
	    database_number(&serve->facts.facts.databases, database));
	struct audience audience;

	memcpy(channel + len, name.data, name.len);
	return pubsub_publish(&serve->pubsub,
	    &(struct message){ MESSAGE_KEYSPACE, view_of(channel, (uint32_t)len + name.len), payload },
	    MESSAGE_BACKLOG_MAX, &audience);
}

/* Returns false if the ring is full. */
static bool
publish_event(struct serve *serve, const struct event_entry *entry)
{
	const struct view event = view_text(keyspace_event_name((enum keyspace_event)entry->by));
	const struct view name = key_name(event_name(entry));
	const uint8_t database = key_database(event_name(entry));
	struct keyspace_queues *queues = serve->keyspace.queues;

	if ((serve->keyspace.flags & KEYSPACE_BY_KEY) && !queues->is_half_published &&
	    !publish(serve, "keyspace", database, name, event))
		return false;
	queues->is_half_published =
	    (serve->keyspace.flags & KEYSPACE_BY_EVENT) && !publish(serve, "keyevent", database, event, name);
	return !queues->is_half_published;
}

/* Whether a slot of a held event has moved. In a skipped epoch any slot may have left and come back. */
static bool
is_in_doubt(const struct keyspace_queues *queues, const struct serve_ring *newest)
{
	struct event_entry entry;
	enum event_found found;

	if (epoch_of(newest) == queues->epoch)
		return false;
	for (uint64_t at = queues->held_at; (found = event_ring_next(&queues->held, &at, &entry)) != EVENT_NONE;)
		if (found == EVENT_LOST || epoch_of(newest) != queues->epoch + 1 ||
		    !slot_set_has(&newest->own, slot_of_key(event_name(&entry))))
			return true;
	return false;
}

static void
lose_held(struct serve *serve)
{
	pubsub_lose(&serve->pubsub, LOSS_KEYSPACE);
	drop_held(serve->keyspace.queues);
}

/* Returns false if events are left. */
static bool
publish_awaited(struct serve *serve)
{
	struct keyspace_queues *queues = serve->keyspace.queues;
	struct event_entry entry;

	while (queues->held_at < queues->awaited_end) {
		uint64_t at = queues->held_at;

		if (event_ring_next(&queues->held, &at, &entry) != EVENT_ENTRY)
			lose_held(serve);
		else if (publish_event(serve, &entry))
			queues->held_at = at;
		else
			return false;
	}
	return true;
}

static bool
is_awaited_committed(const struct serve *serve)
{
	return serve->keyspace.queues->awaited_write <= store_committed(serve->config.store, serve->config.worker) ||
	    MUTATED(&serve->config, EVENTS_BEFORE_COMMIT);
}

static ON_WORKER void
publish_held(struct serve *serve)
{
	struct keyspace_queues *queues = serve->keyspace.queues;

	/* The commit point passes a moved slot's writes, so the table is loaded after it (commit_wait.c). */
	if (serve->config.ring && is_in_doubt(queues, *serve->config.ring))
		lose_held(serve);
	queues->epoch = epoch_of(serve->ring);
	while (queues->held_at < queues->removed_end) {
		if (queues->held_at == queues->awaited_end) {
			queues->awaited_end = queues->removed_end;
			queues->awaited_write = shard_written(serve->shard);
		}
		if (!is_awaited_committed(serve) || !publish_awaited(serve))
			return;
	}
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Without this write, a replica that leads the slot within DEPARTURE_WAIT_MS may report the key again. */
static ON_WORKER void
remove_at_replicas(struct serve *serve, const struct now *now, struct view key)
{
	const uint64_t digest = store_digest(serve->config.store, key);

	if (!serve->refuses_writes && !level_is_frozen(serve, slot_of_key(key)) &&
	    !shard_find(serve->shard, now, key, digest) && !MUTATED(&serve->config, EXPIRY_NOT_REPLICATED))
		shard_remove_absent(serve->shard, key, digest);
}

/* Only between requests: a write in between would part them from their outcomes and groups. */
static ON_WORKER void
stage_removals(struct serve *serve, const struct now *now)
{
	struct keyspace_queues *queues = serve->keyspace.queues;
	struct event_entry entry;
	enum event_found found;

	take_departures(serve);
	while (serve->copied && (found = event_ring_next(&queues->held, &queues->removed_end, &entry)) != EVENT_NONE)
		if (found == EVENT_ENTRY && entry.by == KEY_EVENT_EXPIRED)
			remove_at_replicas(serve, now, event_name(&entry));
	queues->removed_end = event_ring_end(&queues->held);
	shard_submit(serve->shard);
}

void
keyspace_end_burst(struct serve *serve, const struct now *now)
{
	struct keyspace_queues *queues = serve->keyspace.queues;

	if (serve->keyspace.flags == 0)
		return;
	stage_removals(serve, now);
	publish_held(serve);
	queues->departures.is_paused = queues->removed_end - queues->held_at > EXPIRY_PAUSE_WORDS;
}

bool
keyspace_tick(struct serve *serve, const struct now *now)
{
	const struct keyspace_queues *queues = serve->keyspace.queues;
	uint64_t before;

	if (serve->keyspace.flags == 0)
		return false;
	before = queues->removed_end;
	stage_removals(serve, now);
	/* The next round tells the core of new writes, and the core wakes this worker for their commit. */
	return queues->removed_end != before || (queues->held_at < queues->removed_end && is_awaited_committed(serve));
}
