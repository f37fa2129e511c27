/* A worker of a node with replicas: the answers that wait for the control core's commit, and replication jobs. */
#include "tests/unit/repl_worker_rig.h"

#include "base/change_kind.h"
#include "serve/list.h"
#include "serve/room.h"
#include "store/shard.h"

/* --- answers ---------------------------------------------------------------------------------- */

static void
an_answer_leaves_when_the_core_has_committed_its_write(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t set, theirs;
	struct store_change change;

	(void)state;
	set = rig_send_one(0, rig_set(key, "new"));
	poll_all(10);
	assert_int_equal(status_of(set), NO_ANSWER);
	assert_int_equal(store_submitted(rig.store, 0), 1);
	store_change(rig.store, 0, 1, &change);
	assert_true(change.kind == CHANGE_SET && item_has_key(change.item, view_text(key)));
	theirs = rig_send_one(1, rig_request(OP_GET, key));
	poll_all(1);
	assert_int_equal(status_of(theirs), OP_STATUS_NOT_FOUND);
	assert_false(serve_tick(serve_of(0), &rig.now, 0)); /* the worker may sleep: the core wakes it */
	commit_staged();
	poll_all(1);
	assert_int_equal(status_of(set), OP_STATUS_OK);
	assert_int_equal(run(1, rig_request(OP_GET, key)).value.len, 3);
}

static void
a_delete_of_a_missing_key_is_a_write_too(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t sequence = rig_send_one(0, rig_request(OP_DELETE, key));
	struct store_change change;

	(void)state;
	poll_all(2);
	assert_int_equal(status_of(sequence), NO_ANSWER);
	store_change(rig.store, 0, 1, &change);
	assert_true(change.kind == CHANGE_DELETE && item_has_key(change.item, view_text(key)));
	commit_staged();
	poll_all(1);
	assert_int_equal(status_of(sequence), OP_STATUS_NOT_FOUND);
}

static void
staging_follows_the_table(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct store_change change;
	uint64_t sequence;

	(void)state;
	sequence = rig_send_one(0, rig_set(key, "staged"));
	poll_all(1);
	publish(EPOCH + 1, false, SLOT_COUNT); /* no slot has replicas any more */
	poll_all(1);
	assert_int_equal(status_of(sequence), OP_STATUS_OK);
	sequence = rig_send_one(0, rig_set(key, "at once"));
	poll_all(1);
	assert_int_equal(status_of(sequence), OP_STATUS_OK);
	assert_int_equal(shard_written(serve_of(0)->shard), 1);
	assert_null(serve_of(0)->commit_wait);
	store_change(rig.store, 0, 1, &change); /* the core may read the write late */
	assert_int_equal(change.kind, CHANGE_NOTHING);
	publish(EPOCH + 2, true, SLOT_COUNT);
	sequence = rig_send_one(0, rig_set(key, "staged again"));
	poll_all(3);
	assert_int_equal(status_of(sequence), NO_ANSWER);
	assert_int_equal(store_submitted(rig.store, 0), 2);
}

static void
writes_and_deletes_are_busy_when_too_many_are_staged(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t sequence;

	(void)state;
	poll_all(1);
	for (uint32_t i = 0; i < RIG_STAGED_MAX; i++)
		assert_true(shard_remove_absent(serve_of(0)->shard, view_text("other"), 5));
	sequence = rig_send_one(0, rig_request(OP_DELETE, key)); /* it waits for room at first */
	poll_all(3);
	assert_int_equal(status_of(sequence), NO_ANSWER);
	pass_ms(ROOM_WAIT_MAX_MS);
	poll_all(20);
	assert_int_equal(status_of(sequence), OP_STATUS_BUSY_WRITE_BACKLOG);
	settle();
	assert_int_equal(run(0, rig_request(OP_DELETE, key)).status, OP_STATUS_NOT_FOUND);
}

/* --- leases ----------------------------------------------------------------------------------- */

