/*
 * The control core's tables on their way to the workers, under the thread sanitizer: one thread
 * publishes ever new ones, others read them between quiescent states, and one looks at
 * whether a table that somebody reads is ever written again.
 */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/outq.h"
#include "node/state.h"
#include "proto/resp/commands/ring_text.h"
#include "store/reclaim.h"

enum { READERS = 3, EPOCHS = 150, MEMBERS = 6 };

static struct cluster cluster;
static struct node_logic logic;
static struct counters counters;
static atomic_bool stop;
static _Atomic uint32_t reading[READERS]; /* epoch; 0: nothing */
static uint64_t told;   /* epochs that were news */
static uint64_t fenced; /* tables with which slots came or went */

void __wrap_store_fence(struct store *store, const struct slot_set *slots);

/* Slots come and go: nobody reads what is older than the table in force, so nobody takes them for the node's by it. */
void
__wrap_store_fence(struct store *store, const struct slot_set *slots)
{
	const struct serve_ring *ring = atomic_load(&logic.published.table);

	(void)store;
	fenced += slot_set_count(slots) > 0;
	for (int i = 0; ring && i < READERS; i++) {
		uint32_t epoch = atomic_load(&reading[i]);

		CHECK(epoch == 0 || epoch >= ring->epoch);
	}
}

static void
topology_set(uint64_t epoch)
{
	struct ring_topology *topology = &cluster.authority.committed.ring;

	memset(topology, 0, sizeof *topology);
	topology->replication = 1;
	for (uint16_t i = 0; i <= epoch % MEMBERS; i++)
		CHECK(ring_topology_add(topology, &(struct ring_member){ .id = i ? 1000u + i : cluster.self->id,
		    .index = i, .weight = 64, .state = RING_ALIVE }));
	topology->epoch = epoch;
	/* Answers take long to compose under the sanitizer. */
	cluster.self->record.clients.resp_port = epoch % 15 == 1 ? 6379 : 0;
	logic.table_dirty = true;
}

/* All of a table speaks of one epoch. */
static void
look(const struct serve_ring *ring)
{
	struct topology answer;

	CHECK(ring->epoch == ring->snapshot.topology.epoch && ring->epoch == ring->snapshot.table.epoch);
	CHECK(ring->snapshot.table.digest == ring->snapshot.topology.digest);
	CHECK(ring->snapshot.topology.count == ring->epoch % MEMBERS + 1);
	CHECK(topology_parse(view_of(ring->topology, ring->topology_len), &answer));
	CHECK(answer.epoch == ring->epoch && answer.node_count == ring->snapshot.topology.count);
	for (uint16_t slot = 0; slot < SLOT_COUNT; slot += 1021)
		CHECK(slot_set_has(&ring->own, slot) == (ring_owner(&ring->snapshot.table, slot, 0) == ring->self));
}

/* An answer about the ring that a connection still sends, though the ring may be another one meanwhile. */
struct sending {
	struct ring_text *text;
	uint32_t epoch;
};

static void
send_on(struct sending *sending, const struct serve_ring *ring)
{
	struct view nodes;
	char expected[32];

	if (!sending->text) {
		if (!ring->ring_text || !outq_pin(&ring->ring_text->pins))
			return;
		*sending = (struct sending){ ring->ring_text, ring->epoch };
		return;
	}
	nodes = sending->text->parts[RING_TEXT_NODES];
	snprintf(expected, sizeof expected, " master - 0 0 %u connected ", sending->epoch);
	CHECK(memmem(nodes.data, nodes.len, expected, strlen(expected)) || memmem(nodes.data, nodes.len, expected + 7, strlen(expected + 7)));
	outq_unpin(&sending->text->pins);
	sending->text = NULL;
}

struct burster {
	uint64_t rounds;
	int number;
	struct sending sending;
};

/* A worker's burst, with a sleep now and then. */
static void *
reader_main(void *argument)
{
	struct burster *reader = argument;
	uint32_t epoch = 0;

	role_worker_begin();
	reclaim_register();
	while (!atomic_load(&stop)) {
		const struct serve_ring *ring = atomic_load_explicit(&logic.published.table, memory_order_acquire);

		if (ring) {
			CHECK(ring->epoch >= epoch); /* never back */
			epoch = ring->epoch;
			atomic_store(&reading[reader->number], epoch);
			look(ring);
			if (reader->rounds % 8 == 0)
				send_on(&reader->sending, ring);
			look(ring);
			atomic_store(&reading[reader->number], 0);
		}
		reclaim_quiescent();
		if (++reader->rounds % 16 == 0) {
			reclaim_offline();
			reclaim_online();
		}
	}
	reclaim_unregister();
	if (reader->sending.text)
		outq_unpin(&reader->sending.text->pins);
	return NULL;
}

