/* Flushes at a node with replicas: a flush is invisible before its commit, and a delayed one is kept per slot. */
#include "tests/unit/repl_worker_rig.h"

#include "store/deadline.h"

enum { DELAY_MS = 5000 };

enum { OWNER = 1 }; /* the worker that owns the key which the tests read */

static struct request
flush_after(uint64_t delay_ms)
{
	struct request request = rig_request(OP_FLUSH, "");

	request.expiry_ms = delay_ms;
	return request;
}

static const char *
stored_key(void)
{
	const char *key = rig_key_of(OWNER, 0);

	set_all(&key, 1);
	return key;
}

static int
get(const char *key)
{
	return run(OWNER, rig_request(OP_GET, key)).status;
}

static struct rig_stream *
send_text(uint32_t worker, uint8_t service, const char *text)
{
	uint32_t k = 0;

	while (rig_streams[k].open)
		k++;
	rig_connect(worker, k)->service = service;
	rig_write(&rig_streams[k], text);
	return &rig_streams[k];
}

/* Commits all writes of one worker. */
static void
commit_worker(uint32_t worker)
{
	atomic_store(&commits[worker], store_submitted(rig.store, worker));
	poll_all(6);
}

/* --- commits --------------------------------------------------------------------------------------- */

static void
no_answer_shows_a_flush_before_its_commit(void **state)
{
	static const struct {
		uint8_t service;
		const char *command, *answer;
	} readers[] = {
		{ SERVICE_RESP, "get k\r\n", "$-1\r\n" },
		{ SERVICE_RESP, "exists k\r\n", ":0\r\n" },
		{ SERVICE_RESP, "set k v xx\r\n", "$-1\r\n" },
		{ SERVICE_RESP, "client tracking on optin\r\nttl k\r\n", NULL },
		{ SERVICE_MEMCACHED_STREAM, "get k\r\n", "END\r\n" },
		{ SERVICE_MEMCACHED_STREAM, "mg k v\r\n", "EN\r\n" },
	};
	enum { READERS = sizeof readers / sizeof *readers };
	struct request list = { .op = OP_KEYS, .slot = OWNER, .length = 10 };
	struct rig_stream *streams[WORKERS][READERS];
	uint64_t gets[WORKERS], keys, ping;

	(void)state;
	assert_int_equal(run(0, rig_set("k", "v")).status, OP_STATUS_OK);
	rig_send_one(0, flush_after(0));
	poll_all(1);
	for (uint32_t w = 0; w < WORKERS; w++) {
		gets[w] = rig_send_one(w, rig_request(OP_GET, "k"));
		for (uint32_t i = 0; i < READERS; i++)
			streams[w][i] = send_text(w, readers[i].service, readers[i].command);
	}
	keys = rig_send_one(OWNER, list);
	ping = rig_send_one(OWNER, rig_request(OP_PING, ""));
	poll_all(6);
	commit_worker(OWNER);
	assert_int_equal(status_of(ping), OP_STATUS_OK);
	assert_int_equal(status_of(keys), NO_ANSWER);
	for (uint32_t w = 0; w < WORKERS; w++) {
		assert_int_equal(status_of(gets[w]), NO_ANSWER);
		for (uint32_t i = 0; i < READERS; i++)
			assert_string_equal(rig_read(streams[w][i]), readers[i].answer ? "" : "+OK\r\n");
	}
	settle();
	assert_int_equal(status_of(keys), OP_STATUS_OK);
	for (uint32_t w = 0; w < WORKERS; w++) {
		assert_int_equal(status_of(gets[w]), OP_STATUS_NOT_FOUND);
		for (uint32_t i = 0; i < READERS; i++)
			assert_string_equal(rig_read(streams[w][i]), readers[i].answer ? readers[i].answer : ":-2\r\n");
	}
}

static void
later_flushes_do_not_delay_an_answer(void **state)
{
	const char *key = stored_key();
	uint64_t first, read;

	(void)state;
	rig_send_one(0, flush_after(0));
	poll_all(1);
	first = store_submitted(rig.store, 0);
	read = rig_send_one(OWNER, rig_request(OP_GET, key));
	poll_all(1);
	rig_send_one(0, flush_after(0));
	poll_all(1);
	atomic_store(&commits[0], first);
	poll_all(2);
	assert_int_equal(status_of(read), OP_STATUS_NOT_FOUND);
}

