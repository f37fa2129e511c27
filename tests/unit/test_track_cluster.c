/* Clients that cache keys of other nodes. */
#include "tests/support/seed.h"
#include "tests/unit/resp_fleet_rig.h"

#include "tests/unit/cacher.h"

#define FORGET_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"

static int
stop(void **state)
{
	(void)state;
	rig_node = 0;
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	fleet_settle();
	for (uint32_t w = 0; w < 2; w++) {
		assert_int_equal(rig_blocks[w].used, 0);
		blocks_deinit(&rig_blocks[w]);
	}
	memset(rig_blocks, 0, sizeof rig_blocks);
	fleet_stop();
	return 0;
}

static void
pass(uint32_t ms)
{
	fleet_wait(ms * NS_PER_MS);
}

/* Waits until all nodes know where to send invalidations. */
static void
settle_in(void)
{
	for (uint32_t i = 0; i < 10; i++)
		pass(100);
}

static struct rig_stream *
connect_resp(uint32_t worker, uint32_t k, const char *hello)
{
	struct rig_stream *s = rig_connect(worker, k);

	s->service = SERVICE_RESP;
	rig_write(s, hello);
	settle_in();
	rig_read(s);
	return s;
}

static void
talk(struct rig_stream *s, const char *answer, const char *format, const char *key)
{
	char text[128];

	snprintf(text, sizeof text, format, key);
	rig_write(s, text);
	fleet_settle();
	fleet_settle();
	assert_string_equal(rig_read(s), answer);
}

