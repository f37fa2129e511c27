/* The sketches, the slow log and the filters of lib/insight, against exact models. The seed is printed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "insight/client_line.h"
#include "insight/insight.h"
#include "tests/support/seed.h"

enum { WORKERS = 3, NAMES = 1 << 17, HEAVY = 10 };

static const uint8_t ip[16];
static struct insight *insight;
static struct prng prng;

static int
setup(void **state)
{
	(void)state;
	prng = (struct prng){ test_seed(1) };
	insight = insight_create(WORKERS);
	return insight ? 0 : -1;
}

static int
teardown(void **state)
{
	(void)state;
	insight_destroy(insight);
	return 0;
}

static void
request(uint32_t name, uint64_t now_ns, uint32_t size)
{
	hot_add_key(&insight->hot[prng_below(&prng, WORKERS)], now_ns, view_of(&name, sizeof name),
	    (struct hot_sample){ { 1, size }, size });
}

/* Returns how many names the report has. */
static uint32_t
report(enum hot_list list, uint64_t now_ns, struct sketch_entry entries[HOT_REPORT_NAMES + 1])
{
	static uint8_t bytes[HOT_REPORT_SIZE];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct reader in;
	uint32_t count = 0;

	hot_report(insight->hot, WORKERS, now_ns, list, NULL, NULL, &out);
	in = reader_of(bytes, (size_t)(out.at - bytes));
	hot_read_total(&in);
	while (hot_read_entry(&in, &entries[count]))
		count++;
	assert_false(out.failed || in.failed);
	return count;
}

static uint32_t
name_of(const struct sketch_entry *entry)
{
	uint32_t name;

	memcpy(&name, entry->name, sizeof name);
	return name;
}

/* Each heavy name has 0.5 % of the requests, and comes only after the sketch is full of others. */
static void
heavy_names_are_found_and_never_overstated(void **state)
{
	static uint32_t counts[NAMES];
	struct sketch_entry entries[HOT_REPORT_NAMES + 1];

	(void)state;
	for (uint32_t i = 0; i < 300000; i++) {
		const uint32_t name = (uint32_t)(i > 50000 && prng_below(&prng, 20) == 0 ? prng_below(&prng, HEAVY) :
		    HEAVY + prng_below(&prng, NAMES - HEAVY));

		counts[name]++;
		request(name, 0, 10);
	}
	request(NAMES - 1, 0, 1 << 20);
	assert_int_equal(report(HOT_KEYS, 0, entries), HOT_REPORT_NAMES);
	for (uint32_t i = 0; i < HEAVY; i++) {
		const uint64_t rate = (uint64_t)counts[name_of(&entries[i])] * HOT_ONE / 10;

		assert_in_range(name_of(&entries[i]), 0, HEAVY - 1);
		assert_in_range(entries[i].traffic.requests, rate * 9 / 10, rate);
	}
	report(HOT_BIG_KEYS, 0, entries);
	assert_int_equal(name_of(&entries[0]), NAMES - 1);
	assert_int_equal(entries[0].largest, 1 << 20);
}

static void
the_parts_of_a_reply_count_as_bytes_in_both_lists(void **state)
{
	const uint32_t name = 1;
	struct sketch_entry entries[HOT_REPORT_NAMES + 1];

	(void)state;
	for (uint32_t part = 0; part < 10; part++)
		hot_add_key(insight->hot, 0, view_of(&name, sizeof name), (struct hot_sample){ { part == 0, 50 }, 50 });
	for (enum hot_list list = HOT_KEYS; list <= HOT_BIG_KEYS; list++) {
		assert_int_equal(report(list, 0, entries), 1);
		assert_int_equal(entries[0].traffic.bytes, 50 * HOT_ONE);
	}
}

static void
a_steady_rate_is_right_at_any_moment_and_fades(void **state)
{
	struct sketch_entry entries[HOT_REPORT_NAMES + 1];
	uint64_t now_ns = 0;

	(void)state;
	for (uint32_t i = 0; i < 15000; i++) {
		request(7, now_ns += NS_PER_SEC / 100, 1);
		if (i < 8000 || i % 333 != 0)
			continue;
		assert_int_equal(report(HOT_KEYS, now_ns, entries), 1);
		assert_in_range(entries[0].traffic.requests, 99 * HOT_ONE, 101 * HOT_ONE);
	}
	assert_int_equal(report(HOT_KEYS, now_ns + 300 * NS_PER_SEC, entries), 0);
}

