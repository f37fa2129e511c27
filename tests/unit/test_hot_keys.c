/*
 * Hot keys on replicas (replication/hot.h): three nodes with real stores, jobs and replication, in simulated time. The
 * tests play the clients, the link and the epochs.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "replication/replication.h"
#include "proto/peer/hot_key.h"
#include "store/heat.h"
#include "store/reclaim.h"
#include "tests/support/numbered_ring.h"
#include "tests/support/serving.h"

enum { NODES = 3, WORKERS_MAX = 3, MEMORY = 12 << 20, ROUND_MS = 2, NOBODY = -1 };

struct node {
	struct counters counters[WORKERS_MAX];
	struct replication repl;
	struct store *store; /* NULL: the node is down */
	struct serve *serves[WORKERS_MAX];
	uint64_t boot;
	uint32_t worker_count;
	bool earlier_release;  /* it neither sends nor understands the messages about hot keys */
	uint64_t report_bytes; /* sent to it */
};

struct load {
	uint32_t worker_counts[NODES];
	uint32_t hot_count, hot_len, cold_len;
	uint32_t cold_per_turn;
};

static struct node nodes[NODES];
static struct ring_snapshot owners, rings[2], *ring;
static struct load load;
static struct now now;
static uint32_t cold_count;
static int read_at; /* the node that answers reads; NOBODY: each key's leader */

/* --- the cluster ------------------------------------------------------------------------------ */

static void
start_node(int index, uint64_t memory_bytes)
{
	struct node *node = &nodes[index];
	struct serve_config config = { .worker_count = load.worker_counts[index], .boot = 7, .version = "test" };
	struct error error;

	node->boot++;
	node->worker_count = config.worker_count;
	node->store = store_create(&(struct store_config){ .shard_count = node->worker_count, .items_max = 6000,
	    .memory_bytes = memory_bytes, .staged_max = 1024, .node = (uint16_t)index,
	    .secret = { (uint8_t)index } }, &error);
	assert_non_null(node->store);
	config.store = node->store;
	for (uint32_t w = 0; w < node->worker_count; w++)
		config.all_counters[w] = &node->counters[w];
	for (uint32_t w = 0; w < node->worker_count; w++) {
		config.worker = w;
		config.counters = &node->counters[w];
		node->serves[w] = serve_create(&config, &error);
		assert_non_null(node->serves[w]);
		shard_stage(store_shard(node->store, w), true);
	}
	assert_true(replication_init(&node->repl, &(struct replication_config){ .self = (uint64_t)index + 1,
	    .peers_max = NODES, .worker_count = node->worker_count, .store = node->store, .silent_ns = NS_PER_SEC,
	    .memory = 16 << 20, .backlog = 1 << 16 }));
}

static void
stop_node(int index)
{
	struct node *node = &nodes[index];

	if (!node->store)
		return;
	assert_int_equal(node->repl.counters.malformed + node->repl.counters.differences, 0);
	replication_deinit(&node->repl);
	for (uint32_t w = 0; w < node->worker_count; w++)
		serve_destroy(node->serves[w]);
	store_destroy(node->store);
	node->store = NULL;
}

static void
deliver(int from, const struct replication_post *post)
{
	static uint8_t bytes[LINK_MESSAGE_MAX];
	struct node *to = &nodes[post->member - 1];
	uint8_t kind = post->head.data[5];
	bool about_hot_keys = kind == REPL_HOT || kind == REPL_HOT_ACK || kind == REPL_HOT_MISSING;

	to->report_bytes += kind == REPL_HOT ? post->body.len : 0;
	if (!to->store || (about_hot_keys && (to->earlier_release || nodes[from].earlier_release)))
		return;
	memcpy(bytes, post->head.data, post->head.len);
	if (post->body.len > 0)
		memcpy(bytes + post->head.len, post->body.data, post->body.len);
	replication_on_message(&to->repl, now, (uint64_t)from + 1, nodes[from].boot,
	    view_of(bytes, post->head.len + post->body.len));
}

