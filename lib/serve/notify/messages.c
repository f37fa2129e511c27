#include "serve/notify/messages.h"

#include "proto/resp/commands/pubsub.h"
#include "serve/access.h"

enum {
	WORK_PER_COPY = 64,
	/* A short copy behind a shared part begins a new block of up to 16 KiB, so few messages are shared. */
	SHARED_LEN = 16 << 10,
	SHARED_LEN_MIN = 256, SHARED_TOTAL = 1 << 20, /* a shorter one, if all its copies would take this much */
	PART_SIZE = 64 << 10,
	SWEEPS_PER_ROUND = 8,
};

struct shared_part {
	struct shared_part *next;
	uint32_t len;
	uint16_t pins;
	uint8_t bytes[];
};

enum { PART_LEN = PART_SIZE - offsetof(struct shared_part, bytes), PARTS_MAX = RESP_MESSAGE_SIZE / PART_LEN + 1 };

/* A formatted message on its way to the subscribers of one channel or pattern. */
struct delivery {
	const struct now *now;
	struct view text;
	struct crate *crate; /* follows the text; or NULL */
	bool shares;
	struct shared_copy {
		uint32_t count; /* 0: it was not made yet */
		struct shared_part *parts[PARTS_MAX];
	} copies[2];            /* for RESP2 and RESP3 */
};

/* --- shared copies ---------------------------------------------------------------------------- */

static uint32_t
part_size(uint32_t len)
{
	return blocks_rounded((uint32_t)offsetof(struct shared_part, bytes) + len);
}

static void
keep_part(struct messages *messages, struct shared_part *part)
{
	part->next = NULL;
	*(messages->first_shared ? &messages->last_shared->next : &messages->first_shared) = part;
	messages->last_shared = part;
}

void
messages_sweep(struct serve *serve, bool all)
{
	struct messages *messages = &serve->messages;
	const struct shared_part *last = messages->last_shared;

	for (uint32_t i = 0; messages->first_shared && (all || i < SWEEPS_PER_ROUND); i++) {
		struct shared_part *part = messages->first_shared;
		const bool is_last = part == last;

		messages->first_shared = part->next;
		if (part->pins > 0) {
			keep_part(messages, part);
		} else {
			messages->shared_bytes -= part_size(part->len);
			blocks_give(serve->streams.blocks, part, part_size(part->len));
		}
		if (is_last)
			return;
	}
}

static bool
has_shared_room(const struct serve *serve, uint32_t len)
{
	return serve->messages.shared_bytes + len <= notices_memory_max(serve, serve->notices.held);
}

static ON_WORKER bool
make_shared_room(struct serve *serve, uint32_t len)
{
	while (!has_shared_room(serve, len)) {
		messages_sweep(serve, true);
		if (!has_shared_room(serve, len) && !notices_lose_slowest(serve))
			return false;
	}
	return true;
}

/* The delivery holds a pin of each part. Returns false if memory is short. */
static bool
make_copy(struct serve *serve, struct view text, struct shared_copy *copy)
{
	for (uint32_t at = 0; at < text.len; at += PART_LEN) {
		const uint32_t len = text.len - at < PART_LEN ? text.len - at : PART_LEN;
		struct shared_part *part = blocks_take(serve->streams.blocks, part_size(len));

		if (!part)
			return false;
		part->len = len;
		part->pins = 1;
		memcpy(part->bytes, text.data + at, len);
		keep_part(&serve->messages, part);
		serve->messages.shared_bytes += part_size(len);
		copy->parts[copy->count++] = part;
	}
	return true;
}

static bool
put_parts(struct blocks *blocks, struct outq *queue, const struct shared_copy *copy)
{
	for (uint32_t i = 0; i < copy->count; i++) {
		struct shared_part *part = copy->parts[i];

		if (!outq_pin(&part->pins)) {
			if (!outq_put(blocks, queue, part->bytes, part->len))
				return false;
		} else if (!outq_put_shared(blocks, queue, view_of(part->bytes, part->len), &part->pins)) {
			outq_unpin(&part->pins);
			return false;
		}
	}
	return true;
}

/* --- one message ------------------------------------------------------------------------------ */

