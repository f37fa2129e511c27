/* Delegated commands at their owner: waiting, failing as a whole, and stored replies (serve/redis/run). */
#include "tests/unit/resp_fleet_rig.h"

#include "proto/resp/delegate/single.h"

#include "base/prng.h"
#include "serve/redis/run/replies.h"

enum { HELD_LEN = 100000, HELD_MAX = 1000 };

#define NO_MEMORY "-OOM command not allowed when used memory > 'maxmemory'. Raise the setting memory, delete keys, " \
	"or let the setting eviction evict more.\r\n"

static struct item *held[HELD_MAX];
static uint32_t held_count;

static struct rig_stream *
start_alone(uint32_t workers)
{
	struct rig_stream *s;

	rig_one_writer = workers > 1;
	rig_streams_start(workers);
	rig_one_writer = false;
	s = rig_connect(workers - 1, 0);
	s->service = SERVICE_RESP;
	return s;
}

/* Takes all memory but `left` items' worth, in a form that eviction cannot free. */
static void
hold_memory(uint32_t left)
{
	struct shard *shard = store_shard(rig.store, 0);

	while (shard_take(shard, &rig.now, view_text("held"), HELD_LEN, &held[held_count]) == STORE_OK)
		assert_true(++held_count < HELD_MAX);
	for (; left > 0 && held_count > 0; left--)
		shard_give(shard, held[--held_count]);
}

static void
poll_workers(uint32_t rounds)
{
	for (uint32_t i = 0; i < rounds * rig.worker_count; i++)
		rig_poll(i % rig.worker_count);
}

static void
queue(struct rig_stream *s, const char *command, uint32_t count)
{
	rig_write(s, "MULTI\nINCR n\n");
	for (uint32_t i = 0; i < count; i++)
		resp_send(s, "%s", command);
	rig_settle();
	rig_read(s);
}

static void
without_memory_a_transaction_waits_and_then_fails_whole(void **state)
{
	(void)state;
	for (uint32_t workers = 1; workers <= 2; workers++) {
		struct rig_stream *s = start_alone(workers);

		hold_memory(16);
		queue(s, "SETRANGE large 1000000 x", 2);
		rig_talk(s, "EXEC\n", NO_MEMORY);
		assert_int_equal(rig_counter(COUNTER_NO_MEMORY), 1);
		assert_int_equal(rig_counter(COUNTER_CMD_SET), 0);
		queue(s, "SETRANGE large 1000000 x", 2);
		rig_write(s, "EXEC\nGET n\n");
		poll_workers(50);
		assert_string_equal(rig_read(s), "");
		hold_memory(HELD_MAX);
		rig_talk(s, "", "*3\r\n:1\r\n:1000001\r\n:1000001\r\n$1\r\n1\r\n");
		assert_int_equal(rig_counter(COUNTER_CMD_SET), 2);
		rig_streams_stop();
	}
}

static void
a_client_may_leave_while_its_transaction_waits(void **state)
{
	struct rig_stream *s = start_alone(1);

	(void)state;
	hold_memory(16);
	queue(s, "SETRANGE large 1000000 x", 2);
	rig_write(s, "EXEC\n");
	poll_workers(10);
	s->dead = true;
	poll_workers(10);
	hold_memory(HELD_MAX);
	rig_settle();
	assert_int_equal(rig_counter(COUNTER_DELEGATED_RUN), 1);
	rig_streams_stop();
}

