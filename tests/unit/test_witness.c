/* Unit tests of lib/cluster: a witness votes but owns no slots. With one, two nodes can keep two copies. */
#include "tests/unit/gossip_rig.h"

#include "cluster/authority_state.h"
#include "seal/seal.h"

/* Starts `owners` nodes that own slots, and a witness as the last node. */
static void
begin_with(int owners, bool can_replicate)
{
	cluster_config_default(&common);
	common.members_max = 8;
	common.key_count = 1;
	common.dead_delay_ns = 2 * NS_PER_SEC;
	common.replication = 2;
	common.copies = can_replicate;
	count = owners + 1;
	witness = count;
	begin();
}

static int
setup_pair(void **state)
{
	(void)state;
	begin_with(2, true);
	return 0;
}

static uint16_t
position_of(int node)
{
	return ring_find_id(cluster_topology(&nodes[0]), nodes[node].self->id);
}

/* The voters in a node's current table: bit i for node i. */
static unsigned
voters_of(int node)
{
	const struct authority_table *table = &nodes[node].authority.committed;
	unsigned bits = 0;

	for (int i = 0; i < count; i++)
		bits |= (unsigned)authority_votes(table, ring_find_id(&table->ring, nodes[i].self->id)) << i;
	return bits;
}

static void
two_nodes_and_a_witness_keep_two_copies(void **state)
{
	static struct cluster_view view;

	(void)state;
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	assert_int_equal(voters_of(0), 7);
	assert_false(ring_is_owner(cluster_topology(&nodes[0]), nodes[2].self->id));
	assert_true(has_lease(0) && has_lease(1));
	assert_int_equal(cluster_lease_ns(&nodes[2]), 0);
	cluster_view(&nodes[0], (struct now){ .mono_ns = now_ns }, &view);
	assert_int_equal(view.count, 3);
	for (uint16_t i = 0; i < view.count; i++) {
		assert_int_equal(view.members[i].state, PEER_ALIVE);
		assert_int_equal(view.members[i].witness, strcmp(view.members[i].id, "n3") == 0);
	}
}

static void
either_node_continues_without_the_other(void **state)
{
	for (int dead = 0; dead < 2; dead++) {
		int ms = 0;

		isolated[dead] = true;
		for (; ms < 1000 && in_sync(1 - dead) != SLOT_COUNT; ms++)
			pass(1);
		assert_in_range(ms, 130, 250);
		pass(5000); /* it stays an owner, or replication could not resume */
		assert_true(has_lease(1 - dead) && !has_lease(dead));
		assert_int_equal(in_sync(1 - dead), SLOT_COUNT);
		assert_int_equal(voters_of(1 - dead), 7);
		teardown(NULL);
		setup_pair(state);
	}
}

/* The witness is needed only when a node dies. */
static void
nothing_stops_without_the_witness(void **state)
{
	(void)state;
	isolated[2] = true;
	for (int ms = 0; ms < 5000; ms++) {
		pass(1);
		assert_true(has_lease(0) && has_lease(1));
	}
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	cluster_deinit(&nodes[2]); /* its new process votes once a table names it */
	start(2, 999);
	isolated[2] = false;
	pass(3000);
	assert_int_equal(nodes[0].authority.committed.boots[position_of(2)], 999);
	assert_true(cluster_is_named(&nodes[2]));
	isolated[0] = true;
	pass(500);
	assert_true(has_lease(1));
}

static void
a_witness_never_owns_anything(void **state)
{
	(void)state;
	order(2, CLUSTER_UNDRAIN);
	order(2, CLUSTER_DRAIN);
	pass(2000);
	assert_int_equal(state_of(0, 2), PEER_LEAVING);
	assert_int_equal(in_sync(0), 2 * SLOT_COUNT);
	order(2, CLUSTER_LEAVE); /* two nodes without a witness do not replicate */
	pass(3000);
	assert_true(nodes[2].left);
	assert_int_equal(state_of(0, 2), PEER_LEFT);
	assert_null(cluster_marks(&nodes[0]));
	assert_true(ring_is_owner(cluster_topology(&nodes[0]), nodes[1].self->id));
}

/* Three voters already tolerate one failure, and four tolerate no more. */
static void
a_witness_votes_only_where_that_helps(void **state)
{
	(void)state;
	begin_with(3, true);
	assert_int_equal(voters_of(0), 7);
	isolated[1] = true; /* now the witness helps */
	pass(1500);
	assert_int_equal(voters_of(0), 1 | 4 | 8);
	isolated[0] = true;
	pass(1500);
	assert_true(has_lease(2));
	teardown(NULL);
	begin_with(4, true);
	assert_int_equal(voters_of(0), 31);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(two_nodes_and_a_witness_keep_two_copies, setup_pair, teardown),
		cmocka_unit_test_setup_teardown(either_node_continues_without_the_other, setup_pair, teardown),
		cmocka_unit_test_setup_teardown(nothing_stops_without_the_witness, setup_pair, teardown),
		cmocka_unit_test_setup_teardown(a_witness_never_owns_anything, setup_pair, teardown),
		cmocka_unit_test_teardown(a_witness_votes_only_where_that_helps, teardown),
	};

	if (!seal_start())
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
