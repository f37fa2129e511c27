/* Flow control of forwarded requests (forward/flow.h), over a link that takes time for every byte. */
#include "tests/unit/resp_fleet_rig.h"

#define TIMED_OUT "-ERR the key's owner did not answer in time"

enum { NS_A_BYTE = 80 /* 100 Mbit/s */, MESSAGES_MAX = 100000 };

static void
pass_time(uint64_t ns)
{
	for (rig_node = 0; rig_node < fleet.node_count; rig_node++) {
		rig.now.mono_ns += ns;
		forward_tick(&fleet.forwards[rig_node], rig.now);
	}
	rig_node = 0;
}

/* Delivers one message. False: there is none, and no call waits for its turn. */
static bool
step_link(uint64_t ns_a_byte)
{
	uint32_t len = fleet_deliver_oldest();

	pass_time(len > 0 ? len * ns_a_byte : FLOW_POLL_NS);
	return len > 0 || fleet.forwards[0].flow.first;
}

static uint64_t
bytes_on_link(void)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < fleet.message_count; i++)
		bytes += fleet.messages[i].len;
	return bytes;
}

static uint64_t
reply_len(uint32_t value_len)
{
	return (uint64_t)snprintf(NULL, 0, "$%u\r\n\r\n", value_len) + value_len;
}

/* Runs the link until it is idle, while the clients read. Each must get `expected` bytes and no error. */
static void
expect_all_read(uint32_t clients, uint64_t expected, uint64_t ns_a_byte)
{
	uint64_t got[RIG_STREAMS] = { 0 };
	bool more = true;

	for (uint32_t n = 0; more; n++) {
		assert_true(n < MESSAGES_MAX);
		more = step_link(ns_a_byte);
		for (uint32_t k = 0; k < clients; k++) {
			assert_true(rig_streams[k].open);
			got[k] += rig_streams[k].out.len;
			assert_null(strchr(rig_read(&rig_streams[k]), '-'));
		}
	}
	for (uint32_t k = 0; k < clients; k++)
		assert_int_equal(got[k], expected);
}

/* Stores values at nodes 1 and 2 in turn. Returns their keys, each behind a blank. */
static const char *
store_values(uint32_t count, uint32_t len)
{
	static char keys[4096];
	struct rig_stream *s = resp_connect(RIG_STREAMS - 1);

	keys[0] = 0;
	for (uint32_t i = 0; i < count; i++) {
		const char *key = fleet_key_of(1 + i % 2, i / 2);

		resp_expect(s, "+OK\r\n", "SET %s #%u", key, len);
		snprintf(keys + strlen(keys), sizeof keys - strlen(keys), " %s", key);
	}
	return keys;
}

static void
pipelined_reads_of_one_hash_fetch_it_once_a_pass(void **state)
{
	enum { CLIENTS = 10, READS = 200, LEN = 350000, PASSES = 4 };
	const char *key = fleet_key_of(1, 0);

	(void)state;
	resp_connect(CLIENTS);
	resp_expect(&rig_streams[CLIENTS], ":2\r\n", "HSET %s short v long #%u", key, LEN);
	fleet.message_bytes = 0;
	for (uint32_t k = 0; k < CLIENTS; k++) {
		resp_connect(k);
		for (uint32_t i = 0; i < READS; i++)
			resp_send(&rig_streams[k], "HGET %s short", key);
	}
	expect_all_read(CLIENTS, READS * reply_len(1), NS_A_BYTE);
	assert_true(fleet.message_bytes < 2ull * CLIENTS * PASSES * LEN);
}

/* A pass that waits again keeps its values in the connection's memory, which has no room for 63 copies. */
static void
a_shared_value_is_kept_once_while_its_pass_waits(void **state)
{
	struct rig_stream *s = resp_connect(0);
	const char *key = fleet_key_of(1, 0);

	(void)state;
	resp_expect(s, ":2\r\n", "HSET %s short v long #1000000", key);
	for (uint32_t i = 0; i < FRAME_OPS_MAX - 1; i++)
		resp_send(s, "HGET %s short", key);
	resp_send(s, "FLUSHALL");
	expect_all_read(1, (FRAME_OPS_MAX - 1) * reply_len(1) + strlen("+OK\r\n"), 0);
	assert_true(rig_blocks[0].peak < 8 << 20);
}

/* The first passes alone are more than the core's blocks, and take the link eight times as long as the timeout. */
static void
more_values_than_memory_arrive_over_a_slow_link(void **state)
{
	enum { CLIENTS = 12, KEYS = 70, LEN = 100000 };
	const char *keys = store_values(KEYS, LEN);

	(void)state;
	for (uint32_t k = 0; k < CLIENTS; k++)
		resp_send(resp_connect(k), "MGET%s", keys);
	expect_all_read(CLIENTS, strlen("*70\r\n") + KEYS * reply_len(LEN), NS_A_BYTE);
}