static ON_WORKER void
enqueue(struct serve *serve, struct delivery *delivery, uint32_t connection)
{
	struct notice_queue *queue = &serve->notices.queues[connection];
	const uint8_t first_byte = resp_message_first_byte(&serve->streams.table[connection].state);
	struct shared_copy *copy = &delivery->copies[first_byte == '>'];
	struct blocks *blocks = serve->streams.blocks;
	bool is_queued;

	if (queue->is_lost)
		return;
	serve->messages.text[0] = first_byte;
	if (delivery->shares && copy->count == 0)
		delivery->shares = make_copy(serve, delivery->text, copy);
	notices_begin(&serve->notices, queue);
	is_queued = delivery->shares ? put_parts(blocks, &queue->pending, copy) :
	    outq_put(blocks, &queue->pending, delivery->text.data, delivery->text.len);
	if (is_queued && delivery->crate)
		is_queued = holds_put(serve, delivery->now, connection, delivery->crate) &&
		    outq_put(blocks, &queue->pending, "\r\n", 2);
	notices_end(serve, queue, COUNTER_PUBSUB_CLOSED_SLOW, !is_queued);
}

static bool
is_worth_sharing(uint32_t len, uint32_t subscribers)
{
	return subscribers > 1 &&
	    (len >= SHARED_LEN || (len >= SHARED_LEN_MIN && (uint64_t)len * subscribers >= SHARED_TOTAL));
}

/* A message, and where it was read. */
struct reading {
	const struct now *now;
	struct message message;
	struct crate *crate;
	enum message_origin origin;
	uint64_t position;
	uint64_t work;
};

/* A cluster-aware client listens for keyspace events at every master, so each reports only its own to it. */
static bool
is_wanted(const struct serve *serve, const struct reading *reading, const struct subscription *subscription)
{
	if (serve->config.acl && reading->message.kind == MESSAGE_KEYSPACE &&
	    !access_allows_event(serve, &reading->message, subscription->connection))
		return false;
	if (reading->origin == ORIGIN_LOCAL)
		return subscription->since <= reading->position;
	return reading->message.kind != MESSAGE_KEYSPACE || !serve->facts.table[subscription->connection].redirect;
}

static ON_WORKER void
deliver_to(struct serve *serve, struct reading *reading, const struct channel *channel)
{
	struct writer out = writer_of(serve->messages.text, RESP_MESSAGE_SIZE);
	struct delivery delivery;
	uint64_t count = 0;

	resp_message_write(&out, channel, &reading->message, !reading->crate);
	CHECK(!out.failed);
	delivery.now = reading->now;
	delivery.crate = reading->crate;
	delivery.text = view_of(serve->messages.text, (uint32_t)(out.at - serve->messages.text));
	delivery.copies[0].count = delivery.copies[1].count = 0;
	delivery.shares =
	    is_worth_sharing(delivery.text.len, channel->subscribers) && make_shared_room(serve, delivery.text.len);
	for (const struct subscription *subscription = channel->first; subscription;
	    subscription = subscription->next) {
		if (!is_wanted(serve, reading, subscription))
			continue;
		enqueue(serve, &delivery, subscription->connection);
		count++;
	}
	for (const struct shared_copy *copy = delivery.copies; copy < delivery.copies + 2; copy++)
		for (uint32_t i = 0; i < copy->count; i++)
			outq_unpin(&copy->parts[i]->pins);
	counter_add(serve->config.counters, COUNTER_PUBSUB_DELIVERED, count);
	serve->messages.batch_bytes += count * delivery.text.len;
	reading->work += count * WORK_PER_COPY + (delivery.shares ? 1 : count) * delivery.text.len;
	if (reading->crate) /* for its runs */
		reading->work += count * (reading->crate->payload.len >> 12);
}

static ON_WORKER void
lose_subscribers_of(struct serve *serve, const struct channel *channel)
{
	for (const struct subscription *subscription = channel->first; subscription; subscription = subscription->next)
		notices_lose(serve, &serve->notices.queues[subscription->connection], COUNTER_PUBSUB_CLOSED_GAP);
}

