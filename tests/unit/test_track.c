/*
 * Client-side caching over RESP: which invalidations clients get, and when. Redis 7.0 is the model;
 * differential/test_resp_tracking.py compares with it.
 */
#include "tests/support/seed.h"
#include "tests/unit/cacher.h"

#include "serve/notify/track_notice.h"

#define INVALIDATE(len, key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$" #len "\r\n" key "\r\n"
#define FORGET_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"

static struct rig_stream *
connect_resp(uint32_t worker, uint32_t k, const char *hello)
{
	struct rig_stream *s = rig_connect(worker, k);

	s->service = SERVICE_RESP;
	rig_write(s, hello);
	finish_tracking();
	rig_read(s);
	return s;
}

static void
expect(struct rig_stream *s, const char *text)
{
	assert_string_equal(rig_read(s), text);
}

/* Expects invalidations from two shards, in either order. */
static void
expect_both(struct rig_stream *s, const char *one, const char *other)
{
	const char *text = rig_read(s);

	assert_int_equal(strlen(text), strlen(one) + strlen(other));
	assert_non_null(strstr(text, one));
	assert_non_null(strstr(text, other));
}

static void
a_key_that_was_read_and_changed_is_invalidated_once(void **state)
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

static void
tracking_begins_without_an_invalidation(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\n"), *b = connect_resp(rig.worker_count - 1, 1, "");

	(void)state;
	rig_write(a, "CLIENT TRACKING ON\r\nGET k\r\n");
	finish_tracking();
	expect(a, "+OK\r\n_\r\n");
	rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	finish_tracking();
	expect(a, INVALIDATE(1, "k"));
}

/* Until the grace period is over, other workers may not know that they have to report their changes. */
static void
the_first_read_waits_until_all_workers_report_changes(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\n");

	(void)state;
	rig_write(a, "CLIENT TRACKING ON\r\nGET k\r\n");
	for (uint32_t i = 0; i < 10 && a->out.len == 0; i++)
		rig_poll(0);
	rig.workers[0]->s.serve->tracks.stamp = UINT64_MAX;
	rig_settle();
	expect(a, "+OK\r\n");
	rig.workers[0]->s.serve->tracks.stamp = 0;
	finish_tracking();
	expect(a, "_\r\n");
}

static void
the_invalidation_comes_right_behind_the_reply_to_a_write(void **state)
{
	static const struct {
		const char *commands, *replies;
	} writes[] = {
		{ "DEL %c\r\n", ":1\r\n" },
		{ "GET %1$c\r\nSET %1$c 2\r\n", "$1\r\n1\r\n+OK\r\n" },
		{ "MULTI\r\nGET %1$c\r\nSET %1$c 2\r\nEXEC\r\n",
		    "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\n1\r\n+OK\r\n" },
		{ "RENAME other %c\r\n", "+OK\r\n" },
		{ "FLUSHALL\r\n", "+OK\r\n" },
	};
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(0, 1, "");
	char text[128];

	(void)state;
	for (uint32_t i = 0; i < sizeof writes / sizeof *writes; i++) {
		for (int key = 'a'; key <= 'h'; key++) { /* keys of all workers */
			size_t len = strlen(writes[i].replies);
			const char *got;

			snprintf(text, sizeof text, "MSET %c 1 other 1\r\n", key);
			rig_talk(b, text, "+OK\r\n");
			snprintf(text, sizeof text, "GET %c\r\n", key);
			rig_talk(a, text, "$1\r\n1\r\n");
			snprintf(text, sizeof text, writes[i].commands, key);
			rig_write(a, text);
			for (uint32_t round = 0; a->out.len < len; round++) { /* both must leave in the same round */
				assert_true(round < 1000);
				rig_poll(round % rig.worker_count);
			}
			got = rig_read(a);
			assert_memory_equal(got, writes[i].replies, len);
			assert_int_equal(got[len], '>');
			rig_settle();
		}
	}
}

static void
a_slow_write_delays_only_the_invalidation_of_its_own_key(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(0, 1, "");
	const struct serve *serve = rig.workers[0]->s.serve;
	uint32_t slow = serve_owner(serve, slot_of_key(view_text("a")));

	(void)state;
	assert_true(slow != 0 && slow != serve_owner(serve, slot_of_key(view_text("b"))));
	rig_talk(a, "MGET a b\r\n", "*2\r\n_\r\n_\r\n");
	rig.workers[slow]->stuck = true;
	rig_talk(a, "SET a 1\r\n", "");
	rig_talk(b, "SET b 1\r\n", "+OK\r\n");
	expect(a, INVALIDATE(1, "b"));
	rig.workers[slow]->stuck = false;
	rig_talk(a, "", "+OK\r\n" INVALIDATE(1, "a"));
}

