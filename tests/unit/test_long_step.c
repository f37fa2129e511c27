/* Long steps, round by round: what goes on between their slices, what waits, and what makes them begin again. */
#define RIG_MEMORY (32ull << 20)
#define RIG_STEP_KEYS 4096
#include "tests/unit/stream_rig.h"

#include "proto/resp/script_cache.h"
#include "serve/redis/pages/long_reply.h"
#include "serve/redis/run/step_board.h"
#include "store/shard.h"

/* {b} belongs to worker 0, and so does {f}; {a} belongs to worker 1. */
#define SLOW(key, before, after) "EVAL \"" before " for i = 1, 1e5 do end " after "\" 1 " key "\r\n"
#define DOUBLE(key) SLOW(key, "local v = redis.call('get', KEYS[1]) or 'none'", \
	"redis.call('set', KEYS[1], v .. v) return v")
#define LARGE(key) "EVAL \"local s = ('x'):rep(1e4):rep(1e3) for i = 1, 1e5 do end return #(s .. s)\" 1 " key "\r\n"

static struct step_board board;
static bool has_clock;
static struct rig_stream *first, *second, *third;

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	board = (struct step_board){ 0 };
	config->steps = &board;
	config->scripts = script_cache_create();
	config->attempt_work = 16 << 10;
	config->resp_step_memory = 64 << 20;
	config->times_scripts = has_clock;
}

static struct rig_stream *
connect_to(uint32_t worker, uint32_t index)
{
	struct rig_stream *stream = rig_connect(worker, index);

	stream->service = SERVICE_RESP;
	return stream;
}

static int
start(void **state)
{
	has_clock = *state != NULL;
	rig_streams_start_with(2, configure);
	first = connect_to(0, 0);
	second = connect_to(0, 1);
	third = connect_to(1, 2);
	rig_prove();
	return 0;
}

static int
stop(void **state)
{
	struct script_cache *scripts = rig.config.scripts;

	(void)state;
	rig_streams_stop();
	script_cache_destroy(scripts);
	return 0;
}

static void
run_rounds(uint32_t count)
{
	for (uint32_t i = 0; i < 2 * count; i++)
		rig_poll(i % 2);
}

static bool
is_running(uint32_t worker)
{
	return rig.workers[worker]->s.serve->steps.owner != NULL;
}

/* Returns after the step's first slices. */
static void
begin(struct rig_stream *stream, uint32_t worker, const char *command)
{
	rig_write(stream, command);
	while (!is_running(worker))
		run_rounds(1);
	run_rounds(10);
}

/* While a step runs. */
static void
ask(struct rig_stream *stream, const char *command, const char *reply)
{
	rig_write(stream, command);
	run_rounds(8);
	assert_string_equal(rig_read(stream), reply);
}

static void
only_writes_in_the_scope_wait(void **state)
{
	(void)state;
	rig_talk(first, "SET {b}key v\r\nRPUSH {b}list x\r\n", "+OK\r\n:1\r\n");
	begin(first, 0, DOUBLE("{b}key") "GETRANGE {b}key 0 1\r\n");
	ask(second, "GET {b}key\r\nLLEN {b}list\r\nRPUSH {f}list x\r\n", "$1\r\nv\r\n:1\r\n:1\r\n");
	ask(second, "APPEND {b}key 1\r\nGET {b}key\r\n", "");
	ask(third, "APPEND {b}key 2\r\n", "");
	rig_settle();
	assert_string_equal(rig_read(first), "$1\r\nv\r\n$2\r\nvv\r\n");
	assert_string_equal(rig_read(second), ":3\r\n$3\r\nvv1\r\n");
	assert_string_equal(rig_read(third), ":4\r\n");
	assert_int_equal(rig_counter(COUNTER_LONG_STEPS), 1);
}

static void
a_datagram_waits_only_as_long_as_its_client(void **state)
{
	struct native_result result;
	uint64_t early, late;

	(void)state;
	begin(first, 0, DOUBLE("{b}key"));
	early = rig_send_one(0, rig_set("{b}early", "1"));
	run_rounds(4);
	pass_ms(COMMIT_WAIT_MS);
	late = rig_send_one(1, rig_set("{b}late", "1"));
	run_rounds(4);
	assert_true(rig_result(early, 0, &result) && native_result_status(&result) == OP_STATUS_BUSY_LONG_STEP);
	assert_false(rig_result(late, 0, &result));
	rig_settle();
	assert_true(rig_result(late, 0, &result) && result.status == OP_STATUS_OK);
	rig_talk(second, "EXISTS {b}early\r\nEXISTS {b}late\r\n", ":0\r\n:1\r\n");
}

static void
a_read_that_has_waited_too_long_for_an_installation_is_busy(void **state)
{
	struct native_result result;
	uint64_t get;

	(void)state;
	rig_write(first, "EVAL \"for i = 1, 2000 do redis.call('set', '{b}' .. i, 1) end\" 1 {b}\r\n");
	store_shard(rig.store, 0)->step_slice = 16;
	for (uint32_t i = 0; i < 100000 && !store_is_installing(rig.store); i++)
		run_rounds(1);
	get = rig_send_one(0, rig_request(OP_GET, "{b}1"));
	run_rounds(3);
	pass_ms(COMMIT_WAIT_MS);
	run_rounds(3);
	assert_true(store_is_installing(rig.store));
	assert_true(rig_result(get, 0, &result) && native_result_status(&result) == OP_STATUS_BUSY_LONG_STEP);
	rig_settle();
	assert_string_equal(rig_read(first), "$-1\r\n");
}

