/* Clients that cache keys of other nodes. */
#include "tests/unit/forward_rig.h"

#include "tests/unit/cacher.h"

#define FORGET_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"

static int
start(void **state)
{
	(void)state;
	fleet_also = rig_stream_config;
	fleet_start(3, 2);
	for (uint32_t w = 0; w < 2; w++)
		assert_true(blocks_init(&rig_blocks[w], 16 << 20));
	rigs[0].before = rig_streams_before;
	rigs[0].after = rig_streams_after;
	return 0;
}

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

/* Until all nodes have agreed on whom they tell. */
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
notice_of(const char *key)
{
	static char text[128];

	snprintf(text, sizeof text, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$%zu\r\n%s\r\n", strlen(key), key);
	return text;
}

static void
another_node_tells_when_its_key_changes(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n"), *b = connect_resp(1, 1, "");
	char key[64], both[256];

	(void)state;
	snprintf(key, sizeof key, "%s", fleet_key_of(1, 0));
	snprintf(both, sizeof both, "_\r\n%s", notice_of(key)); /* nobody has asked the other node to tell yet */
	talk(a, both, "GET %s\r\n", key);
	settle_in();
	assert_string_equal(rig_read(a), "");
	for (uint32_t i = 0; i < 3; i++) {
		rig_write(a, "GET ");
		rig_write(a, key);
		talk(a, i == 0 ? "_\r\n" : "$1\r\n1\r\n", "\r\n", "");
		talk(b, "+OK\r\n", "SET %s 1\r\n", key);
		pass(1);
		assert_string_equal(rig_read(a), notice_of(key));
		talk(b, "+OK\r\n", "SET %s 1\r\n", key);
		pass(1);
		assert_string_equal(rig_read(a), "");
	}
}

static void
a_node_that_cannot_be_heard_may_have_changed_everything(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n");
	char key[64];

	(void)state;
	snprintf(key, sizeof key, "%s", fleet_key_of(1, 0));
	rig_write(a, "GET ");
	rig_write(a, key);
	rig_write(a, "\r\n");
	settle_in();
	rig_read(a);
	talk(a, "_\r\n", "GET %s\r\n", key);
	fleet.dead[1] = true;
	settle_in();
	assert_string_equal(rig_read(a), FORGET_ALL);
	fleet.dead[1] = false;
	settle_in();
	assert_string_equal(rig_read(a), "");
	talk(a, "_\r\n", "GET %s\r\n", key);
}

static void
a_new_table_may_have_changed_everything(void **state)
{
	struct rig_stream *a = connect_resp(0, 0, "HELLO 3\r\nCLIENT TRACKING ON\r\n");

	(void)state;
	for (unsigned node = 0; node < 3; node++)
		fleet_publish(node, 2, 3, NULL);
	fleet_settle();
	fleet_settle();
	assert_string_equal(rig_read(a), FORGET_ALL);
}

/* Messages overtake each other. In the second half, nodes are often not heard, and clients forget more than they cache. */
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
		cachers[i] = (struct cacher){ .mode = i % MODE_COUNT, .stream = connect_resp(prng_below(&prng, 2), i, hello_of(i % MODE_COUNT)) };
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
			check_caches(cachers, judge, pass, &cached);
	}
	assert_true(cached > 200);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(another_node_tells_when_its_key_changes, start, stop),
		cmocka_unit_test_setup_teardown(a_node_that_cannot_be_heard_may_have_changed_everything, start, stop),
		cmocka_unit_test_setup_teardown(a_new_table_may_have_changed_everything, start, stop),
		cmocka_unit_test_setup_teardown(what_clients_cache_is_what_there_is, start, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