static void
run_node(int index)
{
	struct node *node = &nodes[index];
	struct replication_post post;
	struct mail *mail;

	for (uint32_t w = 0; w < node->worker_count; w++) {
		struct shard *shard = store_shard(node->store, w);

		shard_commit(shard, node->repl.commit[w]);
		shard_submit(shard);
		reclaim_quiescent();
		shard_tick(shard, &now, 256);
	}
	replication_tick(&node->repl, now);
	for (; replication_post(&node->repl, now, &post); replication_posted(&node->repl, now, true))
		deliver(index, &post);
	for (uint32_t jobs = 0; jobs < REPL_MAILS_MAX && (mail = replication_next_mail(&node->repl)) != NULL; jobs++) {
		serve_repl_job(node->serves[mail->to], &now, mail);
		replication_on_mail(&node->repl, mail);
	}
}

static void
run_ms(uint32_t ms)
{
	for (uint32_t round = 0; round < ms / ROUND_MS; round++) {
		now.mono_ns += ROUND_MS * NS_PER_MS;
		now.wall_ms += ROUND_MS;
		for (int index = 0; index < NODES; index++)
			if (nodes[index].store)
				run_node(index);
	}
}

/* The next epoch, in which all nodes but one are in sync. */
static void
next_epoch(int absent)
{
	static struct ring_in_sync in_sync;
	uint64_t epoch = ring ? ring->topology.epoch + 1 : 1;

	ring = &rings[epoch % 2];
	*ring = owners;
	ring->topology.epoch = epoch;
	ring_in_sync_set_all(&in_sync, ring->table.owner_count);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < NODES; n++)
			if (ring_owner(&ring->table, (uint16_t)slot, n) == absent)
				in_sync.synced[slot] &= (uint8_t)~(1u << n);
	ring_lead(&ring->table, &in_sync);
	for (int index = 0; index < NODES; index++) {
		struct replication *repl = &nodes[index].repl;

		if (!nodes[index].store)
			continue;
		replication_on_table(repl, now, &(struct replication_table){ .ring = ring, .named = true,
		    .vacant = epoch == 1, .follows = repl->ring != NULL, .lease_wait_ns = 10 * NS_PER_MS });
		replication_on_settled(repl);
	}
	run_ms(30);
	for (int index = 0; index < NODES; index++)
		assert_false(nodes[index].store && nodes[index].repl.any_pending);
}

static void
start_cluster(struct load wanted)
{
	memset(nodes, 0, sizeof nodes);
	load = wanted;
	now = (struct now){ .mono_ns = NS_PER_SEC, .wall_ms = 1700000000000 };
	ring = NULL;
	read_at = NOBODY;
	for (int index = 0; index < NODES; index++)
		start_node(index, MEMORY);
	next_epoch(NOBODY);
}

static int
stop_cluster(void **state)
{
	(void)state;
	for (int index = 0; index < NODES; index++)
		stop_node(index);
	return 0;
}

/* --- clients ---------------------------------------------------------------------------------- */

/* The view dies with the next call. */
static struct view
key_of(const char *prefix, uint32_t number)
{
	static char text[32];

	snprintf(text, sizeof text, "%s-%u", prefix, number);
	return view_text(text);
}

static int
leader_of(struct view key)
{
	return ring_owner(&ring->table, slot_of_key(key), 0);
}

static struct shard *
shard_at(int index, struct view key)
{
	return store_shard(nodes[index].store, slot_worker(slot_of_key(key), nodes[index].worker_count));
}

static struct item *
find(int index, struct view key)
{
	return shard_find(shard_at(index, key), &now, key, store_digest(nodes[index].store, key));
}

static void
write_key(struct view key, uint32_t len, uint8_t fill, uint64_t expiry_ms)
{
	int leader = leader_of(key);
	struct shard *shard = shard_at(leader, key);
	struct item *item;

	for (uint32_t waits = 0; shard_room(shard) < 2 * len + 4096 && !shard_make_room(shard, &now, 2 * len + 4096);) {
		assert_true(++waits < 100);
		run_ms(ROUND_MS);
	}
	assert_int_equal(shard_take(shard, &now, key, len, &item), STORE_OK);
	memset(item_value_room(item), fill, len);
	item_set_expiry_ms(item, expiry_ms);
	assert_int_equal(shard_publish(shard, &now, item, store_digest(nodes[leader].store, key)), STORE_OK);
}

