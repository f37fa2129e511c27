/* Commands on all keys while leaders change, and the errors of a node that is not part of a majority. */
#include "tests/unit/forward_rig.h"

#include "proto/walk.h"
#include "ring/leaders.h"
#include "tests/unit/stream_rig.h"

enum { NODES = 3, WORKERS = 2, KEYS = 90, NOBODY = NODES, PAGES_MAX = 1000 };

static _Atomic uint8_t condition; /* of node 0 */
static struct rig_stream *client; /* RESP, at node 0 */
static bool seen[KEYS];

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	config->condition = rig_node == 0 ? &condition : NULL;
}

static struct serve_ring *
ring_at(unsigned node)
{
	return &fleet.rings[node][fleet.turns[node] % 2];
}

/* Publishes a table with replicas at one node. Node 1 leads the slots of `demoted`, which stays an owner. */
static void
publish_at(unsigned node, uint64_t epoch, unsigned demoted)
{
	struct serve_ring *ring = &fleet.rings[node][(fleet.turns[node] + 1) % 2];
	struct ring_snapshot *snapshot = &ring->snapshot;

	*ring = *ring_at(node);
	ring_rig_build(snapshot);
	snapshot->topology.epoch = snapshot->leaders_epoch = ring->epoch = (uint32_t)epoch;
	snapshot->table.copied = true;
	for (uint32_t slot = 0; demoted != NOBODY && slot < SLOT_COUNT; slot++)
		if (snapshot->topology.members[snapshot->table.owners[0][slot]].id == fleet.ids[demoted])
			snapshot->table.owners[0][slot] = ring_find_id(&snapshot->topology, fleet.ids[1]);
	serve_ring_own(ring, fleet.ids[node]);
	fleet.turns[node]++;
	atomic_store(&fleet.published[node], ring);
	rig_node = node;
	forward_ring(&fleet.forwards[node], rig.now, snapshot);
	rig_node = 0;
}

static void
publish(uint64_t epoch, unsigned demoted)
{
	for (unsigned node = 0; node < NODES; node++)
		publish_at(node, epoch, demoted);
}

static const char *
ask(struct rig_stream *stream, const char *text)
{
	rig_node = 0;
	rig_write(stream, text);
	fleet_settle();
	return rig_read(stream);
}

static void
expect(const char *text, const char *reply)
{
	assert_string_equal(ask(client, text), reply);
}

/* This rig does not replicate. Storing all keys again puts them at their current leaders. */
static void
store_keys(void)
{
	for (unsigned i = 0; i < KEYS; i++) {
		char text[32];

		snprintf(text, sizeof text, "SET key-%u 1\r\n", i);
		expect(text, "+OK\r\n");
	}
}

static int
start(void **state)
{
	(void)state;
	condition = NODE_SERVING;
	memset(seen, 0, sizeof seen);
	fleet_also = configure;
	fleet_start(NODES, WORKERS);
	for (uint32_t w = 0; w < WORKERS; w++)
		assert_true(blocks_init(&rig_blocks[w], 16 << 20));
	rigs[0].before = rig_streams_before;
	rigs[0].after = rig_streams_after;
	client = rig_connect(0, 0);
	client->service = SERVICE_RESP;
	publish(2, NOBODY);
	store_keys();
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	rig_node = 0;
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	fleet_settle();
	for (uint32_t w = 0; w < WORKERS; w++) {
		assert_int_equal(rig_blocks[w].used, 0);
		blocks_deinit(&rig_blocks[w]);
	}
	memset(rig_blocks, 0, sizeof rig_blocks);
	fleet_stop();
	return 0;
}

/* Marks the keys in a reply as seen. Returns how many different ones have been seen so far. */
static unsigned
note_keys(const char *reply)
{
	unsigned count = 0;

	for (const char *at = reply; (at = strstr(at, "key-")) != NULL; at++)
		seen[strtoul(at + 4, NULL, 10) % KEYS] = true;
	for (unsigned i = 0; i < KEYS; i++)
		count += seen[i];
	return count;
}

