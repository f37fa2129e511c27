/* A node with persistence on a simulated disk: time across restarts, disk errors, damage and its repair. */
#include "tests/unit/log_rig.h"

#include "log/repair.h"
#include "store/evicted.h"
#include "tests/support/long.h"

enum { WRITES = 60, KEYS = 10 };

static void
start(enum persistence_mode mode)
{
	if (!node_start(mode, 2, 0))
		fail_msg("%s", node.error.text);
}

static void
restart_after(int64_t downtime_ms)
{
	node_kill();
	node.date_ms += (uint64_t)downtime_ms;
	start(PERSISTENCE_BATCH);
}

/* --- time ------------------------------------------------------------------------------------- */

static void
an_expired_item_does_not_bring_its_older_value_back(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a old\r\nSET a new PX 5000\r\nSET b stays PX 9000\r\n", "+OK\r\n+OK\r\n+OK\r\n");
	restart_after(5999);
	node_talk("GET a\r\nPTTL b\r\n", "$-1\r\n:3000\r\n");
}

static void
a_step_of_the_date_while_the_node_ran_makes_no_item_live_longer(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a 1 PX 9000\r\n", "+OK\r\n");
	rig.now.stepped_ms = -3600 * 1000;
	node_talk("SET b 1\r\n", "+OK\r\n");
	restart_after(999);
	node_talk("PTTL a\r\n", ":8000\r\n");
}

static void
a_date_that_went_back_drops_expiring_items_for_good(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a old\r\nSET a new EX 100\r\nSET b lasting\r\n", "+OK\r\n+OK\r\n+OK\r\n");
	restart_after(-60000);
	assert_true(node.startup.downtime_unknown);
	node_talk("GET a\r\nSET c later EX 100\r\n", "$-1\r\n+OK\r\n");
	restart_after(10);
	node_talk("MGET a b c\r\n", "*3\r\n$-1\r\n$7\r\nlasting\r\n$5\r\nlater\r\n");
}

static void
a_delayed_flush_happens_after_a_restart_unless_a_later_one_replaced_it(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	rig_streams[0].service = SERVICE_MEMCACHED_STREAM;
	node_talk("flush_all 5\r\nflush_all 20\r\nset a 0 0 1\r\n1\r\n", "OK\r\nOK\r\nSTORED\r\n");
	restart_after(10000);
	node_talk("GET a\r\n", "$1\r\n1\r\n");
	restart_after(15000);
	node_talk("GET a\r\nSET b 2\r\n", "$-1\r\n+OK\r\n");
	restart_after(10);
	node_talk("KEYS *\r\n", "*1\r\n$1\r\nb\r\n");
}

/* --- what the log has ------------------------------------------------------------------------- */

static void
a_write_that_missed_an_evicted_key_keeps_it_from_returning(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a old\r\nSET b old\r\n", "+OK\r\n+OK\r\n");
	for (uint32_t w = 0; w < rig.worker_count; w++)
		shard_evict(store_shard(rig.store, w), &rig.now, 2);
	node_talk("DEL a\r\nSET b new XX\r\n", ":0\r\n$-1\r\n");
	restart_after(10);
	node_talk("DBSIZE\r\n", ":0\r\n");
}

/* As a transaction does before its writes. The end of the worker's round submits them. */
static void
begin_flush(uint32_t worker, uint8_t scope)
{
	struct slot_set all;

	memset(&all, 0xff, sizeof all);
	assert_true(scope == SCOPE_ALL ? store_flush_staged(rig.store, worker, &rig.now, 0) :
	    store_flush_slots(rig.store, worker, scope, &all, 0));
}

static void
write_in_worker_1(uint32_t number)
{
	rig_write(&rig_streams[1], "SET ");
	rig_write(&rig_streams[1], rig_key_of(1, number));
	rig_write(&rig_streams[1], " new\r\n");
	rig_poll(1);
}

/* Worker 0 stands within a transaction that has flushed, while the log takes a write of worker 1. */
static void
the_log_has_no_flush_before_its_transaction_is_submitted(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a old\r\n", "+OK\r\n");
	for (uint8_t scope = SCOPE_ALL; scope <= scope_of_database(0); scope++) {
		begin_flush(0, scope);
		write_in_worker_1(scope);
		node_record();
		restart_after(10);
		node_talk("GET a\r\nDBSIZE\r\n", scope == SCOPE_ALL ? "$3\r\nold\r\n:2\r\n" : "$3\r\nold\r\n:3\r\n");
	}
}

