/*
 * Any messages of another node to a node that publishes: only whole records enter its ring or leave it.
 *
 * Each message follows two bytes: its length, and the milliseconds that pass after it.
 */
#include "base/check.h"
#include "forward/broadcast.h"

static const uint64_t PEER = 2;
static struct broker *broker;

static void
check_posts(struct broadcast *broadcast, struct now now)
{
	struct broadcast_post post;

	broadcast_tick(broadcast, now);
	while (broadcast_post(broadcast, now, &post))
		CHECK(post.member == PEER && message_records_are_valid(post.body));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct message own = { MESSAGE_PLAIN, view_text("c"), view_text("hi") };
	struct reader in = reader_of(data, size);
	struct now now = { .mono_ns = NS_PER_SEC };
	struct broadcast broadcast;
	struct message_ring *remote;

	CHECK(broker || (broker = broker_create(1)));
	for (uint32_t origin = 0; origin < ORIGINS; origin++) /* new rings would take longer than the input */
		memset(broker->rings[origin], 0, offsetof(struct message_ring, bytes));
	CHECK(broadcast_init(&broadcast, broker, 1, 0));
	remote = broker->rings[ORIGIN_REMOTE];
	message_ring_join(remote, 0);
	broadcast_members(&broadcast, &PEER, 1);
	while (!in.failed) {
		const uint32_t len = reader_u8(&in), pause_ms = reader_u8(&in);
		struct broadcast_record record;

		CHECK(message_ring_append(broker->rings[ORIGIN_LOCAL], &own, MESSAGE_BACKLOG_MAX));
		check_posts(&broadcast, now);
		if (broadcast_parse(reader_view(&in, len), &record))
			broadcast_message(&broadcast, now, PEER, &record);
		now.mono_ns += pause_ms * NS_PER_MS;
	}
	check_posts(&broadcast, now);
	CHECK(message_records_are_valid(view_of(remote->bytes, (uint32_t)message_ring_end(remote))));
	broadcast_deinit(&broadcast);
	return 0;
}
