/* RENAME across nodes: races with other clients, and owners that fail between its steps. */
#include "tests/unit/resp_fleet_rig.h"

#define OK "+OK\r\n"
#define NIL "$-1\r\n"
#define OLD "$3\r\nold\r\n"
#define NEW "$3\r\nnew\r\n"
#define NO_KEY "-ERR no such key\r\n"
#define DEAD "the node that owns the key is dead"
#define REFUSED "-CLUSTERDOWN " DEAD "; nothing was executed\r\n"
#define SILENT "the key's owner did not answer in time"
#define PARTLY(doubt) "-ERR partly executed (keys changed: 1, in doubt: " #doubt "): "

enum { CLIENTS = 3, SCHEDULES = 300, REPLY_SIZE = 256 };
/* Messages that have been delivered when a RENAME's claim, or its store, is executed and not answered yet. */
enum { UNTIL_CLAIMED = 5, UNTIL_STORED = 7 };

/* Clients talk to node 0. The source is on node 1, and the destinations are on node 2. */
static char source[16], destination[16], other_destination[16];
static struct rig_stream *clients[CLIENTS];

static int
start(void **state)
{
	resp_fleet_start(state);
	snprintf(source, sizeof source, "%s", fleet_key_of(1, 0));
	snprintf(destination, sizeof destination, "%s", fleet_key_of(2, 0));
	snprintf(other_destination, sizeof other_destination, "%s", fleet_key_of(2, 1));
	for (uint32_t i = 0; i < CLIENTS; i++)
		clients[i] = resp_connect(i);
	return 0;
}

#define RENAME_TEST(test) cmocka_unit_test_setup_teardown(test, start, resp_fleet_stop)

/* --- races -------------------------------------------------------------------------------------------------------- */

/* Moves a message to the front, so that fleet_deliver_oldest() takes it. */
static void
deliver(uint32_t index)
{
	struct fleet_message message = fleet.messages[index];

	memmove(fleet.messages + 1, fleet.messages, index * sizeof message);
	fleet.messages[0] = message;
	fleet_deliver_oldest();
}

/* Runs each client's commands. The seed decides when, and the order of all messages. */
static void
race(uint64_t seed, const char *const commands[CLIENTS], char replies[CLIENTS][REPLY_SIZE])
{
	uint64_t random = prng_first(seed);
	uint32_t started = 0;

	while (started < CLIENTS || fleet.message_count > 0) {
		random = prng_first(random);
		if (started < CLIENTS && (fleet.message_count == 0 || random % 5 == 0)) {
			uint32_t i = (started++ + seed) % CLIENTS;

			rig_write(clients[i], commands[i]);
			fleet_work();
		} else {
			deliver((uint32_t)(random >> 8) % fleet.message_count);
		}
	}
	for (uint32_t i = 0; i < CLIENTS; i++)
		snprintf(replies[i], REPLY_SIZE, "%s", rig_read(clients[i]));
}

/* The source has 10, and the destinations are missing. */
static void
reset_keys(void)
{
	resp_send(clients[0], "FLUSHALL");
	resp_expect(clients[0], OK OK, "SET %s 10", source);
}

static bool
begins_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static void
only_one_of_two_renames_and_a_del_succeeds(void **state)
{
	char rename[64], del[64], replies[CLIENTS][REPLY_SIZE];
	uint32_t deleted = 0;

	(void)state;
	snprintf(rename, sizeof rename, "RENAME %s %s\r\n", source, destination);
	snprintf(del, sizeof del, "DEL %s\r\n", source);
	for (uint32_t seed = 0; seed < SCHEDULES; seed++) {
		bool first, del_won;

		reset_keys();
		if (seed % 2)
			resp_expect(clients[0], OK, "SET %s old EX 100", destination);
		race(seed, (const char *[]){ rename, rename, del }, replies);
		del_won = strcmp(replies[2], ":1\r\n") == 0;
		first = strcmp(replies[0], OK) == 0;
		assert_string_equal(replies[0], !del_won && first ? OK : NO_KEY);
		assert_string_equal(replies[1], !del_won && !first ? OK : NO_KEY);
		resp_expect(clients[0], !del_won ? "$2\r\n10\r\n" : seed % 2 ? OLD : NIL, "GET %s", destination);
		resp_expect(clients[0], !del_won ? ":-1\r\n" : seed % 2 ? ":100\r\n" : ":-2\r\n", "TTL %s",
		    destination);
		resp_expect(clients[0], NIL, "GET %s", source);
		deleted += del_won;
	}
	assert_in_range(deleted, 1, SCHEDULES - 1);
}

