/* Durable writes on a simulated disk: when they are answered, and what a power loss leaves of them. */
#include "tests/unit/log_rig.h"

#include "proto/peer/batch.h"

enum { SEEDS = 8, ROUNDS_MAX = 50, NO_ANSWER = 255 };

/* Time stands still in these tests, so a sync begins only after eight changes, or for a durable write. */
static void
start(enum persistence_mode mode)
{
	if (!node_start(mode, 2, 0))
		fail_msg("%s", node.error.text);
	rig_prove();
}

static void
lose_power(void)
{
	node_kill();
	disk_lose_power(&disk);
	start(PERSISTENCE_BATCH);
}

static struct request
durable(struct request request)
{
	request.flags |= REQUEST_DURABLE;
	return request;
}

static bool
is_all_synced(void)
{
	return node.recorder->writer.synced == node.recorder->writer.at.number - 1;
}

/* Runs the node until a frame is answered, and no step further. */
static struct native_result
await_result(uint64_t sequence)
{
	struct native_result result;

	for (uint32_t round = 0; round < ROUNDS_MAX; round++) {
		for (uint32_t w = 0; w < rig.worker_count; w++)
			rig_poll(w);
		if (rig_result(sequence, 0, &result))
			return result;
		node_record();
	}
	return (struct native_result){ .status = NO_ANSWER };
}

/* Sends to worker 0, which hands the keys of worker 1 over. */
static struct native_result
run(struct request request)
{
	rig_clear();
	return await_result(rig_send_one(0, request));
}

static struct native_result
retry(struct request request)
{
	rig.header.sequence--;
	return run(request);
}

static void
assert_holds(const char *key, const char *value)
{
	const struct item *item = node_item(key);

	assert_true(value ? item && view_equal(item_value(item), view_text(value)) : !item);
}

/* --- what survives ---------------------------------------------------------------------------- */

static struct request
upload(const char *key, const char *value)
{
	struct request begin = durable(rig_request(OP_UPLOAD_BEGIN, key));
	struct request step = { .op = OP_UPLOAD_CHUNK, .slot = begin.slot, .value = view_text(value) };

	begin.length = step.value.len;
	step.handle = run(begin).number;
	assert_int_equal(run(step).status, OP_STATUS_OK);
	step.op = OP_UPLOAD_COMMIT;
	return step;
}

/* A write of each kind to a key that has the value "1", and the value that it leaves. */
static struct request
write_of(uint32_t kind, const char *key, const char **value)
{
	static const struct {
		enum op op;
		const char *value;
	} writes[] = { { OP_SET, "2" }, { OP_DELETE, NULL }, { OP_INCR, "3" }, { OP_APPEND, "12" }, { OP_GAT, "1" },
		{ OP_FLUSH, NULL }, { OP_UPLOAD_COMMIT, "2" }, { OP_TOUCH, "1" } };
	enum op op = writes[kind % 8].op;
	struct request request = rig_request(op, op == OP_FLUSH ? "" : key);

	*value = writes[kind % 8].value;
	request.value = view_text("2");
	request.delta = 2;
	return op == OP_UPLOAD_COMMIT ? upload(key, "2") : request;
}

static void
a_durable_write_survives_a_power_loss_right_after_its_answer(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	for (uint32_t i = 0; i < 2 * 8; i++) {
		const char *key = rig_key_of(i / 8, 0), *value;

		assert_int_equal(run(rig_set(key, "1")).status, OP_STATUS_OK);
		assert_false(is_all_synced());
		assert_int_equal(run(durable(write_of(i, key, &value))).status, OP_STATUS_OK);
		assert_true(is_all_synced());
		lose_power();
		assert_holds(key, value);
	}
}

static void
a_durable_write_that_changes_nothing_waits_for_the_value_that_it_saw(void **state)
{
	struct request add = durable(rig_set("a", "second"));

	(void)state;
	start(PERSISTENCE_BATCH);
	assert_int_equal(run(rig_set("a", "first")).status, OP_STATUS_OK);
	assert_false(is_all_synced());
	add.flags |= REQUEST_ADD;
	assert_int_equal(run(add).status, OP_STATUS_NOT_STORED);
	assert_true(is_all_synced());
	assert_int_equal(run(add).status, OP_STATUS_NOT_STORED); /* with nothing left to sync */
	lose_power();
	assert_holds("a", "first");
}

static void
a_durable_retry_waits_for_the_sync_of_the_first_attempt(void **state)
{
	struct request incr = rig_request(OP_INCR, "n");
	struct native_result result;

	(void)state;
	start(PERSISTENCE_BATCH);
	incr.flags = REQUEST_CREATE;
	incr.initial = incr.delta = 5;
	assert_int_equal(run(incr).number, 5);
	assert_false(is_all_synced());
	result = retry(durable(incr));
	assert_true(result.status == OP_STATUS_OK && result.number == 5 && is_all_synced());
	assert_int_equal(rig_counter(COUNTER_ONCE_REPLAYED), 1);
	lose_power();
	assert_holds("n", "5");
}

