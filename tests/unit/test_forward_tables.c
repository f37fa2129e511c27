/*
 * Operations on other nodes' keys while the nodes' tables differ: cluster/forward, as clients see it.
 */
#include "tests/unit/forward_rig.h"

#include "proto/level.h"
#include "proto/peer/batch.h"
#include "serve/ask.h"

static const uint8_t without_n2[3] = { RING_ALIVE, RING_LEFT, RING_ALIVE };

static void
a_node_that_no_longer_owns_says_so_and_its_successor_is_asked(void **state)
{
	const char *key = fleet_key_of(1, 0);
	struct native_result result;

	(void)state;
	fleet_publish(1, 2, 3, without_n2); /* the owner knows before the one that asks */
	fleet_publish(2, 2, 3, without_n2);
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(rig_set(key, "moved"));
	rig_send_frame(0);
	fleet_settle();
	assert_int_equal(rig.reply_count, 0); /* it waits for the table */
	assert_int_equal(fleet.forwards[0].counters.stale, 1);
	fleet_publish(0, 2, 3, without_n2);
	fleet_settle();
	assert_true(rig_result(rig.header.sequence, 0, &result));
	assert_status(result, OP_STATUS_OK);
	rig_next_frame();
	assert_value(fleet_do(2, rig_request(OP_GET, key)), "moved");
	assert_int_not_equal(fleet_owner(key), 1);
}

/* Whoever is asked anew does not know that the client was answered elsewhere and has gone on. */
static void
a_write_that_its_client_has_settled_is_not_asked_again(void **state)
{
	const char *key = fleet_key_of(1, 0);
	struct native_result result;
	uint64_t first;

	(void)state;
	fleet_publish(1, 2, 3, without_n2);
	fleet_publish(2, 2, 3, without_n2);
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(rig_set(key, "late"));
	rig_send_frame(0);
	fleet_settle();
	first = rig.header.sequence;
	rig_next_frame();
	rig_frame();
	rig.header.window = 0; /* whatever was before this */
	rig_add(rig_set(key, "later"));
	rig_send_frame(0);
	fleet_settle();
	assert_int_equal(rig.reply_count, 0);
	fleet_publish(0, 2, 3, without_n2);
	fleet_settle();
	assert_true(rig_result(first, 0, &result));
	assert_status(result, OP_STATUS_OUTCOME_UNKNOWN);
	assert_true(rig_result(rig.header.sequence, 0, &result));
	assert_status(result, OP_STATUS_OK);
	rig_next_frame();
	assert_value(fleet_do(2, rig_request(OP_GET, key)), "later");
}

static void
an_owner_that_does_not_know_yet_is_asked_again_soon(void **state)
{
	const char *key;
	struct native_result result;

	(void)state;
	for (unsigned i = 0; i < 3; i++)
		fleet_publish(i, 1, 3, without_n2);
	key = fleet_key_of(0, 0);
	for (uint32_t i = 1; fleet_owner(key) != 0 || i == 1; i++) /* a key that becomes n2's */
		key = fleet_key_of(0, i);
	fleet_publish(0, 2, 3, NULL);
	for (uint32_t i = 0; fleet_owner(key) != 1; i++)
		key = fleet_key_of(1, i);
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(rig_set(key, "soon"));
	rig_send_frame(0);
	fleet_settle();
	assert_int_equal(rig.reply_count, 0);
	fleet_publish(1, 2, 3, NULL);
	fleet_wait(FORWARD_RETRY_NS);
	assert_true(rig_result(rig.header.sequence, 0, &result));
	assert_status(result, OP_STATUS_OK);
}