static const char *
invalidation_of(const char *key)
{
	static char text[128];

	snprintf(text, sizeof text, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$%zu\r\n%s\r\n", strlen(key), key);
	return text;
}

static void
every_key_that_a_transaction_reads_there_is_tracked(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(1, 1, "");
	char key[64], text[256];

	(void)state;
	snprintf(key, sizeof key, "{%s}read", fleet_key_of(1, 0));
	snprintf(text, sizeof text, "_\r\n%s", invalidation_of(key));
	talk(a, text, "GET %s\r\n", key); /* subscribes at the other node */
	settle_in();
	talk(a, "+OK\r\n+QUEUED\r\n", "MULTI\r\nSET %s:not 1\r\n", key);
	talk(a, "+QUEUED\r\n*2\r\n+OK\r\n_\r\n", "GET %s\r\nEXEC\r\n", key);
	talk(b, "+OK\r\n", "SET %s:not 2\r\n", key);
	talk(b, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n", "MULTI\r\nSET %s 1\r\nEXEC\r\n", key);
	pass(1);
	assert_string_equal(rig_read(a), invalidation_of(key));
}

static void
another_node_reports_changes_of_its_keys(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(1, 1, "");
	char key[64], both[256];

	(void)state;
	snprintf(key, sizeof key, "%s", fleet_key_of(1, 0));
	snprintf(both, sizeof both, "_\r\n%s", invalidation_of(key)); /* not subscribed at the other node yet */
	talk(a, both, "GET %s\r\n", key);
	settle_in();
	assert_string_equal(rig_read(a), "");
	for (uint32_t i = 0; i < 3; i++) {
		rig_write(a, "GET ");
		rig_write(a, key);
		talk(a, i == 0 ? "_\r\n" : "$1\r\n1\r\n", "\r\n", "");
		talk(b, "+OK\r\n", "SET %s 1\r\n", key);
		pass(1);
		assert_string_equal(rig_read(a), invalidation_of(key));
		talk(b, "+OK\r\n", "SET %s 1\r\n", key);
		pass(1);
		assert_string_equal(rig_read(a), "");
	}
}

/* A client that has cached a key of node 1. */
static struct rig_stream *
connect_and_cache(uint32_t k, const char *hello, char key[64])
{
	struct rig_stream *s = connect_resp(0, k, hello);

	snprintf(key, 64, "%s", fleet_key_of(1, 0));
	rig_write(s, "GET ");
	rig_write(s, key);
	rig_write(s, "\r\n");
	settle_in();
	rig_read(s);
	talk(s, "_\r\n", "GET %s\r\n", key);
	return s;
}

static void
keys_are_invalidated_when_their_node_is_unreachable(void **state)
{
	char key[64];
	struct rig_stream *a = connect_and_cache(0, hello_of(MODE_PLAIN), key);
	struct rig_stream *all = connect_resp(1, 1, hello_of(MODE_BCAST));

	(void)state;
	fleet.dead[1] = true;
	settle_in();
	assert_string_equal(rig_read(a), invalidation_of(key));
	assert_false(all->open);
	fleet.dead[1] = false;
	settle_in();
	assert_string_equal(rig_read(a), "");
	talk(a, "_\r\n", "GET %s\r\n", key);
}

static void
publish(uint64_t epoch, unsigned members)
{
	for (unsigned node = 0; node < 3; node++)
		fleet_publish(node, epoch, members, NULL);
	settle_in();
}

static void
keys_are_invalidated_when_their_leader_may_have_changed(void **state)
{
	char key[64];
	struct rig_stream *a = connect_and_cache(0, hello_of(MODE_PLAIN), key);
	struct rig_stream *all = connect_resp(1, 1, hello_of(MODE_BCAST));

	(void)state;
	publish(2, 3);
	assert_string_equal(rig_read(a), "");
	assert_true(all->open);
	publish(4, 3);
	assert_string_equal(rig_read(a), invalidation_of(key));
	assert_false(all->open);
	talk(a, "_\r\n", "GET %s\r\n", key);
	publish(5, 2);
	assert_string_equal(rig_read(a), invalidation_of(key));
}

/* Each node reports its own flush. A client that ignores the null invalidation must still learn of later writes. */
static void
a_flush_closes_nobody_and_forgets_no_key(void **state)
{
	char key[64];
	struct rig_stream *a = connect_and_cache(0, hello_of(MODE_PLAIN), key);
	struct rig_stream *all = connect_resp(1, 1, hello_of(MODE_BCAST)), *b = connect_resp(1, 2, "");

	(void)state;
	talk(b, "+OK\r\n", "FLUSHALL\r\n", "");
	settle_in();
	assert_in_range(count_in(rig_read(a), FORGET_ALL), 1, 5);
	assert_true(all->open);
	assert_in_range(count_in(rig_read(all), FORGET_ALL), 1, 5);
	talk(b, "+OK\r\n", "SET %s 1\r\n", key);
	settle_in();
	assert_string_equal(rig_read(a), invalidation_of(key));
}

/* The leader's report of the change arrives before its answer to the write. */
static void
the_reply_to_a_forwarded_write_comes_before_its_invalidation(void **state)
{
	char key[64], both[256];
	struct rig_stream *a = connect_and_cache(0, hello_of(MODE_PLAIN), key);

	(void)state;
	rig_write(a, "SET ");
	rig_write(a, key);
	rig_write(a, " 1\r\n");
	rig_poll(0);
	event_ring_put(rig.config.relays->remote_events, RELAY_NODES, RELAY_UNKNOWN, view_text(key));
	for (uint32_t i = 0; i < 3; i++)
		rig_poll(0);
	settle_in();
	snprintf(both, sizeof both, "+OK\r\n%s", invalidation_of(key));
	assert_string_equal(rig_read(a), both);
}

/* Messages are reordered. In the second half many are lost too, so clients often have to drop their caches. */
static void
client_caches_match_the_store(void **state)
{
	struct prng prng = { test_seed(1) };
	struct cacher cachers[CLIENTS] = { 0 };
	struct rig_stream *verifier = connect_resp(0, CLIENTS, "HELLO 3\r\n");
	uint32_t cached = 0;

	(void)state;
	for (uint32_t i = 0; i < CLIENTS; i++) {
		cachers[i] = (struct cacher){ .mode = i % MODE_COUNT, .worker = prng_below(&prng, 2) };
		cachers[i].stream = connect_resp(cachers[i].worker, i, hello_of(i % MODE_COUNT));
	}
	for (uint32_t i = 1; i <= 2000; i++) {
		struct cacher *c = &cachers[prng_below(&prng, CLIENTS)];

		fleet.watch_loss = i > 1000 ? 0.05 : 0;
		step(c, &prng);
		fleet.backwards = prng_below(&prng, 2);
		if (prng_below(&prng, 3) == 0)
			rig_poll(prng_below(&prng, 2));
		if (prng_below(&prng, 3) == 0)
			pass(prng_below(&prng, 3));
		if (prng_below(&prng, 4) == 0)
			take_all(c);
		if (i % 100 == 0)
			check_caches(cachers, verifier, pass, &cached);
	}
	assert_true(cached > 200);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(every_key_that_a_transaction_reads_there_is_tracked, start_small, stop),
		cmocka_unit_test_setup_teardown(another_node_reports_changes_of_its_keys, start_small, stop),
		cmocka_unit_test_setup_teardown(keys_are_invalidated_when_their_node_is_unreachable, start_small, stop),
		cmocka_unit_test_setup_teardown(keys_are_invalidated_when_their_leader_may_have_changed, start_small,
		    stop),
		cmocka_unit_test_setup_teardown(a_flush_closes_nobody_and_forgets_no_key, start_small, stop),
		cmocka_unit_test_setup_teardown(the_reply_to_a_forwarded_write_comes_before_its_invalidation,
		    start_small,
		    stop),
		cmocka_unit_test_setup_teardown(client_caches_match_the_store, start_small, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