static void
bcast_sends_one_message_for_each_prefix_of_a_command(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX a PREFIX b\r\n");
	struct rig_stream *b = connect_resp(0, 1, "");

	(void)state;
	rig_talk(b, "MSET a{t}1 1 b{t} 1 c{t} 1 a{t}2 1\r\n", "+OK\r\n");
	expect(a, ">2\r\n$10\r\ninvalidate\r\n*2\r\n$5\r\na{t}1\r\n$5\r\na{t}2\r\n" INVALIDATE(4, "b{t}"));
}

/* Lettuce ignores the null invalidation, so the key that was read behind the flush must be named. */
static void
a_key_that_was_read_right_behind_a_flush_is_not_forgotten(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(0, 1, "");

	(void)state;
	rig_write(a, "FLUSHALL\r\nGET k\r\n");
	rig_settle();
	rig_talk(b, "SET k 1\r\n", "+OK\r\n");
	assert_non_null(strstr(rig_read(a), INVALIDATE(1, "k")));
}

/* Changes keys of one length until their names add up to `bytes`. */
static void
change_keys(struct rig_stream *writer, uint32_t bytes)
{
	char text[1100];

	for (uint32_t i = 0; i < bytes / 1000; i++) {
		snprintf(text, sizeof text, "SET {a}%0997u 1\r\n", i % 4);
		rig_talk(writer, text, "+OK\r\n");
	}
}

static void
a_client_that_does_not_read_gets_all_names_or_is_closed(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n");
	struct rig_stream *b = connect_resp(0, 1, "");

	(void)state;
	a->full = true;
	change_keys(b, 100 * 1000);
	expect(a, "");
	a->full = false;
	rig_settle();
	assert_int_equal(count_in(rig_read(a), "{a}"), 100);
	a->full = true;
	serve_of(0)->config.resp_subscriber_bytes = 1 << 20;
	change_keys(b, 1 << 20);
	assert_false(a->open);
	assert_int_equal(rig_counter(COUNTER_TRACKING_CLOSED), 1);
}

