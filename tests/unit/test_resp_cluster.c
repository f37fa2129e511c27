/* The cluster as Redis clients see it, in each mode and in each condition of the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "proto/resp/resp.h"
#include "proto/resp/commands/ring_text.h"
#include "ring/slot.h"
#include "tests/support/numbered_ring.h"
#include "tests/support/resp_end.h"

#define DISABLED "-ERR This instance has cluster support disabled\r\n"

static struct resp_node *node;
static struct ring_snapshot ring;
static struct stream_node nodes[4];
static char *reply;

static int
setup(void **state)
{
	(void)state;
	resp_end_start();
	node = resp_node_create(NULL);
	return 0;
}

static int
teardown(void **state)
{
	(void)state;
	free(reply);
	reply = NULL;
	ring_text_destroy(node->facts.ring_text);
	resp_node_destroy(node);
	resp_end_stop();
	return 0;
}

/* The reply is valid until the next call. */
static const char *
ask(const char *sent)
{
	uint32_t len;

	free(reply);
	resp_conn_feed(node, &node->conns[0], sent, (uint32_t)strlen(sent));
	reply = (char *)resp_conn_take(node, &node->conns[0], &len);
	return reply;
}

static void
expect_part(const char *sent, const char *part)
{
	if (!strstr(ask(sent), part))
		fail_msg("%s: no \"%s\" in %.2000s", sent, part, reply);
}

static void
give_slots(uint32_t first, uint32_t last, const uint16_t owners[3], uint8_t synced)
{
	for (uint32_t slot = first; slot <= last; slot++) {
		for (uint32_t n = 0; n < 3; n++)
			ring.table.owners[n][slot] = owners[n];
		ring.table.synced[slot] = synced;
	}
}

/* Four nodes, 10.0.0.1 to 10.0.0.4, of which this is the first. The last has no second port, like an older release. */
static void
give_ring(void)
{
	static const char *const names[] = { "n1", "n2", "n3", "n4" };

	numbered_ring(&ring, 7, 4, 3);
	ring.table.copied = true;
	give_slots(0, 99, (const uint16_t[]){ 0, 1, 2 }, 7);
	give_slots(100, 199, (const uint16_t[]){ 0, 2, 1 }, 7);
	give_slots(200, 299, (const uint16_t[]){ 0, 1, 2 }, 5);
	give_slots(300, SLOT_COUNT - 1, (const uint16_t[]){ 1, 3, 0 }, 7);
	for (uint8_t i = 0; i < 4; i++)
		nodes[i] = (struct stream_node){ .name = names[i], .ip = { [10] = 0xff, 0xff, 10, 0, 0, i + 1 },
			.port = i < 3 ? 6380 : 6379, .replica_port = i < 3 ? 6379 : 0 };
	node->facts.ring = &ring;
	node->facts.nodes = nodes;
	node->facts.self = 0;
}

/* The numbers, addresses and roles of a reply, separated by blanks. */
static const char *
outline(const char *sent)
{
	static char text[1024];
	size_t len = 0;

	ask(sent);
	for (char *rest, *line = strtok_r(reply, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest)) {
		if (*line != ':' && !strchr(line, '.') && strcmp(line, "master") != 0 && strcmp(line, "replica") != 0)
			continue;
		len += (size_t)snprintf(text + len, sizeof text - len, "%s ", line + (*line == ':'));
		assert_true(len < sizeof text);
	}
	return text;
}

static void
slots_list_the_replicas_that_are_in_sync(void **state)
{
	(void)state;
	give_ring();
	assert_string_equal(outline("CLUSTER SLOTS\r\n"),
	    "0 199 10.0.0.1 6380 10.0.0.2 6379 10.0.0.3 6379 "
	    "200 299 10.0.0.1 6380 10.0.0.3 6379 "
	    "300 16383 10.0.0.2 6380 10.0.0.1 6379 ");
	ring.topology.members[2].state = RING_DEAD;
	assert_string_equal(outline("CLUSTER SLOTS\r\n"),
	    "0 199 10.0.0.1 6380 10.0.0.2 6379 200 299 10.0.0.1 6380 300 16383 10.0.0.2 6380 10.0.0.1 6379 ");
	ring.table.copied = false;
	assert_string_equal(outline("CLUSTER SLOTS\r\n"), "0 299 10.0.0.1 6380 300 16383 10.0.0.2 6380 ");
}