/* By the newer table the slot may have come back to the owner, which then must not answer of what it held before. */
static void
expect_to_wait_for_the_table(const char *commands, const char *said)
{
	char text[256];
	const char *key = fleet_key_of(1, 0);

	snprintf(text, sizeof text, commands, key);
	assert_string_equal(fleet_say(1, text), said);
	fleet_publish(0, 2, 3, NULL);
	assert_string_equal(fleet_say(0, text), "");
	assert_true(fleet.forwards[1].counters.refused > 0);
	fleet_wait(FORWARD_RETRY_NS);
	assert_string_equal(fleet_text(), "");
	fleet_publish(1, 2, 3, NULL);
	fleet_wait(FORWARD_RETRY_NS);
	assert_string_equal(fleet_text(), said);
	fleet_publish(0, 3, 3, NULL); /* what has no key does not wait */
	assert_string_equal(fleet_say(0, "flush_all\r\n"), "OK\r\n");
}

static void
an_owner_that_is_behind_the_asker_runs_nothing_before_it_knows_the_table(void **state)
{
	(void)state;
	expect_to_wait_for_the_table("set %s 0 0 1\r\n1\r\n", "STORED\r\n");
}

static void
nor_does_it_run_a_batch(void **state)
{
	(void)state;
	expect_to_wait_for_the_table("ms %s 1 I\r\n1\r\n", "HD\r\n");
}

static void
a_native_client_that_knows_more_is_told_to_come_again(void **state)
{
	const char *keys[] = { fleet_key_of(0, 0), fleet_key_of(1, 0) };
	struct native_result result;

	(void)state;
	for (uint32_t known = 0; known <= 3; known++)
		for (int away = 0; away < 2; away++) {
			rig_node = 0;
			rig_clear();
			rig_frame();
			rig.header.epoch = known; /* 0: none */
			rig_add(rig_set(keys[away], "x"));
			rig_add(rig_request(OP_PING, ""));
			rig_send_frame(0);
			fleet_settle();
			assert_true(rig_result(rig.header.sequence, 0, &result));
			assert_status(result, known > 1 ? OP_STATUS_BUSY : OP_STATUS_OK);
			assert_true(rig_result(rig.header.sequence, 1, &result));
			assert_status(result, OP_STATUS_OK);
			rig_next_frame();
		}
}

static void
tables_that_never_agree_end_as_stale_epoch(void **state)
{
	(void)state;
	fleet_publish(1, 2, 3, without_n2);
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(rig_request(OP_GET, fleet_key_of(1, 0)));
	rig_send_frame(0);
	fleet_settle();
	for (uint64_t ns = 0; ns < FORWARD_PATIENCE_NS; ns += FORWARD_RETRY_NS) {
		assert_int_equal(rig.reply_count, 0);
		fleet_wait(FORWARD_RETRY_NS);
	}
	assert_int_equal(rig.reply_count, 1);
	assert_int_equal(rig.replies[0].payload[NATIVE_HEADER_LEN + 1], OP_STATUS_STALE_EPOCH);
	assert_int_equal(fleet.forwards[0].counters.stale_epoch, 1);
	assert_int_equal(fleet.forwards[1].counters.asked, 0); /* it never asked on */
}

/* To node 0: every slot has two owners that have everything. */
static void
publish_copies(struct ring_snapshot *ring)
{
	*ring = atomic_load(&fleet.published[0])->snapshot;
	ring->table.copied = true;
	memset(ring->table.synced, 3, sizeof ring->table.synced);
	forward_ring(&fleet.forwards[0], rig.now, ring);
}

static void
a_dead_leader_is_waited_for_until_another_would_have_taken_over(void **state)
{
	struct ring_snapshot *ring = malloc(sizeof *ring);
	const char *key = fleet_key_of(1, 0);

	(void)state;
	for (int life = 0; life < 2; life++) { /* it comes back, and dies again */
		publish_copies(ring);
		fleet.dead[1] = true;
		forward_gone(&fleet.forwards[0], rig.now, fleet.ids[1]);
		assert_status(fleet_do_late(0, rig_request(OP_GET, key), FORWARD_PATIENCE_NS), OP_STATUS_OWNER_DEAD);
		assert_status(fleet_do(0, rig_request(OP_GET, key)), OP_STATUS_OWNER_DEAD); /* at once */
		assert_status(fleet_do(0, rig_set(key, "x")), OP_STATUS_OWNER_DEAD);
		fleet.dead[1] = false;
		assert_status(fleet_do(0, rig_set(key, "x")), OP_STATUS_OK);
		fleet_wait(FORWARD_PATIENCE_NS);
	}
	fleet_publish(0, 2, 3, NULL); /* ours ends here */
	free(ring);
}

