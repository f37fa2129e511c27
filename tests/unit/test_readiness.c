/* Unit tests of the decisions around a restart: are replicas complete, is a node ready, and may it stop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "replication/census.h"
#include "replication/readiness.h"
#include "node/departure.h"
#include "tests/support/numbered_ring.h"

enum { SELF = 1, SECOND = 2, THIRD = 3, STEP_MS = 100 };

static struct ring_snapshot ring;
static struct ring_presence presence;
static struct departure departure;
static struct departure_facts facts;
static uint64_t now_ns;

/* Three running nodes, each in sync in every slot. */
static int
setup(void **state)
{
	static struct ring_in_sync in_sync;
	struct cluster_config config;

	(void)state;
	numbered_ring(&ring, 5, 3, 3);
	ring_in_sync_set_all(&in_sync, 3);
	ring_lead(&ring.table, &in_sync);
	memset(&presence, 0, sizeof presence);
	memset(&facts, 0, sizeof facts);
	cluster_config_default(&config);
	now_ns = NS_PER_SEC;
	departure_begin(&departure, &config, now_ns);
	return 0;
}

static void
set_presence(uint64_t id, enum presence value)
{
	presence.of[ring_find_id(&ring.topology, id)] = (uint8_t)value;
}

static void
set_synced(uint64_t id, bool synced)
{
	uint16_t position = ring_find_id(&ring.topology, id);

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < 3; n++)
			if (ring_owner(&ring.table, (uint16_t)slot, n) == position)
				ring.table.synced[slot] =
				    (uint8_t)((ring.table.synced[slot] & ~(1u << n)) | synced << n);
}

static enum readiness
readiness_after(enum readiness before)
{
	stake_compute(&ring, &presence, SELF, &facts.stake);
	return readiness_next(before, &facts.stake);
}

/* Steps for this many seconds, with or without resync progress. Returns the last phase. */
static enum departure_phase
depart_for(uint32_t seconds, bool progress)
{
	stake_compute(&ring, &presence, SELF, &facts.stake);
	for (uint32_t ms = 0; ms < seconds * MS_PER_SEC; ms += STEP_MS) {
		now_ns += STEP_MS * NS_PER_MS;
		facts.pages += progress;
		departure_step(&departure, &facts, now_ns);
	}
	return departure.phase;
}

static void
only_running_processes_count_as_replicas(void **state)
{
	struct census census;

	(void)state;
	for (enum presence value = PRESENCE_RUNNING; value <= PRESENCE_GONE; value++) {
		uint32_t missing = value <= PRESENCE_SUSPECTED ? 0 : SLOT_COUNT;

		set_presence(THIRD, value);
		census_take(&ring, &presence, &census);
		assert_int_equal(census.under_replicated, missing);
		assert_int_equal(census.missing[ring_find_id(&ring.topology, THIRD)], missing);
		assert_int_equal(census.synced[ring_find_id(&ring.topology, SELF)], SLOT_COUNT);
	}
}

static void
a_restarted_node_becomes_ready_when_in_sync_and_stays_ready(void **state)
{
	(void)state;
	set_presence(SELF, PRESENCE_RESTARTED); /* the table still lists its former process as in sync */
	assert_int_equal(readiness_after(READINESS_JOINING), READINESS_JOINING);
	set_presence(SELF, PRESENCE_RUNNING);
	set_synced(SELF, false);
	assert_int_equal(readiness_after(READINESS_JOINING), READINESS_RESYNCING);
	assert_int_equal(facts.stake.lacking, SLOT_COUNT);
	assert_int_equal(readiness_after(READINESS_READY), READINESS_READY);
	set_synced(SELF, true);
	set_presence(THIRD, PRESENCE_DEAD);
	set_synced(THIRD, false);
	assert_int_equal(readiness_after(READINESS_RESYNCING), READINESS_READY);
}

static void
keys_that_nobody_can_deliver_are_not_waited_for(void **state)
{
	(void)state;
	set_synced(SELF, false);
	set_synced(SECOND, false);
	set_presence(THIRD, PRESENCE_DEAD);
	assert_int_equal(readiness_after(READINESS_RESYNCING), READINESS_RESYNCING);
	set_presence(THIRD, PRESENCE_GONE);
	assert_int_equal(readiness_after(READINESS_RESYNCING), READINESS_READY);
	set_synced(THIRD, false); /* the next epoch will name owners that start empty */
	assert_int_equal(readiness_after(READINESS_RESYNCING), READINESS_RESYNCING);
}

