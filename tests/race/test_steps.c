/*
 * Race test of serve/isolation.h: worker 0 publishes transactions while worker 1 reads their keys. Each worker has a
 * thread and one Redis connection. Every value is the number of the round that wrote it.
 */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "store/reclaim.h"
#include "tests/race/lane.h"
#include "tests/support/serving.h"

enum {
	WRITER = 0, READER, WORKERS,
	KEYS = LOOKUP_BATCH_MAX + 8, /* so a reader needs two lookups */
	READS_MIN = 1500, READS_MAX = 1000000,
	REPEATS_MIN = 10 * KEYS,     /* the test goes on until so many reads have met a conflict */
	TEXT_SIZE = 4096,
};

struct worker {
	struct serving s;
	struct lane mail[WORKERS];
	struct blocks blocks;
	struct outq out;
	bool is_open, is_paused, is_closed;
	char input[TEXT_SIZE], reply[TEXT_SIZE];
	uint32_t input_len;
};

struct race {
	void (*write)(struct worker *w, uint32_t round);
	bool (*read)(struct worker *w, uint32_t round); /* false: the reply is wrong */
	uint32_t commit_delay;
};

static struct worker workers[WORKERS];
static atomic_bool has_written, has_read;
static const struct now moment = { .mono_ns = NS_PER_SEC, .wall_ms = 1700000000000 };

static void
poll_once(struct worker *w)
{
	struct burst *burst = &w->s.burst;
	struct turn turn = { .id = { 0, 1 }, .service = SERVICE_RESP, .opened = !w->is_open, .closed = w->is_closed,
		.input = view_of(w->input, w->input_len), .out = &w->out, .blocks = &w->blocks };
	struct mail *mail;

	serving_begin(&w->s, moment, SERVING_SPARES);
	burst->datagram_count = 0;
	for (uint32_t from = 0; from < WORKERS; from++)
		while ((mail = lane_take(&w->mail[from])) != NULL)
			serving_mail(&w->s, mail);
	w->is_paused &= burst->resumed_count == 0;
	burst->resumed_count = 0;
	burst->turns = &turn;
	burst->turn_count = !w->is_paused;
	serving_run(&w->s);
	burst->turns = NULL;
	CHECK(!turn.abort);
	w->is_open = true;
	w->is_paused |= turn.pause;
	w->input_len -= turn.consumed;
	memmove(w->input, w->input + turn.consumed, w->input_len);
	for (uint32_t i = 0; i < burst->outbox.count; i++)
		CHECK(lane_put(&workers[burst->outbox.mails[i].to].mail[w - workers], burst->outbox.mails[i].mail));
	serve_tick(w->s.serve, &moment, 64);
	reclaim_quiescent();
	if (w->is_paused)
		sched_yield();
}

static void __attribute__((format(printf, 2, 3)))
say(struct worker *w, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	w->input_len += (uint32_t)vsnprintf(w->input + w->input_len, TEXT_SIZE - w->input_len, format, args);
	va_end(args);
	CHECK(w->input_len < TEXT_SIZE);
}

static void
await_reply(struct worker *w)
{
	say(w, "PING\r\n");
	do {
		poll_once(w);
		CHECK(w->out.len < TEXT_SIZE);
		if (w->out.len > 0)
			outq_read(&w->out, 0, (uint8_t *)w->reply, w->out.len);
		w->reply[w->out.len] = '\0';
	} while (!strstr(w->reply, "+PONG"));
	outq_drop(&w->blocks, &w->out, w->out.len);
}

/* --- writers ------------------------------------------------------------------------------------ */

static void
write_singly(struct worker *w, uint32_t round)
{
	for (uint32_t key = 0; key < KEYS; key++)
		say(w, "SET k%02u =%08u\r\n", key, round);
}

static void
write_atomically(struct worker *w, uint32_t round)
{
	if (round % 2 == 0) {
		say(w, "MULTI\r\nDEL k%02u\r\n", KEYS - 1); /* nobody may find it missing */
		write_singly(w, round);
		say(w, "EXEC\r\n");
		return;
	}
	say(w, "*%u\r\n$4\r\nMSET\r\n", 2 * KEYS + 1);
	for (uint32_t key = 0; key < KEYS; key++)
		say(w, "$3\r\nk%02u\r\n$9\r\n=%08u\r\n", key, round);
}

/* --- readers ------------------------------------------------------------------------------------ */

enum trend { RISES = 1, FALLS = 2, LACKS_KEYS = 4 };