static void
heavy_transactions_take_turns_and_light_ones_pass(void **state)
{
	enum { HEAVY = 4 };
	struct rig_stream *clients[HEAVY + 1] = { start_alone(1) };

	(void)state;
	for (uint32_t i = 0; i <= HEAVY; i++) {
		clients[i] = i == 0 ? clients[0] : resp_connect(i);
		queue(clients[i], i % 2 ? "SETRANGE large 500000 x" : "INCR m", i == HEAVY ? 0 : i % 2 ? 1 : 1000);
	}
	for (uint32_t i = 0; i <= HEAVY; i++)
		rig_write(clients[i], "EXEC\n");
	poll_workers(1);
	assert_int_equal(rig_counter(COUNTER_DELEGATED_RUN), 2);
	for (uint32_t round = 0; round < 500; round++) {
		uint64_t before = rig_counter(COUNTER_DELEGATED_RUN);

		poll_workers(1);
		assert_in_range(rig_counter(COUNTER_DELEGATED_RUN) - before, 0, 1);
	}
	rig_talk(clients[HEAVY], "MGET n m\n", "*1\r\n:2\r\n*2\r\n$1\r\n5\r\n$4\r\n2000\r\n");
	rig_streams_stop();
}

static void
a_reply_that_is_too_long_falls_back_through_another_node(void **state)
{
	struct rig_stream *s = resp_connect(0);
	const char *tag = fleet_key_of(1, 0);

	(void)state;
	resp_expect(s, "+OK\r\n", "SET %s #600000", tag);
	resp_expect(s, "+OK\r\n", "WATCH %s", tag);
	resp_expect(s, "+OK\r\n", "MULTI");
	resp_expect(s, "+QUEUED\r\n", "INCR {%s}n", tag);
	for (uint32_t i = 0; i < 2; i++)
		resp_expect(s, "+QUEUED\r\n", "GET %s", tag);
	resp_send(s, "EXEC");
	assert_int_equal(strlen(resp_replies(s)), strlen("*3\r\n:1\r\n") + 2 * (600000 + strlen("$600000\r\n\r\n")));
	resp_expect(s, ":2\r\n", "INCR {%s}n", tag);
}

/* Each script returns its place in the order of all. */
static void
pipelined_scripts_take_turns_and_keep_their_order(void **state)
{
	enum { COUNT = 40 };
	char expected[COUNT * 8];

	(void)state;
	for (uint32_t workers = 1; workers <= 2; workers++) {
		struct rig_stream *s = start_alone(workers);
		uint64_t run = 0;
		size_t len = 0;

		for (uint32_t i = 1; i <= COUNT; i++) {
			resp_send(s, "EVAL for\ti=1,%u\tdo\tend\treturn\tredis.call('incr','n') 0",
			    i % 4 ? 1 : 1000000);
			len += (size_t)snprintf(expected + len, sizeof expected - len, ":%u\r\n", i);
		}
		for (uint32_t round = 0; round < 1000; round++, run = rig_counter(COUNTER_SCRIPTS_RUN)) {
			poll_workers(1);
			assert_in_range(rig_counter(COUNTER_SCRIPTS_RUN) - run, 0, 4); /* one heavy script */
		}
		assert_string_equal(rig_read(s), expected);
		rig_streams_stop();
	}
}

static void
a_script_cannot_catch_a_lack_of_memory(void **state)
{
	static const char script[] = "EVAL \"local n = redis.call('incr', 'n') "
	    "pcall(redis.pcall, 'setrange', 'a', 1e6, 'x') pcall(redis.pcall, 'setrange', 'b', 1e6, 'x') "
	    "return n\" 0\n";
	struct rig_stream *s = start_alone(2);

	(void)state;
	hold_memory(16);
	rig_talk(s, script, NO_MEMORY);
	rig_write(s, script);
	poll_workers(50);
	hold_memory(HELD_MAX);
	rig_talk(s, "EXISTS a b\n", ":1\r\n:2\r\n");
	rig_streams_stop();
}

static void
expect_part(struct rig_stream *s, const char *commands, const char *part)
{
	const char *reply;

	rig_write(s, commands);
	reply = resp_replies(s);
	if (!strstr(reply, part))
		fail_msg("%swas answered %s", commands, reply);
}