static void
the_service_manager_waits_only_while_there_is_progress(void **state)
{
	struct readiness_report report = { .first_start = true };
	struct readiness_wait wait = { .progress_ns = now_ns };

	(void)state;
	assert_true(readiness_is_coming(&wait, &report, now_ns + 4 * NS_PER_SEC));
	assert_false(readiness_is_coming(&wait, &report, now_ns + 5 * NS_PER_SEC));
	report.first_start = false;
	assert_true(readiness_is_coming(&wait, &report, now_ns + 29 * NS_PER_SEC));
	assert_false(readiness_is_coming(&wait, &report, now_ns + 30 * NS_PER_SEC));
	for (report.readiness = READINESS_RESYNCING; report.pages < 100; report.pages++)
		assert_true(readiness_is_coming(&wait, &report, now_ns += 40 * NS_PER_SEC));
	assert_false(readiness_is_coming(&wait, &wait.last, now_ns + 30 * NS_PER_SEC));
	report.had_no_room = true;
	assert_true(readiness_is_coming(&wait, &report, now_ns + 29 * NS_PER_SEC));
	report.pages++;
	assert_false(readiness_is_coming(&wait, &report, now_ns + 30 * NS_PER_SEC));
}

static void
a_node_that_can_be_spared_hands_over_at_once(void **state)
{
	(void)state;
	assert_int_equal(depart_for(1, false), DEPARTURE_HANDOVER);
	facts.released = true;
	assert_int_equal(depart_for(1, false), DEPARTURE_DONE);
}

static void
the_last_copy_stays_while_a_resync_makes_progress(void **state)
{
	(void)state;
	set_presence(SECOND, PRESENCE_SUSPECTED);
	set_presence(THIRD, PRESENCE_DEAD);
	assert_int_equal(depart_for(2, false), DEPARTURE_HANDOVER);
	assert_int_equal(facts.stake.sole, SLOT_COUNT);
	set_presence(SECOND, PRESENCE_RESTARTED);
	assert_int_equal(depart_for(15, false), DEPARTURE_RESYNC);
	set_presence(SECOND, PRESENCE_RUNNING);
	set_synced(SECOND, false);
	assert_int_equal(depart_for(3600, true), DEPARTURE_RESYNC);
	now_ns += 600 * NS_PER_SEC; /* the process was stopped */
	assert_int_equal(depart_for(10, false), DEPARTURE_RESYNC);
	set_synced(SECOND, true);
	assert_int_equal(depart_for(3, false), DEPARTURE_HANDOVER);
}

static void
a_stalled_resync_is_given_up(void **state)
{
	(void)state;
	set_synced(THIRD, false);
	assert_int_equal(depart_for(19, false), DEPARTURE_RESYNC);
	assert_int_equal(depart_for(2, false), DEPARTURE_HANDOVER);
	assert_int_equal(depart_for(4, false), DEPARTURE_EXPIRED);
	assert_int_equal(depart_for(1, true), DEPARTURE_EXPIRED);
}

static void
a_whole_cluster_stops_after_the_handover_timeout(void **state)
{
	(void)state;
	assert_int_equal(depart_for(3, false), DEPARTURE_HANDOVER);
	assert_int_equal(depart_for(2, false), DEPARTURE_EXPIRED);
}

/* With a replication factor of 1 a single other holder is a majority, but here that one is stopping too. */
static void
a_failed_handover_waits_for_every_resync(void **state)
{
	(void)state;
	ring.topology.replication = 1;
	set_synced(THIRD, false);
	assert_int_equal(depart_for(3, true), DEPARTURE_HANDOVER);
	assert_int_equal(depart_for(600, true), DEPARTURE_RESYNC);
	assert_int_equal(depart_for(25, false), DEPARTURE_EXPIRED);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(only_running_processes_count_as_replicas, setup),
		cmocka_unit_test_setup(a_restarted_node_becomes_ready_when_in_sync_and_stays_ready, setup),
		cmocka_unit_test_setup(keys_that_nobody_can_deliver_are_not_waited_for, setup),
		cmocka_unit_test_setup(the_service_manager_waits_only_while_there_is_progress, setup),
		cmocka_unit_test_setup(a_node_that_can_be_spared_hands_over_at_once, setup),
		cmocka_unit_test_setup(the_last_copy_stays_while_a_resync_makes_progress, setup),
		cmocka_unit_test_setup(a_stalled_resync_is_given_up, setup),
		cmocka_unit_test_setup(a_whole_cluster_stops_after_the_handover_timeout, setup),
		cmocka_unit_test_setup(a_failed_handover_waits_for_every_resync, setup),
	};

	return cmocka_run_group_tests_name("readiness", tests, NULL, NULL);
}