static void
without_a_lease_no_key_is_served(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t mine, theirs, ping, late;

	(void)state;
	set_all(&key, 1);
	atomic_store(&lease_ns, rig.now.mono_ns); /* expired */
	mine = rig_send_one(0, rig_request(OP_GET, key));
	theirs = rig_send_one(1, rig_request(OP_GET, key));
	ping = rig_send_one(0, rig_request(OP_PING, ""));
	poll_all(3);
	assert_int_equal(status_of(mine), NO_ANSWER);
	assert_int_equal(status_of(theirs), NO_ANSWER);
	assert_int_equal(status_of(ping), OP_STATUS_OK);
	atomic_store(&lease_ns, rig.now.mono_ns + 1);
	poll_all(1);
	assert_int_equal(status_of(mine), OP_STATUS_OK);
	assert_int_equal(status_of(theirs), OP_STATUS_OK);
	pass_ms(1);
	late = rig_send_one(0, rig_request(OP_GET, key));
	rig_poll(0);
	pass_ms(COMMIT_WAIT_MS);
	rig_poll(0);
	assert_int_equal(status_of(late), OP_STATUS_BUSY_NOT_CONFIRMED);
}

static void
a_leader_without_a_lease_does_not_blame_overload(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	s->service = SERVICE_RESP;
	atomic_store(&lease_ns, rig.now.mono_ns);
	rig_write(s, "GET k\r\n");
	poll_all(3);
	pass_ms(COMMIT_WAIT_MS);
	poll_all(3);
	assert_string_equal(rig_read(s), "-CLUSTERDOWN this node cannot reach a majority of its cluster\r\n");
}

static void
keys_are_not_counted_during_a_takeover(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	const char *key = rig_key_of(0, 0);

	(void)state;
	s->service = SERVICE_RESP;
	serve_of(0)->config.resp_redirect = true; /* the table names no members */
	set_all(&key, 1);
	publish(EPOCH + 1, true, slot_of_key(view_text(key)));
	rings[turn % 2].unfinished = true;
	rig_write(s, "DBSIZE\r\n");
	poll_all(20);
	assert_string_equal(rig_read(s), "");
	publish(EPOCH + 1, true, SLOT_COUNT);
	poll_all(20);
	assert_string_equal(rig_read(s), ":1\r\n");
}

static void
a_lease_that_ends_while_a_value_is_read_does_not_count(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t get;

	(void)state;
	set_all(&key, 1);
	atomic_store(&lease_ns, rig.now.mono_ns + 10 * NS_PER_MS);
	rig.workers[0]->s.run_ns = 20 * NS_PER_MS; /* the worker stalled */
	get = rig_send_one(0, rig_request(OP_GET, key));
	rig_poll(0);
	assert_int_equal(status_of(get), NO_ANSWER);
	rig.workers[0]->s.run_ns = 0;
	pass_ms(20);
	rig_poll(0);
	assert_int_equal(status_of(get), NO_ANSWER);
	atomic_store(&lease_ns, rig.now.mono_ns + 1);
	rig_poll(0);
	assert_int_equal(status_of(get), OP_STATUS_OK);
}

/* --- tables ----------------------------------------------------------------------------------- */

static void
waiting_answers_fail_at_once_when_their_slot_moves(void **state)
{
	const char *lost = rig_key_of(0, 0), *kept = rig_key_of(0, 1);
	uint64_t set, get, other;

	(void)state;
	set = rig_send_one(0, rig_set(lost, "v"));
	get = rig_send_one(0, rig_request(OP_GET, lost));
	other = rig_send_one(0, rig_set(kept, "v"));
	poll_all(2);
	assert_int_equal(rig.reply_count, 0);
	publish(EPOCH + 1, true, slot_of_key(view_text(lost)));
	poll_all(1);
	assert_int_equal(status_of(set), OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(status_of(get), OP_STATUS_BUSY_NOT_CONFIRMED);
	assert_int_equal(status_of(other), NO_ANSWER);
	commit_staged();
	poll_all(1);
	assert_int_equal(status_of(other), OP_STATUS_OK);
}

/* The slot may have moved away and back in between, without the write. */
static void
a_worker_that_missed_a_table_trusts_no_commit(void **state)
{
	uint64_t set = rig_send_one(0, rig_set(rig_key_of(0, 0), "v"));

	(void)state;
	poll_all(2);
	publish(EPOCH + 2, true, SLOT_COUNT);
	commit_staged();
	poll_all(1);
	assert_int_equal(status_of(set), OP_STATUS_OWNER_TIMEOUT);
}

/* Another node may have led the slot without ever hearing of the write. */
static void
a_retry_is_in_doubt_if_its_slot_moved_away_and_back(void **state)
{
	const char *keys[] = { rig_key_of(0, 0), rig_key_of(0, 1) };
	uint64_t sequences[2];

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		sequences[i] = rig_send_one(0, rig_set(keys[i], "v"));
		poll_all(1);
	}
	publish(EPOCH + 1, true, slot_of_key(view_text(keys[0])));
	settle();
	publish(EPOCH + 2, true, SLOT_COUNT);
	for (uint32_t i = 0; i < 2; i++) {
		rig_clear();
		rig.header.sequence = sequences[i];
		assert_int_equal(run(0, rig_set(keys[i], "v")).status,
		    i == 0 ? OP_STATUS_OUTCOME_UNKNOWN : OP_STATUS_OK);
	}
	assert_int_equal(rig_counter(COUNTER_ONCE_REPLAYED), 1);
}

