/* What Sentinel says of tables that a real cluster shows only for a moment, and the events between two of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/peer/feature.h"
#include "proto/resp/sentinel/events.h"
#include "tests/support/numbered_ring.h"
#include "tests/support/resp_end.h"

static struct resp_node *node;
static struct ring_snapshot ring;
static struct stream_node nodes[4];
static char *reply;

static void
give_owners(uint16_t leader, uint16_t first, uint16_t second, uint8_t synced)
{
	ring.table.owners[0][0] = leader;
	ring.table.owners[1][0] = first;
	ring.table.owners[2][0] = second;
	ring.table.synced[0] = synced;
}

/* Four nodes, 10.0.0.1 to 10.0.0.4, of which this is the second. The first leads, and the last is a spare. */
static int
setup(void **state)
{
	static const char *const names[] = { "n1", "n2", "n3", "n4" };

	(void)state;
	resp_end_start();
	node = resp_node_create(NULL);
	numbered_ring(&ring, 7, 4, 3);
	ring.table.copied = true;
	give_owners(0, 1, 2, 7);
	for (uint8_t i = 0; i < 4; i++)
		nodes[i] = (struct stream_node){ .name = names[i], .ip = { [10] = 0xff, 0xff, 10, 0, 0, i + 1 },
			.port = 6379, .sentinel_port = 26379 };
	node->facts.ring = &ring;
	node->facts.nodes = nodes;
	node->facts.self = 1;
	node->facts.sentinel_name = "m";
	return 0;
}

static int
teardown(void **state)
{
	(void)state;
	free(reply);
	reply = NULL;
	resp_node_destroy(node);
	resp_end_stop();
	return 0;
}

/* The reply is valid until the next call. */
static const char *
ask(bool at_sentinel_port, const char *sent)
{
	uint32_t len;

	free(reply);
	resp_conn_reset(node, &node->conns[0]);
	node->facts.is_sentinel = at_sentinel_port;
	resp_conn_feed(node, &node->conns[0], sent, (uint32_t)strlen(sent));
	reply = (char *)resp_conn_take(node, &node->conns[0], &len);
	return reply;
}

static void
expect_part(bool at_sentinel_port, const char *sent, const char *part)
{
	if (!strstr(ask(at_sentinel_port, sent), part))
		fail_msg("%s: no \"%s\" in %.2000s", sent, part, reply);
}

static void
a_replica_looks_ready_only_while_it_is_in_sync(void **state)
{
	(void)state;
	expect_part(false, "INFO replication\r\n", "master_link_status:up");
	assert_null(strstr(ask(true, "SENTINEL replicas m\r\n"), "s_down"));
	give_owners(0, 1, 2, 5);
	expect_part(false, "INFO replication\r\n", "master_link_status:down");
	expect_part(false, "ROLE\r\n", "$7\r\nconnect\r\n");
	expect_part(true, "SENTINEL replicas m\r\n", "s_down,slave,disconnected");
	node->facts.self = 0;
	expect_part(false, "INFO replication\r\n", "connected_slaves:1\r\nslave0:ip=10.0.0.3,port=6379,state=online");
	assert_string_equal(ask(false, "WAIT 2 0\r\n"), ":1\r\n");
	for (enum presence presence = PRESENCE_SUSPECTED; presence <= PRESENCE_GONE; presence++) {
		nodes[2].presence = presence;
		expect_part(false, "INFO replication\r\n", "connected_slaves:0\r\n");
		assert_string_equal(ask(false, "WAIT 2 0\r\n"), ":0\r\n");
	}
}

static void
a_dead_leader_is_named_without_a_flag(void **state)
{
	(void)state;
	nodes[0].presence = PRESENCE_DEAD;
	expect_part(true, "SENTINEL master m\r\n", "$5\r\nflags\r\n$6\r\nmaster\r\n");
	expect_part(true, "SENTINEL sentinels m\r\n", "s_down,sentinel,disconnected\r\n$11\r\ns-down-time");
	expect_part(false, "INFO replication\r\n", "master_link_status:down");
	ring.topology.members[3].state = RING_LEFT;
	expect_part(true, "SENTINEL master m\r\n", "num-other-sentinels\r\n$1\r\n2\r\n");
}

static void
a_node_that_has_just_started_is_no_master(void **state)
{
	(void)state;
	node->facts.clustered = true;
	node->facts.self = 0;
	expect_part(false, "ROLE\r\n", "master");
	nodes[0].presence = PRESENCE_RESTARTED;
	expect_part(false, "INFO replication\r\n",
	    "role:slave\r\nmaster_host:?\r\nmaster_port:0\r\nmaster_link_status:down");
	node->facts.ring = nullptr;
	expect_part(false, "ROLE\r\n", "slave");
	expect_part(false, "HELLO\r\n", "replica");
	node->facts.clustered = false;
	expect_part(false, "ROLE\r\n", "master");
}

static void
the_quorum_is_confirmed_only_with_a_majority(void **state)
{
	(void)state;
	nodes[2].presence = PRESENCE_DEAD;
	expect_part(true, "SENTINEL ckquorum m\r\n", "+OK 3 usable");
	node->facts.condition = NODE_NO_MAJORITY;
	expect_part(true, "SENTINEL ckquorum m\r\n", "-NOQUORUM");
}