/* The id decides what a record holds. */
static void
make_record(struct command_record *record, uint64_t id)
{
	static uint8_t text[300];
	struct prng of_id = { id };

	memset(text, (int)id, sizeof text);
	record_begin(record, id, ip, 1, view_of(text, (uint32_t)prng_below(&of_id, RECORD_NAME_MAX + 1)));
	for (uint32_t left = 1 + (uint32_t)prng_below(&of_id, 40); left > 0; left--)
		if (!record_add(record, view_of(text, (uint32_t)prng_below(&of_id, sizeof text)), left))
			break;
	record->id = id;
}

static uint64_t
check_slow_log(uint64_t next_id)
{
	uint8_t found[RECORD_SIZE], wanted[RECORD_SIZE];
	struct command_record record, made;
	uint64_t position = SLOW_LOG_NEWEST, count = 0;

	while (slow_log_previous(insight->slow_log, &position, &record)) {
		make_record(&made, next_id - ++count);
		assert_true(view_equal(record_encode(&record, found), record_encode(&made, wanted)));
	}
	assert_int_equal(count, slow_log_trim(insight->slow_log, UINT64_MAX));
	return count;
}

static void
the_slow_log_keeps_its_newest_records_across_the_end_of_its_ring(void **state)
{
	struct command_record record, old;
	uint64_t id = 0, behind = SLOW_LOG_NEWEST;

	(void)state;
	for (uint32_t round = 0; round < 12; round++) {
		const uint64_t count_max = round % 2 ? UINT64_MAX : prng_below(&prng, 100);

		for (uint32_t i = 0; i < 1000; i++) {
			make_record(&record, id++);
			slow_log_add(insight->slow_log, &record, count_max);
		}
		if (round % 2)
			assert_in_range(check_slow_log(id), 190, 999);
		else
			assert_int_equal(check_slow_log(id), count_max);
		if (round == 1)
			assert_true(slow_log_previous(insight->slow_log, &behind, &old));
	}
	assert_false(slow_log_previous(insight->slow_log, &behind, &old)); /* writers have overtaken this reader */
}

static bool
matches(const char *name, const char *value)
{
	uint8_t bytes[CLIENT_FILTER_SIZE];
	struct writer filter = writer_of(bytes, sizeof bytes);

	client_filter_add(&filter, name, view_text(value));
	return client_filter_matches(view_of(bytes, (uint32_t)(filter.at - bytes)),
	    view_text("id=12 addr=[fd09::1]:50 name=id=3 age=60 flags=P lib-name="));
}

static void
a_filter_matches_whole_values(void **state)
{
	(void)state;
	assert_true(matches("id", "12") && matches("host", "fd09::1") && matches("name", "id=3"));
	assert_true(matches("maxage", "60") && matches("type", "pubsub") && matches("spare", "1"));
	assert_false(matches("id", "1") || matches("id", "3") || matches("host", "fd09") || matches("name", ""));
	assert_false(matches("maxage", "61") || matches("type", "normal") || matches("spare", "12"));
	assert_false(matches("name", "id=3 age=60") || matches("lib-name", " "));
}

static void
made_up_errors_have_plain_names_and_bounded_memory(void **state)
{
	struct error_figure sums[ERROR_NAMES_MAX];
	char text[32];

	(void)state;
	command_stats_add_error(&insight->stats[0], view_text("a:b,\"\n text"));
	command_stats_add_error(&insight->stats[0], view_text("oneword\r\n"));
	for (uint32_t i = 0; i < 1000; i++) {
		snprintf(text, sizeof text, "E%u x", i);
		command_stats_add_error(&insight->stats[i % WORKERS], view_text(text));
	}
	command_stats_add_error(&insight->stats[0], view_text("ERR x"));
	assert_int_equal(command_stats_errors(insight->stats, WORKERS, sums), ERROR_NAMES_MAX);
	assert_string_equal(sums[0].name, "a_b___");
	assert_string_equal(sums[1].name, "ERR");
	assert_int_equal(sums[1].count, 2);
	assert_int_equal(command_stats_error_replies(insight->stats, WORKERS), 1003);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(heavy_names_are_found_and_never_overstated, setup, teardown),
		cmocka_unit_test_setup_teardown(the_parts_of_a_reply_count_as_bytes_in_both_lists, setup, teardown),
		cmocka_unit_test_setup_teardown(a_steady_rate_is_right_at_any_moment_and_fades, setup, teardown),
		cmocka_unit_test_setup_teardown(the_slow_log_keeps_its_newest_records_across_the_end_of_its_ring, setup,
		    teardown),
		cmocka_unit_test(a_filter_matches_whole_values),
		cmocka_unit_test_setup_teardown(made_up_errors_have_plain_names_and_bounded_memory, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