static void
read_key(int index, struct view key)
{
	const struct item *item = find(index, key);

	if (item)
		item_read(item);
}

/* As if the node had evicted it. */
static void
lose_key(int index, struct view key)
{
	shard_apply_delete(shard_at(index, key), key, store_digest(nodes[index].store, key), 0);
}

static void
read_hot_keys(void)
{
	for (uint32_t i = 0; i < load.hot_count; i++) {
		struct view key = key_of("hot", i);

		read_key(read_at == NOBODY ? leader_of(key) : read_at, key);
	}
}

static void
write_hot_keys(void)
{
	for (uint32_t i = 0; i < load.hot_count; i++) {
		write_key(key_of("hot", i), load.hot_len, 'h', 0);
		if (i % 100 == 0 || load.hot_len > 10000)
			run_ms(ROUND_MS);
	}
	run_ms(20);
	read_hot_keys();
	read_hot_keys();
}

/* Each turn takes 10 ms, reads all hot keys, and writes keys that nobody reads. */
static void
run_load(uint32_t turns)
{
	for (; turns > 0; turns--) {
		read_hot_keys();
		for (uint32_t i = 0; i < load.cold_per_turn; i++)
			write_key(key_of("cold", cold_count++), load.cold_len, 'c', 0);
		run_ms(10);
	}
}

static uint32_t
hot_keys_at(int index)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < load.hot_count; i++) {
		struct view key = key_of("hot", i);

		count += find(index == NOBODY ? leader_of(key) : index, key) != NULL;
	}
	return count;
}

static void
assert_hot_keys_everywhere(void)
{
	for (int index = 0; index < NODES; index++)
		assert_int_equal(hot_keys_at(index), load.hot_count);
}

static bool
is_resynchronized(int absent)
{
	struct replication_claim claim;

	for (int index = 0; index < NODES; index++)
		if (index != absent &&
		    (replication_claims(&nodes[index].repl, &claim, 1) == 0 || claim.kind != REPL_CLAIM_RESYNCED))
			return false;
	return true;
}

/* The node dies and restarts empty under load. No hot key may be missing at its leader at any step. */
static void
restart(int absent, uint64_t memory_bytes)
{
	stop_node(absent);
	next_epoch(absent);
	assert_int_equal(hot_keys_at(NOBODY), load.hot_count);
	run_load(5);
	start_node(absent, memory_bytes);
	for (int index = 0; index < NODES; index++)
		if (index != absent)
			replication_on_restart(&nodes[index].repl, now, (uint64_t)absent + 1);
	next_epoch(absent);
	for (uint32_t turns = 0; !is_resynchronized(absent); turns++) {
		assert_true(turns < 1000);
		run_load(1);
	}
	next_epoch(NOBODY);
	assert_int_equal(hot_keys_at(NOBODY), load.hot_count);
}

static uint64_t
resent_count(void)
{
	uint64_t count = 0;

	for (int index = 0; index < NODES; index++)
		count += nodes[index].repl.counters.hot_resent;
	return count;
}

/* --- tests ------------------------------------------------------------------------------------ */

static const struct load small_values = { { 1, 1, 1 }, 1500, 20, 20, 200 };  /* the table is the limit */
static const struct load mixed_workers = { { 2, 3, 1 }, 600, 200, 3000, 100 }; /* the memory is the limit */
static const struct load large_values = { { 1, 1, 1 }, 10, 300000, 200000, 2 };
static const struct load few_keys = { { 2, 2, 2 }, 30, 20, 20, 0 };

static void
hot_keys_survive_a_rolling_restart(void **state)
{
	start_cluster(*(const struct load *)*state);
	write_hot_keys();
	run_load(80);
	assert_true(store_evictions(nodes[0].store, 0) > 0);
	assert_hot_keys_everywhere();
	for (int index = 0; index < NODES; index++)
		restart(index, MEMORY);
}

static void
a_resync_into_less_memory_keeps_the_hot_keys(void **state)
{
	start_cluster(*(const struct load *)*state);
	write_hot_keys();
	run_load(60);
	restart(2, MEMORY * 2 / 3);
	assert_true(store_evictions(nodes[2].store, 0) > 0);
	assert_int_equal(hot_keys_at(2), load.hot_count);
}