static void
the_log_has_a_flush_without_the_later_one_of_an_open_transaction(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	for (uint8_t scope = SCOPE_ALL; scope <= scope_of_database(0); scope++) {
		node_talk("SET a old\r\n", "+OK\r\n");
		begin_flush(1, scope);
		write_in_worker_1(scope);
		begin_flush(0, scope);
		node_record();
		restart_after(10);
		node_talk("GET a\r\nDBSIZE\r\n", "$-1\r\n:1\r\n");
	}
}

static void
the_log_has_a_delayed_flush_that_an_open_transaction_has_cancelled(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	assert_true(store_flush_staged(rig.store, 1, &rig.now, rig.now.wall_ms + 5000));
	write_in_worker_1(0);
	begin_flush(0, SCOPE_ALL);
	node_record();
	restart_after(10);
	node_talk("DBSIZE\r\n", ":1\r\n");
	restart_after(5000);
	node_talk("DBSIZE\r\n", ":0\r\n");
}

/* Worker 0 has no keys, so its part of the checkpoint ends first. The later pages of worker 1 are empty. */
static void
a_checkpoint_does_not_end_while_a_transaction_that_has_flushed_is_open(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	for (uint32_t i = 0; i < WRITES; i++) {
		write_in_worker_1(i);
		node_run(20);
	}
	rig_write(&rig_streams[0], "SAVE\r\n");
	while (node.recorder->checkpoint.page_bytes < 400)
		node_run(1);
	begin_flush(0, SCOPE_ALL);
	for (uint32_t round = 0; round < 500; round++) {
		rig_poll(1);
		node_record();
	}
	restart_after(10);
	node_talk("DBSIZE\r\n", ":60\r\n");
}

static void
a_log_that_the_node_has_served_without_is_not_loaded(void **state)
{
	struct error error;
	bool marked;

	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a old\r\n", "+OK\r\n");
	assert_true(node_stop());
	assert_int_equal(log_mark_outdated(&disk.ops, &marked, &error), STATUS_OK);
	assert_true(marked);
	start(PERSISTENCE_BATCH);
	assert_true(node.startup.was_outdated);
	node_talk("GET a\r\nSET b 1\r\n", "$-1\r\n+OK\r\n");
	restart_after(10);
	node_talk("KEYS *\r\n", "*1\r\n$1\r\nb\r\n");
}

static void
the_snapshot_of_a_stop_outlives_a_power_loss_in_the_next_run(void **state)
{
	(void)state;
	start(PERSISTENCE_SNAPSHOT);
	node_talk("SET a old\r\n", "+OK\r\n");
	assert_true(node_stop());
	start(PERSISTENCE_SNAPSHOT);
	node_talk("GETDEL a\r\n", "$3\r\nold\r\n");
	node_kill();
	disk_lose_power(&disk);
	start(PERSISTENCE_SNAPSHOT);
	node_talk("GET a\r\n", "$3\r\nold\r\n");
}

static void
a_save_stays_until_the_next_one(void **state)
{
	(void)state;
	start(PERSISTENCE_SNAPSHOT);
	node_talk("SET a old\r\nSAVE\r\n", "+OK\r\n+OK\r\n");
	node_kill();
	start(PERSISTENCE_SNAPSHOT);
	node_talk("GETDEL a\r\n", "$3\r\nold\r\n");
	node_kill();
	start(PERSISTENCE_SNAPSHOT);
	node_talk("GETDEL a\r\nSAVE\r\n", "$3\r\nold\r\n+OK\r\n");
	node_kill();
	start(PERSISTENCE_SNAPSHOT);
	node_talk("GET a\r\n", "$-1\r\n");
}

