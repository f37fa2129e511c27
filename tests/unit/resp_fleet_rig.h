/* resp_fleet_rig.h - Redis clients of the first of three nodes (forward_rig.h), with binary-safe commands. */
#ifndef TESTS_RESP_FLEET_RIG_H
#define TESTS_RESP_FLEET_RIG_H

#define RIG_MEMORY (96ull << 20)
#include "tests/unit/forward_rig.h"

#include "tests/unit/stream_rig.h"

/* Node 0 takes connections, with `memory` bytes for those of each worker. */
static inline int
resp_fleet_start_with(uint32_t memory)
{
	fleet_also = rig_stream_config;
	fleet_start(3, 2);
	for (uint32_t w = 0; w < 2; w++)
		assert_true(blocks_init(&rig_blocks[w], memory));
	rigs[0].before = rig_streams_before;
	rigs[0].after = rig_streams_after;
	return 0;
}

static inline int
resp_fleet_start(void **state)
{
	(void)state;
	return resp_fleet_start_with(64 << 20);
}

static inline int
start_small(void **state)
{
	(void)state;
	return resp_fleet_start_with(16 << 20);
}

/* Also checks that no node has leaked jobs, mails or blocks. */
static inline int
resp_fleet_stop(void **state)
{
	(void)state;
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	fleet_wait(FLOW_HOLD_NS);
	for (uint32_t w = 0; w < 2; w++) {
		assert_int_equal(rig_blocks[w].used, 0);
		blocks_deinit(&rig_blocks[w]);
	}
	memset(rig_blocks, 0, sizeof rig_blocks);
	for (unsigned node = 0; node < 3; node++) {
		const struct forward *forward = &fleet.forwards[node];

		assert_null(forward->first_job);
		assert_null(forward->asks_held.first);
		assert_int_equal(forward->mails.out, 0);
		for (uint32_t i = 0; i < 3; i++)
			assert_int_equal(forward->flow.sending[i] + forward->flow.pulling[i], 0);
	}
	fleet_stop();
	return 0;
}

#define RESP_FLEET_TEST(test) cmocka_unit_test_setup_teardown(test, resp_fleet_start, resp_fleet_stop)

static inline struct rig_stream *
resp_connect(uint32_t k)
{
	struct rig_stream *s = rig_connect(0, k);

	s->service = SERVICE_RESP;
	return s;
}

/* Sends words that are separated by blanks as one command. The word "#N" stands for N bytes. */
static inline void __attribute__((format(printf, 2, 3)))
resp_send(struct rig_stream *s, const char *format, ...)
{
	static char line[16384], filler[VALUE_LEN_MAX + 1];
	uint32_t count = 1;
	char head[32];
	va_list args;

	va_start(args, format);
	vsnprintf(line, sizeof line, format, args);
	va_end(args);
	if (!filler[0])
		memset(filler, 'v', sizeof filler);
	for (const char *at = line; *at; at++)
		count += *at == ' ';
	snprintf(head, sizeof head, "*%u\r\n", count);
	rig_write(s, head);
	for (const char *word = strtok(line, " "); word; word = strtok(NULL, " ")) {
		uint32_t len = (uint32_t)(word[0] == '#' ? strtoul(word + 1, NULL, 10) : strlen(word));

		snprintf(head, sizeof head, "$%u\r\n", len);
		rig_write(s, head);
		for (; len > sizeof filler; len -= VALUE_LEN_MAX) { /* the input has no room for all of it */
			rig_put(s, filler, VALUE_LEN_MAX);
			fleet_settle();
		}
		rig_put(s, word[0] == '#' ? filler : word, len);
		rig_write(s, "\r\n");
	}
}

/* Runs all nodes until they are idle, and returns the connection's replies. */
static inline const char *
resp_replies(struct rig_stream *s)
{
	fleet_settle();
	return rig_read(s);
}

#define resp_expect(s, reply, ...) (resp_send(s, __VA_ARGS__), assert_string_equal(resp_replies(s), reply))

/* Runs every node until it is idle, without delivering messages between nodes. */
static inline void
fleet_work(void)
{
	for (rig_node = 0; rig_node < fleet.node_count; rig_node++)
		for (bool moved = true; moved;) {
			rig_settle();
			moved = fleet_core();
		}
	rig_node = 0;
}

/* Delivers the oldest message and returns its length, or 0 if there is none. */
static inline uint32_t
fleet_deliver_oldest(void)
{
	struct fleet_message message;

	fleet_work();
	if (fleet.message_count == 0)
		return 0;
	message = fleet.messages[0];
	memmove(fleet.messages, fleet.messages + 1, --fleet.message_count * sizeof message);
	fleet_deliver(message);
	fleet_work();
	return message.len;
}

#endif