/* Scans until the end, or until `wanted` different keys have been seen. Returns the cursor. */
static uint64_t
scan(uint64_t cursor, unsigned wanted)
{
	for (unsigned page = 0; page < PAGES_MAX; page++) {
		const char *reply;
		char text[64];

		snprintf(text, sizeof text, "SCAN %llu COUNT 3\r\n", (unsigned long long)cursor);
		reply = ask(client, text);
		assert_memory_equal(reply, "*2\r\n$", 5);
		cursor = strtoull(strchr(reply + 5, '\n') + 1, NULL, 10);
		assert_true(cursor < 1ull << 53);
		if (note_keys(reply) >= wanted || cursor == 0)
			return cursor;
	}
	fail_msg("the scan does not end");
	return 0;
}

static void
a_dead_node_that_leads_nothing_is_not_asked(void **state)
{
	struct rig_stream *memcached = rig_connect(0, 1);
	const char *dump;

	(void)state;
	memcached->service = SERVICE_MEMCACHED_STREAM;
	fleet.dead[2] = true;
	publish(3, 2);
	store_keys();
	expect("DBSIZE\r\n", ":90\r\n");
	assert_memory_equal(ask(client, "KEYS *\r\n"), "*90\r\n", 5);
	dump = ask(memcached, "lru_crawler metadump all\r\n");
	assert_int_equal(note_keys(dump), KEYS);
	assert_non_null(strstr(dump, "\nEND\r\n"));
	memset(seen, 0, sizeof seen);
	assert_int_equal(scan(0, KEYS + 1), 0);
	assert_int_equal(note_keys(""), KEYS);
	expect("FLUSHALL\r\nDBSIZE\r\n", "+OK\r\n:0\r\n");
	assert_string_equal(ask(memcached, "flush_all\r\n"), "OK\r\n");
	assert_string_equal(fleet_say(0, "flush_all\r\n"), "OK\r\n");
	assert_int_equal(fleet_do(0, rig_request(OP_FLUSH, "")).status, OP_STATUS_OK);
}

static void
a_leaving_node_is_asked_while_it_leads(void **state)
{
	(void)state;
	for (unsigned node = 0; node < NODES; node++) {
		struct ring_topology *topology = &ring_at(node)->snapshot.topology;

		topology->members[ring_find_id(topology, fleet.ids[2])].state = RING_LEAVING;
	}
	expect("DBSIZE\r\nFLUSHALL\r\nDBSIZE\r\n", ":90\r\n+OK\r\n:0\r\n");
}

/* The scan is past node 1 when that node gets the slots of node 2. */
static void
a_scan_finds_keys_that_move_behind_its_cursor(void **state)
{
	uint64_t cursor = scan(0, KEYS - 10);

	(void)state;
	assert_int_equal(walk_of_cursor(cursor, false).member, 2);
	publish(3, 2);
	store_keys();
	assert_int_equal(scan(cursor, KEYS + 1), 0);
	assert_int_equal(note_keys(""), KEYS);
}

static void
a_scan_continues_under_an_epoch_with_the_same_leaders(void **state)
{
	uint64_t cursor = scan(0, KEYS - 10);
	unsigned left = KEYS - note_keys("");

	(void)state;
	publish(3, NOBODY);
	for (unsigned node = 0; node < NODES; node++)
		ring_at(node)->snapshot.leaders_epoch = 2;
	memset(seen, 0, sizeof seen);
	assert_int_equal(scan(cursor, KEYS + 1), 0);
	assert_int_equal(note_keys(""), left);
}

static void
a_scan_of_one_node_fails_when_slots_have_moved(void **state)
{
	uint64_t cursor;
	char text[64];

	(void)state;
	rigs[0].workers[0]->s.serve->config.resp_redirect = true;
	client = rig_connect(0, 1); /* a connection learns that when it opens */
	client->service = SERVICE_RESP;
	cursor = scan(0, 3);
	publish(3, 2);
	snprintf(text, sizeof text, "SCAN %llu\r\n", (unsigned long long)cursor);
	expect(text, "-ERR slots have changed their node during this scan; scan all nodes again from cursor 0\r\n");
}

static void
a_count_starts_again_when_its_silent_leader_is_replaced(void **state)
{
	(void)state;
	fleet.deaf[2] = true;
	expect("DBSIZE\r\n", "");
	publish(3, 2);
	for (unsigned i = 0; i < KEYS; i++) {
		char text[32];

		snprintf(text, sizeof text, "set key-%u 0 0 1\r\n1\r\n", i);
		assert_string_equal(fleet_say(1, text), "STORED\r\n");
	}
	fleet_wait(FORWARD_PATIENCE_NS);
	expect("", ":90\r\n");
}