/* The core publishes a table and gets a lease for it while a worker stalls between reading and answering. */
static void
a_table_published_during_a_burst_applies_to_it(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct serving *s = &rig.workers[0]->s;
	uint64_t get;

	(void)state;
	set_all(&key, 1);
	get = rig_send_one(0, rig_request(OP_GET, key));
	serving_begin(s, rig.now, RIG_SPARES);
	s->burst.turn_count = 0;
	serve_parse(s->serve, &s->burst);
	serve_run(s->serve, &s->burst);
	s->burst.ran_ns = rig.now.mono_ns;
	publish(EPOCH + 1, true, slot_of_key(view_text(key)));
	serve_compose(s->serve, &s->burst);
	rig_collect(rig.workers[0], 0);
	s->burst.datagram_count = 0;
	assert_int_equal(status_of(get), OP_STATUS_BUSY_NOT_CONFIRMED);
}

/* --- connections ------------------------------------------------------------------------------- */

static void
a_flush_of_a_connection_waits_for_the_replicas(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);
	const char *key = rig_key_of(0, 0);
	struct store_change change;
	uint64_t staged;

	(void)state;
	set_all(&key, 1);
	staged = store_submitted(rig.store, 0);
	rig_write(s, "flush\n");
	poll_all(2);
	answer_core();
	poll_all(3);
	assert_string_equal(rig_read(s), "");
	assert_int_equal(store_submitted(rig.store, 0), staged + 1);
	store_change(rig.store, 0, staged + 1, &change);
	assert_int_equal(change.kind, CHANGE_FLUSH_SLOTS);
	commit_staged();
	poll_all(3);
	assert_string_equal(rig_read(s), "ok\n");
	assert_int_equal(run(0, rig_request(OP_GET, key)).status, OP_STATUS_NOT_FOUND);
	rig_write(s, "flush\n"); /* no replica answers this time */
	poll_all(2);
	answer_core();
	poll_all(2);
	pass_ms(COMMIT_WAIT_MS);
	poll_all(3);
	assert_string_equal(rig_read(s), "owner_timeout\n");
}

/* A slot that changed its leader meanwhile may have been flushed by neither leader. */
static void
a_flush_counts_only_if_all_have_flushed_under_one_table(void **state)
{
	struct rig_stream *s = rig_connect(0, 0);

	(void)state;
	rig_write(s, "flush\n");
	poll_all(2);
	assert_int_equal(rig.core_count, 1);
	rig.core_mail[0]->flush_epoch = EPOCH;
	publish(EPOCH + 1, true, SLOT_COUNT);
	poll_all(1);
	answer_core();
	poll_all(2);
	commit_staged();
	poll_all(2);
	assert_string_equal(rig_read(s), "partial\n");
}