static void
every_incr_behind_racing_renames_counts(void **state)
{
	char both[96], replies[CLIENTS][REPLY_SIZE];

	(void)state;
	snprintf(both, sizeof both, "RENAME %s %s\r\nINCR %s\r\n", source, destination, destination);
	for (uint32_t seed = 0; seed < SCHEDULES; seed++) {
		uint32_t winners = 0, sum = 0;

		reset_keys();
		race(seed, (const char *[]){ both, both, both }, replies);
		for (uint32_t i = 0; i < CLIENTS; i++) {
			assert_true(begins_with(replies[i], OK ":") || begins_with(replies[i], NO_KEY ":"));
			winners += begins_with(replies[i], OK);
			sum += (uint32_t)strtoul(strchr(replies[i], ':') + 1, NULL, 10);
		}
		assert_int_equal(winners, 1);
		assert_int_equal(sum, 11 + 12 + 13);
		resp_expect(clients[0], "*2\r\n" NIL "$2\r\n13\r\n", "MGET %s %s", source, destination);
	}
}

static void
the_loser_leaves_its_destination_missing_and_a_write_to_the_source_is_kept(void **state)
{
	char first[64], second[64], incr[64], expected[64], replies[CLIENTS][REPLY_SIZE];

	(void)state;
	snprintf(first, sizeof first, "RENAME %s %s\r\n", source, destination);
	snprintf(second, sizeof second, "RENAME %s %s\r\n", source, other_destination);
	snprintf(incr, sizeof incr, "INCR %s\r\n", source);
	for (uint32_t seed = 0; seed < SCHEDULES; seed++) {
		bool first_won, second_won;

		reset_keys();
		race(seed, (const char *[]){ first, second, incr }, replies);
		first_won = strcmp(replies[0], OK) == 0;
		second_won = strcmp(replies[1], OK) == 0;
		assert_string_equal(replies[0], first_won ? OK : NO_KEY);
		assert_string_equal(replies[1], second_won ? OK : NO_KEY);
		if (strcmp(replies[2], ":11\r\n") == 0) {
			assert_true(first_won != second_won);
			snprintf(expected, sizeof expected, "*3\r\n$2\r\n11\r\n" NIL NIL);
			resp_expect(clients[0], expected, "MGET %s %s %s", first_won ? destination : other_destination,
			    first_won ? other_destination : destination, source);
		} else { /* the INCR has made a new source, which the other RENAME may have moved */
			assert_string_equal(replies[2], ":1\r\n");
			resp_expect(clients[0], ":2\r\n", "EXISTS %s %s %s", source, destination, other_destination);
			resp_expect(clients[0], first_won && second_won ? NIL : "$1\r\n1\r\n", "GET %s", source);
		}
	}
}

/* --- one step at a time ------------------------------------------------------------------------------------------- */

static void
rename_until(uint32_t messages)
{
	resp_expect(clients[0], OK, "MSET %s new %s old", source, destination);
	resp_send(clients[0], "RENAME %s %s", source, destination);
	for (uint32_t i = 0; i < messages; i++)
		assert_int_not_equal(fleet_deliver_oldest(), 0);
}

/* Takes the only message in flight off the link, so that other clients can run meanwhile. */
static struct fleet_message
hold_message(void)
{
	assert_int_equal(fleet.message_count, 1);
	fleet.message_count = 0;
	return fleet.messages[0];
}

static void
a_rename_that_cannot_delete_is_undone_or_says_so(void **state)
{
	(void)state;
	rename_until(UNTIL_STORED);
	fleet.dead[1] = true;
	assert_string_equal(resp_replies(clients[0]), REFUSED);
	resp_expect(clients[0], OLD, "GET %s", destination);
	fleet.dead[1] = false;

	rename_until(UNTIL_STORED);
	fleet.dead[1] = fleet.dead[2] = true;
	assert_string_equal(resp_replies(clients[0]), PARTLY(0) DEAD "\r\n");
	fleet.dead[1] = fleet.dead[2] = false;

	rename_until(UNTIL_STORED);
	fleet.deaf[1] = true;
	assert_string_equal(resp_replies(clients[0]), "");
	fleet_wait(FORWARD_PATIENCE_NS);
	assert_string_equal(rig_read(clients[0]), PARTLY(1) SILENT "\r\n");
	resp_expect(clients[0], NEW, "GET %s", destination);
}

