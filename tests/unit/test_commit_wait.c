/*
 * A worker sends an answer only when the writes that it depends on are committed. Here each commit comes a fixed number
 * of rounds after its write.
 */
#define RIG_STAGED_MAX 4096
#include "tests/unit/stream_rig.h"

#include "serve/room.h"

enum { DELAY = 8, NEVER = COMMIT_DELAY_MAX - 1 };

static void
delayed(struct serve_config *config)
{
	rig_stream_config(config);
	config->commit_delay = DELAY;
}

/* Simulates a silent replica: the commit comes only when the test lets the rig settle. */
static void
silent(struct serve_config *config)
{
	rig_stream_config(config);
	config->commit_delay = NEVER;
}

static void
start(uint32_t workers, void (*configure)(struct serve_config *))
{
	rig_streams_start_with(workers, configure);
	rig_prove();
}

/* Also checks that waiting answers have leaked no blocks or mails. */
static void
stop(void)
{
	rig_settle();
	for (uint32_t i = 0; i < rig.worker_count; i++) {
		rig_poll(i); /* an answer's memory is freed one round later */
		blocks_check(&serve_of(i)->commit_wait->blocks);
		assert_int_equal(serve_of(i)->commit_wait->blocks.used, 0);
		assert_int_equal(serve_of(i)->mails.out, 0);
	}
	rig_streams_stop();
}

static void
poll_all(uint32_t rounds)
{
	for (; rounds > 0; rounds--)
		for (uint32_t i = 0; i < rig.worker_count; i++)
			rig_poll(i);
}

/* An operation's status; OP_STATUS_NOT_JOINED, which is never sent, while there is no answer. */
static enum op_status
status_of(uint64_t sequence, uint32_t index)
{
	struct native_result result;

	return rig_result(sequence, index, &result) ? native_result_status(&result) : OP_STATUS_NOT_JOINED;
}

static void
an_answer_leaves_when_its_write_is_committed(void **state)
{
	const char *key;
	uint64_t set, mine, theirs;

	(void)state;
	start(2, delayed);
	key = rig_key_of(0, 0);
	set = rig_send_one(0, rig_set(key, "new"));
	poll_all(1);
	mine = rig_send_one(0, rig_request(OP_GET, key));   /* the owner must not return the staged value yet */
	theirs = rig_send_one(1, rig_request(OP_GET, key)); /* other workers see the committed state */
	poll_all(DELAY - 1);
	assert_int_equal(status_of(set, 0), OP_STATUS_NOT_JOINED);
	assert_int_equal(status_of(mine, 0), OP_STATUS_NOT_JOINED);
	assert_int_equal(status_of(theirs, 0), OP_STATUS_NOT_FOUND);
	poll_all(2);
	assert_int_equal(status_of(set, 0), OP_STATUS_OK);
	assert_int_equal(status_of(mine, 0), OP_STATUS_OK);
	assert_int_equal(rig_do(1, rig_request(OP_GET, key)).value.len, 3);
	stop();
}

static void
answers_leave_in_the_order_of_their_writes(void **state)
{
	uint64_t sequences[3 * DELAY], first;

	(void)state;
	start(1, delayed);
	for (uint32_t i = 0; i < 3 * DELAY; i++) {
		sequences[i] = rig_send_one(0, rig_set("key", "value"));
		if (i % 2) /* two frames a round */
			rig_poll(0);
	}
	rig_settle();
	assert_int_equal(rig.reply_count, 3 * DELAY);
	first = sequences[0];
	for (uint32_t i = 0; i < 3 * DELAY; i++) {
		struct native_header header;

		assert_true(native_header_parse(view_of(rig.replies[i].payload, rig.replies[i].len), &header));
		assert_int_equal(header.sequence, first + i);
	}
	stop();
}

