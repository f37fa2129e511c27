/* An error says what may have happened: commands with several keys, reads, and values over the size limit. */
#include "tests/unit/resp_fleet_rig.h"

#define OK "+OK\r\n"
#define NIL "$-1\r\n"
#define OLD "$3\r\nold\r\n"
#define DEAD "the node that owns the key is dead"
#define REFUSED "-CLUSTERDOWN " DEAD "; nothing was executed\r\n"
#define UNAVAILABLE "-ERR unavailable: " DEAD "; nothing was executed\r\n"
#define SILENT "the key's owner did not answer in time"
#define LARGE "string exceeds maximum allowed size (proto-max-bulk-len)"
#define KEPT "-ERR string exceeds maximum allowed size (proto-max-bulk-len), and the old value may still be there\r\n"
#define PARTLY(changed, doubt) "-ERR partly executed (keys changed: " #changed ", in doubt: " #doubt "): "
#define OVERSIZED "#67108865"

static const char *
key(unsigned node)
{
	return fleet_key_of(node, 0);
}

static void
expect_after_timeout(struct rig_stream *s, const char *reply)
{
	assert_string_equal(resp_replies(s), "");
	fleet_wait(FORWARD_PATIENCE_NS);
	assert_string_equal(rig_read(s), reply);
}

static void
a_command_that_has_changed_some_keys_says_so(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	fleet.dead[2] = true;
	resp_expect(s, PARTLY(2, 0) DEAD "\r\n", "MSET %s 1 %s 1 %s 1", key(2), key(0), key(1));
	resp_expect(s, PARTLY(1, 0) DEAD "\r\n", "DEL %s %s", key(1), key(2));
	resp_expect(s, REFUSED, "UNLINK %s %s", key(1), key(2));
	resp_expect(s, REFUSED, "EXISTS %s %s", key(0), key(2));
	fleet.deaf[1] = true;
	resp_send(s, "MSET %s 1 %s 1", key(2), key(1));
	expect_after_timeout(s, "-ERR " SILENT "; a write may have happened\r\n");
	resp_send(s, "MSET %s 1 %s 1 %s 1", key(2), key(1), key(0));
	expect_after_timeout(s, PARTLY(1, 1) DEAD "\r\n");
}

/* go-redis sends a whole pipeline again after a first reply of CLUSTERDOWN. */
static void
only_a_command_that_is_alone_invites_a_retry(void **state)
{
	struct rig_stream *s = resp_connect(0);
	static const char *const followers[] = { "INCR %s\r\n", "MULTI\r\nINCR %s\r\nEXEC\r\n", "RENAME %s x\r\n",
		"INCR %s", "*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n$500000\r\n%.0s" };
	static const char *const leaders[] = { "SET %s 1\r\n", "GET %s\r\n", "DBSIZE%.0s\r\n", "RENAME %s y\r\n" };

	(void)state;
	fleet.dead[2] = true;
	resp_expect(s, REFUSED, "SET %s 1", key(2));
	resp_expect(s, UNAVAILABLE, "SET %s #1400", key(2)); /* the rest may be in the next segment */
	resp_expect(s, UNAVAILABLE, "SET %s #500000", key(2));
	for (size_t i = 0; i < sizeof leaders / sizeof *leaders; i++)
		for (size_t k = 0; k < sizeof followers / sizeof *followers; k++) {
			char text[200];
			int len = snprintf(text, sizeof text, leaders[i], key(2));

			snprintf(text + len, sizeof text - (size_t)len, followers[k], key(0));
			rig_hang_up(s);
			fleet_wait(NS_PER_MS);
			s = resp_connect(0);
			rig_write(s, text);
			assert_memory_equal(resp_replies(s), "-ERR unavailable: ", 18);
		}
}

static void
the_error_of_a_long_command_counts_all_its_passes(void **state)
{
	struct rig_stream *s = resp_connect(0);
	char pairs[2048] = "";

	(void)state;
	for (uint32_t i = 0; i < 100; i++)
		snprintf(pairs + strlen(pairs), sizeof pairs - strlen(pairs), " %s 1", fleet_key_of(i < 64 ? 2 : 1, i));
	fleet.dead[2] = true;
	resp_expect(s, PARTLY(36, 0) DEAD "\r\n", "MSET%s", pairs);
	fleet.dead[2] = false;
	resp_expect(s, OK, "MSET%s", pairs);
}

