/* A client with costly commands gets a bounded share of each round and of the staged bytes (serve/budget.h). */
#define RIG_MEMORY (32ull << 20)
#include "tests/unit/repl_worker_rig.h"

/* Three rewrites of a large item are one slice. All keys belong to the same worker. */
enum { LARGE_LEN = 300000, PER_SLICE = WORK_SLICE / LARGE_LEN, COMMANDS = 30, ROUNDS_MAX = 400 };

static char large[LARGE_LEN + 1];

static uint32_t
owner(void)
{
	return slot_worker(slot_of_key(view_text("{a}")), WORKERS);
}

static uint64_t
written(void)
{
	return shard_written(serve_of(owner())->shard);
}

static struct rig_stream *
open_stream(uint32_t worker, uint32_t index, uint8_t service)
{
	struct rig_stream *s = rig_connect(worker, index);

	s->service = service;
	return s;
}

static void
send_times(struct rig_stream *s, const char *text, uint32_t times)
{
	while (times-- > 0)
		rig_write(s, text);
}

static void
commit_until_idle(void)
{
	for (uint32_t i = 0; i < ROUNDS_MAX / 10; i++)
		settle();
	assert_false(serve_of(owner())->budget.active);
}

/* Stores the hash {a}h and the strings {a}0 to {a}7, all large. Returns a connection to the owner. */
static struct rig_stream *
store_large_items(void)
{
	struct rig_stream *s = open_stream(owner(), 0, SERVICE_RESP);
	char head[80];

	serve_of(owner())->config.page_size = VALUE_LEN_MAX; /* the hash stays flat, so each write copies it */
	memset(large, 'v', LARGE_LEN);
	for (uint32_t i = 0; i <= 8; i++) {
		if (i < 8)
			snprintf(head, sizeof head, "*3\r\n$3\r\nSET\r\n$4\r\n{a}%u\r\n$%u\r\n", i, LARGE_LEN);
		else
			snprintf(head, sizeof head, "*4\r\n$4\r\nHSET\r\n$4\r\n{a}h\r\n$1\r\nf\r\n$%u\r\n", LARGE_LEN);
		rig_write(s, head);
		rig_write(s, large);
		rig_write(s, "\r\n");
		settle();
		assert_string_equal(rig_read(s), i < 8 ? "+OK\r\n" : ":1\r\n");
	}
	return s;
}

/* `text` begins with the integer replies first, first + 1, ... Returns what follows them. */
static const char *
skip_counts(const char *text, uint32_t first, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		char reply[16];
		size_t len = (size_t)snprintf(reply, sizeof reply, ":%u\r\n", first + i);

		assert_int_equal(strncmp(text, reply, len), 0);
		text += len;
	}
	return text;
}

/* --- writes --- */

static void
a_pipeline_stages_one_slice_until_that_is_committed(void **state)
{
	struct rig_stream *light = store_large_items();

	(void)state;
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		struct rig_stream *heavy = open_stream(worker, 1 + worker, SERVICE_RESP);
		uint64_t before = written();

		send_times(heavy, "HINCRBY {a}h n 1\r\n", COMMANDS);
		rig_write(heavy, "HEXISTS {a}h n\r\n");
		poll_all(50);
		assert_in_range(written() - before, 1, PER_SLICE);
		rig_write(light, "SET {a}small x\r\n");
		poll_all(1);
		commit_staged();
		poll_all(2);
		assert_string_equal(rig_read(light), "+OK\r\n");
		commit_until_idle();
		assert_string_equal(skip_counts(rig_read(heavy), 1 + worker * COMMANDS, COMMANDS), ":1\r\n");
	}
}