/* The leader dies with a write on its way: the node that was asked repeats it, if all owners tell each other what was executed. */
static void
a_numbered_write_is_asked_of_the_next_leader(void **state)
{
	const char *key = fleet_key_of(1, 0);

	(void)state;
	for (int exact = 0; exact < 2; exact++) {
		struct native_result result;

		fleet.deaf[1] = true;
		rig_node = 0;
		rig_clear();
		rig_frame();
		rig_add(rig_set(key, "x"));
		rig_send_frame(0);
		fleet_settle();
		assert_int_equal(rig.reply_count, 0);
		for (unsigned i = 0; i < 3; i++)
			fleet_publish(i, 2, 3, without_n2);
		fleet.rings[0][fleet.turns[0] % 2].snapshot.exact = exact;
		forward_gone(&fleet.forwards[0], rig.now, fleet.ids[1]);
		fleet_settle();
		assert_true(rig_result(rig.header.sequence, 0, &result));
		assert_status(result, exact ? OP_STATUS_OK : OP_STATUS_OWNER_TIMEOUT);
		rig_next_frame();
		fleet.deaf[1] = false;
		for (unsigned i = 0; i < 3; i++)
			fleet_publish(i, 3, 3, NULL);
	}
}

/* The former leader may have executed the write, so the next one cannot say that nothing was executed. */
static void
a_repeated_write_that_lacks_replicas_may_have_happened(void **state)
{
	struct request set = rig_set(fleet_key_of(1, 0), "x");
	struct native_result result;

	(void)state;
	set.flags |= level_flags(LEVEL_ALL);
	fleet.deaf[1] = true;
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(set);
	rig_send_frame(0);
	fleet_settle();
	for (unsigned i = 0; i < 3; i++) {
		fleet_publish(i, 2, 3, without_n2);
		fleet.rings[i][fleet.turns[i] % 2].snapshot.exact = true;
		fleet.rings[i][fleet.turns[i] % 2].snapshot.topology.replication = 2;
	}
	forward_gone(&fleet.forwards[0], rig.now, fleet.ids[1]);
	fleet_settle();
	assert_true(rig_result(rig.header.sequence, 0, &result));
	assert_status(result, OP_STATUS_OWNER_TIMEOUT);
	rig_next_frame();
	assert_status(fleet_do(0, set), OP_STATUS_NOT_ALL_IN_SYNC);
}