/* A new durable write arrives in every round, so the newest one is never synced. */
static void
a_stream_of_durable_writes_is_answered_and_never_early(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	for (uint32_t seed = 0; seed < SEEDS; seed++) {
		uint64_t first = rig.header.sequence;
		uint32_t answered = 0, count = 20 + seed;
		struct native_result result;
		char key[32];

		for (uint32_t i = 0; i < count; i++) {
			snprintf(key, sizeof key, "{one}%u.%u", seed, i);
			rig_send_one(0, durable(rig_set(key, "v")));
			node_run(1);
		}
		while (rig_result(first + answered, 0, &result) && result.status == OP_STATUS_OK)
			answered++;
		assert_in_range(answered, count - 16, count - 1); /* a sync takes up to six rounds */
		lose_power();
		while (answered-- > 0) {
			snprintf(key, sizeof key, "{one}%u.%u", seed, answered);
			assert_holds(key, "v");
		}
	}
}

static void
later_writes_need_no_sync_again(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	assert_int_equal(run(durable(rig_set("a", "1"))).status, OP_STATUS_OK);
	assert_int_equal(run(rig_set("a", "2")).status, OP_STATUS_OK);
	node_run(ROUNDS_MAX);
	assert_false(is_all_synced());
}

/* --- other modes, and errors ------------------------------------------------------------------ */

static void
mode_always_accepts_the_flag(void **state)
{
	(void)state;
	start(PERSISTENCE_ALWAYS);
	assert_int_equal(run(durable(rig_set("a", "1"))).status, OP_STATUS_OK);
	assert_int_equal(retry(durable(rig_set("a", "1"))).status, OP_STATUS_OK);
	assert_int_equal(node.state.syncs, 1);
	lose_power();
	assert_holds("a", "1");
}

static void
mode_snapshot_refuses_the_flag_and_executes_nothing(void **state)
{
	const char *value;

	(void)state;
	start(PERSISTENCE_SNAPSHOT);
	assert_int_equal(run(rig_set("a", "1")).status, OP_STATUS_OK);
	assert_int_equal(retry(durable(rig_set("a", "1"))).status, OP_STATUS_OUTCOME_UNKNOWN);
	assert_int_equal(run(durable(rig_request(OP_UPLOAD_BEGIN, "a"))).status, OP_STATUS_NO_DURABILITY);
	for (uint32_t kind = 0; kind < 6; kind++) {
		struct request request = durable(write_of(kind, "a", &value));

		assert_int_equal(run(request).status, OP_STATUS_NO_DURABILITY);
		assert_int_equal(retry(request).status, OP_STATUS_NO_DURABILITY);
		assert_holds("a", "1");
	}
}

static void
a_durable_write_whose_sync_fails_is_not_acknowledged(void **state)
{
	(void)state;
	start(PERSISTENCE_BATCH);
	assert_int_equal(run(rig_set("a", "1")).status, OP_STATUS_OK);
	disk.error_percent = 100;
	for (uint32_t i = 0; i < 2; i++)
		assert_int_equal(retry(durable(rig_set("a", "1"))).status, OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(run(durable(rig_set("b", "1"))).status, OP_STATUS_DISK_FAILED);
}

/* Earlier releases refuse a batch with an op of OP_NUMBERS or more. */
static void
a_batch_carries_the_flag_in_a_form_that_no_release_ignores(void **state)
{
	const struct request set = durable(rig_set("a", "1"));
	uint8_t bytes[128];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct batch_reader batch;
	struct request read;

	(void)state;
	batch_head_compose(&out, 1, rig.now);
	batch_request_compose(&out, 0, &set, rig.now);
	assert_true(bytes[BATCH_HEAD_LEN + 5] >= OP_NUMBERS);
	assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), rig.now));
	assert_true(batch_request_next(&batch, &read) && read.op == OP_SET && request_is_durable(&read));
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fresh_disk, end_node)
	const struct CMUnitTest tests[] = {
		TEST(a_durable_write_survives_a_power_loss_right_after_its_answer),
		TEST(a_durable_write_that_changes_nothing_waits_for_the_value_that_it_saw),
		TEST(a_durable_retry_waits_for_the_sync_of_the_first_attempt),
		TEST(a_stream_of_durable_writes_is_answered_and_never_early),
		TEST(later_writes_need_no_sync_again),
		TEST(mode_always_accepts_the_flag),
		TEST(mode_snapshot_refuses_the_flag_and_executes_nothing),
		TEST(a_durable_write_whose_sync_fails_is_not_acknowledged),
		TEST(a_batch_carries_the_flag_in_a_form_that_no_release_ignores),
	};

	return cmocka_run_group_tests_name("durable", tests, NULL, NULL);
}