static void
many_clients_share_the_bound_and_take_turns(void **state)
{
	enum { CLIENTS = 8 };
	struct rig_stream *clients[CLIENTS];
	uint64_t before;
	char text[40];

	(void)state;
	store_large_items();
	before = written();
	for (uint32_t i = 0; i < CLIENTS; i++) {
		clients[i] = open_stream(i % WORKERS, 1 + i, SERVICE_RESP);
		snprintf(text, sizeof text, "APPEND {a}%u x\r\n", i);
		send_times(clients[i], text, i == 0 ? COMMANDS : PER_SLICE);
	}
	poll_all(50);
	assert_int_equal(written() - before, PER_SLICE);
	for (uint32_t i = 0; i < CLIENTS + 1; i++) {
		commit_staged();
		poll_all(5);
	}
	for (uint32_t i = 1; i < CLIENTS; i++)
		assert_string_equal(skip_counts(rig_read(clients[i]), LARGE_LEN + 1, PER_SLICE), "");
	assert_string_equal(rig_read(clients[0]), "");
	commit_until_idle();
	assert_string_equal(skip_counts(rig_read(clients[0]), LARGE_LEN + 1, COMMANDS), "");
}

static void
a_transaction_is_not_divided_and_stages_its_last_version_only(void **state)
{
	struct rig_stream *s = store_large_items();
	uint64_t before = written();
	struct store_change change;

	(void)state;
	rig_write(s, "MULTI\r\n");
	send_times(s, "HINCRBY {a}h n 1\r\n", 10);
	poll_all(5);
	rig_read(s);
	rig_write(s, "EXEC\r\n");
	poll_all(5);
	assert_int_equal(written() - before, 1);
	store_change(rig.store, owner(), before + 1, &change);
	assert_int_equal(change.kind, CHANGE_SET);
	settle();
	assert_string_equal(skip_counts(rig_read(s) + strlen("*10\r\n"), 1, 10), "");
	rig_write(s, "HGET {a}h n\r\n");
	settle();
	assert_string_equal(rig_read(s), "$2\r\n10\r\n");
}

static void
commands_of_all_types_share_a_pass_and_its_commit(void **state)
{
	static const char commands[] = "SET {a}k 1\r\nSADD {a}s m\r\nINCR {a}k\r\nHSET {a}h f v\r\nHGET {a}h f\r\n"
	    "SCARD {a}s\r\nDEL {a}s\r\nSCARD {a}s\r\nCOPY {a}k {a}s\r\nGET {a}s\r\nDEL {a}h {a}s\r\n";

	(void)state;
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		struct rig_stream *s = open_stream(worker, worker, SERVICE_RESP);

		rig_write(s, commands);
		poll_all(10);
		assert_string_equal(rig_read(s), "");
		commit_staged();
		poll_all(10);
		assert_string_equal(rig_read(s),
		    "+OK\r\n:1\r\n:2\r\n:1\r\n$1\r\nv\r\n:1\r\n:1\r\n:0\r\n:1\r\n$1\r\n2\r\n:2\r\n");
		send_times(s, "*4\r\n$4\r\nHSET\r\n$7\r\n{a}many\r\n$1\r\nf\r\n$1\r\nv\r\n", FRAME_OPS_MAX);
		poll_all(10);
		commit_staged();
		poll_all(10);
		assert_int_equal(strlen(rig_read(s)), FRAME_OPS_MAX * strlen(":0\r\n"));
	}
}

static void
an_item_that_grows_within_the_pass_counts(void **state)
{
	struct rig_stream *s = open_stream(owner(), 0, SERVICE_RESP);

	(void)state;
	rig_write(s, "SETRANGE {a}new 299999 x\r\n");
	send_times(s, "APPEND {a}new x\r\n", COMMANDS);
	poll_all(50);
	assert_int_equal(written(), PER_SLICE);
	commit_until_idle();
	assert_string_equal(skip_counts(rig_read(s), LARGE_LEN, 1 + COMMANDS), "");
}

static void
memcached_connections_have_the_same_bound(void **state)
{
	struct rig_stream *s = open_stream(0, 1, SERVICE_MEMCACHED_STREAM);
	uint64_t before;

	(void)state;
	store_large_items();
	before = written();
	send_times(s, "append {a}0 0 0 1\r\nx\r\ntouch {a}1 100\r\n", COMMANDS / 2);
	poll_all(50);
	assert_in_range(written() - before, 1, PER_SLICE);
	commit_until_idle();
	assert_int_equal(strlen(rig_read(s)), COMMANDS / 2 * strlen("STORED\r\nTOUCHED\r\n"));
}