/* The core commits whatever was staged in slots that have gone, so that commit proves nothing. */
static void
a_flush_is_not_acknowledged_or_listed_after_a_new_table(void **state)
{
	const char *key = stored_key();
	struct rig_stream *s = send_text(0, SERVICE_LINES, "flush\n");
	uint64_t keys, read;

	(void)state;
	poll_all(2);
	answer_core();
	poll_all(3);
	keys = rig_send_one(OWNER, (struct request){ .op = OP_KEYS, .slot = OWNER, .length = 10 });
	read = rig_send_one(OWNER, rig_request(OP_GET, key));
	poll_all(1);
	publish(EPOCH + 1, true, slot_of_key(view_text(key)));
	settle();
	assert_int_equal(status_of(keys), OP_STATUS_BUSY_NOT_CONFIRMED);
	assert_int_equal(status_of(read), OP_STATUS_BUSY_NOT_CONFIRMED);
	assert_string_equal(rig_read(s), "owner_timeout\n");
}

/* The control core answers a native flush. So it gets the flush only when this node's part has a result. */
static void
a_native_flush_waits_for_the_replicas_of_the_node_that_was_asked(void **state)
{
	(void)state;
	rig_send_one(0, flush_after(0));
	poll_all(3);
	assert_int_equal(rig.core_count, 0);
	commit_worker(0);
	assert_true(rig.core_count == 1 && !rig.core_mail[0]->flush_failed);
	settle();
	rig_send_one(0, flush_after(DELAY_MS));
	poll_all(3);
	pass_ms(COMMIT_WAIT_MS);
	poll_all(1);
	assert_true(rig.core_count == 1 && rig.core_mail[0]->flush_failed);
	settle();
	rings[turn % 2].unfinished = true;
	rig_send_one(0, flush_after(0));
	poll_all(3);
	assert_true(rig.core_count == 1 && rig.core_mail[0]->flush_failed);
}

/* --- deadlines ------------------------------------------------------------------------------------- */

static struct slot_set
slot_of(const char *key)
{
	struct slot_set slots = { { 0 } };

	slot_set_add(&slots, slot_of_key(view_text(key)));
	return slots;
}

/* All workers get one record for the slot of a key, from a leader whose clock is an hour behind. */
static void
receive(enum repl_job_kind job_kind, enum change_kind kind, const char *key, uint64_t version, uint64_t delay_ms)
{
	struct slot_set slots = slot_of(key);
	uint64_t leader_ms = rig.now.wall_ms - 3600 * MS_PER_SEC;
	uint8_t bytes[CHANGE_HEADER_LEN + sizeof slots];
	struct writer out = writer_of(bytes, sizeof bytes);

	change_compose(&out, &(struct change){ .kind = (uint8_t)kind, .key = view_of(&slots, sizeof slots),
	    .version = version, .expiry_ms = delay_ms ? leader_ms + delay_ms : 0 });
	for (uint32_t w = 0; w < WORKERS; w++)
		do_job(w, &(struct repl_job){ .kind = (uint8_t)job_kind, .changes = view_of(bytes, sizeof bytes),
		    .leader_ms = leader_ms, .slots = &slots, .epoch = rings[turn % 2].snapshot.topology.epoch });
}

/* This node becomes a replica of the slot of a stored key. *version is above the key's. */
static const char *
replicated_key(uint64_t *version)
{
	const char *key = stored_key();

	*version = run(0, rig_request(OP_GET, key)).version + (1 << 20);
	publish(EPOCH + 1, true, slot_of_key(view_text(key)));
	poll_all(1);
	return key;
}

static void
take_over(void)
{
	publish(EPOCH + 2, true, SLOT_COUNT);
}