/* The same for the requests of a connection, of which only the first was repeated. */
static void
a_repeated_command_that_lacks_replicas_may_have_happened(void **state)
{
	static const struct ask ask = { .unsure = 1 };
	struct response responses[] = { { .status = OP_STATUS_NO_QUORUM }, { .status = OP_STATUS_NO_QUORUM } };

	(void)state;
	ask_doubt(&ask, responses);
	assert_int_equal(responses[0].status, OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(responses[1].status, OP_STATUS_NO_QUORUM);
}

/* What n2 answers n1 to a call that was forwarded `hops` times, about its own key: one SET, as a frame or in a batch. */
static uint8_t
answer_to_call(enum call_kind kind, uint8_t hops, struct request request)
{
	uint8_t message[256] = { 0 };
	struct writer out = writer_of(message + CALL_RECORD_LEN, sizeof message - CALL_RECORD_LEN);
	struct call_record record = { .kind = kind, .hops = hops, .call = 7, .epoch = 1, .ops = 1 };
	struct native_header header = { .version = NATIVE_VERSION, .op_count = 1, .client = 5, .sequence = hops };
	struct reader in;

	request.slot = slot_of_key(request.key);
	if (kind == CALL_ASK) {
		native_header_compose(&header, writer_take(&out, NATIVE_HEADER_LEN));
		native_request_compose(&out, &request);
	} else {
		batch_head_compose(&out, 1, rig.now);
		batch_request_compose(&out, 0, &request, rig.now);
	}
	record.body = view_of(message + CALL_RECORD_LEN, (uint32_t)(out.at - message) - CALL_RECORD_LEN);
	call_record_compose(&record, message);
	rig_node = 1;
	forward_message(&fleet.forwards[1], rig.now, fleet.ids[0], view_of(message, (uint32_t)(out.at - message)));
	while (fleet.message_count == 0) {
		rig_settle();
		fleet_core();
	}
	in = reader_of(fleet.messages[0].bytes, fleet.messages[0].len);
	assert_true(call_record_next(&in, &record) && record.call == 7);
	fleet_forget_messages();
	return record.status;
}

/* Tables that differ could send an operation round in circles. */
static void
what_was_forwarded_more_than_once_is_not_run(void **state)
{
	const char *key = fleet_key_of(1, 0);

	(void)state;
	for (enum call_kind kind = CALL_ASK; kind <= CALL_BATCH; kind += CALL_BATCH - CALL_ASK) {
		assert_int_equal(answer_to_call(kind, CALL_HOPS_MAX, rig_set(key, "once")), OP_STATUS_OK);
		assert_int_equal(answer_to_call(kind, CALL_HOPS_MAX + 1, rig_set(key, "twice")), OP_STATUS_STALE_EPOCH);
		assert_value(fleet_do(1, rig_request(OP_GET, key)), "once");
	}
	assert_int_equal(fleet.forwards[1].counters.run, 2);
}

/* The slots become this node's own while their operation is on its way elsewhere. */
static void
what_has_become_our_own_is_run_here(void **state)
{
	const uint8_t alone[3] = { RING_ALIVE, RING_LEFT, RING_LEFT };
	const char *a = fleet_key_of(1, 0), *b = fleet_key_of(2, 0);
	char text[256], expected[256];
	struct native_result result;

	(void)state;
	fleet_publish(1, 2, 3, alone);
	fleet_publish(2, 2, 3, alone);
	rig_node = 0;
	rig_clear();
	rig_frame();
	rig_add(rig_set(a, "1"));
	rig_add(rig_set(b, "2"));
	rig_add(rig_request(OP_GET, a));
	rig_send_frame(0);
	fleet_settle();
	assert_int_equal(rig.reply_count, 0);
	snprintf(text, sizeof text, "set m%s 0 0 1\r\nm\r\nget m%s\r\n", a, a);
	snprintf(expected, sizeof expected, "STORED\r\nVALUE m%s 0 1\r\nm\r\nEND\r\n", a);
	fleet_publish(0, 2, 3, alone);
	fleet_settle();
	for (uint32_t i = 0; i < 3; i++)
		assert_true(rig_result(rig.header.sequence, i, &result) && result.status == OP_STATUS_OK);
	assert_value(result, "1");
	rig_next_frame();
	assert_string_equal(fleet_say(0, text), expected);
}

static void
a_memcached_frame_whose_owner_changes_is_asked_of_the_next_one(void **state)
{
	const char *a = fleet_key_of(1, 0), *b = fleet_key_of(1, 1);
	char text[256], expected[256];

	(void)state;
	fleet_publish(1, 2, 3, without_n2);
	fleet_publish(2, 2, 3, without_n2);
	snprintf(text, sizeof text, "set %s 0 0 1\r\n1\r\nset %s 0 0 1\r\n2\r\nget %s %s\r\n", a, b, a, b);
	snprintf(expected, sizeof expected, "STORED\r\nSTORED\r\nVALUE %s 0 1\r\n1\r\nVALUE %s 0 1\r\n2\r\nEND\r\n", a, b);
	assert_string_equal(fleet_say(0, text), "");
	fleet_publish(0, 2, 3, without_n2);
	fleet_settle();
	assert_string_equal(fleet_text(), expected);
}

/* The same with meta commands. */
static void
a_batch_of_memcached_whose_owner_changes_is_asked_of_the_next_one(void **state)
{
	const char *a = fleet_key_of(1, 0), *b = fleet_key_of(1, 1);
	char text[256];

	(void)state;
	fleet_publish(1, 2, 3, without_n2);
	fleet_publish(2, 2, 3, without_n2);
	snprintf(text, sizeof text, "ms %s 1\r\n1\r\nmg %s N30\r\nmg %s v h\r\nmg %s N30 t\r\n", a, b, a, b);
	assert_string_equal(fleet_say(0, text), "");
	fleet_publish(0, 2, 3, without_n2);
	fleet_settle();
	assert_string_equal(fleet_text(), "HD\r\nHD W\r\nVA 1 h0\r\n1\r\nHD t30 Z\r\n");
}

static void
newer_meta_flags_of_a_datagram_reach_the_owner(void **state)
{
	const char *key = fleet_key_of(1, 0);
	const char *const steps[][2] = {
		{ "ms %s 1 MA N0\r\n4\r\n", "HD\r\n" }, { "ms %s 1 MA s\r\n1\r\n", "HD s2\r\n" }, { "ma %s E7 v\r\n", "VA 2\r\n42\r\n" },
		{ "gets %s\r\n", "VALUE %s 0 2 7\r\n42\r\nEND\r\n" }, { "md %s x C7\r\n", "HD\r\n" }, { "mg %s s\r\n", "HD s0\r\n" },
	};
	char text[128], expected[128];

	(void)state;
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		snprintf(text, sizeof text, steps[i][0], key);
		snprintf(expected, sizeof expected, steps[i][1], key);
		assert_string_equal(fleet_say(0, text), expected);
	}
}

