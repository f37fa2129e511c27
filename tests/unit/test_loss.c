/* Unit tests of lib/cluster/loss and presence: which slots count as lost, and which processes as running. */
#include "tests/unit/gossip_rig.h"

#include "cluster/sync.h"

static void
found_cluster(uint8_t replication)
{
	cluster_config_default(&common);
	common.members_max = 8;
	common.key_count = 1;
	common.dead_delay_ns = NS_PER_SEC;
	common.copies = true;
	common.replication = replication;
	count = FEW;
	begin();
	for (int i = 0; i < count; i++) {
		assert_true(cluster_topology(&nodes[i])->epoch > 0);
		assert_int_equal(nodes[i].authority.slots_emptied, 0);
	}
}

/* The node keeps its epoch floor, as the daemon does. */
static void
restart(int node)
{
	uint64_t boot = nodes[node].config.boot + 100;

	common.memo = cluster_memo(&nodes[node]);
	cluster_deinit(&nodes[node]);
	start(node, boot);
}

static uint32_t
slots_of(int node)
{
	uint32_t slots[RING_MEMBERS_MAX], firsts[RING_MEMBERS_MAX];

	sync_owners(&nodes[0].authority);
	ring_shares(&nodes[0].sync->before, slots, firsts);
	return firsts[ring_find_id(cluster_topology(&nodes[0]), nodes[node].self->id)];
}

static void
a_restart_of_all_nodes_loses_all_slots(void **state)
{
	(void)state;
	for (uint8_t replication = 1; replication <= 3; replication += 2) {
		int reporters = 0;

		found_cluster(replication);
		for (int i = 0; i < count; i++)
			restart(i);
		pass(3000);
		for (int i = 0; i < count; i++)
			reporters += nodes[i].authority.slots_emptied == SLOT_COUNT;
		assert_true(reporters >= 2);
		teardown(NULL);
	}
}

static void
a_restart_loses_slots_only_with_one_copy(void **state)
{
	(void)state;
	for (uint8_t replication = 1; replication <= 3; replication += 2) {
		found_cluster(replication);
		restart(2);
		pass(2000);
		assert_true(cluster_is_named(&nodes[2]));
		assert_int_equal(nodes[0].authority.slots_emptied, replication == 1 ? slots_of(2) : 0);
		assert_true(replication == 1 || nodes[2].authority.slots_emptied == 0);
		teardown(NULL);
	}
}

/* The others return one by one, much later than dead_delay, so the recovery needs the survivor's vote. */
static void
with_one_copy_a_recovery_loses_the_slots_of_the_restarted(void **state)
{
	uint64_t epoch;
	uint32_t own;

	(void)state;
	found_cluster(1);
	epoch = cluster_topology(&nodes[0])->epoch;
	own = slots_of(0);
	isolated[1] = isolated[2] = true;
	pass(5000);
	restart(1);
	isolated[1] = false;
	pass(1500);
	assert_true(cluster_is_named(&nodes[1]) && cluster_topology(&nodes[0])->epoch > epoch + 1);
	assert_int_equal(nodes[0].authority.slots_emptied, SLOT_COUNT - own);
	assert_true(cluster_keeps_tenure(&nodes[0], epoch));
	teardown(NULL);
}

/* It may have been overwritten elsewhere, under a table that only the restarted nodes had. */
static void
a_node_that_a_forgotten_table_has_removed_keeps_nothing(void **state)
{
	uint64_t epoch;

	(void)state;
	found_cluster(1);
	epoch = cluster_topology(&nodes[0])->epoch;
	isolated[0] = true;
	pass(4000);
	assert_false(ring_is_owner(cluster_topology(&nodes[1]), nodes[0].self->id));
	isolated[2] = true;
	restart(1);
	isolated[0] = false;
	pass(4000);
	assert_true(cluster_topology(&nodes[0])->epoch > epoch + 1);
	assert_false(cluster_keeps_tenure(&nodes[0], epoch));
	teardown(NULL);
}

static void
with_one_copy_a_death_loses_its_slots(void **state)
{
	uint32_t slots;

	(void)state;
	found_cluster(1);
	slots = slots_of(2);
	isolated[2] = true;
	pass(4000);
	assert_int_equal(slots_of(2), 0);
	assert_int_equal(nodes[0].authority.slots_emptied, slots);
	teardown(NULL);
}

static void
a_planned_move_loses_nothing(void **state)
{
	struct cluster_report resynced[2];

	(void)state;
	found_cluster(1);
	order(2, CLUSTER_DRAIN);
	pass(1000);
	assert_true(cluster_keeps(&nodes[2]));
	for (int round = 0; round < 3; round++) {
		for (int leader = 0; leader < count; leader++) {
			uint32_t reports = 0;

			for (int i = 0; i < 2; i++)
				if (i != leader)
					resynced[reports++] = (struct cluster_report){ nodes[i].self->id,
						nodes[i].config.boot, CLUSTER_RESYNCED,
						cluster_topology(&nodes[leader])->epoch, NULL };
			cluster_report(&nodes[leader], (struct now){ .mono_ns = now_ns }, resynced, reports);
		}
		pass(700);
	}
	assert_null(cluster_marks(&nodes[0]));
	assert_int_equal(slots_of(2), 0);
	for (int i = 0; i < count; i++)
		assert_int_equal(nodes[i].authority.slots_emptied, 0);
	teardown(NULL);
}

static enum presence
presence_of_third(const struct ring_snapshot *ring)
{
	struct ring_presence presence;

	cluster_presence(&nodes[0], ring, &presence);
	return presence.of[ring_find_id(&ring->topology, nodes[2].self->id)];
}

static void
presence_follows_the_process_that_a_table_names(void **state)
{
	static struct ring_snapshot ring;
	enum presence last = PRESENCE_RUNNING;
	unsigned seen = 0;

	(void)state;
	found_cluster(3);
	ring.topology = *cluster_topology(&nodes[0]);
	cluster_boots(&nodes[0], &ring);
	isolated[2] = true;
	for (int ms = 0; ms < 3000; ms += 10) {
		assert_true(presence_of_third(&ring) >= last);
		last = presence_of_third(&ring);
		seen |= 1u << last;
		pass(10);
	}
	assert_int_equal(seen,
	    1 << PRESENCE_RUNNING | 1 << PRESENCE_SUSPECTED | 1 << PRESENCE_DEAD | 1 << PRESENCE_GONE);
	isolated[2] = false;
	restart(2);
	pass(1500);
	assert_true(cluster_is_named(&nodes[2]));
	assert_int_equal(presence_of_third(&ring), PRESENCE_RESTARTED); /* the snapshot is of the older epoch */
	teardown(NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restart_of_all_nodes_loses_all_slots),
		cmocka_unit_test(a_restart_loses_slots_only_with_one_copy),
		cmocka_unit_test(with_one_copy_a_recovery_loses_the_slots_of_the_restarted),
		cmocka_unit_test(a_node_that_a_forgotten_table_has_removed_keeps_nothing),
		cmocka_unit_test(with_one_copy_a_death_loses_its_slots),
		cmocka_unit_test(a_planned_move_loses_nothing),
		cmocka_unit_test(presence_follows_the_process_that_a_table_names),
	};

	return cmocka_run_group_tests_name("loss", tests, NULL, NULL);
}
