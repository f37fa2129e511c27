/*
 * Unit tests of lib/replication's acknowledgements. A full replica sends them at any time (fullness.c), so each one
 * must be true by itself, whichever messages of the run have arrived.
 */
#include "tests/unit/repl_core_rig.h"

#include <pthread.h>

static struct repl_record
unsolicited_ack(void)
{
	static uint8_t body[4096];

	repl_peer_of(&repl, LEADER)->acks_due |= 1;
	return next_posted(REPL_APPLIED, body);
}

/* Run 5 has two applied messages. Run 6 begins under a table that this node gets too late for the first message. */
static void
miss_the_start_of_a_run(void)
{
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_int_equal(applied(5, 1, 10, 0) + applied(5, 2, 20, 0), 2);
	run_jobs(0, 0, NULL);
	assert_int_equal(unsolicited_ack().message, 2);
	epoch++;
	assert_int_equal(applied(6, 1, 30, 0), 0);
	assert_true(unsolicited_ack().flags & REPL_BEHIND);
	epoch--;
	table(0, false);
}

static void
dropped_messages_are_not_acknowledged(void **state)
{
	struct repl_record ack;

	(void)state;
	miss_the_start_of_a_run();
	assert_int_equal(applied(6, 2, 40, 0), 0);
	ack = unsolicited_ack();
	assert_int_equal(ack.run, 6);
	assert_int_equal(ack.message, 0);
	assert_int_equal(applied(7, 1, 40, 0), 1);
	run_jobs(0, 0, NULL);
	ack = unsolicited_ack();
	assert_true(ack.run == 7 && ack.message == 1);
}

/* The link may deliver the first message of a run after the second. */
static void
the_start_of_a_group_is_not_acknowledged_as_applied(void **state)
{
	struct repl_record ack;
	uint8_t body[4096];

	(void)state;
	miss_the_start_of_a_run();
	assert_int_equal(applied(6, 1, 30, REPL_MORE), 0);
	ack = next_posted(REPL_APPLIED, body);
	assert_int_equal(ack.upto, 1);
	assert_int_equal(ack.message, 0);
}

static _Atomic uint64_t logged;
static _Atomic bool is_logging;

/* A real log's position rises only once for each write. This one does so again and again, to meet the core. */
static void *
raise_logged(void *unused)
{
	while (is_logging)
		logged ^= 2;
	return unused;
}

static void
the_thread_of_the_log_cannot_commit_a_write_that_replicas_lack(void **state)
{
	struct shard *shard = store_shard(store, 0);
	pthread_t thread;

	(void)state;
	take_over(0, true);
	stage_write(change_at(SELF).key);
	repl.config.logged = &logged;
	for (uint16_t i = 0; i < repl.peer_count; i++)
		repl.peers[i].out[0].safe = 1;
	assert_true(shard_restage(shard, &now, view_text("second"), store_digest(store, view_text("second"))));
	shard_submit(shard);
	is_logging = true;
	assert_int_equal(pthread_create(&thread, NULL, raise_logged, NULL), 0);
	for (uint32_t i = 0; i < 1000000 && repl.commit[0] <= 1; i++) {
		repl.commit[0] = 0;
		send_advance_commit(&repl);
	}
	is_logging = false;
	pthread_join(thread, NULL);
	shard_commit(shard, 2);
	assert_true(repl.commit[0] <= 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(dropped_messages_are_not_acknowledged),
		TEST(the_start_of_a_group_is_not_acknowledged_as_applied),
		TEST(the_thread_of_the_log_cannot_commit_a_write_that_replicas_lack),
	};

	return cmocka_run_group_tests_name("replication acknowledgements", tests, NULL, NULL);
}