static void
a_page_from_other_leaders_is_retried_until_the_timeout(void **state)
{
	const struct stream_facts facts = { .ring = &ring_at(0)->snapshot, .self = ring_at(0)->self };
	struct now now = { .mono_ns = 254 * NS_PER_SEC }; /* the low bits of the clock wrap around */
	struct request request = { .op = OP_KEYS };
	struct walk walk = { 0 };

	(void)state;
	walk_ask(&walk, &facts, WALK_CLUSTER, &request);
	assert_int_equal(walk_judge(&walk, &facts, &now, &(struct response){ .version = 2 }), WALK_PAGE);
	assert_int_equal(walk_judge(&walk, &facts, &now, &(struct response){ .version = 0 }), WALK_PAGE);
	assert_int_equal(walk_judge(&walk, &facts, &now, &(struct response){ .version = 1 }), WALK_AGAIN);
	now.mono_ns += WALK_TIMEOUT_S * NS_PER_SEC;
	assert_int_equal(walk_judge(&walk, &facts, &now, &(struct response){ .version = 3 }), WALK_AGAIN);
	now.mono_ns += NS_PER_SEC;
	assert_int_equal(walk_judge(&walk, &facts, &now, &(struct response){ .status = OP_STATUS_BUSY }), WALK_TIMEOUT);
}

static void
leaders_differ_after_a_move_or_a_restart(void **state)
{
	static struct ring_snapshot before;
	struct ring_snapshot *now;

	(void)state;
	before = ring_at(0)->snapshot;
	publish(3, 2);
	now = &ring_at(0)->snapshot;
	assert_false(ring_leaders_equal(&before, now));
	before = *now;
	now->boots[ring_find_id(&now->topology, fleet.ids[2])]++;
	assert_true(ring_leaders_equal(&before, now));
	now->boots[ring_find_id(&now->topology, fleet.ids[1])]++;
	assert_false(ring_leaders_equal(&before, now));
}

static void
a_flush_waits_for_the_takeover_of_another_leader(void **state)
{
	struct rig_stream *other = rig_connect(0, 1);
	char text[32];

	(void)state;
	other->service = SERVICE_RESP;
	publish_at(0, 3, NOBODY);
	publish_at(1, 3, NOBODY);
	expect("FLUSHALL\r\n", ""); /* node 2 refuses, as it does not have this table yet */
	snprintf(text, sizeof text, "SET %s 1\r\n", fleet_key_of(1, 0));
	assert_string_equal(ask(other, text), "+OK\r\n");
	fleet_wait(FORWARD_RETRY_NS);
	expect("", "");
	publish_at(2, 3, NOBODY);
	fleet_wait(FORWARD_RETRY_NS);
	expect("DBSIZE\r\n", "+OK\r\n:1\r\n"); /* node 1 was asked only once */
}

static void
a_flush_waits_for_the_takeover_of_its_own_node(void **state)
{
	(void)state;
	fleet.forwards[0].taking_over = true;
	expect("FLUSHALL\r\n", "");
	fleet.forwards[0].taking_over = false;
	fleet_wait(FORWARD_RETRY_NS);
	expect("DBSIZE\r\n", "+OK\r\n:0\r\n");
}

static void
a_flush_fails_if_a_takeover_does_not_end(void **state)
{
	(void)state;
	fleet.forwards[0].taking_over = true;
	expect("FLUSHALL\r\n", "");
	for (unsigned step = 0; step < 30; step++)
		fleet_wait(FORWARD_FLUSH_NS / 30);
	expect("", "-ERR some nodes did not take part\r\n");
}

static void
a_flush_is_repeated_with_the_leaders_of_a_new_epoch(void **state)
{
	char text[32];

	(void)state;
	fleet.deaf[2] = true;
	expect("FLUSHALL\r\n", "");
	snprintf(text, sizeof text, "set %s 0 0 1\r\n1\r\n", fleet_key_of(1, 0));
	assert_string_equal(fleet_say(1, text), "STORED\r\n"); /* stands for a key that node 1 takes over */
	publish(3, 2);
	expect("DBSIZE\r\n", "+OK\r\n:0\r\n");
}

