/* Which Redis commands are refused because they cannot be atomic. */
#include "tests/unit/resp_fleet_rig.h"

#define LOCK_ALL "EVAL \"for i, key in ipairs(KEYS) do if redis.call('exists', key) == 1 then return 0 end end " \
	"for i, key in ipairs(KEYS) do redis.call('set', key, ARGV[1], 'PX', ARGV[2]) end return #KEYS\""
#define CROSS_SLOT "-CROSSSLOT "
#define TOO_LONG "-ERR this request cannot be atomic; "

static const enum non_atomic settings[] = { NON_ATOMIC_COMMANDS, NON_ATOMIC_PLAIN, NON_ATOMIC_NONE };

/* '@' and '&' stand for two keys. */
static const struct {
	const char *text;
	enum kind { CONDITIONAL, TRANSACTION, EACH } kind;
} commands[] = {
	{ "WATCH @\nMULTI\nSET @ 1\nSET & 1\nEXEC\n", CONDITIONAL },
	{ "WATCH @\nMULTI\nSET & 1\nEXEC\n", CONDITIONAL },
	{ "WATCH @ &\nMULTI\nSET @ 1\nEXEC\n", CONDITIONAL },
	{ "WATCH @\nMULTI\nSET @ 1\nGET &\nEXEC\n", CONDITIONAL },
	{ "WATCH @\nMULTI\nSET @ 1\nMSETNX @ 1 & 1\nEXEC\n", CONDITIONAL },
	{ "MSETNX @ 1 & 1\n", CONDITIONAL },
	{ LOCK_ALL " 2 @ & mine 9000\n", CONDITIONAL },
	{ "MULTI\nSET @ 1\nSET & 1\nEXEC\n", TRANSACTION },
	{ "MULTI\nSET @ 1\nMSET @ 1 & 1\nEXEC\n", TRANSACTION },
	{ "MSET @ 1 & 1\n", EACH },
	{ "MGET @ &\n", EACH },
	{ "DEL @ &\n", EACH },
	{ "EXISTS @ &\n", EACH },
	{ "SET @ 1\nRENAME @ &\nDEL @\n", EACH },
};

static bool is_clustered;

static const char *
replies(struct rig_stream *s)
{
	if (is_clustered)
		return resp_replies(s);
	rig_settle();
	return rig_read(s);
}

static bool
forbids(struct rig_stream *s, enum non_atomic setting, enum kind kind)
{
	serve_reload(rig.workers[s->worker]->s.serve, LEVEL_DEFAULT, setting);
	return setting == NON_ATOMIC_NONE || kind == CONDITIONAL ||
	    (kind == TRANSACTION && setting != NON_ATOMIC_PLAIN);
}

/* `error` NULL: there is none. A refusal is no element of an array, changes nothing and ends the transaction. */
static void
expect_outcome(struct rig_stream *s, const char *error)
{
	const char *reply = replies(s), *found = reply[0] == '-' ? reply : strstr(reply, "\n-");

	if (error ? !strstr(reply, error) || strchr(reply, '*') : found || !reply[0] || strstr(reply, "*-1"))
		fail_msg("expected %s, but got %s", error ? error : "success", reply);
	if (strstr(reply, CROSS_SLOT)) {
		assert_non_null(strstr(reply, "hash tag"));
		assert_non_null(strstr(reply, "writers: one"));
	}
	rig_write(s, error ? "DBSIZE\nMULTI\nEXEC\n" : "FLUSHALL\n");
	assert_string_equal(replies(s), error ? ":0\r\n+OK\r\n*0\r\n" : "+OK\r\n");
}

static void
expect_scope(struct rig_stream *s, const char *a, const char *b, bool is_within)
{
	for (size_t i = 0; i < sizeof commands / sizeof *commands * 3; i++) {
		bool is_forbidden = forbids(s, settings[i % 3], commands[i / 3].kind);

		for (const char *at = commands[i / 3].text; *at; at++)
			rig_write(s, *at == '@' ? a : *at == '&' ? b : (char[]){ *at, 0 });
		expect_outcome(s, is_forbidden && !is_within ? CROSS_SLOT : NULL);
	}
}

static struct rig_stream *
start_alone(uint32_t workers, bool one_writer)
{
	struct rig_stream *s;

	is_clustered = false;
	rig_one_writer = one_writer;
	rig_streams_start(workers);
	rig_one_writer = false;
	s = rig_connect(workers - 1, 0);
	s->service = SERVICE_RESP;
	return s;
}

