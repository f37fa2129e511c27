/* Clients that cache over RESP: what they are told, and when. Redis 7.0 is the model; differential/test_resp_tracking.py compares. */
#include "tests/unit/cacher.h"

#define INVALIDATE(len, key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$" #len "\r\n" key "\r\n"
#define FORGET_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"

static int
start_one(void **state)
{
	(void)state;
	rig_streams_start(1);
	return 0;
}

static int
start_four(void **state)
{
	(void)state;
	rig_streams_start(4);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	rig_streams_stop();
	return 0;
}

static struct rig_stream *
connect_resp(uint32_t worker, uint32_t k, const char *hello)
{
	struct rig_stream *s = rig_connect(worker, k);

	s->service = SERVICE_RESP;
	rig_write(s, hello);
	rig_settle();
	rig_settle(); /* a grace period later, all workers know that somebody tracks */
	rig_settle();
	rig_read(s);
	return s;
}

static void
expect(struct rig_stream *s, const char *text)
{
	assert_string_equal(rig_read(s), text);
}

/* Of two shards, in whatever order. */
static void
expect_both(struct rig_stream *s, const char *one, const char *other)
{
	const char *text = rig_read(s);

	assert_int_equal(strlen(text), strlen(one) + strlen(other));
	assert_non_null(strstr(text, one));
	assert_non_null(strstr(text, other));
}

static void
a_key_that_was_read_and_changed_is_told_once(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(0, 1, "");

	(void)state;
	rig_talk(a, "GET k\r\n", "_\r\n");
	rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	expect(a, INVALIDATE(1, "k"));
	rig_talk(b, "SET k 2\r\n", "+OK\r\n");
	expect(a, "");
	rig_talk(a, "GET k\r\n", "$1\r\n2\r\n");
	rig_talk(b, "DEL k\r\n", ":1\r\n");
	expect(a, INVALIDATE(1, "k"));
	rig_talk(a, "MGET k l\r\n", "*2\r\n_\r\n_\r\n");
	rig_talk(b, "MSET l 1 k 2\r\n", "+OK\r\n");
	expect_both(a, INVALIDATE(1, "l"), INVALIDATE(1, "k"));
	rig_talk(a, "GET k\r\nSET k 3\r\n", "$1\r\n2\r\n+OK\r\n" INVALIDATE(1, "k"));
}

/* Until it reads, notices pile up; then one takes the place of all. */
static void
a_client_that_does_not_read_is_told_to_forget_everything(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n"), *b = connect_resp(0, 1, "");
	const char *text;

	(void)state;
	a->full = true;
	for (uint32_t i = 0; i < 1000; i++)
		rig_talk(b, "SET a-key-of-some-length 1\r\n", "+OK\r\n");
	expect(a, "");
	a->full = false;
	rig_settle();
	text = rig_read(a);
	assert_non_null(strstr(text, FORGET_ALL));
	assert_true(strlen(text) < 20000);
	rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	expect(a, INVALIDATE(1, "k"));
}

/* More keys than a pass has room for: the reply is composed in parts, between which nothing else may stand. */
static void
notices_stand_between_replies(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n"), *b = connect_resp(0, 1, "");
	const char *text;

	(void)state;
	rig_write(a, "*301\r\n$4\r\nMGET\r\n");
	for (uint32_t i = 0; i < 300; i++)
		rig_write(a, "$1\r\nk\r\n");
	for (uint32_t i = 0; i < 6; i++) {
		rig_write(b, "SET l 1\r\n");
		rig_poll(0);
	}
	rig_settle();
	text = rig_read(a);
	for (uint32_t i = 0; i < 300; i++) {
		const char *element = i == 0 ? strstr(text, "*300\r\n") + 6 : text;

		assert_memory_equal(element, "_\r\n", 3);
		text = element + 3;
	}
	assert_non_null(strstr(text, INVALIDATE(1, "l")));
	rig_read(b);
}