static void
keys_that_are_read_at_one_replica_stay_everywhere(void **state)
{
	(void)state;
	start_cluster(mixed_workers);
	read_at = 1;
	write_hot_keys();
	run_load(80);
	assert_hot_keys_everywhere();
}

/* The cache turns over before the sweep finds all these keys, so the replicas evict some and get them back. */
static void
keys_that_turn_hot_in_a_full_cache_reach_the_replicas(void **state)
{
	(void)state;
	start_cluster((struct load){ { 1, 1, 1 }, 0, 20, 20, 800 });
	run_load(10);
	load.hot_count = 300;
	write_hot_keys();
	run_load(16);
	assert_true(resent_count() > 0);
	assert_hot_keys_everywhere();
}

static void
an_owner_gets_back_a_hot_key_but_no_other(void **state)
{
	(void)state;
	start_cluster(few_keys);
	write_key(key_of("cold", 0), 20, 'c', 0);
	write_key(key_of("expiring", 0), 20, 'e', now.wall_ms + 3000);
	write_hot_keys();
	lose_key(0, key_of("cold", 0));
	lose_key(0, key_of("expiring", 0));
	for (uint32_t i = 0; i < load.hot_count; i++)
		lose_key(0, key_of("hot", i));
	read_at = 1;
	for (uint32_t turn = 0; turn < 60; turn++) {
		read_key(1, key_of("expiring", 0));
		run_load(1);
	}
	assert_hot_keys_everywhere();
	assert_null(find(0, key_of("cold", 0)));
	assert_null(find(0, key_of("expiring", 0)));
}

static void
a_new_leader_fetches_hot_keys_that_it_lacks(void **state)
{
	(void)state;
	start_cluster(few_keys);
	write_hot_keys();
	run_load(30);
	run_ms(600);
	for (uint32_t i = 0; i < load.hot_count; i++)
		lose_key(1, key_of("hot", i));
	stop_node(0);
	next_epoch(0);
	run_ms(100);
	assert_int_equal(hot_keys_at(1), load.hot_count);
}

/* Keys are overwritten and deleted in every phase of their repair, at the leader and at a replica. */
static void
a_repair_never_brings_an_old_value_back(void **state)
{
	(void)state;
	start_cluster((struct load){ { 2, 2, 2 }, 900, 20, 20, 0 });
	write_hot_keys();
	read_at = 1;
	for (uint32_t i = 0; i < load.hot_count; i++)
		lose_key(0, key_of("hot", i));
	read_hot_keys();
	read_hot_keys();
	for (uint32_t i = 0; i < load.hot_count; i++) {
		struct view key = key_of("hot", i);
		int leader = leader_of(key);
		uint64_t digest = store_digest(nodes[leader].store, key);

		if (i % 2)
			write_key(key, 1, 'n', 0);
		else if (find(leader, key))
			shard_remove(shard_at(leader, key), find(leader, key), digest);
		else
			assert_true(shard_remove_absent(shard_at(leader, key), key, digest));
		if (i % 5 == 0)
			run_ms(ROUND_MS);
	}
	run_ms(600);
	assert_true(resent_count() > 0);
	for (uint32_t i = 0; i < load.hot_count * NODES; i++) {
		const struct item *item = find((int)(i % NODES), key_of("hot", i / NODES));

		assert_true(i / NODES % 2 ? item && view_equal(item_value(item), view_text("n")) : !item);
	}
}

static void
reports_end_when_reads_do(void **state)
{
	(void)state;
	start_cluster(small_values);
	write_hot_keys();
	run_load(40);
	run_ms(2000);
	assert_true(nodes[0].report_bytes > 0);
	nodes[0].report_bytes = 0;
	load.hot_count = 0;
	run_load(40);
	assert_int_equal(nodes[0].report_bytes, 0);
	for (int index = 0; index < NODES; index++)
		assert_int_equal(nodes[index].repl.hot.queue_count, 0);
}