static void
send_native_appends(uint32_t worker)
{
	struct request append = rig_set("{a}0", "x");

	append.op = OP_APPEND;
	rig_clear();
	rig_frame();
	for (uint32_t i = 0; i < COMMANDS; i++)
		rig_add(append);
	rig_add(rig_request(OP_META, "{a}0"));
	rig_send_frame(worker);
}

static void
native_frames_run_in_slices_and_in_order(void **state)
{
	(void)state;
	store_large_items();
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		struct native_result result;
		uint64_t before = written(), version = 0;

		send_native_appends(worker);
		poll_all(50);
		assert_int_equal(written() - before, PER_SLICE);
		commit_until_idle();
		assert_int_equal(written() - before, COMMANDS);
		for (uint32_t i = 0; i <= COMMANDS; i++) {
			assert_true(rig_result(rig.header.sequence, i, &result));
			assert_int_equal(result.status, OP_STATUS_OK);
			assert_true(i < COMMANDS ? result.version > version : result.version == version);
			version = result.version;
		}
		rig_next_frame();
	}
}

static void
memcached_datagrams_run_in_slices_and_have_one_reply(void **state)
{
	char datagram[UDP_PAYLOAD_MAX] = "\0\1\0\0\0\1\0\0";
	size_t len = 8;

	(void)state;
	store_large_items();
	for (uint32_t i = 0; i < COMMANDS; i++)
		len += (size_t)snprintf(datagram + len, sizeof datagram - len, "append {a}0 0 0 1\r\nx\r\n");
	for (uint32_t worker = 0; worker < WORKERS; worker++) {
		uint64_t before = written();

		rig_clear();
		rig_send(worker, SERVICE_MEMCACHED, datagram, (uint16_t)len);
		poll_all(50);
		assert_int_equal(written() - before, PER_SLICE);
		commit_until_idle();
		assert_int_equal(written() - before, COMMANDS);
		assert_int_equal(rig.reply_count, 1);
		assert_int_equal(rig.replies[0].len, 8 + COMMANDS * strlen("STORED\r\n"));
	}
}

static void
waiting_writes_are_refused_when_nothing_is_committed(void **state)
{
	struct rig_stream *first = store_large_items(), *second = open_stream(owner(), 1, SERVICE_RESP);
	struct native_result result = { 0 };
	uint64_t before = written();

	(void)state;
	send_times(first, "APPEND {a}1 x\r\n", COMMANDS);
	poll_all(5);
	rig_write(second, "APPEND {a}2 x\r\n");
	send_native_appends(owner());
	poll_all(5);
	pass_ms(COMMIT_WAIT_MS);
	poll_all(50);
	assert_int_equal(written() - before, PER_SLICE);
	assert_null(strstr(rig_read(first), "\r\n:"));
	assert_int_equal(rig_read(second)[0], '-');
	assert_true(rig_result(rig.header.sequence, COMMANDS - 1, &result));
	assert_int_equal(native_result_status(&result), OP_STATUS_BUSY_WRITE_BACKLOG);
	assert_int_equal(serve_of(owner())->mails.out, 0);
}

/* Each SET is a frame of its own, so none is merged with the next. */
static void
staged_versions_of_one_key_evict_no_other_key(void **state)
{
	struct shard *shard = serve_of(owner())->shard;
	struct view key = view_text("{a}0");
	struct shard_stats stats;
	struct item *item;
	uint32_t versions = 0;

	(void)state;
	store_large_items();
	for (; versions < 200 && shard_take(shard, &rig.now, key, LARGE_LEN, &item) == STORE_OK; versions++) {
		assert_int_equal(shard_publish(shard, &rig.now, item, store_digest(rig.store, key)), STORE_OK);
		poll_all(1);
	}
	assert_in_range(versions, 20, 199);
	commit_until_idle();
	shard_stats(shard, &stats);
	assert_int_equal(stats.evictions, 0);
	assert_int_equal(stats.items, 9);
}

/* --- replies --- */

/* Its reply counts as 128 KiB, whatever it is. */
#define COSTLY "COMMAND DOCS none\r\n"
enum { COSTLY_PER_SLICE = WORK_SLICE / (128 << 10) + 1 };

static const char *
skip_costly(const char *text)
{
	for (uint32_t i = 0; i < COMMANDS; i++, text += 4)
		assert_memory_equal(text + 1, "0\r\n", 3); /* an empty array or map */
	return text;
}