static void
reads_of_committed_keys_do_not_wait(void **state)
{
	uint64_t get;

	(void)state;
	start(1, silent);
	rig_send_one(0, rig_set("waits", "v"));
	get = rig_send_one(0, rig_request(OP_GET, "other"));
	rig_poll(0);
	assert_int_equal(status_of(get, 0), OP_STATUS_NOT_FOUND);
	assert_int_equal(rig.reply_count, 1);
	stop();
}

static void
a_frame_for_two_workers_is_answered_in_parts_as_each_has_committed(void **state)
{
	uint64_t sequence;

	(void)state;
	start(2, delayed);
	sequence = rig.header.sequence;
	rig_frame();
	rig_add(rig_set(rig_key_of(0, 0), "a"));
	rig_add(rig_set(rig_key_of(1, 0), "b"));
	rig_send_frame(0);
	rig_next_frame();
	poll_all(DELAY);
	assert_int_equal(rig.reply_count, 0);
	assert_int_equal(serve_of(0)->mails.out, 1);
	rig_poll(0);
	assert_int_equal(status_of(sequence, 0), OP_STATUS_OK);
	rig_settle();
	assert_int_equal(status_of(sequence, 1), OP_STATUS_OK);
	assert_int_equal(rig.reply_count, 2);
	stop();
}

/* BUSY would say that the increment was not executed. */
static void
a_repeated_write_is_replayed_while_no_more_can_be_staged(void **state)
{
	struct request incr = rig_request(OP_INCR, "n");
	uint64_t sequence;

	(void)state;
	start(1, silent);
	incr.flags = REQUEST_CREATE;
	sequence = rig_send_one(0, incr);
	rig_poll(0);
	pass_ms(COMMIT_WAIT_MS);
	rig_poll(0);
	assert_int_equal(status_of(sequence, 0), OP_STATUS_OWNER_TIMEOUT);
	rig_clear();
	while (shard_remove_absent(serve_of(0)->shard, view_text("other"), 1))
		;
	assert_false(shard_can_write(serve_of(0)->shard));
	rig.header.sequence = sequence;
	rig_send_one(0, incr);
	poll_all(3);
	pass_ms(ROOM_WAIT_MAX_MS);
	poll_all(20);
	assert_int_equal(rig.reply_count, 0);
	rig_settle();
	assert_int_equal(status_of(sequence, 0), OP_STATUS_OK);
	assert_int_equal(rig_counter(COUNTER_ONCE_REPLAYED), 1);
	stop();
}