static void
a_dead_owner_is_an_error_for_redis_clients(void **state)
{
	static const char *const reads[][2] = {
		{ "GET", "" }, { "MGET", "other" }, { "GETEX", "" }, { "GETEX", "EX 9" }, { "GETDEL", "" },
		{ "STRLEN", "" }, { "GETRANGE", "0 1" }, { "EXISTS", "" }, { "TOUCH", "" }, { "TYPE", "" },
		{ "TTL", "" }, { "PEXPIRETIME", "" }, { "OBJECT ENCODING", "" }, { "MEMORY USAGE", "" },
		{ "HGET", "f" }, { "HMGET", "f g" }, { "HGETALL", "" }, { "HEXISTS", "f" }, { "HLEN", "" },
		{ "HKEYS", "" }, { "HVALS", "" }, { "HSTRLEN", "f" }, { "HSCAN", "0" }, { "WATCH", "" },
		{ "RENAME", "other" },
	};
	struct rig_stream *s = resp_connect(0), *memcached;
	char line[64];

	(void)state;
	resp_expect(s, OK, "SET %s old", key(1));
	fleet.dead[1] = true;
	for (uint32_t i = 0; i < sizeof reads / sizeof *reads; i++)
		resp_expect(s, REFUSED, "%s %s%s%s", reads[i][0], key(1), *reads[i][1] ? " " : "", reads[i][1]);
	assert_int_equal(rig_counter(COUNTER_GET_OWNER_DEAD), 0);

	/* memcached clients skip a dead server, so their get is a counted miss. */
	memcached = rig_connect(0, 1);
	memcached->service = SERVICE_MEMCACHED_STREAM;
	snprintf(line, sizeof line, "get %s\r\n", key(1));
	rig_write(memcached, line);
	assert_string_equal(resp_replies(memcached), "END\r\n");
	assert_int_equal(rig_counter(COUNTER_GET_OWNER_DEAD), 1);
	fleet.dead[1] = false;
	resp_expect(s, OLD, "GET %s", key(1));
}

static void
a_read_that_times_out_does_not_speak_of_a_write(void **state)
{
	static const char *const reads[] = { "GET", "MGET", "EXISTS", "TTL", "HGETALL", "WATCH", "GETEX" };
	struct rig_stream *s = resp_connect(0), *memcached = rig_connect(0, 1);
	char line[64];

	(void)state;
	memcached->service = SERVICE_MEMCACHED_STREAM;
	fleet.deaf[1] = true;
	for (uint32_t i = 0; i < sizeof reads / sizeof *reads; i++) {
		resp_send(s, "%s %s", reads[i], key(1));
		expect_after_timeout(s, "-ERR " SILENT "\r\n");
	}
	resp_send(s, "GETEX %s EX 9", key(1));
	expect_after_timeout(s, "-ERR " SILENT "; a write may have happened\r\n");
	snprintf(line, sizeof line, "get %s\r\ngat 9 %s\r\n", key(1), key(1));
	rig_write(memcached, line);
	assert_string_equal(fleet_say(0, line), "");
	expect_after_timeout(memcached, "SERVER_ERROR owner_timeout: " SILENT "\r\n"
	    "SERVER_ERROR owner_timeout: " SILENT "; a write may have happened\r\n");
	assert_string_equal(fleet_text(), "SERVER_ERROR owner_timeout: " SILENT "\r\n"
	    "SERVER_ERROR owner_timeout: " SILENT "; a write may have happened\r\n");
}

/* --- values over the size limit ----------------------------------------------------------------------------------- */