static void
in_a_cluster_a_script_has_the_slot_of_its_keys(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	expect_part(s, "EVAL \"return redis.call('incr', '{a}undeclared')\" 1 a\n", ":1\r\n");
	expect_part(s, "EVAL \"return 1\" 2 a b\n", "-CROSSSLOT ");
	expect_part(s, "EVAL \"return redis.pcall('mset', 'a', 1, 'b', 2)\" 1 a\n", "do not hash to the same slot");
	expect_part(s, "EVAL \"return redis.call('get', '0')\" 0\n", "do not hash to the same slot");
	expect_part(s, "EVAL \"#!lua flags=no-cluster\\nreturn 1\" 0\n", "'no-cluster' flag is set");
	expect_part(s, "EVAL \"return 1\" 0\nDBSIZE\n", ":1\r\n:1\r\n");
}

static void
a_new_command_waits_for_its_level(void **state)
{
	const struct resp_command command = { .level = FEATURE_LATEST };
	static struct ring_snapshot ring;

	(void)state;
	ring.feature_level = FEATURE_LATEST - 1;
	assert_int_equal(resp_handler_refusal(&command, &ring), RESP_REPLY_NEEDS_UPGRADE);
	ring.feature_level = FEATURE_LATEST;
	assert_int_equal(resp_handler_refusal(&command, &ring), RESP_REPLY_COMPOSED);
}

static void
a_stored_reply_is_right_or_missing(void **state)
{
	enum { COUNT = 2000, KEPT = REPLIES_BYTES / REPLY_LEN_MAX - 2 };
	static uint8_t noise[REPLY_LEN_MAX + COUNT];
	struct replies *replies = replies_create();

	(void)state;
	for (uint32_t i = 0; i < sizeof noise; i++)
		noise[i] = (uint8_t)prng_first(i);
	for (uint32_t i = 0; i < COUNT; i++)
		replies_put(replies, i % 3, i, 7, view_of(noise + i, 1 + prng_first(i) % REPLY_LEN_MAX));
	for (uint32_t i = 0; i < COUNT; i++) {
		struct view found = replies_find(replies, i % 3, i, 7);

		if (found.data || i >= COUNT - KEPT)
			assert_true(view_equal(found, view_of(noise + i, 1 + prng_first(i) % REPLY_LEN_MAX)));
		assert_null(replies_find(replies, i % 3, i, 8).data);
	}
	assert_null(replies_find(replies, 0, 0, 7).data);
	replies_destroy(replies);
}

/* With more and more fields, the work that is allowed without a turn ends at every stage of the command. */
static void
wherever_its_light_work_ends_a_command_waits_for_its_turn(void **state)
{
	struct rig_stream *s = start_alone(1);
	char fields[4096];

	(void)state;
	for (uint32_t i = 0; i < 5000; i += 2) {
		resp_send(s, "HSET h %u #40 %u #40", i, i + 1);
		rig_talk(s, "", ":2\r\n");
	}
	for (uint32_t round = 1; round < 200; round++) {
		for (uint32_t i = 1, len = 0; i <= round; i++)
			len += (uint32_t)snprintf(fields + len, sizeof fields - len, " %u %u", i * 25, round);
		rig.workers[0]->s.serve->budget.debt = 4 * WORK_SLICE;
		resp_send(s, "HSET h%s", fields);
		rig_talk(s, "", ":0\r\n");
	}
	rig_streams_stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_memory_a_transaction_waits_and_then_fails_whole),
		cmocka_unit_test(a_client_may_leave_while_its_transaction_waits),
		cmocka_unit_test(heavy_transactions_take_turns_and_light_ones_pass),
		RESP_FLEET_TEST(a_reply_that_is_too_long_falls_back_through_another_node),
		cmocka_unit_test(pipelined_scripts_take_turns_and_keep_their_order),
		cmocka_unit_test(a_script_cannot_catch_a_lack_of_memory),
		RESP_FLEET_TEST(in_a_cluster_a_script_has_the_slot_of_its_keys),
		RESP_FLEET_TEST(a_new_command_waits_for_its_level),
		cmocka_unit_test(wherever_its_light_work_ends_a_command_waits_for_its_turn),
		cmocka_unit_test(a_stored_reply_is_right_or_missing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