/* The keys are so long that their evictions overflow the ring in each round, at another place. */
static void
a_checkpoint_makes_up_for_evictions_that_the_log_has_missed(void **state)
{
	static char command[RESP_KEY_LEN_MAX];

	(void)state;
	assert_true(node_start(PERSISTENCE_BATCH, 1, 0));
	node.recorder->config.checkpoint_bytes = 8 << 20;
	for (uint64_t round = 1; round <= 2; round++) {
		for (int key = 0; key < EVICTED_RING_LEN / 7000; key++) {
			snprintf(command, sizeof command, "SET %08000d v\r\n", key);
			node_talk(command, "+OK\r\n");
		}
		while (shard_evict(store_shard(rig.store, 0), &rig.now, SHARD_EVICT_MAX) > 0)
			continue;
		node_talk(command, "+OK\r\n");
		assert_int_equal(node.state.checkpoints, round);
	}
	restart_after(10);
	node_talk("DBSIZE\r\n", ":1\r\n");
}

/* --- transactions ----------------------------------------------------------------------------- */

/* Gives KEYS keys of one slot the same value, of `len` bytes. */
static void
send_transaction(int letter, uint32_t len)
{
	static char value[LOG_BODY_WANT / 4];
	char head[64];

	memset(value, letter, len);
	rig_write(&rig_streams[1], "MULTI\r\n");
	for (uint32_t key = 0; key < KEYS; key++) {
		snprintf(head, sizeof head, "*3\r\n$3\r\nSET\r\n$4\r\n{t}%u\r\n$%u\r\n", key, len);
		rig_write(&rig_streams[1], head);
		rig_put(&rig_streams[1], value, len);
		rig_write(&rig_streams[1], "\r\n");
	}
	rig_write(&rig_streams[1], "EXEC\r\n");
}

/* Transactions go on during a checkpoint. Each is longer than a page, and the last one also than a block. */
static void
a_kill_at_any_step_of_a_checkpoint_leaves_whole_transactions(void **state)
{
	bool was_killed = true;

	(void)state;
	for (uint32_t operations = 1; was_killed; operations += short_or_long(3, 1)) {
		char name[] = "{t}0";

		node_reset(1);
		start(PERSISTENCE_BATCH);
		send_transaction('a', 100);
		node_run(20);
		disk.operations_left = operations;
		rig_write(&rig_streams[0], "BGSAVE\r\n");
		for (int letter = 'b'; letter <= 'm'; letter++)
			send_transaction(letter, letter < 'm' ? 100 : LOG_BODY_WANT / 8);
		for (uint32_t rounds = 0; rounds < 600 && !disk.dead; rounds++)
			node_run(1);
		was_killed = disk.dead;
		assert_true(was_killed || (node.state.checkpoints >= 1 && item_value(node_item(name)).data[0] == 'm'));
		restart_after(10);
		for (int key = 0; key < KEYS; key++) {
			name[3] = (char)('0' + key);
			assert_int_equal(item_value(node_item(name)).data[0], item_value(node_item("{t}0")).data[0]);
		}
		node_kill();
	}
}

/* --- slow and failing disks ------------------------------------------------------------------- */

static void
writes_wait_for_a_sync_that_is_a_second_late_and_reads_do_not(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	node_talk("SET a 1\r\n", "+OK\r\n");
	pass_ms(20);
	node_record();
	disk.polls_left = 100000;
	node_talk("SET b 1\r\nWAITAOF 1 0 500\r\n", "+OK\r\n");
	pass_ms(1000);
	node_talk("GET a\r\n", "*2\r\n:0\r\n:0\r\n$1\r\n1\r\n");
	node_talk("SET c 1\r\n", "");
	disk.polls_left = 0;
	node_talk("WAITAOF 1 0 0\r\n", "+OK\r\n*2\r\n:1\r\n:0\r\n");
}

static void
a_failed_log_refuses_writes_until_a_new_one_is_written(void **state)
{
#define REFUSED "-MISCONF the node cannot write its log to disk and refuses writes; its messages say why\r\n"
	(void)state;
	start(PERSISTENCE_ALWAYS);
	node_talk("SET a 1\r\n", "+OK\r\n");
	disk.error_percent = 100;
	node_talk("SET b 1\r\n", "-ERR the key's owner did not answer in time; a write may have happened\r\n");
	node_talk("SET c 1\r\nDEL a\r\nFLUSHALL\r\nWAITAOF 1 0 0\r\nGET a\r\n",
	    REFUSED REFUSED REFUSED REFUSED "$1\r\n1\r\n");
	node_talk("SAVE\r\n", "-ERR the data could not be written to disk; the node's messages say why\r\n");
	disk.error_percent = 0;
	pass_ms(60000);
	node_run(100);
	node_talk("SET d 1\r\n", "+OK\r\n");
	node_kill();
	disk_lose_power(&disk);
	start(PERSISTENCE_ALWAYS);
	node_talk("EXISTS a b d\r\nEXISTS c\r\n", ":3\r\n:0\r\n");
#undef REFUSED
}