static void
costly_replies_are_composed_over_several_rounds(void **state)
{
	struct rig_stream *light = store_large_items(), *heavy[2];
	uint32_t replies[2] = { 0 };

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		heavy[i] = open_stream(owner(), 1 + i, SERVICE_RESP);
		send_times(heavy[i], COSTLY, 70);
		rig_write(heavy[i], "QUIT\r\n");
	}
	for (uint32_t round = 0; round < 10 * ROUNDS_MAX && !(heavy[0]->closing && heavy[1]->closing); round++) {
		uint32_t before = replies[0] + replies[1];

		rig_write(light, "PING\r\n");
		poll_all(1);
		assert_string_equal(rig_read(light), "+PONG\r\n");
		for (uint32_t i = 0; i < 2; i++)
			for (const char *text = rig_read(heavy[i]); (text = strstr(text, "*0\r\n")) != NULL; text++)
				replies[i]++;
		assert_in_range(replies[0] + replies[1] - before, 0, COSTLY_PER_SLICE);
		assert_in_range(replies[0] + 2 * COSTLY_PER_SLICE - replies[1], 0, 4 * COSTLY_PER_SLICE);
	}
	assert_true(replies[0] == 70 && replies[1] == 70 && heavy[0]->closing && heavy[1]->closing);
}

static void
a_deferred_reply_has_the_value_that_its_pass_read(void **state)
{
	struct rig_stream *other = store_large_items(), *s = open_stream(1 - owner(), 1, SERVICE_RESP);

	(void)state;
	send_times(s, COSTLY, COMMANDS);
	rig_write(s, "GETRANGE {a}0 0 1\r\n");
	poll_all(1);
	assert_true(s->paused);
	rig_write(other, "DEL {a}0\r\n");
	commit_until_idle();
	assert_string_equal(rig_read(other), ":1\r\n");
	assert_string_equal(skip_costly(rig_read(s)), "$2\r\nvv\r\n");
}

static void
an_invalidation_waits_for_the_deferred_reply_to_its_write(void **state)
{
	struct rig_stream *s = store_large_items();

	(void)state;
	rig_write(s, "HELLO 3\r\nCLIENT TRACKING ON\r\n");
	settle();
	rig_write(s, "STRLEN {a}0\r\n");
	settle();
	rig_read(s);
	send_times(s, COSTLY, COMMANDS);
	rig_write(s, "SET {a}0 x\r\n");
	commit_until_idle();
	assert_string_equal(skip_costly(rig_read(s)), "+OK\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$4\r\n{a}0\r\n");
}

/* The rig's teardown checks that all memory and mails have come back. */
static void
connections_may_end_while_they_wait(void **state)
{
	struct rig_stream *reader = store_large_items(), *writer = open_stream(owner(), 1, SERVICE_RESP);

	(void)state;
	send_times(reader, COSTLY, COMMANDS);
	send_times(writer, "HINCRBY {a}h n 1\r\n", COMMANDS);
	poll_all(3);
	assert_true(reader->paused && writer->paused);
	reader->dead = writer->dead = true;
	commit_until_idle();
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)
	const struct CMUnitTest tests[] = {
		TEST(a_pipeline_stages_one_slice_until_that_is_committed),
		TEST(many_clients_share_the_bound_and_take_turns),
		TEST(a_transaction_is_not_divided_and_stages_its_last_version_only),
		TEST(commands_of_all_types_share_a_pass_and_its_commit),
		TEST(an_item_that_grows_within_the_pass_counts),
		TEST(memcached_connections_have_the_same_bound),
		TEST(native_frames_run_in_slices_and_in_order),
		TEST(memcached_datagrams_run_in_slices_and_have_one_reply),
		TEST(waiting_writes_are_refused_when_nothing_is_committed),
		TEST(staged_versions_of_one_key_evict_no_other_key),
		TEST(costly_replies_are_composed_over_several_rounds),
		TEST(a_deferred_reply_has_the_value_that_its_pass_read),
		TEST(an_invalidation_waits_for_the_deferred_reply_to_its_write),
		TEST(connections_may_end_while_they_wait),
	};

	return cmocka_run_group_tests_name("budget", tests, NULL, NULL);
}