static void
members_are_named_by_their_hosts(void **state)
{
	(void)state;
	give_ring();
	nodes[1].host = "cache2";
	nodes[2].host = "192.0.2.3";
	nodes[3].host = "fd00::4";
	expect_part("CLUSTER SLOTS\r\n", "*4\r\n$6\r\ncache2\r\n:6380\r\n$40\r\n");
	expect_part("CLUSTER SLOTS\r\n", "\r\n*2\r\n$2\r\nip\r\n$8\r\n10.0.0.2\r\n*4\r\n$9\r\n192.0.2.3\r\n:6379\r\n");
	assert_null(strstr(reply, "10.0.0.3"));
	expect_part("CLUSTER SHARDS\r\n", "*16\r\n$2\r\nid\r\n");
	expect_part("CLUSTER SHARDS\r\n",
	    "ip\r\n$8\r\n10.0.0.2\r\n$8\r\nendpoint\r\n$6\r\ncache2\r\n$8\r\nhostname\r\n$6\r\ncache2\r\n$4\r\nrole");
	expect_part("CLUSTER SHARDS\r\n", "ip\r\n$9\r\n192.0.2.3\r\n$8\r\nendpoint\r\n$9\r\n192.0.2.3\r\n$4\r\nrole");
	expect_part("CLUSTER NODES\r\n", " 10.0.0.1:6380@16380 myself,master ");
	expect_part("CLUSTER NODES\r\n", " 10.0.0.2:6380@16380,cache2 master ");
	expect_part("CLUSTER NODES\r\n", " 192.0.2.3:6380@16380 master ");
	expect_part("CLUSTER NODES\r\n", " fd00::4:6379@16379 master ");
	ask("HELLO 3\r\n");
	expect_part("CLUSTER SLOTS\r\n", "\r\n%1\r\n$2\r\nip\r\n$8\r\n10.0.0.2\r\n");
	node->facts.redirect = node->facts.is_second_port = true;
	assert_string_equal(ask("GET foo\r\n"), "-MOVED 12182 cache2:6380\r\n");
}

/* Every pattern of zero groups. The C library writes addresses in ::/96 with dots. */
static void
ipv6_addresses_are_written_as_the_c_library_does(void **state)
{
	char ours[RESP_HOST_SIZE], theirs[INET6_ADDRSTRLEN];

	(void)state;
	for (uint32_t pattern = 0; pattern < 256; pattern++) {
		uint8_t ip[16] = { 0 };

		for (size_t group = 0; group < 8; group++)
			ip[2 * group + group % 2] = pattern >> group & 1 ? 0xa1 : 0;
		resp_host(ip, ours);
		assert_non_null(inet_ntop(AF_INET6, ip, theirs, sizeof theirs));
		if (!strchr(theirs, '.'))
			assert_string_equal(ours, theirs);
	}
}

#define MASTER(n, port) #port " 10.0.0." #n " 10.0.0." #n " master 7 "
#define REPLICA(n) "6379 10.0.0." #n " 10.0.0." #n " replica 7 "

static void
a_shard_has_one_leader_and_its_replicas(void **state)
{
	(void)state;
	give_ring();
	assert_string_equal(outline("CLUSTER SHARDS\r\n"), "0 299 " MASTER(1, 6380) REPLICA(2) REPLICA(3)
	    "300 16383 " MASTER(2, 6380) REPLICA(1) MASTER(3, 6380) MASTER(4, 6379));
	expect_part("CLUSTER NODES\r\n", " 10.0.0.1:6380@16380 myself,master - 0 0 7 connected 0-299\n");
}

/* Key "a" is in slot 15495, of which this node is a replica. */
static void
a_replica_redirects_on_the_cluster_port(void **state)
{
	(void)state;
	give_ring();
	node->facts.redirect = true;
	assert_string_equal(ask("GET a\r\n"), "$-1\r\n");
	node->facts.is_second_port = true;
	assert_string_equal(ask("GET a\r\n"), "-MOVED 15495 10.0.0.2:6380\r\n");
	assert_string_equal(ask("MGET a {a}b\r\n"), "-MOVED 15495 10.0.0.2:6380\r\n");
	assert_string_equal(ask("MSET a 1 b 1\r\nDEL a b\r\n"), "+OK\r\n:2\r\n");
	assert_string_equal(ask("READONLY\r\nGET a\r\nSET a 1\r\n"), "+OK\r\n$-1\r\n-MOVED 15495 10.0.0.2:6380\r\n");
}

