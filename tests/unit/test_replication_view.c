/* The replication status that operators see: missing replicas, replica lag, and advice. */
#define RIG_STAGED_MAX 256
#include "tests/unit/stream_rig.h"

#include "app/slipringd/core/replication_status.h"
#include "replication/census.h"
#include "replication/state.h"
#include "replication/view.h"
#include "tests/support/numbered_ring.h"

enum { WORKERS = 2, NODES = 4, SELF = 1 };

static struct ring_snapshot ring;
static struct replication repl;
static struct serve_ring served;
static const struct serve_ring *_Atomic published;
static _Atomic uint64_t commits[WORKERS], lease_ns;

/* Four nodes with `replication` owners of each slot, all in sync. */
static void
build_ring(uint8_t replication)
{
	static struct ring_in_sync in_sync;

	numbered_ring(&ring, 5, NODES, replication);
	ring_in_sync_set_all(&in_sync, ring.table.owner_count);
	ring_lead(&ring.table, &in_sync);
}

/* Removes a node from all in-sync sets, as the epoch after its death does. Returns the number of slots. */
static uint32_t
remove_from_sync(uint64_t id)
{
	uint16_t position = ring_find_id(&ring.topology, id);
	static struct ring_in_sync in_sync;
	uint32_t count = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		in_sync.synced[slot] = ring.table.synced[slot];
		for (unsigned n = 0; n < ring.table.owner_count; n++)
			if (ring_owner(&ring.table, (uint16_t)slot, n) == position) {
				in_sync.synced[slot] &= (uint8_t)~(1u << n);
				count++;
			}
	}
	ring_lead(&ring.table, &in_sync);
	return count;
}

static void
the_census_counts_missing_replicas(void **state)
{
	struct census census;
	uint32_t lost, synced = 0;

	(void)state;
	build_ring(3);
	census_take(&ring, NULL, &census);
	assert_true(census.under_replicated == 0 && census.vacant == 0);
	lost = remove_from_sync(2);
	census_take(&ring, NULL, &census);
	assert_int_equal(census.under_replicated, lost);
	assert_int_equal(census.missing[ring_find_id(&ring.topology, 2)], lost);
	for (uint32_t i = 0; i < NODES; i++)
		synced += census.synced[i];
	assert_int_equal(synced, 3 * SLOT_COUNT - lost);
	remove_from_sync(1);
	remove_from_sync(3);
	remove_from_sync(4);
	census_take(&ring, NULL, &census);
	assert_true(census.under_replicated == SLOT_COUNT && census.vacant == SLOT_COUNT);
	ring.table.copied = false;
	census_take(&ring, NULL, &census);
	assert_true(census.under_replicated == 0 && census.vacant == 0);
}

/* --- a leader ------------------------------------------------------------------------------------- */

static void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	config->ring = &published;
	config->commit = commits;
	config->lease_ns = &lease_ns;
}

/* A node that leads a part of the slots, with workers whose writes nobody has committed. */
static int
start(void **state)
{
	struct replication_config config = { .self = SELF, .worker_count = WORKERS, .peers_max = NODES,
		.silent_ns = NS_PER_SEC };

	(void)state;
	rig_streams_start_with(WORKERS, configure);
	rig_prove();
	atomic_store(&lease_ns, UINT64_MAX);
	served = (struct serve_ring){ .epoch = 5, .copied = true };
	memset(&served.own, 0xff, sizeof served.own);
	atomic_store(&published, &served);
	config.store = rig.store;
	assert_true(replication_init(&repl, &config));
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 20; i++)
		for (uint32_t w = 0; w < WORKERS; w++) {
			atomic_store(&commits[w], store_submitted(rig.store, w));
			rig_poll(w);
		}
	replication_deinit(&repl);
	rig_streams_stop();
	return 0;
}

static void
lead(void)
{
	replication_on_table(&repl, rig.now,
	    &(struct replication_table){ .ring = &ring, .named = true, .follows = true, .vacant = true });
}

/* Writes keys of worker 0 in slots that this node leads, until `count` writes are submitted. */
static void
write_keys(uint32_t count)
{
	for (uint32_t i = 0; store_submitted(rig.store, 0) < count; i++) {
		const char *key = rig_key_of(0, i);

		if (ring_owner(&ring.table, slot_of_key(view_text(key)), 0) != ring_find_id(&ring.topology, SELF))
			continue;
		rig_frame();
		rig_add(rig_set(key, "value"));
		rig_send_frame(0);
		rig_next_frame();
		rig_poll(0);
	}
}

static const struct replication_replica *
replica_of(const struct replication_view *view, uint64_t id)
{
	for (uint16_t i = 0; i < view->count; i++)
		if (view->replicas[i].id == id)
			return &view->replicas[i];
	fail_msg("node %u is no replica", (unsigned)id);
	return NULL;
}

static void
under_replicated_writes_are_counted(void **state)
{
	(void)state;
	build_ring(3);
	lead();
	write_keys(5);
	assert_false(repl.any_under_replicated);
	ring.topology.replication = 4; /* one more than there are */
	lead();
	assert_true(repl.any_under_replicated);
	view_count_under_replicated(&repl, 0, 0, 3);
	assert_int_equal(repl.counters.under_replicated_writes, 3);
	view_count_under_replicated(&repl, 0, 3, 5);
	assert_int_equal(repl.counters.under_replicated_writes, 5);
}

