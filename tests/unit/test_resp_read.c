/* RESP's numbers, lengths and patterns, read without a node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "proto/resp/resp.h"

/* test_resp.c finds every command by its right name. */
static void
test_names_that_resemble_a_command(void **state)
{
	static const struct {
		const char *text;
		uint32_t len;
		enum resp_verb verb;
	} names[] = { { "gEt", 3, RESP_GET }, { "ZREMrangeBYSCORE", 16, RESP_ZREMRANGEBYSCORE },
		{ "Eval_RO", 7, RESP_EVAL_RO }, { "eval\177ro", 7, RESP_NONE }, { "get\0", 4, RESP_NONE },
		{ "ge\364", 3, RESP_NONE }, { "g", 1, RESP_NONE }, { "", 0, RESP_NONE }, { "\0", 1, RESP_NONE },
		{ "smembers\0", 9, RESP_NONE }, { "sismembeq", 9, RESP_NONE }, { "sismembe", 8, RESP_NONE },
		{ "client|id", 9, RESP_NONE }, { "zremrangebyscore-zremrangebyscore", 33, RESP_NONE } };
	const struct resp_command *container;

	(void)state;
	for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++)
		assert_ptr_equal(resp_command_find(&(struct view){ (const uint8_t *)names[i].text, names[i].len }, 1,
		    &container), resp_command(names[i].verb));
}

static void
test_numbers(void **state)
{
	static const char *const good[] = { "0", "1", "-1", "9223372036854775807", "-9223372036854775808" };
	static const char *const bad[] = { "", "-", "-0", "00", "01", "+1", " 1", "1 ", "9223372036854775808",
		"-9223372036854775809", "99999999999999999999", "1.0", "0x1" };
	int64_t number;

	(void)state;
	for (uint32_t i = 0; i < sizeof good / sizeof good[0]; i++) {
		char text[24];

		assert_true(resp_number(view_text(good[i]), &number));
		snprintf(text, sizeof text, "%lld", (long long)number);
		assert_string_equal(text, good[i]);
	}
	for (uint32_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_false(resp_number(view_text(bad[i]), &number));
}

/*
 * Short and long lengths take different code paths. A length is accepted only when complete, and invalid ones are
 * refused.
 */
static void
test_lengths(void **state)
{
	static const char *const wrong[] = { "01", "1x", "x1", "1:", "1/", "-1", "12x", "" };
	static char text[256];
	static struct resp_args args;
	struct resp_hole hole;

	(void)state;
	for (int len = 0; len <= 120; len++) {
		uint32_t whole = (uint32_t)snprintf(text, sizeof text, "*1\r\n$%d\r\n%*s\r\n", len, len, "");

		for (uint32_t cut = 0; cut < whole; cut++)
			assert_int_equal(resp_read(view_of(text, cut), NULL, &args, &hole), RESP_CUT);
		assert_int_equal(resp_read(view_of(text, whole), NULL, &args, &hole), RESP_WHOLE);
		assert_int_equal(args.at[0].len, len);
		assert_int_equal(args.text.len, whole);
	}
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
		snprintf(text, sizeof text, "*1\r\n$%s\r\n%100s", wrong[i], "");
		assert_int_equal(resp_read(view_text(text), NULL, &args, &hole), RESP_BROKEN);
	}
}

/* A pattern with many stars takes time proportional to the product of the lengths, not exponential time. */
static void
test_glob_of_many_stars(void **state)
{
	char pattern[201], text[2001];
	struct glob_effort effort = { 0 };

	(void)state;
	for (uint32_t i = 0; i < 200; i++)
		pattern[i] = i % 2 ? 'a' : '*';
	pattern[200] = 0;
	memset(text, 'a', 2000);
	text[2000] = 0;
	assert_true(glob_matches(view_text(pattern), view_text(text), false, &effort));
	text[1999] = 'b';
	assert_false(glob_matches(view_text(pattern), view_text(text), false, &effort));
	assert_false(effort.too_much);
}

static void
test_glob_gives_up_for_good(void **state)
{
	static uint8_t pattern[1 << 19], text[1 << 20];
	struct glob_effort effort = { 0 };

	(void)state;
	memset(pattern, 'a', sizeof pattern);
	memset(text, 'a', sizeof text);
	assert_true(glob_matches(view_of(pattern, sizeof pattern), view_of(text, sizeof pattern), false, &effort));
	pattern[0] = '*';
	assert_false(glob_matches(view_of(pattern, sizeof pattern), view_of(text, sizeof text), false, &effort));
	assert_true(effort.too_much);
	assert_in_range(effort.steps, 4 * sizeof text, 9 * sizeof text);
	assert_false(glob_matches(view_text("*"), view_text("a"), false, &effort));
}

/* Backtracking takes 33 steps for each byte of this name. */
static void
test_glob_of_a_short_pattern_takes_linear_time(void **state)
{
	static uint8_t text[1 << 20];
	struct view pattern = view_text("*aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab");
	struct glob_effort effort = { 0 };

	(void)state;
	memset(text, 'a', sizeof text);
	assert_false(glob_matches(pattern, view_of(text, sizeof text), false, &effort));
	text[sizeof text - 1] = 'b';
	assert_true(glob_matches(pattern, view_of(text, sizeof text), false, &effort));
	assert_in_range(effort.steps, 1, sizeof text / 10);
}

static struct view
random_text(struct prng *prng, uint8_t *room, uint32_t len, const char *alphabet)
{
	for (uint32_t i = 0; i < len; i++)
		room[i] = (uint8_t)alphabet[prng_next(prng) % strlen(alphabet)];
	return view_of(room, len);
}

static void
test_glob_matches_the_same_with_an_automaton(void **state)
{
	static struct glob_effort backtracking, compiled;
	uint8_t pattern_room[8], text_room[5];
	struct prng prng = { 1 };

	(void)state;
	for (uint32_t i = 0; i < 2000; i++) {
		struct view pattern = random_text(&prng, pattern_room, 1 + i % 7, "aAb***??[]-^\\");

		compiled = (struct glob_effort){ .steps = 1 << 20 };
		for (uint32_t k = 0; k < 50; k++) {
			struct view text = random_text(&prng, text_room, (k + 1) % 6, "aabB-]^\\");

			backtracking.steps = 0;
			assert_int_equal(glob_matches(pattern, text, i % 2, &compiled),
			    glob_matches(pattern, text, i % 2, &backtracking));
		}
		assert_true(compiled.automaton.pattern.data && !backtracking.compile_tried);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_names_that_resemble_a_command),
		cmocka_unit_test(test_numbers),
		cmocka_unit_test(test_lengths),
		cmocka_unit_test(test_glob_of_many_stars),
		cmocka_unit_test(test_glob_gives_up_for_good),
		cmocka_unit_test(test_glob_of_a_short_pattern_takes_linear_time),
		cmocka_unit_test(test_glob_matches_the_same_with_an_automaton),
	};

	return cmocka_run_group_tests_name("resp_read", tests, NULL, NULL);
}
