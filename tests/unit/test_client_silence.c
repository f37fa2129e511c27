/* libslipring after it has found all nodes of a cluster silent. It must find whichever of them answers again. */
#include "tests/unit/client_cluster_rig.h"

static bool
are_all_down(struct slipring *cache)
{
	struct slipring_node nodes[NODES];

	assert_int_equal(slipring_nodes(cache, nodes, NODES), NODES);
	for (uint32_t i = 0; i < NODES; i++)
		if (nodes[i].failures == 0)
			return false;
	return true;
}

/* Ends early when all nodes count as down. */
static void
write_in_vain(struct slipring *cache, const char *key, uint64_t ms)
{
	for (const uint64_t start = now_ms(); !are_all_down(cache) && now_ms() - start < ms;)
		assert_int_not_equal(slipring_set(cache, key, strlen(key), "v", 1, 0, 0, NULL), SLIPRING_OK);
}

static void
await_a_write(struct slipring *cache, const char *key)
{
	for (const uint64_t start = now_ms(); slipring_set(cache, key, strlen(key), "v", 1, 0, 0, NULL) != SLIPRING_OK;)
		if (now_ms() - start > 4 * WAIT_MS)
			fail_msg("%s", slipring_error(cache));
}

/* A node says nothing while it waits for the owner, so each detour to a silent owner counts as silent too. */
static void
a_late_failover_from_the_first_host_is_followed(void **state)
{
	struct fixture *f = *state;
	uint32_t number = 0;
	const char *key = key_of(f, 0, &number);

	await_a_write(f->cache, key);
	loopback_order(&f->nodes, "pause 1");
	write_in_vain(f->cache, key, WAIT_MS);
	loopback_order(&f->nodes, "state 1 6");
	loopback_order(&f->nodes, "topology 2");
	await_a_write(f->cache, key);
}

static void
make_all_unreachable(struct fixture *f, struct slipring *cache, const char *key, const char *how)
{
	for (uint32_t i = 1; i <= NODES; i++)
		loopback_order(&f->nodes, "%s %u", how, i);
	write_in_vain(cache, key, 4 * WAIT_MS);
	assert_true(are_all_down(cache));
}

static void
the_one_node_that_is_reachable_again_is_found(void **state)
{
	struct fixture *f = *state;
	uint32_t number = 0;
	const char *key = key_of(f, 0, &number);

	make_all_unreachable(f, f->cache, key, "cut");
	loopback_order(&f->nodes, "mend 3");
	await_a_write(f->cache, key);
}

static void
a_program_that_starts_before_its_cluster_finds_any_of_its_hosts(void **state)
{
	struct fixture *f = *state;
	struct slipring_topology topology;
	struct slipring_options options;
	struct slipring *cache;
	char hosts[64];

	snprintf(hosts, sizeof hosts, "127.0.0.1:%u,127.0.0.1:%u,127.0.0.1:%u", f->nodes.ports[0], f->nodes.ports[1],
	    f->nodes.ports[2]);
	slipring_options_init(&options);
	options.try_timeout_us = 20000;
	options.deadline_us = 500000;
	cache = slipring_open(hosts, &options);
	assert_non_null(cache);
	make_all_unreachable(f, cache, "key", "kill");
	/* The question goes from host to host, and must still end at its deadline. */
	assert_int_equal(slipring_topology(cache, &topology), SLIPRING_UNREACHABLE);
	loopback_order(&f->nodes, "start 3");
	for (const uint64_t start = now_ms(); slipring_topology(cache, &topology) != SLIPRING_OK;)
		assert_true(now_ms() - start < 4 * WAIT_MS);
	slipring_close(cache);
}

int
main(void)
{
#define CLUSTER(test) cmocka_unit_test_setup_teardown(test, setup_hasty, teardown)
	const struct CMUnitTest tests[] = {
		CLUSTER(a_late_failover_from_the_first_host_is_followed),
		CLUSTER(the_one_node_that_is_reachable_again_is_found),
		CLUSTER(a_program_that_starts_before_its_cluster_finds_any_of_its_hosts),
	};

	return cmocka_run_group_tests_name("client and silent nodes", tests, NULL, NULL);
}