/* The client learns that the write may have happened. The write stays staged, and a retry gets its result. */
static void
an_answer_that_waits_too_long_times_out(void **state)
{
	uint64_t set, get;

	(void)state;
	start(1, silent);
	set = rig_send_one(0, rig_set("key", "v"));
	get = rig_send_one(0, rig_request(OP_GET, "key"));
	rig_poll(0);
	pass_ms(COMMIT_WAIT_MS - 1);
	rig_poll(0);
	assert_int_equal(rig.reply_count, 0);
	pass_ms(1);
	rig_poll(0);
	assert_int_equal(status_of(set, 0), OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(status_of(get, 0), OP_STATUS_BUSY_NOT_CONFIRMED);
	rig_clear();
	rig.header.sequence = set;
	rig_send_one(0, rig_set("key", "v"));
	rig_poll(0);
	assert_int_equal(rig.reply_count, 0); /* the retry waits for the same write */
	rig_settle();
	assert_int_equal(status_of(set, 0), OP_STATUS_OK);
	assert_int_equal(rig_counter(COUNTER_ONCE_REPLAYED), 1);
	rig.header.sequence = get + 1;
	assert_int_equal(rig_do(0, rig_request(OP_GET, "key")).value.len, 1);
	stop();
}

/* Takes all remaining blocks, from the largest size down to the smallest. */
static uint32_t
use_up(struct blocks *blocks, void **pieces, uint32_t max)
{
	uint32_t count = 0;

	for (uint32_t size = BLOCK_MAX; size >= BLOCK_MIN; size /= 2)
		for (void *piece; (piece = blocks_take(blocks, size)) != NULL; pieces[count++] = piece)
			assert_true(count < max);
	return count;
}

static void
a_write_is_answered_at_once_if_the_wait_queue_is_full(void **state)
{
	static void *pieces[4096];
	struct blocks *blocks;
	uint64_t set, get;
	uint32_t count;

	(void)state;
	start(1, silent);
	blocks = &serve_of(0)->commit_wait->blocks;
	count = use_up(blocks, pieces, 4096);
	assert_int_equal(count, COMMIT_WAIT_BYTES / BLOCK_MAX);
	set = rig_send_one(0, rig_set("key", "v"));
	get = rig_send_one(0, rig_request(OP_GET, "other"));
	rig_poll(0);
	assert_int_equal(status_of(set, 0), OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(status_of(get, 0), OP_STATUS_NOT_FOUND);
	for (uint32_t i = 0; i < count; i++)
		blocks_give(blocks, pieces[i], BLOCK_MAX);
	rig_settle();
	assert_int_equal(rig_do(0, rig_request(OP_GET, "key")).value.len, 1);
	stop();
}

static void
a_connection_pauses_and_resumes(void **state)
{
	struct rig_stream *s;

	(void)state;
	start(1, delayed);
	s = rig_connect(0, 0);
	rig_write(s, "set key v\nget key\n");
	poll_all(DELAY);
	rig_write(s, "del key\nget key\n");
	assert_string_equal(rig_read(s), "");
	assert_true(s->paused);
	rig_settle();
	assert_string_equal(rig_read(s), "ok\n=v\nok\nnot_found\n");
	stop();
}

/* One connection writes to its own worker's shard, and one to another worker's. */
static void
connections_that_end_while_their_answers_wait_leave_nothing(void **state)
{
	struct rig_stream *s[2];
	char text[64];

	(void)state;
	start(2, delayed);
	for (uint32_t k = 0; k < 2; k++) {
		s[k] = rig_connect(0, k);
		snprintf(text, sizeof text, "set %s v\n", rig_key_of(k, 0));
		rig_write(s[k], text);
	}
	poll_all(3);
	for (uint32_t k = 0; k < 2; k++) {
		assert_true(s[k]->paused);
		s[k]->dead = true;
	}
	poll_all(1);
	assert_false(s[0]->open || s[1]->open);
	rig_settle();
	assert_int_equal(rig_do(0, rig_request(OP_GET, rig_key_of(1, 0))).value.len, 1);
	stop();
}

/* All connections of a worker write to a shard with a silent replica. Mails must remain for other nodes' keys. */
static void
a_silent_replica_does_not_use_up_all_mails(void **state)
{
	struct rig_stream *s[RIG_STREAMS];
	char text[64];

	(void)state;
	start(2, silent);
	snprintf(text, sizeof text, "set %s v\n", rig_key_of(1, 0));
	for (uint32_t k = 0; k < RIG_STREAMS; k++) {
		s[k] = rig_connect(0, k);
		rig_write(s[k], text);
	}
	poll_all(NEVER / 2);
	assert_int_equal(serve_of(0)->mails.out, ASKS_NEAR_MAX);
	rig_settle();
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		assert_string_equal(rig_read(s[k]), "ok\n");
	stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_answer_leaves_when_its_write_is_committed),
		cmocka_unit_test(answers_leave_in_the_order_of_their_writes),
		cmocka_unit_test(reads_of_committed_keys_do_not_wait),
		cmocka_unit_test(a_frame_for_two_workers_is_answered_in_parts_as_each_has_committed),
		cmocka_unit_test(an_answer_that_waits_too_long_times_out),
		cmocka_unit_test(a_repeated_write_is_replayed_while_no_more_can_be_staged),
		cmocka_unit_test(a_write_is_answered_at_once_if_the_wait_queue_is_full),
		cmocka_unit_test(a_connection_pauses_and_resumes),
		cmocka_unit_test(connections_that_end_while_their_answers_wait_leave_nothing),
		cmocka_unit_test(a_silent_replica_does_not_use_up_all_mails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