static void
small_answers_that_queue_on_the_link_do_not_time_out(void **state)
{
	enum { CLIENTS = 40, LEN = 50000 };
	const char *key = store_values(1, LEN);

	(void)state;
	for (uint32_t k = 0; k < CLIENTS; k++)
		resp_send(resp_connect(k), "GET%s", key);
	expect_all_read(CLIENTS, reply_len(LEN), 20 * NS_A_BYTE);
}

static void
a_small_read_overtakes_large_ones(void **state)
{
	const char *keys = store_values(40, 100000);
	struct rig_stream *light = resp_connect(8);
	uint64_t ahead = 0;

	(void)state;
	for (uint32_t k = 0; k < 8; k++)
		resp_send(resp_connect(k), "MGET%s", keys);
	for (uint32_t i = 0; i < 40; i++)
		step_link(0);
	resp_send(light, "GET %s", fleet_key_of(1, 99));
	for (uint32_t n = 0; n < MESSAGES_MAX && light->out.len == 0; n++)
		ahead += fleet_deliver_oldest();
	assert_string_equal(rig_read(light), "$-1\r\n");
	assert_true(ahead < 5ull * FLOW_PULL_WINDOW); /* the large reads total 32 MB */
	fleet_settle();
}

static void
large_writes_take_turns(void **state)
{
	enum { CLIENTS = 20, LEN = 1000000 };

	(void)state;
	for (uint32_t k = 0; k < CLIENTS; k++)
		resp_send(resp_connect(k), "SET %s #%u", fleet_key_of(1, k), LEN);
	fleet_work();
	assert_true(bytes_on_link() < FLOW_SEND_WINDOW + LINK_MESSAGE_MAX);
	expect_all_read(CLIENTS, strlen("+OK\r\n"), NS_A_BYTE);
}

static void
a_full_link_delays_a_connection(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	fleet.clogged[1] = true;
	resp_expect(s, "", "INCR %s", fleet_key_of(1, 0));
	fleet.clogged[1] = false;
	fleet_wait(FORWARD_RETRY_NS);
	assert_string_equal(rig_read(s), ":1\r\n");
}

static void
a_held_value_is_not_changed_by_later_writes(void **state)
{
	const char *key = store_values(1, 100000);

	(void)state;
	for (uint32_t k = 0; k < 2; k++) {
		resp_send(resp_connect(k), "GET%s", key);
		resp_send(&rig_streams[k], "APPEND%s v", key);
	}
	fleet_settle();
	assert_int_equal(rig_streams[0].out.len, reply_len(100000) + strlen(":100001\r\n"));
	assert_memory_equal(rig_read(&rig_streams[1]), "$100001\r\n", 9);
}

/* The first answer has one of the two values and the write's result. The second value is lost with the call. */
static void
a_held_value_is_not_read_again_behind_a_later_write(void **state)
{
	enum { LEN = 400000 };
	struct rig_stream *s = resp_connect(0);
	char keys[2][64];

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		snprintf(keys[i], sizeof keys[i], "%s", fleet_key_of(1, i));
		resp_expect(s, "+OK\r\n", "SET %s #%u", keys[i], LEN);
	}
	resp_send(s, "GET %s", keys[0]);
	resp_send(s, "GET %s", keys[1]);
	resp_send(s, "SET %s later", keys[1]);
	fleet_work();
	fleet_deliver_oldest();
	fleet_deliver_oldest();
	assert_non_null(fleet.forwards[1].asks_held.first);
	fleet_forget_messages();
	forward_gone(&fleet.forwards[0], rig.now, fleet.forwards[1].config.self);
	fleet_settle();
	assert_string_equal(rig_read(s) + reply_len(LEN), TIMED_OUT "\r\n+OK\r\n");
}

static void
all_transfers_of_a_silent_node_fail_after_one_timeout(void **state)
{
	enum { CLIENTS = 10 };
	const char *key = store_values(1, 600000);

	(void)state;
	for (uint32_t k = 0; k < CLIENTS; k++)
		resp_send(resp_connect(k), "GET%s", key);
	for (uint32_t k = 0; k < CLIENTS; k++)
		fleet_deliver_oldest();
	fleet.deaf[1] = true;
	for (uint32_t k = CLIENTS; k < 2 * CLIENTS; k++)
		resp_send(resp_connect(k), "SET%s #1000000", key);
	fleet_settle();
	assert_non_null(fleet.forwards[1].asks_held.first);
	fleet_wait(FORWARD_PATIENCE_NS);
	for (uint32_t k = 0; k < 2 * CLIENTS; k++)
		assert_memory_equal(rig_read(&rig_streams[k]), TIMED_OUT, strlen(TIMED_OUT));
}

static void
answers_to_later_calls_do_not_keep_a_lost_one_waiting(void **state)
{
	struct rig_stream *lost = resp_connect(0), *other = resp_connect(1);

	(void)state;
	resp_send(lost, "GET %s", fleet_key_of(1, 0));
	fleet_work();
	fleet_forget_messages();
	pass_time(1);
	for (uint32_t i = 0; i < 4; i++) {
		resp_send(other, "GET %s", fleet_key_of(1, 0));
		fleet_work();
		fleet_wait(FORWARD_PATIENCE_NS / 4);
	}
	assert_string_equal(rig_read(lost), TIMED_OUT "\r\n");
}

