/* Numbered databases: in a single node's log, and in the formats between nodes. */
#include "tests/unit/log_rig.h"

#include "proto/peer/batch.h"

#define OK "+OK\r\n"
#define VALUE(digit) "$1\r\n" #digit "\r\n"
#define NIL "$-1\r\n"
#define READ_ALL "SELECT 0\r\nGET k\r\nSELECT 1\r\nGET k\r\nSELECT 15\r\nGET k\r\n"

enum { CHANGE_DATABASE_AT = 31, BATCH_OP_AT = 5 };

static void
start(enum persistence_mode mode, uint32_t workers)
{
	if (!node_start(mode, workers, 0))
		fail_msg("%s", node.error.text);
}

static void
start_with_three_keys(enum persistence_mode mode)
{
	node_reset(1);
	start(mode, 2);
	node_talk("SET k 0\r\nSELECT 1\r\nSET k 1\r\nSELECT 15\r\nSET k 5\r\n", OK OK OK OK OK);
}

static void
lose_power(enum persistence_mode mode, uint32_t workers)
{
	node_kill();
	disk_lose_power(&disk);
	start(mode, workers);
}

static void
a_flush_outlasts_power_losses_and_checkpoints(void **state)
{
	(void)state;
	start_with_three_keys(PERSISTENCE_ALWAYS);
	node_talk("SELECT 1\r\nFLUSHDB\r\n", OK OK);
	lose_power(PERSISTENCE_ALWAYS, 3);
	node_talk(READ_ALL, OK VALUE(0) OK NIL OK VALUE(5));
	node_talk("SAVE\r\nSELECT 0\r\nFLUSHDB\r\nSELECT 1\r\nSET k 2\r\n", OK OK OK OK OK);
	lose_power(PERSISTENCE_ALWAYS, 1);
	node_talk(READ_ALL, OK NIL OK VALUE(2) OK VALUE(5));
	node_talk("FLUSHALL\r\nSET k 6\r\n", OK OK);
	lose_power(PERSISTENCE_ALWAYS, 2);
	node_talk(READ_ALL, OK NIL OK NIL OK VALUE(6));
}

static void
a_snapshot_has_no_flushed_key(void **state)
{
	(void)state;
	start_with_three_keys(PERSISTENCE_SNAPSHOT);
	node_talk("FLUSHDB\r\n", OK);
	assert_true(node_stop());
	start(PERSISTENCE_SNAPSHOT, 2);
	node_talk(READ_ALL, OK VALUE(0) OK VALUE(1) OK NIL);
}

/* The checkpoint may have copied a key before its flush. */
static void
a_flush_during_a_checkpoint_is_kept(void **state)
{
	for (uint32_t rounds = 0; rounds < 40; rounds++) {
		start_with_three_keys(PERSISTENCE_ALWAYS);
		rig_write(&rig_streams[1], "BGSAVE\r\n");
		node_run(rounds);
		node_talk("FLUSHDB\r\n", OK);
		node_run(rounds % 2 * 600);
		assert_true(rounds % 2 == 0 || node.state.checkpoints == 1);
		lose_power(PERSISTENCE_ALWAYS, 2);
		node_talk(READ_ALL, OK VALUE(0) OK VALUE(1) OK NIL);
		end_node(state);
	}
}

/* --- between nodes ---------------------------------------------------------------------------- */

static struct view
key_of_database_3(void)
{
	static uint8_t room[DATABASE_PREFIX_LEN + 1];

	return key_in_database(room, 3, view_text("k"));
}

/* In earlier releases a client can store any bytes as a key. Their changes do not name a database. */
static void
a_change_must_name_the_database_of_its_key(void **state)
{
	uint8_t bytes[200];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct change change;
	struct reader in;

	(void)state;
	change_compose(&out, &(struct change){ .kind = CHANGE_SET, .key = key_of_database_3() });
	change_compose(&out, &(struct change){ .kind = CHANGE_SET, .key = view_text("next") });
	in = reader_of(bytes, (uint32_t)(out.at - bytes));
	assert_true(change_next(&in, &change) && view_equal(change.key, key_of_database_3()));

	bytes[CHANGE_DATABASE_AT] = 0;
	in = reader_of(bytes, (uint32_t)(out.at - bytes));
	assert_true(change_next(&in, &change) && view_equal(change.key, view_text("next")));

	bytes[CHANGE_DATABASE_AT] = 4;
	in = reader_of(bytes, (uint32_t)(out.at - bytes));
	assert_true(!change_next(&in, &change) && in.failed);
}

static bool
is_read_with_op(const struct request *request, uint8_t added)
{
	uint8_t bytes[200], *head_end;
	struct writer out = writer_of(bytes, sizeof bytes);
	struct batch_reader batch;
	struct request read;

	batch_head_compose(&out, 1, (struct now){ 0 });
	head_end = out.at;
	batch_request_compose(&out, 0, request, (struct now){ 0 });
	head_end[BATCH_OP_AT] = request->op + added;
	assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), (struct now){ 0 }));
	return batch_request_next(&batch, &read);
}

static void
a_forwarded_request_must_say_that_it_is_outside_database_0(void **state)
{
	const struct request get = { .op = OP_GET, .key = key_of_database_3() };
	const struct request flush = { .op = OP_FLUSH, .client_flags = scope_of_database(3) };
	const struct request plain = { .op = OP_GET, .key = view_text("k") };

	(void)state;
	assert_true(is_read_with_op(&get, 64) && !is_read_with_op(&get, 0));
	assert_true(is_read_with_op(&flush, 64) && !is_read_with_op(&flush, 0));
	assert_true(is_read_with_op(&plain, 0) && !is_read_with_op(&plain, 64));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_flush_outlasts_power_losses_and_checkpoints, end_node),
		cmocka_unit_test_teardown(a_snapshot_has_no_flushed_key, end_node),
		cmocka_unit_test(a_flush_during_a_checkpoint_is_kept),
		cmocka_unit_test(a_change_must_name_the_database_of_its_key),
		cmocka_unit_test(a_forwarded_request_must_say_that_it_is_outside_database_0),
	};

	return cmocka_run_group_tests_name("databases", tests, NULL, NULL);
}
