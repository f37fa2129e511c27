#include "pubsub/pubsub.h"

#include <xxhash.h>

#include "base/check.h"
#include "base/relief.h"

enum { RESERVE_SHARE = 16 };

struct channel_name
pubsub_name(const struct pubsub *pubsub, enum channel_kind kind, struct view text)
{
	return (struct channel_name){ kind, (uint32_t)XXH3_64bits_withSeed(text.data, text.len, pubsub->seed), text };
}

struct channel_name
pubsub_name_of(const struct pubsub *pubsub, const struct message *message)
{
	return pubsub_name(pubsub, message->kind == MESSAGE_SHARDED ? CHANNEL_SHARDED : CHANNEL_PLAIN,
	    message->channel);
}

/* --- memory ----------------------------------------------------------------------------------- */

/* A loss before the worker joins concerns none of its subscribers. */
static void
join_rings(struct pubsub *pubsub)
{
	pubsub->broker->seed = pubsub->seed;
	for (uint32_t origin = 0; origin < ORIGINS; origin++) {
		struct message_ring *ring = pubsub->broker->rings[origin];

		for (uint32_t loss = 0; loss < LOSS_KINDS; loss++)
			pubsub->losses[origin][loss] = ring->losses[loss];
		message_ring_join(ring, pubsub->worker);
	}
}

bool
pubsub_allows(const struct pubsub *pubsub, const struct blocks *blocks, uint64_t own, uint64_t more)
{
	const uint64_t budget = blocks->region_size / 2;

	return pubsub->bytes + more <= budget &&
	    relief_allows_share(own + more, budget - pubsub->bytes - more, budget / RESERVE_SHARE);
}

void *
pubsub_take(struct pubsub *pubsub, struct blocks *blocks, uint32_t size)
{
	const uint32_t bytes = blocks_rounded(size);
	void *memory = pubsub->bytes + bytes <= blocks->region_size / 2 ? blocks_take(blocks, size) : NULL;

	if (!memory)
		return NULL;
	if (pubsub->bytes == 0)
		join_rings(pubsub);
	pubsub->bytes += bytes;
	return memory;
}

void
pubsub_give(struct pubsub *pubsub, struct blocks *blocks, void *memory, uint32_t size)
{
	blocks_give(blocks, memory, size);
	pubsub->bytes -= blocks_rounded(size);
	for (uint32_t origin = 0; pubsub->bytes == 0 && origin < ORIGINS; origin++)
		message_ring_leave(pubsub->broker->rings[origin], pubsub->worker);
}

/* --- subscriptions ---------------------------------------------------------------------------- */

static uint32_t
cost_of(uint32_t name_len)
{
	return blocks_rounded(sizeof(struct subscription)) + blocks_rounded(channel_size(name_len));
}

/* Searches the shorter of the two lists. */
static struct subscription *
find(const struct pubsub *pubsub, uint32_t connection, const struct channel *channel)
{
	const struct subscriber *subscriber = &pubsub->subscribers[connection];
	uint32_t left = subscriber->counts[channel->kind];
	struct subscription *at;

	if (channel->subscribers < left) {
		for (at = channel->first; at && at->connection != connection;)
			at = at->next;
		return at;
	}
	for (at = subscriber->oldest[channel->kind]; left > 0; at = at->newer, left--)
		if (at->channel == channel)
			return at;
	return NULL;
}

struct subscription *
pubsub_find(const struct pubsub *pubsub, uint32_t connection, const struct channel_name *name)
{
	const struct channel *channel = channels_find(pubsub->broker->tables[pubsub->worker], name);

	return channel ? find(pubsub, connection, channel) : NULL;
}

static void
link_subscription(struct pubsub *pubsub, struct subscription *subscription)
{
	struct subscriber *subscriber = &pubsub->subscribers[subscription->connection];
	struct channel *channel = subscription->channel;
	struct subscription **oldest = &subscriber->oldest[channel->kind];

	subscription->next = channel->first;
	subscription->link = &channel->first;
	if (channel->first)
		channel->first->link = &subscription->next;
	channel->first = subscription;
	if (!*oldest)
		*oldest = subscription->older = subscription;
	subscription->older = (*oldest)->older;
	subscription->newer = *oldest;
	subscription->older->newer = (*oldest)->older = subscription;
	pubsub->broker->subscribers += !subscriber_listens(subscriber);
	subscriber->counts[channel->kind]++;
	subscriber->bytes += cost_of(channel->len);
}

bool
pubsub_subscribe(struct pubsub *pubsub, struct blocks *blocks, uint32_t connection, const struct channel_name *name)
{
	struct channel *known = channels_find(pubsub->broker->tables[pubsub->worker], name), *channel;
	struct subscription *subscription;

	if (known && find(pubsub, connection, known))
		return true;
	if (!pubsub_allows(pubsub, blocks, pubsub->subscribers[connection].bytes, cost_of(name->text.len)))
		return false;
	subscription = pubsub_take(pubsub, blocks, sizeof *subscription);
	if (!subscription)
		return false;
	channel = known ? known : pubsub_take(pubsub, blocks, channel_size(name->text.len));
	if (!channel) {
		pubsub_give(pubsub, blocks, subscription, sizeof *subscription);
		return false;
	}
	/* `since` comes first, so a publisher that counts this subscription appends its message behind it. */
	*subscription = (struct subscription){ .channel = channel, .connection = connection,
		.since = message_ring_end(pubsub->broker->rings[ORIGIN_LOCAL]) };
	broker_add(pubsub->broker, pubsub->worker, channel, known ? NULL : name);
	link_subscription(pubsub, subscription);
	return true;
}