static void
blocks_whose_sync_has_failed_are_written_again_at_the_next_start(void **state)
{
	(void)state;
	for (int is_nearly_full = 0; is_nearly_full <= 1; is_nearly_full++) {
		node_reset(1);
		disk.keeps_failed_pages = disk.is_slow = true;
		start(PERSISTENCE_ALWAYS);
		node_talk("SET a 1\r\n", "");
		disk.error_percent = 100;
		disk.is_slow = false;
		node_run(20);
		assert_true(node.state.failed);
		node_kill();
		disk.is_nearly_full = is_nearly_full;
		start(PERSISTENCE_ALWAYS);
		disk.is_nearly_full = false;
		node_record();
		node_talk("GET a\r\nSET b 1\r\n", "$1\r\n1\r\n+OK\r\n");
		node_kill();
		disk_lose_power(&disk);
		start(PERSISTENCE_ALWAYS);
		node_talk("EXISTS a b\r\n", ":2\r\n");
		node_kill();
	}
}

/* --- changing files --------------------------------------------------------------------------- */

/* Leaves a = 1 unsynced in the manifest's last segment, and b = 1 in the one that a checkpoint has begun after it. */
static void
write_across_segments(uint64_t seed)
{
	node_reset(seed);
	disk.keeps_failed_pages = true;
	start(PERSISTENCE_BATCH);
	disk.is_slow = true;
	node_talk("SET a 1\r\n", "+OK\r\n");
	node_talk("BGSAVE\r\n", "+Background saving started\r\n");
	node_talk("SET b 1\r\n", "+OK\r\n");
	assert_true(node.recorder->writer.at.segment > node.recorder->writer.manifest.last_segment);
}

static void
no_write_waits_for_a_sync_at_either_end_of_a_checkpoint(void **state)
{
	(void)state;
	write_across_segments(1);
	disk.is_slow = false;
	while (node.recorder->phase != RECORDER_PUBLISHING)
		node_run(1);
	disk.is_slow = true;
	node_talk("SET c 1\r\n", "+OK\r\n");
	assert_int_equal(node.state.checkpoints, 0);
	assert_true(node_stop());
	assert_int_equal(node.state.checkpoints, 1);
	assert_int_equal(node.state.errors, 0);
	start(PERSISTENCE_BATCH);
	node_talk("EXISTS a b c\r\n", ":3\r\n");
}

static void
a_segment_that_the_manifest_lacks_survives_a_kill_and_then_a_power_loss(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 8; seed++) {
		write_across_segments(seed);
		if (seed % 2) { /* the kernel counts the pages as written */
			disk.error_percent = 100;
			disk.is_slow = false;
			node_run(20);
		}
		restart_after(10);
		node_kill();
		disk.keeps_nothing = true;
		disk_lose_power(&disk);
		start(PERSISTENCE_BATCH);
		node_talk("EXISTS a b\r\n", ":2\r\n");
		node_kill();
	}
}

static void
a_power_loss_while_files_change_leaves_a_prefix(void **state)
{
	uint32_t outcomes = 0;

	(void)state;
	for (uint64_t seed = 0; seed < short_or_long(16, 40); seed++) {
		bool has_a, has_b;

		write_across_segments(seed);
		node_kill();
		disk_lose_power(&disk);
		start(PERSISTENCE_BATCH);
		has_a = node_item("a") != NULL;
		has_b = node_item("b") != NULL;
		assert_true(has_a || !has_b);
		outcomes |= 1u << (has_a + has_b);
		node_talk("SET c 1\r\n", "+OK\r\n");
		restart_after(10);
		assert_true(node_item("c") && !node_item("a") == !has_a && !node_item("b") == !has_b);
		node_kill();
	}
	assert_int_equal(outcomes, 7);
}

/* --- damage ----------------------------------------------------------------------------------- */