static void
an_oversized_set_deletes_what_it_would_have_replaced(void **state)
{
	static const struct {
		const char *verb, *rest, *left, *reply;
	} cases[] = {
		{ "SET", OVERSIZED, NIL, NULL },
		{ "SET", OVERSIZED " EX 9", NIL, NULL },
		{ "SET", OVERSIZED " XX GET", NIL, NULL },
		{ "SETEX", "9 " OVERSIZED, NIL, NULL },
		{ "PSETEX", "9 " OVERSIZED, NIL, NULL },
		{ "GETSET", OVERSIZED, NIL, NULL },
		{ "SET", OVERSIZED " IFEQ old", NIL, NULL },
		{ "MSET", OVERSIZED, NIL, NULL },
		{ "SET", OVERSIZED " IFEQ other", OLD, NULL },
		{ "SET", OVERSIZED " PX 9 NX", OLD, NULL },
		{ "SETNX", OVERSIZED, OLD, NULL },
		{ "MSETNX", OVERSIZED, OLD, NULL },
		{ "APPEND", OVERSIZED, OLD, NULL },
		{ "SET", OVERSIZED " " OVERSIZED, OLD, NULL },
		{ "SET", "v IFEQ " OVERSIZED, OLD, NULL },
		{ "SET", OVERSIZED " NOSUCH", OLD, "-ERR syntax error\r\n" },
		{ "SETEX", "x " OVERSIZED, OLD, "-ERR value is not an integer or out of range\r\n" },
	};
	struct rig_stream *s = resp_connect(0);
	char expected[256];

	(void)state;
	for (uint32_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
		resp_send(s, "SET %s old", key(i % 2));
		resp_send(s, "%s %s %s", cases[i / 2].verb, key(i % 2), cases[i / 2].rest);
		snprintf(expected, sizeof expected, OK "%s%s",
		    cases[i / 2].reply ? cases[i / 2].reply : "-ERR " LARGE "\r\n", cases[i / 2].left);
		resp_expect(s, expected, "GET %s", key(i % 2));
	}
}

static void
options_behind_an_oversized_value_may_come_in_any_portions(void **state)
{
	struct rig_stream *s = resp_connect(0);
	char tail[24];

	(void)state;
	resp_expect(s, OK, "SET %s old", key(1));
	resp_send(s, "SET %s " OVERSIZED " EX 100", key(1));
	s->input_len -= sizeof tail;
	memcpy(tail, s->input + s->input_len, sizeof tail);
	for (uint32_t i = 0; i < sizeof tail; i++) {
		assert_string_equal(resp_replies(s), "");
		rig_put(s, tail + i, 1);
	}
	resp_expect(s, "-ERR " LARGE "\r\n" NIL, "GET %s", key(1));
}

static void
an_oversized_mset_leaves_no_old_value(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	resp_send(s, "MSET %s old %s old %s old last old", key(0), key(1), key(2));
	resp_send(s, "MSET %s new %s " OVERSIZED " %s " OVERSIZED " last new", key(0), key(1), key(2));
	resp_expect(s, OK "-ERR " LARGE "\r\n:0\r\n", "EXISTS %s %s %s last", key(0), key(1), key(2));
}

static void
an_old_value_that_could_not_be_deleted_is_reported(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	fleet.dead[1] = true;
	resp_expect(s, KEPT, "SET %s " OVERSIZED, key(1));
	resp_expect(s, KEPT, "MSET %s " OVERSIZED, key(1));
}

static void
a_discarded_transaction_deletes_nothing(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	rig_write(s, "SET k old\r\nMULTI\r\n");
	resp_send(s, "SET k " OVERSIZED);
	rig_write(s, "DISCARD\r\n");
	resp_expect(s, OK OK "-ERR " LARGE "\r\n" OK OLD, "GET k");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		RESP_FLEET_TEST(a_command_that_has_changed_some_keys_says_so),
		RESP_FLEET_TEST(only_a_command_that_is_alone_invites_a_retry),
		RESP_FLEET_TEST(the_error_of_a_long_command_counts_all_its_passes),
		RESP_FLEET_TEST(a_dead_owner_is_an_error_for_redis_clients),
		RESP_FLEET_TEST(a_read_that_times_out_does_not_speak_of_a_write),
		RESP_FLEET_TEST(an_oversized_set_deletes_what_it_would_have_replaced),
		RESP_FLEET_TEST(options_behind_an_oversized_value_may_come_in_any_portions),
		RESP_FLEET_TEST(an_oversized_mset_leaves_no_old_value),
		RESP_FLEET_TEST(an_old_value_that_could_not_be_deleted_is_reported),
		RESP_FLEET_TEST(a_discarded_transaction_deletes_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