static void
keys_stay_alive_for_the_step_alone(void **state)
{
	(void)state;
	rig_talk(first, "SET {b}key v PX 100\r\n", "+OK\r\n");
	begin(first, 0, SLOW("{b}key", "", "return redis.call('pttl', KEYS[1])"));
	pass_ms(5000);
	ask(second, "GET {b}key\r\n", "$-1\r\n");
	rig_settle();
	assert_string_equal(rig_read(first), ":100\r\n");
	assert_int_equal(rig_counter(COUNTER_LONG_STEPS_CANCELLED), 0);
}

static void
a_long_reply_that_its_owner_has_dropped_ends_the_connection(void **state)
{
	(void)state;
	rig_talk(first, "SETRANGE {b}key 999999 x\r\n", ":1000000\r\n");
	rig_write(first, "EVAL \"local v = redis.call('get', KEYS[1]) return {v, v}\" 1 {b}key\r\n");
	while (first->out.len == 0)
		run_rounds(1);
	first->full = true;
	rig_settle();
	pass_ms(2 * LONG_REPLY_IDLE_MS);
	rig_settle();
	pass_ms(2 * LONG_REPLY_IDLE_MS);
	rig_settle();
	first->full = false;
	rig_settle();
	assert_false(first->open);
	assert_int_equal(rig_counter(COUNTER_LIMIT_REFUSALS), 0);
}

static void
a_flush_makes_it_begin_again_with_the_work_that_is_left(void **state)
{
	(void)state;
	rig_talk(first, "SET {b}key v\r\n", "+OK\r\n");
	begin(first, 0, DOUBLE("{b}key"));
	ask(third, "FLUSHALL\r\n", "+OK\r\n");
	rig_settle();
	assert_string_equal(rig_read(first), "$4\r\nnone\r\n");
	assert_int_equal(rig_counter(COUNTER_LONG_STEPS_CANCELLED), 1);

	rig.workers[0]->s.serve->config.resp_work_limit_ns = NS_PER_MS;
	rig_write(first, DOUBLE("{b}key"));
	for (uint32_t i = 0; i < 1000 && first->out.len == 0; i++) {
		run_rounds(20);
		ask(second, "SET {f}key v\r\n", "+OK\r\n"); /* a flush of nothing disturbs no step */
		ask(third, "FLUSHALL\r\n", "+OK\r\n");
	}
	assert_non_null(strstr(rig_read(first), "resp.work_limit"));
}

static void
a_step_ends_without_its_client(void **state)
{
	(void)state;
	begin(third, 0, DOUBLE("{b}key"));
	third->dead = true;
	rig_talk(second, "STRLEN {b}key\r\n", ":0\r\n");
	rig_talk(second, "STRLEN {b}key\r\n", ":8\r\n");
}

static void
large_steps_take_turns_in_the_memory(void **state)
{
	(void)state;
	begin(first, 0, DOUBLE("{b}key"));
	rig_write(third, LARGE("{a}key"));
	rig_write(second, LARGE("{f}key"));
	rig_settle();
	assert_string_equal(rig_read(third), ":20000000\r\n");
	assert_string_equal(rig_read(second), ":20000000\r\n");
	assert_true(rig_counter(COUNTER_LONG_STEPS) > 3 && board.memory_user == 0 && board.memory_wanted == 0);
}

/* For the sanitizers: with a clock, the worker takes its turn back from Lua, and evicts beside it. */
static void
the_worker_runs_beside_a_script_until_it_is_killed(void **state)
{
	char line[64];

	(void)state;
	rig_talk(first, "SETRANGE {b}key 100000 x\r\n", ":100001\r\n");
	begin(first, 0, "EVAL \"local s = ('\\\\0'):rep(3e5) while redis.call('strlen', KEYS[1]) > 0 do "
	    "redis.call('sadd', '{b}set', math.random(300)) for i = 1, 8 do local less = s < s end end\" 1 {b}key\r\n");
	for (uint32_t i = 0; i < 200; i++) {
		snprintf(line, sizeof line, "SETRANGE {f}%u 200000 x\r\n", i);
		rig_write(second, line);
		while (second->out.len == 0)
			run_rounds(1);
		assert_string_equal(rig_read(second), ":200001\r\n");
	}
	assert_true(store_evictions(rig.store, 0) > 0 && is_running(0));
	rig_talk(third, "SCRIPT KILL\r\n", "+OK\r\n");
	assert_non_null(strstr(rig_read(first), "killed"));
	rig_talk(third, "SCRIPT KILL\r\nEXISTS {b}set\r\n", "-NOTBUSY No scripts in execution right now.\r\n:0\r\n");
	assert_int_equal(rig_counter(COUNTER_LONG_STEPS_CANCELLED), 0);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_writes_in_the_scope_wait), TEST(a_datagram_waits_only_as_long_as_its_client),
		TEST(a_read_that_has_waited_too_long_for_an_installation_is_busy),
		TEST(keys_stay_alive_for_the_step_alone), TEST(a_flush_makes_it_begin_again_with_the_work_that_is_left),
		TEST(a_step_ends_without_its_client), TEST(large_steps_take_turns_in_the_memory),
		TEST(a_long_reply_that_its_owner_has_dropped_ends_the_connection),
		cmocka_unit_test_prestate_setup_teardown(the_worker_runs_beside_a_script_until_it_is_killed, start,
		    stop, &has_clock),
	};

	return cmocka_run_group_tests(tests, start_grace, stop_grace);
}