static void
clients_that_do_not_read_share_about_half_of_the_memory(void **state)
{
	enum { READERS = 14, BYTES = 900 * 1000 };
	struct rig_stream *b = connect_resp(0, READERS, "");

	(void)state;
	for (uint32_t i = 0; i < READERS; i++)
		connect_resp(0, i, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n")->full = true;
	change_keys(b, BYTES);
	assert_int_equal(rig_counter(COUNTER_TRACKING_CLOSED), READERS - rig_blocks[0].region_size / 16 * 9 / BYTES);
}

/* Worker 0 stalls while the ring buffer of another worker's changes overflows. */
static void
after_lost_changes_keys_are_named_and_bcast_clients_are_closed(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n");
	struct rig_stream *all = connect_resp(0, 1, "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX k\r\n");
	struct rig_stream *mute = connect_resp(0, 2, "CLIENT TRACKING ON BCAST\r\n"); /* RESP2 receives nothing */
	struct rig_stream *b = connect_resp(serve_owner(rig.workers[0]->s.serve, slot_of_key(view_text("a"))), 3, "");
	char text[256];
	const char *got;

	(void)state;
	snprintf(text, sizeof text, "MGET k %0200u\r\n", 7);
	rig_talk(a, text, "*2\r\n_\r\n_\r\n");
	rig.workers[0]->stuck = true;
	change_keys(b, 2 * EVENT_RING_WORDS * 8);
	rig.workers[0]->stuck = false;
	finish_tracking();
	got = rig_read(a);
	snprintf(text, sizeof text, "$200\r\n%0200u\r\n", 7);
	assert_true(strstr(got, INVALIDATE(1, "k")) && strstr(got, text) && !strstr(got, FORGET_ALL));
	assert_true(a->open && mute->open && !all->open);
}

static uint64_t
id_of(const struct rig_stream *s)
{
	return rig.workers[s->worker]->s.serve->facts.table[s->id.index].client.id;
}

static void
lost_redirected_invalidations_close_only_their_receiver(void **state)
{
	uint32_t owner = serve_owner(rig.workers[0]->s.serve, slot_of_key(view_text("a")));
	struct rig_stream *s = connect_resp(0, 0, "SUBSCRIBE __redis__:invalidate\r\n");
	struct rig_stream *other = connect_resp(0, 1, "HELLO 3\r\n"), *b = connect_resp(owner, 2, ""), *a;
	char text[64];

	(void)state;
	snprintf(text, sizeof text, "CLIENT TRACKING ON BCAST REDIRECT %llu\r\n", (unsigned long long)id_of(s));
	a = connect_resp(owner, 3, text);
	rig_talk(b, "MSET {a}1 1 {a}2 1\r\n", "+OK\r\n");
	finish_tracking();
	expect(s, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*2\r\n$4\r\n{a}1\r\n$4\r\n{a}2\r\n");
	rig.workers[0]->stuck = true;
	change_keys(b, 2 * EVENT_RING_WORDS * 8);
	rig.workers[0]->stuck = false;
	finish_tracking();
	assert_true(!s->open && other->open && a->open);
	expect(other, "");
}

/* With more keys than fit into a pass, the reply is composed in parts. Nothing may be sent between them. */
static void
invalidations_are_sent_only_between_replies(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n"),
	    *b = connect_resp(0, 1, "");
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
		struct rig_stream *a = connect_resp(i % rig.worker_count, 0, i % 2 ?
		    "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX k\r\n" : "HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\n");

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
invalidations_can_be_redirected_to_another_worker(void **state)
{
	struct rig_stream *s = connect_resp(1, 0, "SUBSCRIBE __redis__:invalidate\r\n"), *a = connect_resp(0, 1, ""),
	    *b = connect_resp(2, 2, "");
	char text[64];

	(void)state;
	snprintf(text, sizeof text, "CLIENT TRACKING ON REDIRECT %llu\r\n", (unsigned long long)id_of(s));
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

/* --- client caches match the store --------------------------------------------------------------- */

enum { STEPS = 4000 };

static void
pass(uint32_t ms)
{
	rig.now.mono_ns += ms * NS_PER_MS;
	rig.now.wall_ms += ms;
	rig_settle();
}

static void
client_caches_match_the_store(void **state)
{
	struct prng prng = { test_seed(1) };
	struct cacher cachers[CLIENTS] = { 0 };
	struct rig_stream *verifier = connect_resp(0, CLIENTS, "HELLO 3\r\n");
	uint32_t cached = 0;

	(void)state;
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
			check_caches(cachers, verifier, pass, &cached);
	}
	assert_true(cached > STEPS / 100 * KEYS); /* they do cache */
}

#define WITH(test, start) cmocka_unit_test_setup_teardown(test, start, stop_streams)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_key_that_was_read_and_changed_is_invalidated_once, start_one,
		    stop_streams),
		cmocka_unit_test_setup_teardown(a_key_that_was_read_and_changed_is_invalidated_once, start_four,
		    stop_streams),
		WITH(tracking_begins_without_an_invalidation, start_one),
		WITH(tracking_begins_without_an_invalidation, start_four),
		WITH(the_first_read_waits_until_all_workers_report_changes, start_four),
		WITH(the_invalidation_comes_right_behind_the_reply_to_a_write, start_one),
		WITH(the_invalidation_comes_right_behind_the_reply_to_a_write, start_four),
		WITH(a_slow_write_delays_only_the_invalidation_of_its_own_key, start_four),
		WITH(bcast_sends_one_message_for_each_prefix_of_a_command, start_four),
		WITH(a_key_that_was_read_right_behind_a_flush_is_not_forgotten, start_one),
		WITH(a_client_that_does_not_read_gets_all_names_or_is_closed, start_one),
		WITH(clients_that_do_not_read_share_about_half_of_the_memory, start_one),
		WITH(after_lost_changes_keys_are_named_and_bcast_clients_are_closed, start_four),
		WITH(lost_redirected_invalidations_close_only_their_receiver, start_four),
		cmocka_unit_test_setup_teardown(invalidations_are_sent_only_between_replies, start_one, stop_streams),
		cmocka_unit_test_setup_teardown(a_connection_that_ends_is_forgotten, start_one, stop_streams),
		cmocka_unit_test_setup_teardown(a_connection_that_ends_is_forgotten, start_four, stop_streams),
		cmocka_unit_test_setup_teardown(invalidations_can_be_redirected_to_another_worker, start_four,
		    stop_streams),
		cmocka_unit_test_setup_teardown(client_caches_match_the_store, start_one, stop_streams),
		cmocka_unit_test_setup_teardown(client_caches_match_the_store, start_four, stop_streams),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