static void
a_node_stands_in_for_a_leader_without_tls(void **state)
{
	(void)state;
	nodes[1].tls_port = 6579;
	node->facts.tls = true;
	assert_string_equal(ask(true, "SENTINEL get-master-addr-by-name m\r\n"),
	    "*2\r\n$8\r\n10.0.0.2\r\n$4\r\n6579\r\n");
	assert_string_equal(ask(true, "SENTINEL replicas m\r\n"), "*0\r\n");
	expect_part(false, "ROLE\r\n", "master");
}

static void
members_are_named_by_their_hosts(void **state)
{
	(void)state;
	nodes[0].host = "cache1.example";
	nodes[2].host = "fd00::3";
	expect_part(true, "SENTINEL get-master-addr-by-name m\r\n", "cache1.example\r\n");
	expect_part(true, "SENTINEL replicas m\r\n", "[fd00::3]:6379\r\n$2\r\nip\r\n$7\r\nfd00::3\r\n");
}

/* Changes the owners, and returns the events: each one's channel, and the last digit of the address it is about. */
static const char *
events_of(uint16_t leader, uint16_t first, uint16_t second, uint8_t synced)
{
	static struct sentinel_view before, after;
	static struct sentinel_events events;
	static char text[256];
	size_t len = 0;

	sentinel_view_of(&node->facts, false, &before);
	give_owners(leader, first, second, synced);
	sentinel_view_of(&node->facts, false, &after);
	sentinel_find_events("m", &before, &after, &events);
	text[0] = 0;
	for (uint32_t i = 0; i < events.count; i++)
		len += (size_t)snprintf(text + len, sizeof text - len, "%s %c ", events.list[i].channel,
		    strstr(events.list[i].text, "10.0.0.")[7]);
	return text;
}

static void
each_change_has_its_events(void **state)
{
	(void)state;
	assert_string_equal(events_of(0, 1, 2, 7), "");
	assert_string_equal(events_of(0, 1, 2, 3), "+sdown 3 ");
	assert_string_equal(events_of(0, 1, 2, 7), "-sdown 3 ");
	assert_string_equal(events_of(1, 0, 2, 5), "+switch-master 1 +slave 1 +sdown 1 +slave 3 ");
	assert_string_equal(events_of(1, 2, 3, 3), "+slave 4 +sdown 4 ");
	assert_string_equal(events_of(1, 0, 3, 5), "+slave 1 +sdown 1 -sdown 4 +sdown 3 ");
}

static const char *
events_of_other(const struct sentinel_node *other, uint32_t *known)
{
	static struct sentinel_events events;
	static char text[64];

	sentinel_find_events_of("m", other, other, known, &events);
	assert_in_range(events.count, 0, 2);
	snprintf(text, sizeof text, "%s%s", events.count > 0 ? events.list[0].channel : "",
	    events.count > 1 ? events.list[1].channel : "");
	return text;
}

static void
a_sentinel_is_announced_again_at_a_new_address(void **state)
{
	struct sentinel_node other = { .host = "10.0.0.4", .port = 26379 };
	uint32_t known = 0;

	(void)state;
	assert_string_equal(events_of_other(&other, &known), "+sentinel");
	assert_string_equal(events_of_other(&other, &known), "");
	other.is_down = true;
	assert_string_equal(events_of_other(&other, &known), "+sdown");
	other = (struct sentinel_node){ .host = "10.0.0.5", .port = 26379 };
	assert_string_equal(events_of_other(&other, &known), "+sentinel-sdown");
}

static void
a_failover_needs_a_replica_and_the_level(void **state)
{
	_Atomic uint8_t failover = FAILOVER_NONE;

	(void)state;
	node->facts.failover = &failover;
	ring.stored_level = FEATURE_RELEASE_0_4;
	expect_part(true, "SENTINEL failover m\r\n", "cluster.min_feature_level: 11");
	ring.stored_level = FEATURE_RELEASE_0_5;
	give_owners(0, 1, 2, 5);
	nodes[2].presence = PRESENCE_SUSPECTED;
	expect_part(true, "SENTINEL failover m\r\n", "-NOGOODSLAVE");
	nodes[2].presence = PRESENCE_RUNNING;
	expect_part(true, "SENTINEL failover other\r\n", "No such master");
	expect_part(true, "SENTINEL failover m now\r\n", "wrong number");
	assert_int_equal(failover, FAILOVER_NONE);
	assert_string_equal(ask(true, "SENTINEL failover m COORDINATED\r\n"), "+OK\r\n");
	assert_int_equal(failover, FAILOVER_ASKED);
	expect_part(true, "SENTINEL failover m\r\n", "-INPROG");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_replica_looks_ready_only_while_it_is_in_sync, setup, teardown),
		cmocka_unit_test_setup_teardown(a_dead_leader_is_named_without_a_flag, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_that_has_just_started_is_no_master, setup, teardown),
		cmocka_unit_test_setup_teardown(the_quorum_is_confirmed_only_with_a_majority, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_stands_in_for_a_leader_without_tls, setup, teardown),
		cmocka_unit_test_setup_teardown(members_are_named_by_their_hosts, setup, teardown),
		cmocka_unit_test_setup_teardown(each_change_has_its_events, setup, teardown),
		cmocka_unit_test(a_sentinel_is_announced_again_at_a_new_address),
		cmocka_unit_test_setup_teardown(a_failover_needs_a_replica_and_the_level, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