static void
an_earlier_release_gets_few_reports_and_blocks_no_other_node(void **state)
{
	(void)state;
	start_cluster((struct load){ { 1, 1, 1 }, 4000, 20, 20, 100 });
	nodes[2].earlier_release = true;
	write_hot_keys();
	run_load(100);
	assert_true(nodes[2].report_bytes <= 2 * (NS_PER_SEC / HOT_ACK_TIMEOUT_NS + 1) * HOT_LIST_LEN);
	for (uint32_t i = 0; i < load.hot_count; i++)
		if (leader_of(key_of("hot", i)) != 2)
			assert_true(find(0, key_of("hot", i)) && find(1, key_of("hot", i)));
}

static void
items_are_resent_at_a_bounded_rate(void **state)
{
	uint64_t begin_ns;

	(void)state;
	start_cluster((struct load){ { 1, 1, 1 }, 30, 200000, 0, 0 });
	write_hot_keys();
	for (uint32_t i = 0; i < load.hot_count; i++)
		if (leader_of(key_of("hot", i)) == 0)
			lose_key(1, key_of("hot", i));
	for (uint32_t turns = 0; resent_count() == 0; turns++) {
		assert_true(turns < 100);
		run_load(1);
	}
	for (begin_ns = now.mono_ns; hot_keys_at(1) < load.hot_count; run_load(1))
		assert_true(now.mono_ns < begin_ns + NS_PER_SEC);
	assert_true(resent_count() > 5);
	assert_true((resent_count() - 2) * load.hot_len <= (now.mono_ns - begin_ns) * HOT_BYTES_PER_SEC / NS_PER_SEC);
}

static void
a_list_of_keys_is_read_as_written_unless_it_is_cut(void **state)
{
	const struct hot_key written = { .key = view_text("key"), .slot = 0x1234, .value_len = 0x10000, .heat = 0xc3 };
	uint8_t bytes[11];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct reader in = reader_of(bytes, sizeof bytes);
	struct hot_key hot;

	(void)state;
	hot_key_compose(&out, &written);
	assert_memory_equal(bytes, "\x34\x12\x03\x00\x00\x00\x01\xc3key", sizeof bytes);
	assert_true(hot_key_next(&in, &hot) && view_equal(hot.key, written.key) && hot.slot == written.slot &&
	    hot.value_len == written.value_len && hot.heat == written.heat);
	assert_false(hot_key_next(&in, &hot) || in.failed);
	for (uint32_t len = 1; len < sizeof bytes; len++) {
		in = reader_of(bytes, len);
		assert_true(!hot_key_next(&in, &hot) && in.failed);
	}
}

#define TEST(name) cmocka_unit_test_teardown(name, stop_cluster)
#define TEST_WITH(name, load) { #name ": " #load, name, NULL, stop_cluster, (void *)(uintptr_t)&(load) }

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST_WITH(hot_keys_survive_a_rolling_restart, small_values),
		TEST_WITH(hot_keys_survive_a_rolling_restart, mixed_workers),
		TEST_WITH(hot_keys_survive_a_rolling_restart, large_values),
		TEST_WITH(a_resync_into_less_memory_keeps_the_hot_keys, mixed_workers),
		TEST_WITH(a_resync_into_less_memory_keeps_the_hot_keys, large_values),
		TEST(keys_that_are_read_at_one_replica_stay_everywhere),
		TEST(keys_that_turn_hot_in_a_full_cache_reach_the_replicas),
		TEST(an_owner_gets_back_a_hot_key_but_no_other),
		TEST(a_new_leader_fetches_hot_keys_that_it_lacks),
		TEST(a_repair_never_brings_an_old_value_back),
		TEST(reports_end_when_reads_do),
		TEST(an_earlier_release_gets_few_reports_and_blocks_no_other_node),
		TEST(items_are_resent_at_a_bounded_rate),
		TEST(a_list_of_keys_is_read_as_written_unless_it_is_cut),
	};
	struct error error;
	int failed;

	CHECK(reclaim_start(&error) == STATUS_OK);
	reclaim_register();
	numbered_ring(&owners, 0, NODES, NODES);
	failed = cmocka_run_group_tests_name("hot keys", tests, NULL, NULL);
	reclaim_unregister();
	reclaim_stop();
	return failed;
}