static void
a_deadline_is_replicated_and_applies_before_any_later_request(void **state)
{
	const char *key = stored_key();
	uint64_t written = shard_written(serve_of(0)->shard), read;
	struct store_change change;

	(void)state;
	rig_send_one(0, flush_after(DELAY_MS));
	poll_all(1);
	store_change(rig.store, 0, written + 1, &change);
	assert_int_equal(change.kind, CHANGE_FLUSH_LATER);
	assert_int_equal(item_expiry_ms(change.item), rig.now.wall_ms + DELAY_MS);
	settle();
	pass_ms(DELAY_MS - 1);
	assert_int_equal(get(key), OP_STATUS_OK);
	pass_ms(1);
	read = rig_send_one(OWNER, rig_request(OP_GET, key));
	rig_poll(OWNER); /* the first round of any worker since then */
	settle();
	assert_int_equal(status_of(read), OP_STATUS_NOT_FOUND);
	key = stored_key();
	publish(EPOCH + 1, true, SLOT_COUNT);
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_OK); /* it happens once */
}

static void
the_last_flush_command_counts(void **state)
{
	const char *key;

	(void)state;
	rig_send_one(0, flush_after(DELAY_MS));
	settle();
	rig_send_one(1, flush_after(0));
	settle();
	key = stored_key();
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_OK);
	rig_send_one(1, flush_after(DELAY_MS));
	settle();
	rig_send_one(0, flush_after(DELAY_MS + 1));
	settle();
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_OK);
	pass_ms(1);
	assert_int_equal(get(key), OP_STATUS_NOT_FOUND);
}

static void
a_new_leader_keeps_the_deadline(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version), *other = rig_key_of(OWNER, 1);

	(void)state;
	set_all(&other, 1);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version, DELAY_MS);
	take_over();
	pass_ms(DELAY_MS - 1);
	assert_int_equal(get(key), OP_STATUS_OK);
	pass_ms(1);
	assert_int_equal(get(key), OP_STATUS_NOT_FOUND);
	assert_int_equal(get(other), OP_STATUS_OK);
}

/* Only a leader of an earlier release writes after a deadline without flushing. */
static void
a_new_leader_flushes_an_overdue_slot_as_of_its_deadline(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);
	char later[32];
	struct store_copy copy = { .value = view_text("v"), .slot = slot_of_key(view_text(key)) };

	(void)state;
	snprintf(later, sizeof later, "{%s}later", key);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version, DELAY_MS);
	pass_ms(DELAY_MS);
	poll_all(1);
	copy.key = view_text(later);
	copy.digest = store_digest(rig.store, copy.key);
	copy.version = version + (1 << 20);
	assert_true(shard_apply(serve_of(OWNER)->shard, &rig.now, &copy));
	take_over();
	assert_int_equal(get(key), OP_STATUS_NOT_FOUND);
	assert_int_equal(get(later), OP_STATUS_OK);
}

/* The streams of a leader's workers overtake each other. */
static void
a_replica_orders_deadlines_and_flushes_by_version(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);
	struct slot_set slots = slot_of(key);
	struct deadline found;

	(void)state;
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version + 2, DELAY_MS);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version + 1, 1);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_SLOTS, key, version, 0);
	assert_true(deadline_next(rig.store, &slots, &found));
	assert_int_equal(found.due_ms, rig.now.wall_ms + DELAY_MS);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_SLOTS, key, version + 4, 0);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version + 3, DELAY_MS);
	slots = slot_of(key);
	assert_false(deadline_next(rig.store, &slots, &found));
}

/* A leader of an earlier release replicates no deadline. The command itself reaches every node. */
static void
a_slot_without_a_deadline_follows_the_node(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);

	(void)state;
	rig_send_one(0, flush_after(DELAY_MS));
	settle();
	take_over();
	assert_int_equal(get(key), OP_STATUS_OK);
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_NOT_FOUND);
}

static void
a_slot_that_its_former_leader_has_flushed_is_not_flushed_again(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);

	(void)state;
	rig_send_one(0, flush_after(DELAY_MS));
	settle();
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version, DELAY_MS - 100);
	pass_ms(DELAY_MS - 100);
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_SLOTS, key, version + 1, 0);
	take_over();
	key = stored_key();
	pass_ms(100);
	assert_int_equal(get(key), OP_STATUS_OK);
}

