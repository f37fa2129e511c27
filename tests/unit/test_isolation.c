/* Reads at worker 1 while worker 0 is stopped in the middle of a step (serve/isolation.h). */
#define RIG_STAGED_MAX 4096
#include "tests/unit/stream_rig.h"

#define NEW "$3\r\nnew\r\n"

static struct shard *shard; /* of worker 0, which owns "b" and "{b}2"; worker 1 owns "a" */
static uint32_t commit_delay;

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	config->memcached_allow_count = 1;
	config->commit_delay = commit_delay;
}

static void
publish(const char *key, const char *value)
{
	struct item *item;

	assert_int_equal(slot_of_key(view_text(key)) % 2, 0);
	assert_int_equal(shard_take(shard, &rig.now, view_text(key), 3, &item), STORE_OK);
	memcpy(item_value_room(item), value, 3);
	assert_int_equal(shard_publish(shard, &rig.now, item, store_digest(rig.store, view_text(key))), STORE_OK);
}

static int
stop_within_step(void **state)
{
	commit_delay = *state ? 3 : 0;
	rig_streams_start_with(2, configure);
	rig_prove();
	shard = store_shard(rig.store, 0);
	shard_stage(shard, false); /* only worker 1 may commit late */
	publish("{b}2", "old");
	rig.workers[0]->stuck = true;
	shard_begin_step(shard);
	publish("b", "mid");
	return 0;
}

static void
finish_step(void)
{
	rig_settle();
	publish("b", "new");
	publish("{b}2", "new");
	shard_end_step(shard);
	rig.workers[0]->stuck = false;
	rig_settle();
}

static struct rig_stream *
send_text(uint32_t k, enum service service, const char *text)
{
	struct rig_stream *s = rig_connect(1, k);

	s->service = (uint8_t)service;
	rig_write(s, text);
	return s;
}

static void
every_protocol_reads_at_the_owner(void **state)
{
	static const char datagram[] = "\0\1\0\0\0\1\0\0get b\r\n";
	struct rig_stream *redis = send_text(0, SERVICE_RESP, "MGET b {b}2\nGET b\n");
	struct rig_stream *memcached = send_text(1, SERVICE_MEMCACHED_STREAM, "get a b\r\n");
	uint64_t sequence = rig_send_one(1, rig_request(OP_GET, "b"));
	struct native_result result;

	(void)state;
	rig_send(1, SERVICE_MEMCACHED, datagram, sizeof datagram - 1);
	finish_step();
	assert_string_equal(rig_read(redis), "*2\r\n" NEW NEW NEW);
	assert_string_equal(rig_read(memcached), "VALUE b 0 3\r\nnew\r\nEND\r\n");
	assert_int_equal(rig.reply_count, 2);
	assert_memory_equal(rig.replies[0].payload + 8, "VALUE b 0 3\r\nnew\r\n", 18);
	rig.replies[0] = rig.replies[--rig.reply_count]; /* the native reply has gone through its home */
	assert_true(rig_result(sequence, 0, &result) && view_equal(result.value, view_text("new")));
	assert_int_equal(rig_counter(COUNTER_READS_REPEATED), 6);
	assert_int_equal(rig_counter(COUNTER_CMD_GET), 7);
}

static void
the_reader_serves_other_keys_meanwhile(void **state)
{
	struct rig_stream *waiting = send_text(0, SERVICE_RESP, "GET b\n");

	(void)state;
	rig_talk(send_text(1, SERVICE_RESP, "INCR a\n"), "GET a\n", ":1\r\n$1\r\n1\r\n");
	assert_string_equal(rig_read(waiting), "");
	rig_hang_up(waiting);
	finish_step();
}

static void
a_long_pipeline_keeps_its_order_and_writes_once(void **state)
{
	struct rig_stream *s = send_text(0, SERVICE_RESP, "");
	char expected[4096], *at = expected;

	(void)state;
	for (uint32_t i = 1; i <= 2 * FRAME_OPS_MAX; i++) {
		rig_write(s, "INCR a\nGET b\n");
		at += sprintf(at, ":%u\r\n" NEW, i);
	}
	finish_step();
	assert_string_equal(rig_read(s), expected);
}

static void
a_later_flush_does_not_overtake_the_read(void **state)
{
	struct rig_stream *s = send_text(0, SERVICE_RESP, "GET b\nFLUSHALL\nGET b\n");

	(void)state;
	finish_step();
	assert_string_equal(rig_read(s), NEW "+OK\r\n$-1\r\n");
}

static void
a_close_and_a_large_value_wait_for_the_read(void **state)
{
	static const char value[2000];
	struct rig_stream *closing = send_text(0, SERVICE_RESP, "GET b\nQUIT\n");
	struct rig_stream *storing = send_text(1, SERVICE_RESP, "GET b\n*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$2000\r\n");

	(void)state;
	rig_settle();
	assert_false(closing->closing);
	rig_put(storing, value, sizeof value);
	finish_step();
	assert_string_equal(rig_read(closing), NEW "+OK\r\n");
	assert_true(closing->closing);
	rig_talk(storing, "\r\nSTRLEN b\n", NEW "+OK\r\n:2000\r\n");
}

/* With immediate commits, and with late ones. */
#define TESTS(test) cmocka_unit_test_setup_teardown(test, stop_within_step, stop_streams), \
	cmocka_unit_test_prestate_setup_teardown(test, stop_within_step, stop_streams, &commit_delay)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TESTS(every_protocol_reads_at_the_owner),
		TESTS(the_reader_serves_other_keys_meanwhile),
		TESTS(a_long_pipeline_keeps_its_order_and_writes_once),
		TESTS(a_later_flush_does_not_overtake_the_read),
		TESTS(a_close_and_a_large_value_wait_for_the_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