static void
with_one_writer_the_scope_is_the_node(void **state)
{
	(void)state;
	for (uint32_t workers = 1; workers <= 2; workers++) {
		struct rig_stream *s = start_alone(workers, workers > 1);

		expect_scope(s, rig_key_of(0, 0), rig_key_of(workers - 1, 1), true);
		rig_talk(s, "SET a 1\nWATCH a\nMULTI\nFLUSHALL\nSET b 2\nEXEC\nMGET a b\n",
		    "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n*2\r\n$-1\r\n$1\r\n2\r\n");
		rig_talk(s, "WATCH b\nINCR b\nMULTI\nFLUSHALL\nEXEC\nDBSIZE\n",
		    "+OK\r\n:3\r\n+OK\r\n+QUEUED\r\n*-1\r\n:1\r\n");
		rig_streams_stop();
	}
}

static void
with_several_writers_the_scope_is_a_slot(void **state)
{
	struct rig_stream *s = start_alone(2, false);

	(void)state;
	expect_scope(s, "{t}a", "{t}b", true);
	expect_scope(s, rig_key_of(0, 0), rig_key_of(1, 0), false);
	expect_scope(s, rig_key_of(0, 0), rig_key_of(0, 1), false);
	rig_streams_stop();
}

static void
in_a_cluster_the_scope_is_a_slot(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	is_clustered = true;
	expect_scope(s, "{t}a", "{t}b", true);
	for (unsigned node = 0; node < 2; node++)
		expect_scope(s, fleet_key_of(node, 0), fleet_key_of(node, 1), false);
	rig_write(s, "WATCH a\nMULTI\nFLUSHALL\nEXEC\n");
	expect_outcome(s, "flush");
	assert_true(forbids(s, NON_ATOMIC_NONE, EACH));
	resp_send(s, "MSET {t}a #600000 {t}b #600000");
	expect_outcome(s, TOO_LONG);
}

static void
send_transaction(struct rig_stream *s, bool watches, const char *command, uint32_t count)
{
	rig_write(s, watches ? "WATCH a\nMULTI\nSET a 1\n" : "MULTI\nSET a 1\n");
	for (uint32_t i = 0; i < count; i++)
		resp_send(s, "%s", command);
	rig_write(s, "EXEC\n");
}

static void
a_step_has_any_number_of_listings_and_flushes(void **state)
{
	struct rig_stream *s = start_alone(2, true);

	(void)state;
	assert_true(forbids(s, NON_ATOMIC_NONE, EACH));
	for (uint32_t watches = 0; watches < 2; watches++) {
		send_transaction(s, watches, "DBSIZE", 70);
		expect_outcome(s, NULL);
		send_transaction(s, watches, "FLUSHDB", 70);
		expect_outcome(s, NULL);
	}
	rig_streams_stop();
}

static void
a_step_may_be_longer_than_a_connections_input(void **state)
{
	struct rig_stream *s = start_alone(2, true);

	(void)state;
	assert_true(forbids(s, NON_ATOMIC_NONE, EACH));
	rig_talk(s, "WATCH a\nMULTI\n", "+OK\r\n+OK\r\n");
	for (uint32_t i = 0; i < 3; i++) {
		resp_send(s, "SET a #900000");
		assert_string_equal(replies(s), "+QUEUED\r\n");
	}
	rig_talk(s, "EXEC\n", "*3\r\n+OK\r\n+OK\r\n+OK\r\n");
	rig_streams_stop();
}

/* The pass needs two messages, and the first would have room for half of the second MSET. */
static void
forwarding_does_not_split_a_command(void **state)
{
	struct rig_stream *s = resp_connect(0);
	const char *tag = fleet_key_of(1, 0);
	struct shard_stats stats;

	(void)state;
	resp_send(s, "MSET {%s}a #300000 {%s}b #300000", tag, tag);
	resp_send(s, "MSET {%s}c #300000 {%s}d #300000", tag, tag);
	while (fleet_deliver_oldest() > 0) {
		store_stats(rigs[1].store, &stats);
		assert_int_equal(stats.items % 2, 0);
	}
	assert_string_equal(resp_replies(s), "+OK\r\n+OK\r\n");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(with_one_writer_the_scope_is_the_node),
		cmocka_unit_test(with_several_writers_the_scope_is_a_slot),
		cmocka_unit_test(a_step_has_any_number_of_listings_and_flushes),
		cmocka_unit_test(a_step_may_be_longer_than_a_connections_input),
		RESP_FLEET_TEST(in_a_cluster_the_scope_is_a_slot),
		RESP_FLEET_TEST(forwarding_does_not_split_a_command),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