/* Another replica has a deadline that was never committed. The new leader's state replaces it. */
static void
a_new_leader_replicates_its_own_deadline_or_that_it_has_none(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);
	struct store_change change;

	(void)state;
	for (uint64_t delay_ms = 0; delay_ms <= DELAY_MS; delay_ms += DELAY_MS) {
		version += 1 << 20;
		if (delay_ms != 0)
			receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version - 1, delay_ms);
		receive(REPL_JOB_RESTAGE, CHANGE_FLUSH_LATER, key, version, 0);
		poll_all(1);
		store_change(rig.store, 0, store_submitted(rig.store, 0), &change);
		assert_true(change.kind == CHANGE_FLUSH_LATER && change.version > version);
		assert_int_equal(item_expiry_ms(change.item), delay_ms ? rig.now.wall_ms + delay_ms : 0);
	}
}

/* The deadline that a resync of a key's slot sends; 0: none. */
static uint64_t
resynced_deadline(const char *key)
{
	static uint8_t out[CHANGE_LEN_MAX];
	struct slot_set slots = slot_of(key);
	struct repl_job job = { .kind = REPL_JOB_READ, .slots = &slots, .out = out, .out_size = sizeof out,
		.out_want = sizeof out };
	struct change change;
	uint64_t due_ms = 0;

	while (job.cursor != REPL_JOB_END) {
		do_job(OWNER, &job);
		for (struct reader in = reader_of(out, job.out_len); change_next(&in, &change);)
			if (change.kind == CHANGE_FLUSH_LATER && memcmp(change.key.data, &slots, sizeof slots) == 0)
				due_ms = change.expiry_ms;
	}
	return due_ms;
}

static void
a_resync_includes_the_deadline(void **state)
{
	const char *key = stored_key();

	(void)state;
	assert_int_equal(resynced_deadline(key), 0);
	rig_send_one(0, flush_after(DELAY_MS));
	settle();
	assert_int_equal(resynced_deadline(key), rig.now.wall_ms + DELAY_MS);
	publish(EPOCH + 1, false, SLOT_COUNT); /* with one copy of each key, slots have replicas only while they move */
	poll_all(1);
	publish(EPOCH + 2, true, SLOT_COUNT);
	poll_all(1);
	assert_int_equal(resynced_deadline(key), rig.now.wall_ms + DELAY_MS);
	pass_ms(DELAY_MS);
	poll_all(1);
	assert_int_equal(resynced_deadline(key), 0);
}

static void
a_replica_forgets_its_deadline_before_a_resync(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);
	struct slot_set slots = slot_of(key);

	(void)state;
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version, DELAY_MS);
	do_job(OWNER, &(struct repl_job){ .kind = REPL_JOB_CLEAR, .slots = &slots, .epoch = EPOCH + 1 });
	take_over();
	key = stored_key();
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_OK);
}

static void
the_only_owner_keeps_the_deadline_of_a_slot_that_has_moved_to_it(void **state)
{
	uint64_t version;
	const char *key = replicated_key(&version);

	(void)state;
	receive(REPL_JOB_APPLY, CHANGE_FLUSH_LATER, key, version, DELAY_MS);
	publish(EPOCH + 2, false, SLOT_COUNT);
	assert_int_equal(get(key), OP_STATUS_OK);
	pass_ms(DELAY_MS);
	assert_int_equal(get(key), OP_STATUS_NOT_FOUND);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(no_answer_shows_a_flush_before_its_commit),
		TEST(later_flushes_do_not_delay_an_answer),
		TEST(a_flush_is_not_acknowledged_or_listed_after_a_new_table),
		TEST(a_native_flush_waits_for_the_replicas_of_the_node_that_was_asked),
		TEST(a_deadline_is_replicated_and_applies_before_any_later_request),
		TEST(the_last_flush_command_counts),
		TEST(a_new_leader_keeps_the_deadline),
		TEST(a_new_leader_flushes_an_overdue_slot_as_of_its_deadline),
		TEST(a_replica_orders_deadlines_and_flushes_by_version),
		TEST(a_slot_without_a_deadline_follows_the_node),
		TEST(a_slot_that_its_former_leader_has_flushed_is_not_flushed_again),
		TEST(a_new_leader_replicates_its_own_deadline_or_that_it_has_none),
		TEST(a_resync_includes_the_deadline),
		TEST(a_replica_forgets_its_deadline_before_a_resync),
		TEST(the_only_owner_keeps_the_deadline_of_a_slot_that_has_moved_to_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