static void
a_leader_shows_the_lag_of_its_replicas(void **state)
{
	static struct replication_view view;
	struct repl_peer *peer;
	uint32_t synced = 0;

	(void)state;
	build_ring(3);
	lead();
	write_keys(5);
	peer = repl_peer_of(&repl, 3);
	peer->out[0].safe = 2;
	peer->out[0].waiting = true;
	peer->out[0].waiting_since_ns = rig.now.mono_ns;
	rig.now.mono_ns += 40 * NS_PER_MS;
	replication_view(&repl, rig.now, &view);
	assert_int_equal(view.count, NODES - 1);
	assert_int_equal(replica_of(&view, 3)->lag, 3);
	assert_true(replica_of(&view, 3)->lag_ns == 40 * NS_PER_MS);
	assert_true(replica_of(&view, 2)->lag_ns == 0 && replica_of(&view, 2)->lag == 5);
	for (uint16_t i = 0; i < view.count; i++)
		synced += view.replicas[i].synced;
	assert_int_equal(synced, 2 * (view.own + view.pending));
	repl.commit[0] = 5; /* committed writes never count as lag */
	replication_view(&repl, rig.now, &view);
	assert_int_equal(replica_of(&view, 3)->lag, 0);
}

static void
a_resync_shows_its_progress(void **state)
{
	static struct replication_view view;
	const struct replication_replica *replica;
	struct repl_peer *peer;

	(void)state;
	build_ring(3);
	remove_from_sync(2);
	lead();
	peer = repl_peer_of(&repl, 2);
	replication_view(&repl, rig.now, &view);
	replica = replica_of(&view, 2);
	assert_true(replica->missing > 0 && replica->synced == 0 && !replica->resyncing &&
	    replica->left_ns == UINT64_MAX);
	peer->resync = RESYNC_READING;
	peer->summary.begun_ns = rig.now.mono_ns;
	for (uint32_t w = 0; w < WORKERS; w++)
		peer->out[w].positions = 1000;
	peer->out[0].safe_cursor = REPL_JOB_END;
	peer->out[1].safe_cursor = 500;
	rig.now.mono_ns += 3 * NS_PER_SEC;
	replication_view(&repl, rig.now, &view);
	assert_true(replica->resyncing && replica->permille == 750 && replica->left_ns == NS_PER_SEC);
}

/* --- advice -------------------------------------------------------------------------------------- */

static struct cluster_view cluster;

static void
expect_advice(uint32_t under_replicated, enum replication_status status, bool urgent, const char *words)
{
	struct census census = { .under_replicated = under_replicated };
	char text[ADVICE_TEXT_SIZE];

	assert_int_equal(replication_status_of(&cluster), status);
	assert_int_equal(replication_status_advice(&cluster, &census, text), urgent);
	if (words ? !strstr(text, words) : text[0] != '\0')
		fail_msg("\"%s\" lacks \"%s\"", text, words ? words : "");
}

static void
an_under_replicated_cluster_gets_advice(void **state)
{
	(void)state;
	cluster = (struct cluster_view){ .epoch = 1, .replication_factor = 1, .count = 2 };
	for (int i = 0; i < 4; i++) {
		cluster.members[i] = (struct cluster_member_view){ .state = PEER_ALIVE };
		snprintf(cluster.members[i].id, sizeof cluster.members[i].id, "n%d", i + 1);
	}
	expect_advice(0, REPLICATION_STATUS_NONE, false, NULL);
	cluster.replication_factor = 2;
	expect_advice(0, REPLICATION_STATUS_WAITING, true,
	    "replication needs 3 nodes that own keys, and there are 2. Add a node, or a witness");
	cluster.count = 1;
	expect_advice(0, REPLICATION_STATUS_WAITING, true, "there is 1. Add nodes: two, or one and a witness");
	cluster.members[1].witness = true;
	cluster.count = 2;
	expect_advice(0, REPLICATION_STATUS_WAITING, true, "there is 1. Add a node: with the witness, two are enough");
	cluster.count = 3;
	expect_advice(0, REPLICATION_STATUS_WAITING, false, "the next epoch, which is due");
	cluster.copied = true;
	expect_advice(0, REPLICATION_STATUS_KEPT, false, NULL);
	cluster.members[1].state = PEER_DEAD;
	expect_advice(0, REPLICATION_STATUS_KEPT, true, "the witness n2 is dead");
	cluster.members[1] = (struct cluster_member_view){ .id = "n2", .state = PEER_ALIVE };
	expect_advice(0, REPLICATION_STATUS_KEPT, false, NULL);
	expect_advice(7, REPLICATION_STATUS_KEPT, false, "7 slots have fewer than 2 copies, and are being resynced");
	cluster.members[2].state = PEER_SUSPECTED;
	expect_advice(7, REPLICATION_STATUS_KEPT, false, "n3 does not answer");
	cluster.members[2].state = PEER_DEAD;
	expect_advice(7, REPLICATION_STATUS_KEPT, false, "n3 is dead");
	cluster.members[1].state = PEER_DEAD;
	expect_advice(7, REPLICATION_STATUS_KEPT, true, "only 1 of the nodes that own keys is up");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_census_counts_missing_replicas),
		cmocka_unit_test_setup_teardown(under_replicated_writes_are_counted, start, stop),
		cmocka_unit_test_setup_teardown(a_leader_shows_the_lag_of_its_replicas, start, stop),
		cmocka_unit_test_setup_teardown(a_resync_shows_its_progress, start, stop),
		cmocka_unit_test(an_under_replicated_cluster_gets_advice),
	};

	return cmocka_run_group_tests_name("replication view", tests, NULL, NULL);
}