static void
a_rename_that_cannot_store_keeps_the_source(void **state)
{
	(void)state;
	rename_until(UNTIL_CLAIMED);
	fleet.dead[2] = true;
	assert_string_equal(resp_replies(clients[0]), REFUSED);
	resp_expect(clients[0], NEW, "GET %s", source);
	resp_expect(clients[0], REFUSED, "RENAME %s %s", source, destination);
	fleet.dead[2] = false;

	rename_until(UNTIL_CLAIMED);
	fleet.deaf[2] = true;
	assert_string_equal(resp_replies(clients[0]), "");
	fleet_wait(FORWARD_PATIENCE_NS);
	assert_string_equal(rig_read(clients[0]), "-ERR " SILENT "; a write may have happened\r\n");
	resp_expect(clients[0], NEW, "GET %s", source);
}

static void
a_write_that_builds_on_the_stored_value_stays_and_is_reported(void **state)
{
	struct fleet_message held;

	(void)state;
	for (uint32_t deletes = 0; deletes < 2; deletes++) {
		rename_until(UNTIL_STORED);
		held = hold_message();
		resp_expect(clients[1], ":4\r\n", "APPEND %s !", destination);
		resp_expect(clients[1], deletes ? ":1\r\n" : ":4\r\n", deletes ? "DEL %s" : "APPEND %s ?", source);
		fleet_deliver(held);
		assert_string_equal(resp_replies(clients[0]), deletes ? PARTLY(0) "no such key\r\n" :
		    PARTLY(0) "the key kept changing while it was renamed\r\n");
		resp_expect(clients[0], "$4\r\nnew!\r\n", "GET %s", destination);
		resp_expect(clients[0], deletes ? NIL : "$4\r\nnew?\r\n", "GET %s", source);
	}
}

static void
a_stalled_rename_loses_its_claim_and_overwrites_nothing(void **state)
{
	struct fleet_message held;

	(void)state;
	rename_until(UNTIL_CLAIMED);
	held = hold_message();
	resp_send(clients[1], "RENAME %s %s", source, destination);
	for (uint32_t i = 0; i < 100; i++)
		assert_int_not_equal(fleet_deliver_oldest(), 0);
	assert_string_equal(rig_read(clients[1]), "");
	fleet_wait(300 * NS_PER_MS);
	resp_expect(clients[1], OK ":4\r\n", "APPEND %s !", destination);
	fleet_deliver(held);
	assert_string_equal(resp_replies(clients[0]), NO_KEY);
	resp_expect(clients[0], "$4\r\nnew!\r\n", "GET %s", destination);
}

static void
a_destination_that_keeps_changing_is_overwritten(void **state)
{
	const char *reply = "";

	(void)state;
	rename_until(UNTIL_CLAIMED);
	for (uint32_t i = 0; i < 100 && !*reply; i++) {
		struct fleet_message held[2];
		uint32_t count = fleet.message_count;

		assert_in_range(count, 1, 2);
		memcpy(held, fleet.messages, count * sizeof *held);
		fleet.message_count = 0;
		resp_expect(clients[1], OK, "SET %s old", destination);
		for (uint32_t k = 0; k < count; k++)
			fleet_deliver(held[k]);
		fleet_work();
		reply = rig_read(clients[0]);
	}
	assert_string_equal(reply, OK);
	resp_expect(clients[0], NIL, "GET %s", source);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		RENAME_TEST(only_one_of_two_renames_and_a_del_succeeds),
		RENAME_TEST(every_incr_behind_racing_renames_counts),
		RENAME_TEST(the_loser_leaves_its_destination_missing_and_a_write_to_the_source_is_kept),
		RENAME_TEST(a_rename_that_cannot_delete_is_undone_or_says_so),
		RENAME_TEST(a_rename_that_cannot_store_keeps_the_source),
		RENAME_TEST(a_write_that_builds_on_the_stored_value_stays_and_is_reported),
		RENAME_TEST(a_stalled_rename_loses_its_claim_and_overwrites_nothing),
		RENAME_TEST(a_destination_that_keeps_changing_is_overwritten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