void
pubsub_unsubscribe(struct pubsub *pubsub, struct blocks *blocks, struct subscription *subscription)
{
	struct subscriber *subscriber = &pubsub->subscribers[subscription->connection];
	struct channel *channel = subscription->channel;
	struct subscription **oldest = &subscriber->oldest[channel->kind];

	*subscription->link = subscription->next;
	if (subscription->next)
		subscription->next->link = subscription->link;
	subscription->older->newer = subscription->newer;
	subscription->newer->older = subscription->older;
	if (--subscriber->counts[channel->kind] == 0)
		*oldest = NULL;
	else if (*oldest == subscription)
		*oldest = subscription->newer;
	subscriber->bytes -= cost_of(channel->len);
	pubsub->broker->subscribers -= !subscriber_listens(subscriber);
	if (broker_remove(pubsub->broker, pubsub->worker, channel))
		pubsub_give(pubsub, blocks, channel, channel_size(channel->len));
	pubsub_give(pubsub, blocks, subscription, sizeof *subscription);
}

void
pubsub_unsubscribe_all(struct pubsub *pubsub, struct blocks *blocks, uint32_t connection)
{
	const struct subscriber *subscriber = &pubsub->subscribers[connection];

	for (uint32_t kind = 0; kind < CHANNEL_KINDS; kind++)
		while (subscriber->oldest[kind])
			pubsub_unsubscribe(pubsub, blocks, subscriber->oldest[kind]);
}

/* --- publishing ------------------------------------------------------------------------------- */

static bool
append_large(struct message_ring *ring, const struct message *message, struct long_text *text, uint32_t backlog_max)
{
	struct crate *crate = crate_pool_admits(&ring->crates, backlog_max < MESSAGE_BACKLOG_MAX) &&
	    message_ring_has_room(ring, backlog_max) ? crate_of(&ring->crates, message->payload, text) : NULL;

	if (crate && message_ring_append_crate(ring, message, crate, backlog_max))
		return true;
	crate_let_go(crate);
	return false;
}

static inline bool
publish(struct pubsub *pubsub, const struct message *message, bool is_large, struct long_text *text,
    uint32_t backlog_max, struct audience *audience)
{
	struct message_ring *ring = pubsub->broker->rings[ORIGIN_LOCAL];
	const struct channel_name name = pubsub_name_of(pubsub, message);
	uint32_t wanted;

	*audience = broker_audience(pubsub->broker, &name);
	wanted = audience->workers | (ring->readers & 1u << MESSAGE_READER_CORE);
	if (wanted != 0 &&
	    !(is_large ? append_large(ring, message, text, backlog_max) :
	    message_ring_append(ring, message, backlog_max))) {
		pubsub->wake |= ring->readers; /* also those that slept through messages of others */
		return false;
	}
	pubsub->wake |= is_large ? ring->readers : wanted; /* a crate stays until all have passed it */
	counter_add(pubsub->counters, COUNTER_PUBSUB_PUBLISHED, 1);
	return true;
}

bool
pubsub_publish(struct pubsub *pubsub, const struct message *message, uint32_t backlog_max, struct audience *audience)
{
	return publish(pubsub, message, false, NULL, backlog_max, audience);
}

bool
pubsub_publish_large(struct pubsub *pubsub, const struct message *message, struct long_text *text,
    uint32_t backlog_max, struct audience *audience)
{
	return publish(pubsub, message, true, text, backlog_max, audience);
}

/* Returns false, and leaves no crate, if there is no room. */
static bool
pack_quoted(struct message_ring *ring, struct view records, struct view quoted, struct long_text *text,
    uint32_t backlog_max, struct crate **first)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;
	enum message_form form;

	*first = NULL;
	for (struct crate **end = first; (form = message_read_any(&in, &message)) != PAYLOAD_NONE;) {
		if (form == PAYLOAD_INLINE)
			continue;
		if (!*first && !crate_pool_admits(&ring->crates, backlog_max < MESSAGE_BACKLOG_MAX))
			return false;
		if (!(*end = crate_of(&ring->crates, message_quote(&message, quoted), text))) {
			crates_let_go(*first);
			return false;
		}
		end = &(*end)->next;
	}
	return true;
}

bool
pubsub_publish_all(struct pubsub *pubsub, struct view records, struct view quoted, struct long_text *text,
    uint32_t backlog_max)
{
	struct message_ring *ring = pubsub->broker->rings[ORIGIN_LOCAL];
	struct reader in = reader_of(records.data, records.len);
	struct crate *crates;
	struct message message;

	pubsub->wake |= ring->readers;
	if (!message_ring_has_room(ring, backlog_max) ||
	    !pack_quoted(ring, records, quoted, text, backlog_max, &crates))
		return false;
	if (!message_ring_append_all(ring, records, crates, backlog_max)) {
		crates_let_go(crates);
		return false;
	}
	pubsub->wake |= ring->readers;
	while (message_read_any(&in, &message) != PAYLOAD_NONE)
		counter_add(pubsub->counters, COUNTER_PUBSUB_PUBLISHED, 1);
	return true;
}

void
pubsub_lose(struct pubsub *pubsub, enum message_loss loss)
{
	struct message_ring *ring = pubsub->broker->rings[ORIGIN_LOCAL];

	message_ring_lose(ring, loss);
	pubsub->wake |= ring->readers;
}