/* Write i gives key i % KEYS the value i. They take several segments, and the node is idle before it is killed. */
static void
write_and_crash(uint64_t seed)
{
	char command[64];

	node_reset(seed);
	start(PERSISTENCE_ALWAYS);
	node.recorder->retry_ns = UINT64_MAX; /* no checkpoint */
	for (uint32_t i = 0; i < WRITES; i++) {
		snprintf(command, sizeof command, "SET k%u %u\r\n", i % KEYS, i);
		rig_write(&rig_streams[0], command);
		while (rig_streams[0].out.len == 0)
			node_run(1);
		assert_string_equal(rig_read(&rig_streams[0]), "+OK\r\n");
	}
	pass_ms(200);
	node_run(20);
	node_kill();
}

/* The number of the key's value; -1 if it is missing. */
static int
value_of(uint32_t key)
{
	char name[16], value[16] = "-1";
	const struct item *item;

	snprintf(name, sizeof name, "k%u", key);
	item = node_item(name);
	if (item)
		snprintf(value, sizeof value, "%.*s", (int)item->value_len, (const char *)item_value(item).data);
	return (int)strtol(value, NULL, 10);
}

/* Flips a bit in a block, or cuts a segment short or removes it. Only the newest block has no witness. */
static void
damage_log(void)
{
	struct log_reader reader;
	struct log_block block;
	struct error error;
	char name[LOG_NAME_SIZE];
	struct disk_name *entry;
	uint64_t kind = prng_below(&disk.prng, 3), offset;

	assert_int_equal(log_reader_open(&reader, &disk.ops, &error), STATUS_OK);
	do
		assert_int_equal(log_next(&reader, &block, &error), LOG_READ_BLOCK);
	while (block.number < WRITES && prng_below(&disk.prng, WRITES / 2) != 0);
	entry = disk_name_of(&disk, log_segment_name(reader.at.segment, name));
	offset = reader.at.offset - 1 - prng_below(&disk.prng, LOG_HEADER_LEN + block.body.len);
	if (kind == 0)
		entry->file = entry->stored_file = DISK_NONE;
	else if (kind == 1 && reader.at.segment != reader.manifest.last_segment)
		disk_resize(&disk.files[entry->file], offset);
	else
		disk.files[entry->file].cached[offset] ^= (uint8_t)(1 << prng_below(&disk.prng, 8));
	log_reader_close(&reader);
}

static void
repair(enum log_keep keep)
{
	struct log_reader reader;
	struct log_repair plan;
	struct error error;

	assert_int_equal(log_reader_open(&reader, &disk.ops, &error), STATUS_OK);
	assert_int_equal(log_repair_plan(&reader, keep, &plan, &error), STATUS_OK);
	log_reader_close(&reader);
	assert_true(plan.damaged);
	assert_int_equal(log_repair_apply(&disk.ops, &plan, &error), STATUS_OK);
}

static void
no_failed_read_of_a_start_is_taken_for_damage(void **state)
{
	uint32_t refusals = 0;

	(void)state;
	write_and_crash(1);
	for (uint32_t reads = 1; disk.reads_left == 0; reads++) {
		disk.reads_left = reads;
		if (!node_start(PERSISTENCE_ALWAYS, 1, 0)) {
			assert_int_equal(node.error.status, STATUS_IO);
			refusals++;
			continue;
		}
		for (uint32_t key = 0; key < KEYS; key++)
			assert_int_equal(value_of(key), WRITES - KEYS + key);
		node_kill();
	}
	assert_true(refusals > 10);
}

static void
damage_stops_the_start_and_a_repair_leaves_no_old_value(void **state)
{
	uint32_t found = 0;

	(void)state;
	for (uint64_t seed = 0; seed < 12; seed++) {
		write_and_crash(seed);
		damage_log();
		assert_false(node_start(PERSISTENCE_ALWAYS, 2, 0));
		assert_int_equal(node.error.status, STATUS_INVALID);
		repair(LOG_KEEP_LATER);
		start(PERSISTENCE_BATCH);
		restart_after(10);
		for (uint32_t key = 0; key < KEYS; key++) {
			assert_true(value_of(key) == -1 || value_of(key) == (int)(WRITES - KEYS + key));
			found += value_of(key) != -1;
		}
		node_kill();
	}
	assert_true(found > 4 * KEYS);
}