/* When memcached's delayed flush is due, each node flushes the slots that it leads at that time. */
static void
a_delayed_flush_clears_the_slots_led_when_it_is_due(void **state)
{
	const char *mine = rig_key_of(1, 0), *theirs = rig_key_of(1, 1);
	struct request request = rig_request(OP_FLUSH, "");
	struct store_copy copy = { .key = view_text(theirs), .digest = store_digest(rig.store, view_text(theirs)),
		.value = view_text("v"), .slot = slot_of_key(view_text(theirs)), .version = 1 };
	uint64_t staged;

	(void)state;
	set_all(&mine, 1);
	publish(EPOCH + 1, true, copy.slot);
	poll_all(1);
	assert_true(shard_apply(serve_of(1)->shard, &rig.now, &copy));
	request.expiry_ms = 500;
	rig_send_one(0, request);
	poll_all(2);
	answer_core();
	poll_all(2);
	staged = store_submitted(rig.store, 0) + store_submitted(rig.store, 1);
	assert_int_equal(run(0, rig_request(OP_GET, mine)).status, OP_STATUS_OK);
	pass_ms(600);
	poll_all(2);
	/* One of the workers submits the flush. */
	assert_int_equal(store_submitted(rig.store, 0) + store_submitted(rig.store, 1), staged + 1);
	assert_int_equal(run(0, rig_request(OP_GET, mine)).status, OP_STATUS_NOT_FOUND);
	assert_non_null(shard_find(serve_of(1)->shard, &rig.now, copy.key, copy.digest));
}

static void
a_delayed_flush_survives_a_change_of_the_table(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request request = rig_request(OP_FLUSH, "");

	(void)state;
	request.expiry_ms = 500;
	for (uint64_t epoch = EPOCH + 1; epoch < EPOCH + 5; epoch++) { /* replication goes off and on */
		set_all(&key, 1);
		rig_send_one(0, request);
		settle();
		publish(epoch, epoch % 2 == 0, SLOT_COUNT);
		poll_all(2);
		assert_int_equal(run(0, rig_request(OP_GET, key)).status, OP_STATUS_OK);
		pass_ms(600);
		poll_all(2);
		assert_int_equal(run(0, rig_request(OP_GET, key)).status, OP_STATUS_NOT_FOUND);
	}
}

/* --- lists ------------------------------------------------------------------------------------- */

static uint32_t
count_keys(uint32_t options)
{
	uint32_t count = 0;

	for (uint32_t w = 0; w < WORKERS; w++) {
		struct request request = { .op = OP_KEYS, .slot = (uint16_t)w, .length = 100, .options = options };
		struct response response;

		serve_of(w)->list_left = LIST_POSITIONS_BURST;
		serve_of(w)->scratch_used = 0;
		list_execute(serve_of(w), &rig.now, NULL, &request, &response);
		assert_int_equal(response.status, OP_STATUS_OK);
		count += response.total_len;
	}
	return count;
}

static void
key_lists_cover_led_slots_only(void **state)
{
	const char *keys[] = { rig_key_of(0, 0), rig_key_of(0, 1), rig_key_of(1, 0) };

	(void)state;
	set_all(keys, 3);
	assert_int_equal(count_keys(0), 3);
	publish(EPOCH + 1, true, slot_of_key(view_text(keys[1])));
	poll_all(1);
	assert_int_equal(count_keys(0), 2);
	assert_int_equal(count_keys(REQUEST_TALLY), 2);
	assert_int_equal(count_keys(REQUEST_HELD), 3);
	assert_int_equal(count_keys(REQUEST_HELD | REQUEST_TALLY), 3);
	for (uint32_t i = 0; i < 50; i++) {
		struct request request = { .op = OP_KEYS, .length = 1, .options = REQUEST_RANDOM, .version = i * 77,
			.handle = i * 1234 };
		struct response response;

		serve_of(0)->list_left = LIST_POSITIONS_BURST;
		serve_of(0)->scratch_used = 0;
		list_execute(serve_of(0), &rig.now, NULL, &request, &response);
		assert_int_equal(response.total_len, 1);
		assert_memory_equal(response.value.data + 1, keys[0], strlen(keys[0]));
	}
}

