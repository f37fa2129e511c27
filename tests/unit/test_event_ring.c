/* Unit tests of the event ring, whose readers may be too slow and get overrun. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/event_ring.h"

static void
entries_are_read_as_they_were_written(void **state)
{
	static const uint32_t lens[] = { 0, 1, 7, 8, 9, 250, RESP_KEY_LEN_MAX };
	struct event_ring *events = calloc(1, sizeof *events);
	struct event_entry entry;
	char name[RESP_KEY_LEN_MAX];
	uint64_t at = 0;

	(void)state;
	memset(name, 'n', sizeof name);
	assert_int_equal(event_ring_next(events, &at, &entry), EVENT_NONE);
	for (uint32_t round = 0; round < 1000; round++) {
		uint32_t len = lens[round % (sizeof lens / sizeof *lens)];

		event_ring_put(events, round, ~round, view_of(name, len));
		assert_int_equal(event_ring_next(events, &at, &entry), EVENT_ENTRY);
		assert_true(entry.about == round && entry.by == ~round &&
		    view_equal(event_name(&entry), view_of(name, len)));
		assert_int_equal(event_ring_next(events, &at, &entry), EVENT_NONE);
	}
	free(events);
}

static void
an_overrun_is_reported_to_the_reader_once(void **state)
{
	struct event_ring *events = calloc(1, sizeof *events);
	struct event_entry entry;
	uint64_t at = 0;

	(void)state;
	for (uint32_t i = 0; i <= EVENT_RING_WORDS / 4; i++)
		event_ring_put(events, i, 0, view_text("12345678"));
	assert_int_equal(event_ring_next(events, &at, &entry), EVENT_LOST);
	assert_int_equal(event_ring_next(events, &at, &entry), EVENT_NONE);
	event_ring_put(events, 7, 0, view_text("x"));
	assert_int_equal(event_ring_next(events, &at, &entry), EVENT_ENTRY);
	assert_int_equal(entry.about, 7);
	free(events);
}

enum { ENTRIES = 300000 };

/* Each name repeats a byte that follows from its number. */
static uint32_t
make_name(uint64_t number, char name[64])
{
	uint32_t len = (uint32_t)(number * 7 % 61);

	memset(name, (int)('a' + number % 26), len);
	return len;
}

static void *
read_all(void *argument)
{
	const struct event_ring *events = argument;
	uint64_t at = 0, last = 0;
	struct event_entry entry;
	char name[64];

	while (last < ENTRIES) {
		enum event_found found = event_ring_next(events, &at, &entry);

		if (found != EVENT_ENTRY)
			continue;
		if (entry.about <= last || !view_equal(event_name(&entry), view_of(name, make_name(entry.about, name))))
			return NULL;
		last = entry.about;
	}
	return argument;
}

static void
readers_see_whole_entries_in_order_or_none(void **state)
{
	struct event_ring *events = calloc(1, sizeof *events);
	uint64_t number = 0;
	pthread_t readers[2];
	char name[64];
	void *done;

	(void)state;
	for (uint32_t i = 0; i < 2; i++)
		assert_int_equal(pthread_create(&readers[i], NULL, read_all, events), 0);
	while (number++ < ENTRIES)
		event_ring_put(events, number, 0, view_of(name, make_name(number, name)));
	for (uint32_t i = 0; i < 2; i++) {
		/* A reader that has missed the last entries needs further ones to finish. */
		while (pthread_tryjoin_np(readers[i], &done) != 0) {
			event_ring_put(events, number, 0, view_of(name, make_name(number, name)));
			number++;
			usleep(100);
		}
		assert_ptr_equal(done, events);
	}
	free(events);
}

static void
entries_of_a_group_become_readable_together(void **state)
{
	static struct event_ring events;
	struct event_entry entry;
	uint64_t at = 0;

	(void)state;
	event_ring_group(&events, true);
	event_ring_put(&events, 1, 0, view_text("a"));
	event_ring_put(&events, 2, 0, view_text("b"));
	assert_int_equal(event_ring_next(&events, &at, &entry), EVENT_NONE);
	event_ring_group(&events, false);
	event_ring_put(&events, 3, 0, view_text("c"));
	for (uint64_t about = 1; about <= 3; about++)
		assert_true(event_ring_next(&events, &at, &entry) == EVENT_ENTRY && entry.about == about);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(entries_of_a_group_become_readable_together),
		cmocka_unit_test(entries_are_read_as_they_were_written),
		cmocka_unit_test(an_overrun_is_reported_to_the_reader_once),
		cmocka_unit_test(readers_see_whole_entries_in_order_or_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
