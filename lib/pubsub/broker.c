#include "pubsub/broker.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"

enum { BUCKETS_PER_LOCK = 256 };

struct broker *
broker_create(uint32_t worker_count)
{
	struct broker *broker = calloc(1, sizeof *broker);
	bool has_memory = broker != NULL;

	if (broker)
		broker->inline_max = BROKER_INLINE_MAX;
	for (uint32_t i = 0; has_memory && i < ORIGINS; i++)
		has_memory = (broker->rings[i] = message_ring_create()) != NULL;
	for (; has_memory && broker->worker_count < worker_count; broker->worker_count++)
		has_memory = (broker->tables[broker->worker_count] = calloc(1, sizeof(struct channels))) != NULL;
	if (has_memory)
		return broker;
	broker_destroy(broker);
	return NULL;
}

void
broker_destroy(struct broker *broker)
{
	if (!broker)
		return;
	for (uint32_t i = 0; i < ORIGINS; i++)
		message_ring_destroy(broker->rings[i]);
	for (uint32_t i = 0; i < broker->worker_count; i++)
		free(broker->tables[i]);
	free(broker);
}

/* A bit for each worker whose table may have entries. */
static uint32_t
listeners(const struct broker *broker)
{
	return broker->rings[ORIGIN_REMOTE]->readers;
}

static bool
is_known_to(const struct broker *broker, uint32_t workers, const struct channel_name *name)
{
	for (workers &= listeners(broker); workers != 0; workers &= workers - 1)
		if (channels_find(broker->tables[__builtin_ctz(workers)], name))
			return true;
	return false;
}

void
broker_add(struct broker *broker, uint32_t worker, struct channel *channel, const struct channel_name *name)
{
	CHECK(listeners(broker) >> worker & 1);
	spin_lock(&broker->lock);
	if (name) {
		broker->names[name->kind] += !is_known_to(broker, UINT32_MAX, name);
		channels_add(broker->tables[worker], channel, name);
	}
	channel->subscribers++;
	spin_unlock(&broker->lock);
}

bool
broker_remove(struct broker *broker, uint32_t worker, struct channel *channel)
{
	const struct channel_name name = channel_name_of(channel);
	bool was_last;

	spin_lock(&broker->lock);
	was_last = --channel->subscribers == 0;
	if (was_last) {
		channels_remove(broker->tables[worker], channel);
		broker->names[name.kind] -= !is_known_to(broker, UINT32_MAX, &name);
	}
	spin_unlock(&broker->lock);
	return was_last;
}

bool
broker_has_audience(struct broker *broker, const struct message *message)
{
	const struct channel_name name = { message->kind == MESSAGE_SHARDED ? CHANNEL_SHARDED : CHANNEL_PLAIN,
		(uint32_t)XXH3_64bits_withSeed(message->channel.data, message->channel.len, broker->seed),
		    message->channel };

	return broker_audience(broker, &name).workers != 0;
}

struct audience
broker_audience(struct broker *broker, const struct channel_name *name)
{
	struct audience audience = { 0 };
	struct channel_match match;

	if (listeners(broker) == 0)
		return audience;
	spin_lock(&broker->lock);
	for (uint32_t left = listeners(broker); left != 0; left &= left - 1) {
		channel_match_begin(&match, broker->tables[__builtin_ctz(left)], name);
		for (const struct channel *channel; (channel = channel_match_next(&match)) != NULL;) {
			audience.receivers += match.is_undecided ? 0 : channel->subscribers;
			audience.workers |= left & -left;
		}
		audience.work += match.work;
	}
	spin_unlock(&broker->lock);
	return audience;
}

uint32_t
broker_subscribers(struct broker *broker, const struct channel_name *name)
{
	uint32_t count = 0;

	spin_lock(&broker->lock);
	for (uint32_t left = listeners(broker); left != 0; left &= left - 1) {
		const struct channel *channel = channels_find(broker->tables[__builtin_ctz(left)], name);

		count += channel ? channel->subscribers : 0;
	}
	spin_unlock(&broker->lock);
	return count;
}

/* --- keyspace events -------------------------------------------------------------------------- */

void
broker_set_events(struct broker *broker, uint32_t flags, uint64_t date_ms)
{
	const uint64_t next = (broker->client_events >> BROKER_EVENTS_BITS) + 1;

	broker_merge_events(broker, (next > date_ms ? next : date_ms) << BROKER_EVENTS_BITS | flags);
}

bool
broker_merge_events(struct broker *broker, uint64_t events)
{
	uint64_t known = broker->client_events;

	while (known < events && !atomic_compare_exchange_weak(&broker->client_events, &known, events))
		;
	return known < events;
}

/* --- walks ------------------------------------------------------------------------------------ */

struct broker_walk
broker_walk_begin(struct broker *broker, enum channel_kind kind)
{
	spin_lock(&broker->lock);
	return (struct broker_walk){ .broker = broker, .kind = kind, .next = broker->tables[0]->buckets[0] };
}

/* A name has the same bucket in all tables, so the lock may be released between buckets. */
static bool
next_chain(struct broker_walk *walk)
{
	struct broker *broker = walk->broker;
	const uint32_t later = listeners(broker) >> (walk->worker + 1);

	if (later != 0) {
		walk->worker += 1 + (uint32_t)__builtin_ctz(later);
	} else {
		walk->worker = 0;
		if (++walk->bucket == CHANNEL_BUCKETS || broker->names[walk->kind] == 0)
			return false;
		if (walk->bucket % BUCKETS_PER_LOCK == 0) {
			spin_unlock(&broker->lock);
			spin_pause();
			spin_lock(&broker->lock);
		}
	}
	walk->next = broker->tables[walk->worker]->buckets[walk->bucket];
	return true;
}

bool
broker_walk_next(struct broker_walk *walk, struct view *name)
{
	do {
		while (walk->next) {
			const struct channel_name found = channel_name_of(walk->next);

			walk->next = walk->next->next;
			*name = found.text;
			if (found.kind == walk->kind && !is_known_to(walk->broker, (1u << walk->worker) - 1, &found))
				return true;
		}
	} while (next_chain(walk));
	spin_unlock(&walk->broker->lock);
	return false;
}