static ON_WORKER void
deliver(struct serve *serve, struct reading *reading)
{
	const struct pubsub *pubsub = &serve->pubsub;
	const struct channel_name name = pubsub_name_of(pubsub, &reading->message);
	struct channel_match match;

	reading->work += WORK_PER_COPY + name.text.len;
	if (reading->message.kind == MESSAGE_READY) {
		waiters_hear(&serve->waiters, reading->now, &reading->message);
		return;
	}

	channel_match_begin(&match, pubsub->broker->tables[pubsub->worker], &name);
	for (const struct channel *channel; (channel = channel_match_next(&match)) != NULL;) {
		if (match.is_undecided)
			lose_subscribers_of(serve, channel);
		else
			deliver_to(serve, reading, channel);
	}
	reading->work += match.work;
}

/* --- gaps ------------------------------------------------------------------------------------- */

static bool
hears_keyspace(const struct subscriber *subscriber)
{
	for (uint32_t kind = 0; kind < CHANNEL_KINDS; kind++) {
		const struct subscription *subscription = subscriber->oldest[kind];

		for (uint32_t i = 0; i < subscriber->counts[kind]; i++, subscription = subscription->newer)
			if (channel_hears_keyspace(subscription->channel))
				return true;
	}
	return false;
}

static ON_WORKER void
see_losses(struct serve *serve, enum message_origin origin)
{
	struct pubsub *pubsub = &serve->pubsub;

	for (uint32_t loss = 0; loss < LOSS_KINDS; loss++) {
		const uint32_t count = pubsub->broker->rings[origin]->losses[loss];

		if (count == pubsub->losses[origin][loss])
			continue;
		pubsub->losses[origin][loss] = count;
		for (uint32_t i = 0; i < serve->facts.index_end; i++)
			if (loss == LOSS_ANY ? subscriber_listens(&pubsub->subscribers[i]) :
			    hears_keyspace(&pubsub->subscribers[i]))
				notices_lose(serve, &serve->notices.queues[i], COUNTER_PUBSUB_CLOSED_GAP);
	}
}

/* --- rounds ----------------------------------------------------------------------------------- */

static bool
is_batch_full(const struct serve *serve)
{
	const uint64_t bytes = serve->messages.batch_bytes;

	return bytes >= MESSAGES_BATCH_MAX || bytes >= notices_subscriber_max(serve) / 2 ||
	    bytes >= notices_memory_max(serve, UINT32_MAX) / 4;
}

/* Returns false if messages are left. */
static ON_WORKER bool
read_ring(struct serve *serve, struct reading *reading)
{
	struct message_ring *ring = serve->pubsub.broker->rings[reading->origin];
	const uint64_t end = message_ring_end(ring), start = message_ring_position(ring, serve->config.worker);

	see_losses(serve, reading->origin);
	reading->position = start;
	while (reading->position < end && reading->work < MESSAGES_ROUND_WORK && !is_batch_full(serve)) {
		const struct view record = message_ring_records(ring, reading->position, end, 0);
		struct reader in = reader_of(record.data, record.len);
		const enum message_form form = message_read_any(&in, &reading->message);

		CHECK(form == PAYLOAD_INLINE || form == PAYLOAD_CRATE);
		reading->crate = form == PAYLOAD_CRATE ? message_ring_crate(ring, reading->position) : NULL;
		if (reading->crate)
			reading->message.payload = reading->crate->payload;
		deliver(serve, reading);
		reading->position += record.len;
		message_ring_advance(ring, serve->config.worker, reading->position);
	}
	if (reading->position != start)
		message_ring_release(ring);
	return reading->position == end;
}

void
messages_read(struct serve *serve, const struct now *now)
{
	struct messages *messages = &serve->messages;
	struct reading reading = { .now = now };

	messages->is_behind = false;
	if (!serve->notices.first_scheduled)
		messages->batch_bytes = 0;
	for (uint32_t i = 0; serve->pubsub.bytes > 0 && i < ORIGINS; i++) {
		reading.origin = (messages->next_origin + i) % ORIGINS;
		messages->is_behind |= !read_ring(serve, &reading);
	}
	messages->next_origin += reading.work > 0;
}

bool
messages_have_passed(struct serve *serve, uint32_t connection)
{
	const struct message_ring *ring = serve->pubsub.broker->rings[ORIGIN_LOCAL];
	uint64_t *barrier = &serve->notices.queues[connection].barrier;

	if (*barrier == 0)
		*barrier = message_ring_end(ring);
	if (message_ring_position(ring, serve->config.worker) < *barrier)
		return false;
	*barrier = 0;
	return true;
}