static void
expect_no_slots(void)
{
	expect_part("INFO\r\n", "redis_mode:cluster\r\n");
	expect_part("CLUSTER INFO\r\n", "cluster_enabled:1\r\ncluster_state:fail\r\ncluster_slots_assigned:0\r\n");
	assert_memory_equal(ask("CLUSTER SLOTS\r\n"), "-CLUSTERDOWN ", 13);
	assert_memory_equal(ask("CLUSTER SHARDS\r\n"), "-CLUSTERDOWN ", 13);
	expect_part("CLUSTER NODES\r\n", "myself,master");
	assert_null(strstr(reply, "connected "));
}

static void
a_node_that_does_not_serve_lists_no_slots(void **state)
{
	(void)state;
	node->facts.condition = NODE_NOT_JOINED;
	expect_no_slots();
	give_ring();
	node->facts.condition = NODE_SERVING;
	node->facts.ring_text = ring_text_create(&node->facts, true);
	expect_part("CLUSTER INFO\r\n", "cluster_state:ok\r\n");
	node->facts.condition = NODE_LEFT;
	expect_no_slots();
	node->facts.condition = NODE_NO_MAJORITY;
	expect_no_slots();
	node->facts.redirect = node->facts.is_second_port = true;
	assert_null(strstr(ask("GET a\r\n"), "MOVED"));
}

static void
expect_mode(bool cluster)
{
	expect_part("INFO server\r\n", cluster ? "redis_mode:cluster\r\n" : "redis_mode:standalone\r\n");
	expect_part("INFO cluster\r\n", cluster ? "cluster_enabled:1\r\n" : "cluster_enabled:0\r\n");
	expect_part("HELLO\r\n", cluster ? "\r\ncluster\r\n" : "\r\nstandalone\r\n");
	expect_part("CONFIG GET cluster-enabled\r\n", cluster ? "\r\nyes\r\n" : "\r\nno\r\n");
}

static void
a_single_node_is_a_cluster_only_with_redirect(void **state)
{
	(void)state;
	expect_mode(false);
	assert_string_equal(outline("CLUSTER SLOTS\r\n"), "0 16383 127.0.0.1 6379 ");
	node->facts.redirect = true;
	expect_mode(true);
	expect_part("CLUSTER INFO\r\n", "cluster_enabled:1\r\ncluster_state:ok\r\n");
	assert_string_equal(outline("CLUSTER SLOTS\r\n"), "0 16383 127.0.0.1 6379 ");
}

static void
standalone_mode_refuses_every_cluster_command(void **state)
{
	uint32_t refused = 0;

	(void)state;
	give_ring();
	node->facts.standalone = true;
	expect_mode(false);
	for (uint32_t verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++) {
		const struct resp_command *command = resp_command(verb);
		char sent[64], *bar;

		if (strcmp(command->group, "cluster") != 0 || (command->flags & RESP_FLAG_CONTAINER))
			continue;
		snprintf(sent, sizeof sent, "%s%.*s\r\n", command->name,
		    command->arity > 2 ? 2 * (command->arity - 2) : 0, " 1 1");
		bar = strchr(sent, '|');
		if (bar)
			*bar = ' ';
		assert_string_equal(ask(sent), DISABLED);
		refused++;
	}
	assert_true(refused >= 15);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(slots_list_the_replicas_that_are_in_sync, setup, teardown),
		cmocka_unit_test_setup_teardown(members_are_named_by_their_hosts, setup, teardown),
		cmocka_unit_test_setup_teardown(ipv6_addresses_are_written_as_the_c_library_does, setup, teardown),
		cmocka_unit_test_setup_teardown(a_shard_has_one_leader_and_its_replicas, setup, teardown),
		cmocka_unit_test_setup_teardown(a_replica_redirects_on_the_cluster_port, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_that_does_not_serve_lists_no_slots, setup, teardown),
		cmocka_unit_test_setup_teardown(a_single_node_is_a_cluster_only_with_redirect, setup, teardown),
		cmocka_unit_test_setup_teardown(standalone_mode_refuses_every_cluster_command, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