/* The control plane asks for the items that this node itself stores. */
static void
a_local_query_reads_replicas_without_a_lease(void **state)
{
	static struct mail mail;
	const char *key = rig_key_of(0, 0);
	struct native_result result;

	(void)state;
	set_all(&key, 1);
	publish(EPOCH + 1, true, slot_of_key(view_text(key)));
	atomic_store(&lease_ns, 0);
	rig_frame();
	rig_add(rig_request(OP_GET, key));
	rig_add(rig_request(OP_GET, "missing"));
	rig_add(rig_request(OP_DELETE, key));
	native_header_compose(&rig.header, rig.frame);
	mail_reset(&mail);
	mail.reply = calloc(1, MAIL_REPLY_MAX);
	mail.reply_size = MAIL_REPLY_MAX;
	mail.home = MAIL_HOME_LOCAL;
	mail.service = SERVICE_NATIVE;
	mail.local = true;
	mail.ops = 7;
	mail.payload_len = rig_frame_len();
	memcpy(mail.payload, rig.frame, mail.payload_len);
	rig.workers[0]->inbox[rig.workers[0]->inbox_count++] = &mail;
	poll_all(1);
	assert_true(mail.done && rig.locals_home == 1);
	rig.reply_count = 1;
	rig.replies[0].len = load_le16(mail.reply);
	memcpy(rig.replies[0].payload, mail.reply + 2, rig.replies[0].len);
	assert_true(rig_result(rig.header.sequence, 0, &result) && result.status == OP_STATUS_OK &&
	    result.value.len == 5);
	assert_true(rig_result(rig.header.sequence, 1, &result) && result.status == OP_STATUS_NOT_FOUND);
	assert_true(rig_result(rig.header.sequence, 2, &result) && result.status == OP_STATUS_BAD_REQUEST);
	rig_next_frame();
	free(mail.reply);
}

/* --- jobs -------------------------------------------------------------------------------------- */

static const struct item *
held(const char *key)
{
	struct view k = view_text(key);
	uint32_t worker = slot_of_key(k) % WORKERS;

	return shard_find(serve_of(worker)->shard, &rig.now, k, store_digest(rig.store, k));
}

static void
each_worker_applies_the_changes_of_its_own_slots(void **state)
{
	static uint8_t bytes[4096];
	struct writer out = writer_of(bytes, sizeof bytes);
	const char *keys[] = { rig_key_of(0, 0), rig_key_of(0, 1), rig_key_of(1, 0), rig_key_of(0, 2) };
	struct change change = change_of(CHANGE_SET, keys[0], "one");
	struct slot_set flushed = { 0 };
	struct repl_job job = { .kind = REPL_JOB_APPLY, .leader_ms = rig.now.wall_ms - 1000 };

	(void)state;
	change.expiry_ms = rig.now.wall_ms;
	change_compose(&out, &change);
	change = change_of(CHANGE_SET, keys[1], "two");
	change_compose(&out, &change);
	change = change_of(CHANGE_DELETE, keys[1], "");
	change_compose(&out, &change);
	change = change_of(CHANGE_SET, keys[2], "three");
	change_compose(&out, &change);
	change = change_of(CHANGE_SET, keys[3], "not where it says");
	change.slot = slot_of_key(view_text(keys[0]));
	change_compose(&out, &change);
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job);
	assert_true(job.cursor == REPL_JOB_END);
	assert_true(held(keys[0]) && view_equal(item_value(held(keys[0])), view_text("one")));
	/* The leader's clock is a second behind. */
	assert_int_equal(item_expiry_ms(held(keys[0])), rig.now.wall_ms + 1000);
	assert_true(!held(keys[1]) && !held(keys[2]) && !held(keys[3]));
	assert_int_equal(job.written, 0);
	do_job(1, &job);
	assert_non_null(held(keys[2]));
	out = writer_of(bytes, sizeof bytes);
	change = (struct change){ .kind = CHANGE_FLUSH_SLOTS, .version = held(keys[0])->version + 1,
		.key = view_of((const uint8_t *)&flushed, sizeof flushed) };
	slot_set_add(&flushed, slot_of_key(view_text(keys[0])));
	change_compose(&out, &change);
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job);
	assert_true(!held(keys[0]) && held(keys[2]));
}

/* Reads all items of a worker's slots out and applies them to another store. */
static uint32_t
resync_to(uint32_t worker, const struct slot_set *slots, struct store *replica, uint32_t out_want)
{
	static uint8_t out[CHANGE_LEN_MAX + 5000];
	struct repl_job job = { .kind = REPL_JOB_READ, .slots = slots, .out = out, .out_size = sizeof out,
		.out_want = out_want };
	uint32_t parts = 0;

	while (job.cursor != REPL_JOB_END) {
		struct reader in;
		struct change change;

		do_job(worker, &job);
		assert_true(++parts < 10000);
		in = reader_of(out, job.out_len);
		while (change_next(&in, &change)) {
			struct store_copy copy = { .key = change.key, .value = change.value,
				.digest = store_digest(replica, change.key), .version = change.version,
				.slot = change.slot, .client_flags = change.client_flags };

			assert_true(change.kind == CHANGE_SET && slot_set_has(slots, change.slot));
			assert_null(shard_find(store_shard(replica, 0), &rig.now, copy.key, copy.digest));
			assert_true(shard_apply(store_shard(replica, 0), &rig.now, &copy));
		}
		assert_false(in.failed);
	}
	return parts;
}

