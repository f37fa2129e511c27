/* Commands on small collections without a write set: when they take that way, and when they give up (direct.h). */
#include "tests/unit/resp_fleet_rig.h"

enum { HELD_LEN = 2000, HELD_MAX = 100000 };

static uint32_t publications;
static void (*meanwhile)(void); /* runs once, between a handler and the publication of its result */

bool __real_shard_publish_successor(struct shard *shard, const struct now *now, struct item *item, uint64_t digest,
    const struct item *old);
bool __wrap_shard_publish_successor(struct shard *shard, const struct now *now, struct item *item, uint64_t digest,
    const struct item *old);

bool
__wrap_shard_publish_successor(struct shard *shard, const struct now *now, struct item *item, uint64_t digest,
    const struct item *old)
{
	bool is_published;

	if (meanwhile)
		meanwhile();
	meanwhile = NULL;
	is_published = __real_shard_publish_successor(shard, now, item, digest, old);
	publications += is_published;
	return is_published;
}

static struct rig_stream *
start_alone(void)
{
	publications = 0;
	rig_streams_start(1);
	return resp_connect(0);
}

static void
everyday_writes_are_direct_at_every_leader(void **state)
{
	static const char *const script[][2] = { { "HSET %sh a 1", ":1\r\n" }, { "HINCRBY %sh b 2", ":2\r\n" },
		{ "HDEL %sh a", ":1\r\n" }, { "SADD %ss a b", ":2\r\n" }, { "SREM %ss a", ":1\r\n" },
		{ "ZADD %sz 1 a", ":1\r\n" }, { "ZINCRBY %sz 2 a", "$1\r\n3\r\n" }, { "LPUSH %sl a b", ":2\r\n" },
		{ "RPOP %sl", "$1\r\na\r\n" } };
	struct rig_stream *s = resp_connect(0);

	(void)state;
	for (uint32_t node = 0; node < fleet.node_count; node++) {
		for (uint32_t i = 0; i < sizeof script / sizeof script[0]; i++) {
			const char *key = strchr(script[i][0], '%');

			publications = 0;
			resp_expect(s, script[i][1], "%.*s{%s}%s", (int)(key - script[i][0]), script[i][0],
			    fleet_key_of(node, 0), key + 2);
			assert_int_equal(publications, 1);
		}
	}
}

static void
flush_database_3(void)
{
	struct slot_set all;

	memset(&all, 0xff, sizeof all);
	assert_true(store_flush_slots(rig.store, 0, scope_of_database(3), &all, 0));
}

static void
a_flush_that_comes_between_makes_the_command_start_again(void **state)
{
	void (*const flushes[])(void) = { flush_all, flush_database_3 };

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		struct rig_stream *s = start_alone();

		rig_talk(s, "SELECT 3\nRPUSH list a b\n", "+OK\r\n:2\r\n");
		meanwhile = flushes[i];
		rig_talk(s, "RPUSH list c\n", ":1\r\n");
		assert_null(meanwhile);
		assert_int_equal(publications, 1);
		rig_talk(s, "LRANGE list 0 -1\n", "*1\r\n$1\r\nc\r\n");
		rig_streams_stop();
	}
}

static void
evict_all(void)
{
	while (shard_evict(store_shard(rig.store, 0), &rig.now, SHARD_EVICT_MAX) > 0)
		;
}

/* The room for the new item may come from the old one. */
static void
an_eviction_that_comes_between_loses_no_element(void **state)
{
	struct rig_stream *s = start_alone();

	(void)state;
	rig_talk(s, "RPUSH list a\nPEXPIRE list 5000\n", ":1\r\n:1\r\n");
	meanwhile = evict_all;
	rig_talk(s, "RPUSH list b\n", ":2\r\n");
	assert_int_equal(publications, 2);
	rig_talk(s, "LRANGE list 0 -1\nPTTL list\n", "*2\r\n$1\r\na\r\n$1\r\nb\r\n:5000\r\n");
	rig_streams_stop();
}

static void
without_memory_a_write_waits_and_a_read_goes_on(void **state)
{
	static struct item *held[HELD_MAX];
	struct rig_stream *s = start_alone();
	struct shard *shard = store_shard(rig.store, 0);
	uint32_t count = 0;

	(void)state;
	while (shard_room(shard) > 0) {
		assert_int_equal(shard_take(shard, &rig.now, view_text("held"), HELD_LEN, &held[count]), STORE_OK);
		assert_true(++count < HELD_MAX);
	}
	rig_talk(s, "SCARD set\n", ":0\r\n");
	rig_write(s, "SADD set a\n");
	for (uint32_t round = 0; round < 10; round++)
		rig_poll(0);
	assert_string_equal(rig_read(s), "");
	while (count > 0)
		shard_give(shard, held[--count]);
	rig_talk(s, "", ":1\r\n");
	assert_int_equal(rig_counter(COUNTER_NO_MEMORY), 0);
	assert_false(shard_has_lost(shard));
	rig_streams_stop();
}

/* Each key gets the same commands: one directly, and the other in transactions. */
static void
both_ways_count_alike(void **state)
{
	static const enum counter counters[] = { COUNTER_CMD_GET, COUNTER_GET_HITS, COUNTER_GET_MISSES, COUNTER_CMD_SET,
		COUNTER_CMD_DELETE, COUNTER_DELETE_HITS, COUNTER_DELETE_MISSES };
	static const char *const commands[] = { "SCARD k", "SREM k a", "SADD k a", "SADD k a", "SISMEMBER k b",
		"LPUSH k a", "SADD k b", "SREM k a b" };
	uint64_t counted[sizeof counters / sizeof *counters];

	(void)state;
	for (uint32_t is_direct = 0; is_direct < 2; is_direct++) {
		struct rig_stream *s = start_alone();

		for (uint32_t i = 0; i < sizeof commands / sizeof *commands; i++) {
			rig_write(s, is_direct ? "" : "MULTI\n");
			rig_write(s, commands[i]);
			rig_write(s, is_direct ? "\n" : "\nEXEC\n");
		}
		rig_settle();
		assert_int_equal(publications, 2 * is_direct);
		for (uint32_t i = 0; i < sizeof counters / sizeof *counters; i++) {
			if (is_direct)
				assert_int_equal(rig_counter(counters[i]), counted[i]);
			counted[i] = rig_counter(counters[i]);
		}
		rig_streams_stop();
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		RESP_FLEET_TEST(everyday_writes_are_direct_at_every_leader),
		cmocka_unit_test(a_flush_that_comes_between_makes_the_command_start_again),
		cmocka_unit_test(an_eviction_that_comes_between_loses_no_element),
		cmocka_unit_test(without_memory_a_write_waits_and_a_read_goes_on),
		cmocka_unit_test(both_ways_count_alike),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