static void
writes_that_wait_for_their_turn_follow_a_new_table(void **state)
{
	static const uint8_t without[] = { RING_ALIVE, RING_LEFT, RING_ALIVE };

	(void)state;
	fleet.deaf[1] = true;
	for (uint32_t k = 0; k < 3; k++)
		resp_send(resp_connect(k), "SET %s #1000000", fleet_key_of(1, k));
	fleet_settle();
	for (unsigned node = 0; node < 3; node++)
		fleet_publish(node, 2, 3, without);
	assert_string_equal(resp_replies(&rig_streams[2]), "+OK\r\n");
}

static void
requests_that_are_always_refused_fail_in_the_end(void **state)
{
	static const uint8_t without[] = { RING_ALIVE, RING_LEFT, RING_ALIVE };

	(void)state;
	resp_send(resp_connect(0), "GET %s", fleet_key_of(1, 0));
	resp_send(resp_connect(1), "SET %s #70000", fleet_key_of(1, 0));
	fleet_publish(1, 2, 3, without);
	for (uint64_t ns = 0; ns < 2 * FORWARD_PATIENCE_NS; ns += FORWARD_RETRY_NS)
		fleet_wait(FORWARD_RETRY_NS);
	assert_string_equal(rig_read(&rig_streams[0]), "-TRYAGAIN the topology has changed\r\n");
	assert_string_equal(rig_read(&rig_streams[1]), "-ERR unavailable: the topology has changed\r\n");
}

/* Nodes of older releases neither set nor read the flags of a batch. */
static void
without_the_flags_everything_is_sent_at_once(void **state)
{
	enum { FLAGS_AT = 6, LEN = 400000 };
	const char *key = store_values(1, LEN);
	struct rig_stream *s = resp_connect(0);

	(void)state;
	resp_send(s, "MGET%s%s%s%s%s", key, key, key, key, key);
	fleet_work();
	fleet.messages[0].bytes[FLAGS_AT] = 0;
	fleet_deliver_oldest();
	assert_true(bytes_on_link() > 5ull * LEN);
	expect_all_read(1, strlen("*5\r\n") + 5 * reply_len(LEN), 0);
}

/* One round of every worker and core of the owner, which takes 50 ms. Nothing else is slow. */
static void
step_slow_owner(void)
{
	rig_node = 1;
	for (uint32_t w = 0; w < rig.worker_count; w++)
		rig_poll(w);
	pass_time(50 * NS_PER_MS);
	rig_node = 1;
	fleet_core();
	rig_node = 0;
	rig_settle();
	fleet_core();
	for (uint32_t i = 0; i < fleet.message_count; i++)
		fleet_deliver(fleet.messages[i]);
	fleet.message_count = 0;
}

static void
a_batch_that_takes_turns_at_its_owner_does_not_time_out(void **state)
{
	enum { LEN = 600000, APPENDS = 20 };
	struct rig_stream *s = resp_connect(0);
	const char *key = fleet_key_of(1, 0);
	uint64_t begun_ns = rig.now.mono_ns;

	(void)state;
	resp_expect(s, "+OK\r\n", "SET %s #%u", key, LEN);
	for (uint32_t i = 0; i < APPENDS; i++)
		resp_send(s, "APPEND %s x", key);
	for (uint32_t i = 0; i < 10 * APPENDS && s->out.len == 0; i++)
		step_slow_owner();
	assert_true(rig.now.mono_ns - begun_ns > 2 * FORWARD_PATIENCE_NS);
	assert_int_equal(s->out.len, APPENDS * strlen(":600001\r\n"));
	assert_null(strchr(rig_read(s), '-'));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		RESP_FLEET_TEST(pipelined_reads_of_one_hash_fetch_it_once_a_pass),
		RESP_FLEET_TEST(a_shared_value_is_kept_once_while_its_pass_waits),
		RESP_FLEET_TEST(more_values_than_memory_arrive_over_a_slow_link),
		RESP_FLEET_TEST(small_answers_that_queue_on_the_link_do_not_time_out),
		RESP_FLEET_TEST(a_small_read_overtakes_large_ones),
		RESP_FLEET_TEST(large_writes_take_turns),
		RESP_FLEET_TEST(a_batch_that_takes_turns_at_its_owner_does_not_time_out),
		RESP_FLEET_TEST(a_full_link_delays_a_connection),
		RESP_FLEET_TEST(a_held_value_is_not_changed_by_later_writes),
		RESP_FLEET_TEST(a_held_value_is_not_read_again_behind_a_later_write),
		RESP_FLEET_TEST(all_transfers_of_a_silent_node_fail_after_one_timeout),
		RESP_FLEET_TEST(answers_to_later_calls_do_not_keep_a_lost_one_waiting),
		RESP_FLEET_TEST(writes_that_wait_for_their_turn_follow_a_new_table),
		RESP_FLEET_TEST(requests_that_are_always_refused_fail_in_the_end),
		RESP_FLEET_TEST(without_the_flags_everything_is_sent_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