static void
all_items_of_some_slots_are_read_out_in_parts(void **state)
{
	enum { COUNT = 3000 };
	static char value[VALUE_LEN_MAX];
	struct store_config config = { .shard_count = 1, .memory_bytes = 16 << 20, .items_max = 8192 };
	struct error error;
	struct store *replica = store_create(&config, &error);
	struct slot_set slots = { 0 };
	uint32_t expected = 0;

	(void)state;
	for (uint32_t i = 0; i < COUNT + 2; i++) { /* as if a leader had sent them */
		char key[16];
		struct store_copy copy = { .version = 9 + i, .client_flags = i };
		int len = snprintf(key, sizeof key, "key-%u", i);

		copy.key = view_of((const uint8_t *)key, (uint32_t)len);
		copy.slot = slot_of_key(copy.key);
		copy.digest = store_digest(rig.store, copy.key);
		copy.value = view_of((const uint8_t *)value, i < COUNT ? i % 100 : VALUE_LEN_MAX);
		assert_true(shard_apply(store_shard(rig.store, copy.slot % WORKERS), &rig.now, &copy));
		if (copy.slot % 3 != 0 && i < COUNT)
			continue;
		slot_set_add(&slots, copy.slot);
		expected++;
	}
	for (uint32_t w = 0; w < WORKERS; w++)
		assert_true(resync_to(w, &slots, replica, w == 0 ? 1 : 64 << 10) > (w == 0 ? COUNT / 8 : 1));
	assert_true(shard_live(store_shard(replica, 0), 0) >= expected);
	store_destroy(replica);
}

/* Every owner reports the same key and outcome, and reports them once more for each takeover that was interrupted. */
static void
a_takeover_stages_each_name_once(void **state)
{
	static uint8_t bytes[65536];
	struct writer out = writer_of(bytes, sizeof bytes);
	const struct change key = change_of(CHANGE_DELETE, rig_key_of(0, 0), "");
	const struct outcome outcome = { .client = 5, .sequence = 7, .kind = OUTCOME_DONE };

	(void)state;
	for (uint32_t i = 0; i < 20; i++) {
		change_outcome_compose(&out, key.slot, &outcome);
		change_compose(&out, &key);
	}
	for (uint64_t epoch = EPOCH + 1; epoch <= EPOCH + 2; epoch++) {
		uint64_t before = shard_written(serve_of(0)->shard);

		publish(epoch, true, key.slot);
		rings[turn % 2].unfinished = true;
		for (uint32_t owner = 0; owner < 3; owner++) {
			struct repl_job job = { .kind = REPL_JOB_RESTAGE, .epoch = epoch,
				.changes = view_of(bytes, (uint32_t)(out.at - bytes)) };

			do_job(0, &job);
			assert_true(job.cursor == REPL_JOB_END);
			assert_int_equal(job.written, before + 2);
		}
	}
}

static void
keys_are_staged_again_as_far_as_there_is_room(void **state)
{
	static uint8_t bytes[65536];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct repl_job job = { .kind = REPL_JOB_RESTAGE, .epoch = EPOCH - 1 };
	struct store_change staged;
	const char *there = rig_key_of(0, 0), *other = rig_key_of(1, 0), *missing = rig_key_of(0, 1);
	struct change change = change_of(CHANGE_DELETE, there, "");
	uint64_t first, cursor;

	(void)state;
	set_all(&there, 1);
	first = shard_written(serve_of(0)->shard) + 1;
	change_compose(&out, &change);
	change = change_of(CHANGE_DELETE, other, "");
	change_compose(&out, &change);
	for (uint32_t i = 0; i < RIG_STAGED_MAX; i++) {
		change = change_of(CHANGE_DELETE, missing, "");
		change_compose(&out, &change);
	}
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job); /* the job's epoch is outdated, so nothing is staged */
	assert_true(job.cursor == REPL_JOB_END);
	assert_int_equal(job.written, first - 1);
	job.cursor = 0;
	job.epoch = EPOCH;
	do_job(0, &job);
	assert_true(job.cursor < job.changes.len);
	assert_int_equal(job.written, first + RIG_STAGED_MAX - 1);
	cursor = job.cursor;
	do_job(0, &job);
	assert_int_equal(job.cursor, cursor);
	poll_all(1);
	store_change(rig.store, 0, first, &staged);
	assert_true(staged.kind == CHANGE_SET && item_has_key(staged.item, view_text(there)));
	store_change(rig.store, 0, first + 1, &staged);
	assert_int_equal(staged.kind, CHANGE_DELETE);
	commit_staged();
	poll_all(1);
	do_job(0, &job);
	assert_true(job.cursor == REPL_JOB_END);
	assert_int_equal(job.written, first + RIG_STAGED_MAX);
}