static void
a_rollback_leaves_the_state_after_some_write(void **state)
{
	(void)state;
	for (uint64_t seed = 100; seed < 112; seed++) {
		int newest = -1;

		write_and_crash(seed);
		damage_log();
		repair(LOG_KEEP_EARLIER);
		start(PERSISTENCE_BATCH);
		node_talk("SET other 1\r\n", "+OK\r\n");
		restart_after(10);
		for (uint32_t key = 0; key < KEYS; key++)
			newest = value_of(key) > newest ? value_of(key) : newest;
		assert_true(newest < WRITES - 1);
		for (int i = newest; i >= 0 && i > newest - KEYS; i--)
			assert_int_equal(value_of((uint32_t)i % KEYS), i);
		node_talk("GET other\r\n", "$1\r\n1\r\n");
		node_kill();
	}
}

/* Byte 4 of a record is its kind, and byte 31 its database. */
static void
a_record_of_a_later_release_is_refused_and_not_skipped(void **state)
{
	static const uint32_t places[] = { 4, 31 };

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		uint8_t bytes[LOG_HEADER_LEN + CHANGE_HEADER_LEN + 1];
		struct log_block block = { .body = view_of(bytes + LOG_HEADER_LEN, CHANGE_HEADER_LEN + 1) };
		struct writer out = writer_of(bytes + LOG_HEADER_LEN, block.body.len);

		change_compose(&out, &(struct change){ .kind = CHANGE_DELETE, .key = view_text("k") });
		log_block_seal(bytes, &block, 7);
		assert_int_equal(log_block_parse(view_of(bytes, sizeof bytes), 7, &block), LOG_PARSED);
		assert_int_equal(log_block_parse(view_of(bytes, sizeof bytes), 8, &block), LOG_GARBLED);
		bytes[LOG_HEADER_LEN + places[i]] = 32;
		log_block_seal(bytes, &block, 7);
		assert_int_equal(log_block_parse(view_of(bytes, sizeof bytes), 7, &block), LOG_UNKNOWN);
	}
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fresh_disk, end_node)
	const struct CMUnitTest tests[] = {
		TEST(an_expired_item_does_not_bring_its_older_value_back),
		TEST(a_step_of_the_date_while_the_node_ran_makes_no_item_live_longer),
		TEST(a_date_that_went_back_drops_expiring_items_for_good),
		TEST(a_delayed_flush_happens_after_a_restart_unless_a_later_one_replaced_it),
		TEST(a_write_that_missed_an_evicted_key_keeps_it_from_returning),
		TEST(the_log_has_no_flush_before_its_transaction_is_submitted),
		TEST(the_log_has_a_flush_without_the_later_one_of_an_open_transaction),
		TEST(the_log_has_a_delayed_flush_that_an_open_transaction_has_cancelled),
		TEST(a_checkpoint_does_not_end_while_a_transaction_that_has_flushed_is_open),
		TEST(a_log_that_the_node_has_served_without_is_not_loaded),
		TEST(the_snapshot_of_a_stop_outlives_a_power_loss_in_the_next_run),
		TEST(a_save_stays_until_the_next_one),
		TEST(a_checkpoint_makes_up_for_evictions_that_the_log_has_missed),
		TEST(a_kill_at_any_step_of_a_checkpoint_leaves_whole_transactions),
		TEST(writes_wait_for_a_sync_that_is_a_second_late_and_reads_do_not),
		TEST(a_failed_log_refuses_writes_until_a_new_one_is_written),
		TEST(blocks_whose_sync_has_failed_are_written_again_at_the_next_start),
		TEST(no_write_waits_for_a_sync_at_either_end_of_a_checkpoint),
		TEST(a_segment_that_the_manifest_lacks_survives_a_kill_and_then_a_power_loss),
		TEST(a_power_loss_while_files_change_leaves_a_prefix),
		TEST(no_failed_read_of_a_start_is_taken_for_damage),
		TEST(damage_stops_the_start_and_a_repair_leaves_no_old_value),
		TEST(a_rollback_leaves_the_state_after_some_write),
		TEST(a_record_of_a_later_release_is_refused_and_not_skipped),
	};

	return cmocka_run_group_tests_name("persistence", tests, NULL, NULL);
}