static void
a_connection_that_ends_is_forgotten(void **state)
{
	struct rig_stream *b = connect_resp(0, 1, "");

	(void)state;
	for (uint32_t i = 0; i < 20; i++) {
		struct rig_stream *a = connect_resp(i % rig.worker_count, 0, i % 2 ? "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX k\r\n" :
		    "HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\n");

		if (i % 3)
			a->full = true;
		rig_talk(b, "SET k 1\r\n", "+OK\r\n");
		a->full = false;
		rig_hang_up(a);
		rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	}
	assert_false(shard_is_watched(store_shard(rig.store, 0)));
}

static void
another_worker_s_connection_can_be_told_instead(void **state)
{
	struct rig_stream *s = connect_resp(1, 0, "SUBSCRIBE __redis__:invalidate\r\n"), *a = connect_resp(0, 1, ""), *b = connect_resp(2, 2, "");
	char text[64];

	(void)state;
	snprintf(text, sizeof text, "CLIENT TRACKING ON REDIRECT %llu\r\n",
	    (unsigned long long)rig.workers[1]->s.serve->facts.table[s->id.index].client.id);
	rig_talk(a, text, "+OK\r\n");
	rig_settle();
	rig_settle();
	rig_read(s);
	rig_talk(a, "GET k\r\n", "$-1\r\n");
	rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	expect(s, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\nk\r\n");
	rig_talk(a, "FLUSHALL\r\n", "+OK\r\n");
	expect(s, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n");
}

/* --- what clients cache is true ------------------------------------------------------------------ */

enum { STEPS = 4000 };

static void
pass(uint32_t ms)
{
	rig.now.mono_ns += ms * NS_PER_MS;
	rig.now.wall_ms += ms;
	rig_settle();
}

static void
what_clients_cache_is_what_there_is(void **state)
{
	const char *seed = getenv("SLIPRING_SEED");
	struct prng prng = { seed ? strtoull(seed, NULL, 10) : 1 };
	struct cacher cachers[CLIENTS] = { 0 };
	struct rig_stream *judge = connect_resp(0, CLIENTS, "HELLO 3\r\n");
	uint32_t cached = 0;

	(void)state;
	print_message("SLIPRING_SEED=%llu\n", (unsigned long long)prng.state);
	for (uint32_t i = 0; i < CLIENTS; i++)
		cachers[i] = (struct cacher){ .mode = i % MODE_COUNT,
			.stream = connect_resp(prng_below(&prng, rig.worker_count), i, hello_of(i % MODE_COUNT)) };
	for (uint32_t i = 1; i <= STEPS; i++) {
		struct cacher *c = &cachers[prng_below(&prng, CLIENTS)];

		step(c, &prng);
		if (prng_below(&prng, 2))
			rig_poll(prng_below(&prng, rig.worker_count));
		if (prng_below(&prng, 4) == 0)
			take_all(c);
		if (i % 100 == 0)
			check_caches(cachers, judge, pass, &cached);
	}
	assert_true(cached > STEPS / 100 * KEYS); /* they do cache */
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_key_that_was_read_and_changed_is_told_once, start_one, stop),
		cmocka_unit_test_setup_teardown(a_key_that_was_read_and_changed_is_told_once, start_four, stop),
		cmocka_unit_test_setup_teardown(a_client_that_does_not_read_is_told_to_forget_everything, start_one, stop),
		cmocka_unit_test_setup_teardown(notices_stand_between_replies, start_one, stop),
		cmocka_unit_test_setup_teardown(a_connection_that_ends_is_forgotten, start_one, stop),
		cmocka_unit_test_setup_teardown(a_connection_that_ends_is_forgotten, start_four, stop),
		cmocka_unit_test_setup_teardown(another_worker_s_connection_can_be_told_instead, start_four, stop),
		cmocka_unit_test_setup_teardown(what_clients_cache_is_what_there_is, start_one, stop),
		cmocka_unit_test_setup_teardown(what_clients_cache_is_what_there_is, start_four, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