static void
a_flush_of_an_earlier_epoch_deletes_nothing(void **state)
{
	char text[32];

	(void)state;
	publish_at(1, 3, NOBODY);
	assert_int_equal(fleet_do(0, rig_request(OP_FLUSH, "")).status, OP_STATUS_PARTIAL);
	snprintf(text, sizeof text, "GET %s\r\n", fleet_key_of(1, 0));
	expect(text, "$1\r\n1\r\n");
}

static void
data_commands_name_the_condition_of_the_node(void **state)
{
	static const char *const commands[] = { "GET key-0\r\n", "SET key-0 2\r\n", "MGET key-0 key-1\r\n",
		"DBSIZE\r\n", "KEYS *\r\n", "SCAN 0\r\n", "RANDOMKEY\r\n", "FLUSHALL\r\n" };
	static const char *const causes[] = {
		[NODE_NOT_JOINED] = "this node has not joined its cluster yet",
		[NODE_LEFT] = "this node has left its cluster",
		[NODE_NO_MAJORITY] = "this node cannot reach a majority of its cluster",
	};
	struct rig_stream *memcached = rig_connect(0, 1);
	char reply[128];

	(void)state;
	memcached->service = SERVICE_MEMCACHED_STREAM;
	for (condition = NODE_NOT_JOINED; condition <= NODE_NO_MAJORITY; condition++) {
		snprintf(reply, sizeof reply, "-CLUSTERDOWN %s\r\n", causes[condition]);
		for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
			expect(commands[i], reply);
		expect("PING\r\n", "+PONG\r\n");
		snprintf(reply, sizeof reply, "SERVER_ERROR busy: %s\r\n", causes[condition]);
		assert_string_equal(ask(memcached, "delete key-0\r\n"), reply);
		assert_string_equal(ask(memcached, "lru_crawler metadump all\r\n"), reply);
		assert_string_equal(fleet_say(0, "flush_all\r\n"), reply);
	}
	condition = NODE_SERVING;
	expect("GET key-0\r\nDBSIZE\r\n", "$1\r\n1\r\n:90\r\n");
}

static void
without_a_majority_pending_reads_fail_and_writes_are_in_doubt(void **state)
{
	const char *reply;
	char text[64];

	(void)state;
	fleet.deaf[1] = true;
	snprintf(text, sizeof text, "GET %s\r\nSET %s 2\r\n", fleet_key_of(1, 0), fleet_key_of(1, 1));
	expect(text, "");
	condition = NODE_NO_MAJORITY;
	fleet_wait(FORWARD_PATIENCE_NS);
	reply = ask(client, "");
	assert_ptr_equal(strstr(reply, "-ERR unavailable: this node cannot reach a majority"), reply);
	assert_non_null(strstr(reply, "a write may have happened"));
}

static void
a_minority_without_replicas_serves_its_own_keys(void **state)
{
	char text[32];

	(void)state;
	fleet_publish(0, 3, NODES, NULL);
	condition = NODE_NO_MAJORITY;
	snprintf(text, sizeof text, "GET %s\r\n", fleet_key_of(0, 0));
	expect(text, "$1\r\n1\r\n");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, start, stop)
		TEST(a_dead_node_that_leads_nothing_is_not_asked),
		TEST(a_leaving_node_is_asked_while_it_leads),
		TEST(a_scan_finds_keys_that_move_behind_its_cursor),
		TEST(a_scan_continues_under_an_epoch_with_the_same_leaders),
		TEST(a_scan_of_one_node_fails_when_slots_have_moved),
		TEST(a_count_starts_again_when_its_silent_leader_is_replaced),
		TEST(a_page_from_other_leaders_is_retried_until_the_timeout),
		TEST(leaders_differ_after_a_move_or_a_restart),
		TEST(a_flush_waits_for_the_takeover_of_another_leader),
		TEST(a_flush_waits_for_the_takeover_of_its_own_node),
		TEST(a_flush_fails_if_a_takeover_does_not_end),
		TEST(a_flush_is_repeated_with_the_leaders_of_a_new_epoch),
		TEST(a_flush_of_an_earlier_epoch_deletes_nothing),
		TEST(data_commands_name_the_condition_of_the_node),
		TEST(without_a_majority_pending_reads_fail_and_writes_are_in_doubt),
		TEST(a_minority_without_replicas_serves_its_own_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