static void
slots_are_cleared_with_their_fences(void **state)
{
	const char *gone = rig_key_of(0, 0), *kept = rig_key_of(0, 1);
	struct slot_set slots = { 0 };
	struct repl_job job = { .kind = REPL_JOB_CLEAR, .slots = &slots, .epoch = EPOCH };
	struct store_copy copy = { .key = view_text(gone), .digest = store_digest(rig.store, view_text(gone)),
		.slot = slot_of_key(view_text(gone)), .version = 3 };

	(void)state;
	set_all((const char *[]){ gone, kept }, 2);
	slot_set_add(&slots, copy.slot);
	store_fence(rig.store, &slots);
	for (uint32_t jobs = 0; job.cursor != REPL_JOB_END; jobs++) {
		assert_true(jobs < 100);
		do_job(0, &job);
	}
	assert_true(!held(gone) && held(kept));
	assert_true(shard_apply(serve_of(0)->shard, &rig.now, &copy));
	assert_int_equal(held(gone)->version, 3); /* no fence hides it */
}

static void
keys_that_were_missed_are_read_out_by_name(void **state)
{
	static uint8_t names[4096], out[CHANGE_LEN_MAX];
	struct writer writer = writer_of(names, sizeof names);
	const char *there = rig_key_of(0, 0), *missing = rig_key_of(0, 1), *last = rig_key_of(0, 2);
	struct repl_job job = { .kind = REPL_JOB_READ_KEYS, .cursor = 99, .out = out, .out_size = sizeof out,
		.out_want = 64 };
	struct change change;
	struct reader in;

	(void)state;
	set_all((const char *[]){ there, last }, 2);
	for (uint32_t i = 0; i < 3; i++) {
		change = change_of(CHANGE_DELETE, (const char *[]){ there, missing, last }[i], "");
		change.version = i;
		change_compose(&writer, &change);
	}
	job.changes = view_of(names, (uint32_t)(writer.at - names));
	do_job(0, &job);
	assert_int_equal(job.cursor, 2); /* the part is full; the next begins with the third key */
	in = reader_of(out, job.out_len);
	assert_true(change_next(&in, &change) && change.kind == CHANGE_SET &&
	    view_equal(change.value, view_text("value")) && change.version > 5);
	assert_true(change_next(&in, &change) && change.kind == CHANGE_DELETE &&
	    view_equal(change.key, view_text(missing)));
	assert_false(change_next(&in, &change));
	job.changes = view_of(names, (uint32_t)(writer.at - names));
	job.out_want = 4096;
	job.cursor = 99;
	do_job(0, &job);
	assert_int_equal(job.cursor, 99);
}

static bool
repair(const char *key, uint64_t written)
{
	static uint8_t bytes[256];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct change change = change_of(CHANGE_SET, key, "old");
	struct repl_job job = { .kind = REPL_JOB_REPAIR, .written = written };

	change_compose(&out, &change);
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job);
	return held(key) && view_equal(item_value(held(key)), view_text("old"));
}

static void
an_evicted_key_is_repaired_unless_it_was_written_since(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct now now = rig.now;
	struct slot_set all;
	uint64_t written;

	(void)state;
	set_all(&key, 1);
	written = shard_written(serve_of(0)->shard);
	assert_int_equal(shard_evict(serve_of(0)->shard, &now, 1), 1);
	assert_null(held(key));
	assert_true(repair(key, written));
	assert_int_equal(run(0, rig_request(OP_DELETE, key)).status, OP_STATUS_OK);
	assert_false(repair(key, written)); /* asked before it was deleted */
	written = shard_written(serve_of(0)->shard);
	memset(&all, 0xff, sizeof all);
	assert_true(store_flush_slots(rig.store, 0, SCOPE_ALL, &all, 0));
	assert_false(repair(key, written + 1));
	settle();
}

