/* Unit tests of lib/cluster: members' host names and client ports, and members and seeds whose addresses change. */
#include "tests/unit/gossip_rig.h"

#include "seal/seal.h"

enum { SPARE = FEW }; /* the index, and so the address, that no node has at first */

/* Starts a process of node `who` at the address of `place`. */
static void
start_at(int place, int who, uint64_t boot, const char *host)
{
	struct cluster_config config = common;

	snprintf(config.id, sizeof config.id, "n%d", who + 1);
	config.boot = boot;
	config.address.port = (uint16_t)(place + 1);
	config.clients = (struct peer_clients){ .known = host != NULL, .resp_port = host ? (uint16_t)(6379 + who) : 0 };
	config.clients.resp_tls_port = host ? (uint16_t)(6579 + who) : 0;
	snprintf(config.clients.host, sizeof config.clients.host, "%s", host ? host : "");
	for (int i = 0; i < FEW; i++)
		config.seeds[config.seed_count++].port = (uint16_t)(i + 1);
	if (nodes[place].self)
		cluster_deinit(&nodes[place]);
	assert_true(cluster_init(&nodes[place], &config, (struct now){ .mono_ns = now_ns }, boot));
}

static int
setup_unfounded(void **state)
{
	static const char *const hosts[FEW] = { "cache1", "cache2", "cache3" };

	(void)state;
	cluster_config_default(&common);
	common.members_max = 8;
	common.key_count = 1;
	common.copies = true;
	count = SPARE + 1;
	now_ns = NS_PER_SEC;
	memset(isolated, 0, sizeof isolated);
	for (int i = 0; i < FEW; i++)
		start_at(i, i, 100u + (uint32_t)i, hosts[i]);
	return 0;
}

static int
setup_named(void **state)
{
	setup_unfounded(state);
	pass(3000);
	return 0;
}

static int
teardown_named(void **state)
{
	(void)state;
	for (int i = 0; i < count; i++)
		if (nodes[i].self)
			cluster_deinit(&nodes[i]);
	return 0;
}

static struct peer_record *
record_at(int observer, const char *id)
{
	struct member *member = members_find(&nodes[observer].members, ring_member_id(id, strlen(id)));

	assert_non_null(member);
	return &member->record;
}

static void
a_node_that_restarts_at_once_at_another_address_rejoins(void **state)
{
	(void)state;
	cluster_deinit(&nodes[2]);
	start_at(SPARE, 2, 200, "cache3");
	for (int ms = 0; ms < 2000; ms++) {
		pass(1);
		assert_false(nodes[SPARE].refused);
	}
	for (int i = 0; i < 2; i++) {
		assert_int_equal(record_at(i, "n3")->address.port, SPARE + 1);
		assert_int_equal(record_at(i, "n3")->state, PEER_ALIVE);
		assert_int_equal(nodes[i].counters.duplicates, 0);
	}
}

static void
a_second_process_with_the_same_id_and_name_is_refused(void **state)
{
	(void)state;
	start_at(SPARE, 2, 200, "cache3");
	nodes[SPARE].config.seed_count = 2; /* n3 itself would refuse it at once */
	pass(300);
	assert_true(nodes[SPARE].refused);
	assert_int_equal(record_at(0, "n3")->boot, 102);
}

static void
move_seed(int node, int seed, uint16_t port)
{
	struct cluster_event event = { .kind = CLUSTER_SEED, .id = (uint64_t)seed, .from = { .port = port } };

	cluster_step(&nodes[node], (struct now){ .mono_ns = now_ns }, &event, &actions);
	deliver(node, &actions);
}

/* Each node has a wrong address for another seed, so each proposes for a list of its own. */
static void
founders_agree_when_their_seeds_resolve_late(void **state)
{
	(void)state;
	for (int i = 0; i < FEW; i++)
		move_seed(i, (i + 1) % FEW, (uint16_t)(100 * (i + 1)));
	pass(5000);
	for (int i = 0; i < FEW; i++) {
		assert_int_equal(cluster_topology(&nodes[i])->epoch, 0);
		assert_true(nodes[i].authority.promised.round > 0);
	}
	for (int i = 0; i < FEW; i++)
		move_seed(i, (i + 1) % FEW, (uint16_t)((i + 1) % FEW + 1));
	pass(5000);
	for (int i = 0; i < FEW; i++) {
		assert_int_equal(cluster_topology(&nodes[i])->count, FEW);
		assert_int_equal(cluster_topology(&nodes[i])->digest, cluster_topology(&nodes[0])->digest);
	}
}

static void
a_node_founds_a_cluster_when_its_only_seed_resolves_to_itself(void **state)
{
	struct cluster_config config = nodes[0].config;

	(void)state;
	config.seed_count = 1;
	config.seeds[0].port = 100;
	count = 1;
	for (int i = 0; i < FEW; i++)
		cluster_deinit(&nodes[i]);
	assert_true(cluster_init(&nodes[0], &config, (struct now){ .mono_ns = now_ns }, 1));
	pass(3000);
	assert_int_equal(cluster_topology(&nodes[0])->epoch, 0);
	move_seed(0, 0, config.address.port);
	pass(3000);
	assert_int_equal(cluster_topology(&nodes[0])->count, 1);
}

#define TEST(name, setup) cmocka_unit_test_setup_teardown(name, setup, teardown_named)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_node_that_restarts_at_once_at_another_address_rejoins, setup_named),
		TEST(a_second_process_with_the_same_id_and_name_is_refused, setup_named),
		TEST(founders_agree_when_their_seeds_resolve_late, setup_unfounded),
		TEST(a_node_founds_a_cluster_when_its_only_seed_resolves_to_itself, setup_unfounded),
	};

	if (!seal_start())
		return 1;
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
