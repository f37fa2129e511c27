/* The time to parse a command with many keys is linear in their number, not quadratic. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/stream.h"
#include "proto/stream_facts.h"
#include "tests/support/timed.h"

enum { FEW = 30000, TIMES = 4, TRIES = 5 };

/* A command with `count` keys "k", as RESP or as text. */
struct command {
	const struct stream_protocol *protocol;
	const char *name;
	uint32_t step; /* RESP: arguments per key; 0: the text protocol */
};

static uint32_t
write_command(const struct command *command, uint32_t count, char *out)
{
	char *at = out;

	if (command->step == 0)
		at += sprintf(at, "%s", command->name);
	else
		at += sprintf(at, "*%u\r\n$%zu\r\n%s\r\n", 1 + count * command->step, strlen(command->name),
		    command->name);
	for (uint32_t i = 0; i < count * (command->step ? command->step : 1); i++)
		at += sprintf(at, command->step ? "$1\r\nk\r\n" : " k");
	at += sprintf(at, command->step ? "" : "\r\n");
	return (uint32_t)(at - out);
}

static uint64_t
cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

/* Parses the command, pass by pass, until all keys are requested. Returns the CPU time in nanoseconds. */
static uint64_t
time_to_read(const struct command *command, uint32_t count)
{
	static struct request requests[FRAME_OPS_MAX];
	static struct blocks blocks;
	struct now now = { .wall_ms = 1700000000000, .mono_ns = NS_PER_SEC };
	struct stream_facts facts = { .version = "0.0.0", .worker_count = 1 };
	struct stream_state state = { 0 };
	char *text = malloc(64 + count * 16ull);
	uint32_t len = write_command(command, count, text), at = 0, asked = 0;
	uint64_t began;

	assert_true(blocks_init(&blocks, 16 << 20));
	began = cpu_ns();
	while (asked < count) {
		struct stream_pass pass = { .now = &now, .input = view_of(text + at, len - at), .state = &state,
			.blocks = &blocks, .facts = &facts, .requests = requests };

		command->protocol->parse(&pass);
		assert_true(pass.count + pass.consumed > 0 && !pass.close);
		for (uint32_t i = 0; i < pass.count; i++)
			assert_int_equal(requests[i].key.len, 1);
		/* A delegated command gets no reply here, so it falls back. */
		asked += op_is_delegated(requests[0].op) ? 0 : pass.count;
		at += pass.consumed;
	}
	began = cpu_ns() - began;
	assert_int_equal(asked, count);
	assert_int_equal(at, len);
	command->protocol->release(&state, &blocks);
	assert_int_equal(blocks.used, 0);
	blocks_deinit(&blocks);
	free(text);
	return began;
}

static uint64_t
least_time(const struct command *command, uint32_t count)
{
	uint64_t least = UINT64_MAX;

	for (uint32_t i = 0; i < (timing_is_checked() ? TRIES : 1); i++) {
		uint64_t ns = time_to_read(command, count);

		least = ns < least ? ns : least;
	}
	return least;
}

static void
four_times_the_keys_take_about_four_times_as_long(void **state)
{
	static const struct command commands[] = {
		{ &resp_stream_protocol, "DEL", 1 }, { &resp_stream_protocol, "UNLINK", 1 },
		{ &resp_stream_protocol, "EXISTS", 1 }, { &resp_stream_protocol, "TOUCH", 1 },
		{ &resp_stream_protocol, "MGET", 1 }, { &resp_stream_protocol, "MSET", 2 },
		{ &memcached_stream_protocol, "get", 0 }, { &memcached_stream_protocol, "gat 0", 0 },
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof commands / sizeof *commands; i++) {
		uint64_t few = least_time(&commands[i], FEW), many = least_time(&commands[i], TIMES * FEW);

		printf("  %s: %.2f ms for %d keys, %.2f ms for %d\n", commands[i].name, (double)few / 1e6, FEW,
		    (double)many / 1e6, TIMES * FEW);
		assert_duration(many, 0, 2 * TIMES * few - 1);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(four_times_the_keys_take_about_four_times_as_long) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
