/* Threads that publish, subscribe and read at the same time. The thread sanitizer runs this too. */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "pubsub/pubsub.h"

enum { WORKERS = 3, PAYLOAD_MAX = 8000, MESSAGES = 2 * MESSAGE_RING_SIZE / PAYLOAD_MAX };

struct worker {
	struct counters counters;
	pthread_t thread;
	struct pubsub pubsub;
	struct blocks blocks;
	struct subscriber subscribers[2];
	uint32_t received[WORKERS]; /* by publisher */
	uint64_t order;             /* a digest of the order of all messages */
};

static void
subscribe(struct worker *worker, uint32_t connection, enum channel_kind kind, const char *text)
{
	const struct channel_name name = pubsub_name(&worker->pubsub, kind, view_text(text));

	CHECK(pubsub_subscribe(&worker->pubsub, &worker->blocks, connection, &name));
}

/* Returns how many messages it has read. */
static uint32_t
read_some(struct worker *worker)
{
	struct message_ring *ring = worker->pubsub.broker->rings[ORIGIN_LOCAL];
	const uint64_t at = message_ring_position(ring, worker->pubsub.worker);
	const struct view records = message_ring_records(ring, at, message_ring_end(ring), 2 * PAYLOAD_MAX);
	struct reader in = reader_of(records.data, records.len);
	struct message message;
	uint32_t count = 0;

	for (; message_read(&in, &message); count++) {
		uint32_t publisher;

		CHECK(message.payload.data && message.payload.len > 4);
		publisher = message.payload.data[message.payload.len - 1];
		CHECK(publisher < WORKERS && load_le32(message.payload.data) == worker->received[publisher]++);
		worker->order = worker->order * 31 + publisher;
	}
	CHECK(!in.failed);
	message_ring_advance(ring, worker->pubsub.worker, at + records.len);
	return count;
}

static void *
work(void *argument)
{
	struct worker *worker = argument;
	uint8_t payload[PAYLOAD_MAX];

	memset(payload, (int)worker->pubsub.worker, sizeof payload);
	for (uint32_t sent = 0, received = 0; received < WORKERS * MESSAGES; received += read_some(worker)) {
		const struct message message = { MESSAGE_PLAIN, view_text("c"), view_of(payload, PAYLOAD_MAX - sent) };
		struct audience audience;

		store_le32(payload, sent);
		subscribe(worker, 1, sent % 2 ? CHANNEL_PATTERN : CHANNEL_PLAIN, "c");
		if (sent < MESSAGES && pubsub_publish(&worker->pubsub, &message, MESSAGE_BACKLOG_PAUSE, &audience)) {
			CHECK(audience.receivers > WORKERS && audience.receivers <= 2 * WORKERS);
			sent++;
		} else {
			sched_yield();
		}
		pubsub_unsubscribe_all(&worker->pubsub, &worker->blocks, 1);
	}
	return NULL;
}

static void
all_readers_get_all_messages_in_one_order(void **state)
{
	static struct worker workers[WORKERS];
	struct broker *broker = broker_create(WORKERS);

	(void)state;
	assert_non_null(broker);
	for (uint32_t i = 0; i < WORKERS; i++) {
		workers[i].pubsub =
		    (struct pubsub){ broker, workers[i].subscribers, &workers[i].counters, .worker = i };
		assert_true(blocks_init(&workers[i].blocks, 4 << 20));
		subscribe(&workers[i], 0, CHANNEL_PLAIN, "c");
	}
	for (uint32_t i = 0; i < WORKERS; i++)
		assert_int_equal(pthread_create(&workers[i].thread, NULL, work, &workers[i]), 0);
	for (uint32_t i = 0; i < WORKERS; i++)
		assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
	assert_true(message_ring_end(broker->rings[ORIGIN_LOCAL]) > 2ull * MESSAGE_RING_SIZE);
	for (uint32_t i = 0; i < WORKERS; i++) {
		assert_int_equal(workers[i].order, workers[0].order);
		pubsub_unsubscribe_all(&workers[i].pubsub, &workers[i].blocks, 0);
		assert_int_equal(workers[i].blocks.used, 0);
		blocks_deinit(&workers[i].blocks);
	}
	assert_int_equal(broker->names[CHANNEL_PLAIN] + broker->names[CHANNEL_PATTERN] + broker->subscribers, 0);
	broker_destroy(broker);
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(all_readers_get_all_messages_in_one_order) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