static void
a_node_without_a_table_is_busy(void **state)
{
	(void)state;
	atomic_store(&fleet.published[0], NULL);
	assert_status(fleet_do(0, rig_request(OP_GET, "any")), OP_STATUS_BUSY);
	assert_status(fleet_do(0, rig_set("any", "x")), OP_STATUS_BUSY);
	assert_status(fleet_do(0, rig_request(OP_PING, "")), OP_STATUS_OK);
	assert_string_equal(fleet_say(0, "get any\r\nset any 0 0 1\r\nx\r\nverbosity 1\r\n"),
	    "SERVER_ERROR busy: this node has not joined its cluster yet\r\n"
	    "SERVER_ERROR busy: this node has not joined its cluster yet\r\nOK\r\n");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		FLEET_TEST(a_node_that_no_longer_owns_says_so_and_its_successor_is_asked),
		FLEET_TEST(a_write_that_its_client_has_settled_is_not_asked_again),
		FLEET_TEST(an_owner_that_does_not_know_yet_is_asked_again_soon),
		FLEET_TEST(an_owner_that_is_behind_the_asker_runs_nothing_before_it_knows_the_table),
		FLEET_TEST(nor_does_it_run_a_batch),
		FLEET_TEST(a_native_client_that_knows_more_is_told_to_come_again),
		FLEET_TEST(tables_that_never_agree_end_as_stale_epoch),
		FLEET_TEST(a_dead_leader_is_waited_for_until_another_would_have_taken_over),
		FLEET_TEST(a_numbered_write_is_asked_of_the_next_leader),
		FLEET_TEST(a_repeated_write_that_lacks_replicas_may_have_happened),
		FLEET_TEST(a_repeated_command_that_lacks_replicas_may_have_happened),
		FLEET_TEST(newer_meta_flags_of_a_datagram_reach_the_owner),
		FLEET_TEST(what_was_forwarded_more_than_once_is_not_run),
		FLEET_TEST(what_has_become_our_own_is_run_here),
		FLEET_TEST(a_memcached_frame_whose_owner_changes_is_asked_of_the_next_one),
		FLEET_TEST(a_batch_of_memcached_whose_owner_changes_is_asked_of_the_next_one),
		FLEET_TEST(a_node_without_a_table_is_busy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