/* Worker 1 applies a resync that worker 0 reads out. Returns whether it then reports a key that it lacks. */
static bool
missing_key_differs_after_resync(void)
{
	static uint8_t bytes[CHANGE_LEN_MAX];
	static const struct slot_set none;
	struct repl_job read = { .kind = REPL_JOB_READ, .slots = &none, .out = bytes, .out_size = sizeof bytes,
		.out_want = sizeof bytes };
	struct change digest = change_of(CHANGE_COMPARE, rig_key_of(1, 0), "");
	struct writer out = writer_of(bytes, sizeof bytes);
	struct repl_job apply = { .kind = REPL_JOB_APPLY };

	while (read.cursor != REPL_JOB_END) {
		do_job(0, &read);
		apply.changes = view_of(bytes, read.out_len);
		do_job(1, &apply);
	}
	change_compose(&out, &digest);
	apply.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(1, &apply);
	return apply.keys > 0;
}

static void
keys_that_the_source_of_a_resync_had_evicted_are_no_differences(void **state)
{
	const char *key = rig_key_of(0, 0);

	(void)state;
	set_all(&key, 1);
	assert_true(missing_key_differs_after_resync());
	assert_int_equal(shard_evict(serve_of(0)->shard, &rig.now, 1), 1);
	assert_false(missing_key_differs_after_resync());
}

/* Anti-entropy walks all the time, so a growing table would keep two levels. */
static void
a_comparison_does_not_hold_up_the_growth_of_the_table(void **state)
{
	static uint8_t bytes[CHANGE_LEN_MAX];
	const char *key = rig_key_of(0, 0);
	struct slot_set all;
	struct repl_job job = { .kind = REPL_JOB_COMPARE, .slots = &all, .out = bytes, .out_size = sizeof bytes,
		.out_want = sizeof bytes / 2 };

	(void)state;
	memset(&all, 0xff, sizeof all);
	set_all(&key, 1);
	do_job(0, &job);
	assert_int_equal(job.keys, 1);
	assert_true(serve_of(0)->shard->growth.held_until_ns <= rig.now.mono_ns);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_answer_leaves_when_the_core_has_committed_its_write),
		TEST(a_delete_of_a_missing_key_is_a_write_too),
		TEST(staging_follows_the_table),
		TEST(writes_and_deletes_are_busy_when_too_many_are_staged),
		TEST(without_a_lease_no_key_is_served),
		TEST(a_leader_without_a_lease_does_not_blame_overload),
		TEST(keys_are_not_counted_during_a_takeover),
		TEST(a_lease_that_ends_while_a_value_is_read_does_not_count),
		TEST(waiting_answers_fail_at_once_when_their_slot_moves),
		TEST(a_worker_that_missed_a_table_trusts_no_commit),
		TEST(a_retry_is_in_doubt_if_its_slot_moved_away_and_back),
		TEST(a_table_published_during_a_burst_applies_to_it),
		TEST(a_flush_of_a_connection_waits_for_the_replicas),
		TEST(a_flush_counts_only_if_all_have_flushed_under_one_table),
		TEST(a_delayed_flush_clears_the_slots_led_when_it_is_due),
		TEST(a_delayed_flush_survives_a_change_of_the_table),
		TEST(key_lists_cover_led_slots_only),
		TEST(a_local_query_reads_replicas_without_a_lease),
		TEST(each_worker_applies_the_changes_of_its_own_slots),
		TEST(all_items_of_some_slots_are_read_out_in_parts),
		TEST(a_takeover_stages_each_name_once),
		TEST(keys_are_staged_again_as_far_as_there_is_room),
		TEST(keys_that_were_missed_are_read_out_by_name),
		TEST(an_evicted_key_is_repaired_unless_it_was_written_since),
		TEST(keys_that_the_source_of_a_resync_had_evicted_are_no_differences),
		TEST(a_comparison_does_not_hold_up_the_growth_of_the_table),
		TEST(slots_are_cleared_with_their_fences),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