static int
start(void **state)
{
	struct store_config items = { .shard_count = 1, .memory_bytes = 16 << 20, .expected_item_size = 256 };
	struct node_logic_config parts = { .cluster = &cluster, .counters = &counters };
	struct cluster_config config;
	struct error error;

	(void)state;
	cluster_config_default(&config);
	memcpy(config.id, "n1", 3);
	config.boot = 1;
	config.address.port = 7946;
	config.api.port = 7411;
	config.members_max = 8;
	config.workers = 1;
	config.insecure = true;
	assert_true(cluster_init(&cluster, &config, (struct now){ .mono_ns = NS_PER_SEC }, 1));
	parts.store = store_create(&items, &error);
	assert_true(parts.store && node_logic_init(&logic, &parts));
	return 0;
}

static int
end(void **state)
{
	(void)state;
	node_logic_deinit(&logic);
	cluster_deinit(&cluster);
	store_destroy(logic.config.store);
	return 0;
}

/* Whether a table was published. */
static bool
publish(void)
{
	struct node_action action = { .kind = NODE_NOTHING };

	publish_step(&logic, &action);
	told += action.new_epoch;
	return action.new_table;
}

static void
a_table_is_whole_while_anybody_reads_it(void **state)
{
	pthread_t threads[READERS];
	struct burster readers[READERS];
	uint64_t ticks_told = 0;

	(void)state;
	role_core_begin();
	for (int i = 0; i < READERS; i++) {
		readers[i] = (struct burster){ .number = i };
		assert_int_equal(pthread_create(&threads[i], NULL, reader_main, &readers[i]), 0);
	}
	for (uint64_t epoch = 1; epoch <= EPOCHS; epoch++) {
		topology_set(epoch);
		while (tables_wait(&logic)) { /* until then the core sleeps but shortly */
			ticks_told += publish();
			sched_yield();
		}
		assert_int_equal(atomic_load(&logic.published.table)->epoch, epoch);
	}
	atomic_store(&stop, true);
	for (int i = 0; i < READERS; i++) {
		pthread_join(threads[i], NULL);
		assert_true(readers[i].rounds > 0);
	}
	assert_int_equal(told, EPOCHS);
	assert_int_equal(ticks_told, EPOCHS);
	assert_int_equal(fenced, EPOCHS); /* a member more or less: some slots go elsewhere each time */
}

static void
what_says_the_same_is_not_published_again(void **state)
{
	const struct serve_ring *ring = atomic_load(&logic.published.table);

	(void)state;
	role_core_begin();
	logic.table_dirty = true;
	assert_false(publish());
	assert_false(tables_wait(&logic));
	assert_ptr_equal(atomic_load(&logic.published.table), ring);
}

/* A worker stalls in a round, so the table after the next one has to wait. */
static void
a_lease_is_not_published_before_its_table(void **state)
{
	(void)state;
	role_core_begin();
	role_worker_begin();
	reclaim_register();
	topology_set(EPOCHS + 2);
	cluster.lease.until_ns = 2 * NS_PER_SEC;
	assert_true(publish());
	assert_int_equal(atomic_load(&logic.published.lease_ns), 2 * NS_PER_SEC);

	topology_set(EPOCHS + 3);
	cluster.lease.until_ns = 3 * NS_PER_SEC;
	assert_false(publish());
	assert_int_equal(atomic_load(&logic.published.lease_ns), 2 * NS_PER_SEC);

	reclaim_quiescent();
	assert_true(publish());
	assert_int_equal(atomic_load(&logic.published.lease_ns), 3 * NS_PER_SEC);
	reclaim_unregister();
}

/* Neither an epoch nor an event reports that a member's record has been completed. */
static void
a_host_name_that_is_learned_late_is_published(void **state)
{
	const struct serve_ring *ring;

	(void)state;
	role_core_begin();
	cluster.self->record.clients = (struct peer_clients){ .known = true, .resp_port = 7000, .host = "cache1" };
	cluster.clients_learned++;
	while (!publish() && tables_wait(&logic))
		sched_yield();
	ring = atomic_load(&logic.published.table);
	assert_int_equal(ring->nodes[ring->self].port, 7000);
	assert_string_equal(ring->nodes[ring->self].host, "cache1");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_table_is_whole_while_anybody_reads_it),
		cmocka_unit_test(what_says_the_same_is_not_published_again),
		cmocka_unit_test(a_lease_is_not_published_before_its_table),
		cmocka_unit_test(a_host_name_that_is_learned_late_is_published),
	};

	return cmocka_run_group_tests(tests, start, end);
}
