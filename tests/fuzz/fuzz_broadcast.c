/*
 * Any messages of another node to a node that publishes: only whole records enter its ring or leave it.
 *
 * Each message follows two bytes: its length, and the milliseconds that pass after it.
 */
#include "base/check.h"
#include "forward/broadcast.h"
#include "pubsub/pubsub.h"

static const uint64_t PEER = 2;
static struct broker *broker;
static union {
	struct channel channel;
	uint8_t room[256];
} listener;

static bool
are_whole(struct view records)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;

	while (message_read_any(&in, &message) <= PAYLOAD_CRATE)
		;
	return !in.failed && reader_left(&in) == 0;
}

static void
check_posts(struct broadcast *broadcast, struct now now)
{
	struct broadcast_post post;

	broadcast_tick(broadcast, now);
	while (broadcast_post(broadcast, now, &post))
		CHECK(post.member == PEER && (post.head.data[6] == BROADCAST_PART || are_whole(post.body)));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct message own = { MESSAGE_PLAIN, view_text("c"), view_text("hi") };
	struct reader in = reader_of(data, size);
	struct now now = { .mono_ns = NS_PER_SEC };
	struct broadcast broadcast;
	struct message_ring *local, *remote;
	struct channel_name name;

	CHECK(broker || (broker = broker_create(1)));
	for (uint32_t origin = 0; origin < ORIGINS; origin++) /* new rings would take longer than the input */
		memset(broker->rings[origin], 0, offsetof(struct message_ring, bytes));
	CHECK(broadcast_init(&broadcast, broker, 1, 0));
	local = broker->rings[ORIGIN_LOCAL];
	remote = broker->rings[ORIGIN_REMOTE];
	message_ring_join(remote, 0);
	broker->inline_max = 1;
	name = pubsub_name(&(struct pubsub){ 0 }, CHANNEL_PLAIN, own.channel);
	broker_add(broker, 0, &listener.channel, &name);
	broadcast_members(&broadcast, &PEER, 1);
	while (!in.failed) {
		const uint32_t len = reader_u8(&in), pause_ms = reader_u8(&in);
		struct broadcast_record record;

		CHECK(message_ring_append_crate(local, &own,
		    len % 2 ? crate_of(&local->crates, own.payload, NULL) : NULL,
		    MESSAGE_BACKLOG_MAX));
		check_posts(&broadcast, now);
		if (broadcast_parse(reader_view(&in, len), &record))
			broadcast_message(&broadcast, now, PEER, &record);
		now.mono_ns += pause_ms * NS_PER_MS;
	}
	check_posts(&broadcast, now);
	CHECK(are_whole(view_of(remote->bytes, (uint32_t)message_ring_end(remote))));
	broadcast_deinit(&broadcast);
	broker_remove(broker, 0, &listener.channel);
	message_ring_leave(local, MESSAGE_READER_CORE);
	message_ring_leave(remote, 0);
	CHECK(local->crates.bytes == 0 && remote->crates.bytes == 0);
	return 0;
}