/* Reads all keys in their order, and returns how the values change from one to the next. */
static unsigned
read_keys(struct worker *w, const char *begin, const char *each, const char *end)
{
	unsigned long before = 0;
	unsigned trend = 0, count = 0;

	say(w, "%s", begin);
	for (uint32_t key = 0; key < KEYS; key++)
		say(w, "%s k%02u", each, key);
	say(w, "\r\n%s", end);
	await_reply(w);
	for (const char *at = w->reply; (at = strchr(at, '=')) != NULL; count++) {
		unsigned long value = strtoul(++at, NULL, 10);

		if (count > 0 && value != before)
			trend |= value > before ? RISES : FALLS;
		before = value;
	}
	return count == KEYS ? trend : LACKS_KEYS;
}

static unsigned
read_together(struct worker *w, uint32_t round)
{
	return round % 2 ? read_keys(w, "MGET", "", "") : read_keys(w, "MULTI", "\r\nGET", "EXEC\r\n");
}

static bool
sees_whole_steps(struct worker *w, uint32_t round)
{
	return round % 3 ? read_together(w, round) == 0 : (read_keys(w, "", "\r\nGET", "") & ~RISES) == 0;
}

/* Keys are written in their order, so a later one is never newer. */
static bool
sees_a_snapshot(struct worker *w, uint32_t round)
{
	return (read_together(w, round) & ~FALLS) == 0;
}

/* --- the race ----------------------------------------------------------------------------------- */

static void *
run_writer(void *argument)
{
	const struct race *race = argument;

	reclaim_register();
	for (uint32_t round = 1; !has_read; round++) {
		race->write(&workers[WRITER], round);
		await_reply(&workers[WRITER]);
		CHECK(!strchr(workers[WRITER].reply, '-'));
		has_written = true;
	}
	reclaim_unregister();
	return NULL;
}

static bool
has_met_conflicts(void)
{
	return counter_read(&workers[READER].s.counters, COUNTER_READS_REPEATED) >= REPEATS_MIN;
}

static struct store *
start_node(uint32_t commit_delay)
{
	struct store_config items = { .shard_count = WORKERS, .one_writer = true, .memory_bytes = 64 << 20,
		.items_max = 200000, .staged_max = 4096 };
	struct serve_config config = { .worker_count = WORKERS, .boot = 1, .version = "race", .connections_max = 1,
		.commit_delay = commit_delay, .protocols = { [SERVICE_RESP] = &resp_stream_protocol } };
	struct error error;

	memset(workers, 0, sizeof workers);
	has_written = has_read = false;
	config.store = store_create(&items, &error);
	assert_non_null(config.store);
	assert_true(serving_start((struct serving *[]){ &workers[0].s, &workers[1].s }, WORKERS, &config, &error));
	for (uint32_t i = 0; i < WORKERS; i++)
		assert_true(blocks_init(&workers[i].blocks, 16 << 20));
	return config.store;
}

static void
run_race(struct race race)
{
	struct store *store = start_node(race.commit_delay);
	uint64_t reads = 0, wrong = 0, hits = 0;
	pthread_t writer;

	assert_int_equal(pthread_create(&writer, NULL, run_writer, &race), 0);
	while (!has_written)
		sched_yield();
	reclaim_register();
	for (; reads < READS_MAX && wrong == 0 && (reads < READS_MIN || !has_met_conflicts()); reads++)
		wrong += !race.read(&workers[READER], (uint32_t)reads);
	has_read = true;
	reclaim_offline();
	assert_int_equal(pthread_join(writer, NULL), 0);
	reclaim_online();
	for (uint32_t i = 0; i < WORKERS; i++) {
		hits += counter_read(&workers[i].s.counters, COUNTER_GET_HITS);
		workers[i].is_closed = true;
		poll_once(&workers[i]);
		serve_destroy(workers[i].s.serve);
		blocks_deinit(&workers[i].blocks);
	}
	store_destroy(store);
	reclaim_unregister();
	if (wrong)
		fail_msg("a torn reply: %s", workers[READER].reply);
	assert_true(has_met_conflicts());
	assert_int_equal(hits, reads * KEYS); /* a repeated read counts once */
}

static void
no_reader_sees_a_part_of_a_transaction(void **state)
{
	(void)state;
	run_race((struct race){ write_atomically, sees_whole_steps, 0 });
}

static void
no_reader_sees_a_part_of_a_commit(void **state)
{
	(void)state;
	run_race((struct race){ write_atomically, sees_whole_steps, 2 });
}

static void
several_keys_are_read_at_one_point_between_single_writes(void **state)
{
	(void)state;
	run_race((struct race){ write_singly, sees_a_snapshot, 0 });
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_reader_sees_a_part_of_a_transaction),
		cmocka_unit_test(no_reader_sees_a_part_of_a_commit),
		cmocka_unit_test(several_keys_are_read_at_one_point_between_single_writes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
