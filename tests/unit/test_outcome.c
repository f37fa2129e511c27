/* Outcomes of writes with sequence numbers: the leader replicates them, so the next leader can deduplicate. */
#include "tests/unit/repl_worker_rig.h"

#include "serve/once.h"

enum { CLIENT = 77, MANY = 100 };

static uint8_t bytes[1 << 16];

/* Applies one change and the outcome of its write, as a leader sends them. */
static void
apply(const char *key, const char *value, const struct outcome *outcome)
{
	struct writer out = writer_of(bytes, sizeof bytes);
	struct repl_job job = { .kind = REPL_JOB_APPLY, .leader_ms = rig.now.wall_ms };
	struct change change = change_of(CHANGE_SET, key, value);

	change_outcome_compose(&out, change.slot, outcome);
	change_compose(&out, &change);
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job);
}

/* Sends an increment with the given client id, sequence number and boot id, as a retry does. */
static struct native_result
retry_increment(const char *key, uint64_t client, uint64_t sequence, uint16_t boot)
{
	struct native_header header = rig.header;
	struct native_result result;

	rig.header.client = client;
	rig.header.sequence = sequence;
	rig.header.boot = boot;
	result = run(0, (struct request){ .op = OP_INCR, .key = view_text(key), .slot = slot_of_key(view_text(key)),
	    .delta = 1, .initial = 1, .flags = REQUEST_CREATE });
	rig.header = header;
	return result;
}

static void
a_write_travels_with_its_outcome(void **state)
{
	const char *key = rig_key_of(0, 0);
	uint64_t sequence = rig_send_one(0, (struct request){ .op = OP_INCR, .key = view_text(key),
	    .slot = slot_of_key(view_text(key)), .delta = 1, .initial = 5, .flags = REQUEST_CREATE });
	struct store_change staged;

	(void)state;
	poll_all(1);
	store_change(rig.store, 0, store_submitted(rig.store, 0), &staged);
	assert_int_equal(staged.kind, CHANGE_SET);
	assert_non_null(staged.outcome);
	assert_int_equal(staged.outcome->client, rig.header.client);
	assert_int_equal(staged.outcome->sequence, sequence);
	assert_int_equal(staged.outcome->number, 5);
	assert_int_equal(staged.outcome->version, staged.version);
	assert_int_equal(staged.outcome->kind, OUTCOME_DONE);
}

/* A duplicated datagram may reach the next leader, where the key is gone. */
static void
the_outcome_of_a_refused_write_is_replicated_too(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request add = rig_set(key, "again");
	struct store_change staged;

	(void)state;
	set_all(&key, 1);
	add.flags |= REQUEST_ADD;
	rig_send_one(0, add);
	poll_all(1);
	store_change(rig.store, 0, store_submitted(rig.store, 0), &staged);
	assert_int_equal(staged.kind, CHANGE_OUTCOME);
	assert_int_equal(staged.outcome->status, OP_STATUS_NOT_STORED);
}

static void
a_new_leader_replays_outcomes_of_the_old_leader(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct outcome outcome = { .client = CLIENT, .sequence = 10, .version = 5, .number = 42, .status = OP_STATUS_OK,
		.kind = OUTCOME_DONE };
	struct native_result result;

	(void)state;
	apply(key, "42", &outcome);
	result = retry_increment(key, CLIENT, 10, 0);
	assert_int_equal(result.status, OP_STATUS_OK);
	assert_int_equal(result.number, 42);
	assert_int_equal(retry_increment(key, CLIENT, 11, 0).number, 43);
	outcome.kind = OUTCOME_VOID; /* no other owner had that write */
	outcome.sequence = 11;
	apply(key, "42", &outcome);
	assert_int_equal(retry_increment(key, CLIENT, 11, 0).number, 43);
}

/* A retry names the boot id of the process that may already have executed the write. */
static void
the_boot_ids_of_earlier_leaders_are_accepted(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct lineage *lineage;

	(void)state;
	assert_int_equal(retry_increment(key, CLIENT, 10, 1234).status, OP_STATUS_STALE_BOOT);
	publish(EPOCH + 1, true, SLOT_COUNT);
	lineage = &rings[turn % 2].lineage;
	lineage->boots[3] = 1234;
	slot_set_add(&lineage->slots[3], slot_of_key(view_text(key)));
	assert_int_equal(retry_increment(key, CLIENT, 11, 1234).number, 1);
	assert_int_equal(retry_increment(key, CLIENT, 12, 1235).status, OP_STATUS_STALE_BOOT);
	assert_int_equal(retry_increment(rig_key_of(0, 1), CLIENT, 13, 1234).status, OP_STATUS_STALE_BOOT);
}

/* An owner reports a write during a takeover. Returns the outcome that the new leader replicates. */
static struct outcome
resolve_outcome(const char *key, uint64_t sequence, uint8_t kind)
{
	struct writer out = writer_of(bytes, sizeof bytes);
	struct repl_job job = { .kind = REPL_JOB_RESTAGE, .epoch = EPOCH };
	struct outcome outcome = { .client = CLIENT, .sequence = sequence, .kind = kind };
	struct store_change staged;

	change_outcome_compose(&out, slot_of_key(view_text(key)), &outcome);
	job.changes = view_of(bytes, (uint32_t)(out.at - bytes));
	do_job(0, &job);
	poll_all(1);
	store_change(rig.store, 0, store_submitted(rig.store, 0), &staged);
	assert_int_equal(staged.kind, CHANGE_OUTCOME);
	outcome = *staged.outcome;
	settle();
	return outcome;
}

static void
a_new_leader_replicates_the_final_outcome(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct outcome outcome = { .client = CLIENT, .sequence = 10, .version = 5, .number = 42, .status = OP_STATUS_OK,
		.kind = OUTCOME_DONE };

	(void)state;
	apply(key, "42", &outcome);
	outcome = resolve_outcome(key, 10, OUTCOME_DONE);
	assert_true(outcome.kind == OUTCOME_DONE && outcome.number == 42 && outcome.status == OP_STATUS_OK);
	assert_int_equal(resolve_outcome(key, 11, OUTCOME_DONE).kind, OUTCOME_VOID);
	outcome = resolve_outcome(key, 10, OUTCOME_DOUBT); /* the leader's own outcome is in doubt */
	assert_true(outcome.kind == OUTCOME_DONE && outcome.status == OP_STATUS_OUTCOME_UNKNOWN);
	assert_int_equal(retry_increment(key, CLIENT, 10, 0).status, OP_STATUS_OUTCOME_UNKNOWN);
}

static void
a_resync_includes_the_outcomes(void **state)
{
	static uint8_t out[CHANGE_LEN_MAX];
	const char *key = rig_key_of(0, 0);
	struct slot_set slots = { 0 };
	struct repl_job job = { .kind = REPL_JOB_READ, .slots = &slots, .out = out, .out_size = sizeof out,
		.out_want = 100 };
	uint32_t found = 0, parts = 0;

	(void)state;
	for (uint64_t sequence = 10; sequence < 10 + MANY; sequence++)
		retry_increment(key, CLIENT, sequence, 0);
	retry_increment(rig_key_of(0, 1), CLIENT, 9, 0);
	slot_set_add(&slots, slot_of_key(view_text(key)));
	while (job.cursor != REPL_JOB_END) {
		struct reader in;
		struct change change;

		do_job(0, &job);
		assert_true(++parts < 3 * MANY);
		in = reader_of(out, job.out_len);
		while (change_next(&in, &change))
			if (change.kind == CHANGE_OUTCOME && !change_is_floor(&change)) {
				assert_true(change_outcome(&change).sequence >= 10);
				found++;
			}
	}
	assert_int_equal(found, MANY);
	job = (struct repl_job){ .kind = REPL_JOB_CLEAR, .slots = &slots };
	while (job.cursor != REPL_JOB_END)
		do_job(0, &job);
	assert_int_equal(retry_increment(key, CLIENT, 10, 0).number, 1); /* cleared: it runs again */
}

/* Reads the pages that a resync of the key's slot would send from `worker`. */
static struct view
read_resync(uint32_t worker, const char *key)
{
	static uint8_t out[CHANGE_LEN_MAX];
	struct slot_set slots = { 0 };
	struct repl_job job = { .kind = REPL_JOB_READ, .slots = &slots, .out = out, .out_size = sizeof out,
		.out_want = 100 };
	struct writer pages = writer_of(bytes, sizeof bytes);

	slot_set_add(&slots, slot_of_key(view_text(key)));
	while (job.cursor != REPL_JOB_END) {
		do_job(worker, &job);
		writer_bytes(&pages, out, job.out_len);
	}
	assert_false(pages.failed);
	return view_of(bytes, (uint32_t)(pages.at - bytes));
}

/* A forwarded write may arrive after its retry was answered, at a node that was resynced in between. */
static void
a_resynced_node_does_not_run_a_settled_write(void **state)
{
	struct repl_job job = { .kind = REPL_JOB_APPLY };
	char key[64];

	snprintf(key, sizeof key, "%s", rig_key_of(0, 0));
	assert_int_equal(retry_increment(key, CLIENT, 10, 0).number, 1);
	/* The client's next write settles that one, and is in a slot that is not resynced. */
	once_ask(serve_of(0)->once, &rig.now, CLIENT, 11, 11, &(struct once_result){ 0 });
	job.changes = read_resync(0, key);
	once_destroy(serve_of(0)->once);
	serve_of(0)->once = once_create(1);
	job.leader_ms = rig.now.wall_ms;
	do_job(0, &job);
	assert_int_equal(retry_increment(key, CLIENT, 10, 0).status, OP_STATUS_OUTCOME_UNKNOWN);
	assert_int_equal(retry_increment(key, CLIENT, 11, 0).number, 2);

	do_job(1, &job); /* with another number of workers than the leader, any worker may have the write's slot */
	assert_int_equal(once_ask(serve_of(1)->once, &rig.now, CLIENT, 10, 0, &(struct once_result){ 0 }),
	    ONCE_UNKNOWN);
	(void)state;
}

static uint32_t
count_floors(struct view pages)
{
	struct reader in = reader_of(pages.data, pages.len);
	struct change change;
	uint32_t count = 0;

	while (change_next(&in, &change))
		count += change_is_floor(&change);
	return count;
}

static void
a_resync_omits_floors_that_protect_nothing(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct once *once = serve_of(0)->once;
	struct once_result result;

	(void)state;
	once_ask(once, &rig.now, CLIENT, 10, 10, &result);
	assert_int_equal(count_floors(read_resync(0, key)), 0); /* its only write is not settled */
	once_ask(once, &rig.now, CLIENT, 11, 11, &result);
	assert_int_equal(count_floors(read_resync(0, key)), 1);
	assert_int_equal(count_floors(read_resync(1, key)), 0); /* that worker has none of the slots */
	rig.now.mono_ns += (ONCE_IDLE_MS + 2) * NS_PER_MS;
	assert_int_equal(count_floors(read_resync(0, key)), 0);
}

/* --- connections ------------------------------------------------------------------------------ */

static void
publish_exact(uint64_t epoch, uint32_t except_slot)
{
	publish(epoch, true, except_slot);
	rings[turn % 2].snapshot.exact = true;
}

/* The ask in the only mail that was sent to the control core. */
static struct ask *
forwarded_ask(void)
{
	assert_int_equal(rig.core_count, 1);
	return rig.core_mail[0]->ask;
}

/* The request is `command`, the key and `rest`. It must set the key to 1. */
static void
write_while_the_slot_moves(const char *command, const char *rest)
{
	const char *key = rig_key_of(0, 0);
	struct rig_stream *s;
	const struct request *request;
	char text[64];

	publish_exact(EPOCH + 1, SLOT_COUNT);
	s = rig_connect(0, 0);
	snprintf(text, sizeof text, "%s %s %s", command, key, rest);
	rig_write(s, text);
	poll_all(3);
	assert_string_equal(rig_read(s), ""); /* replicas do not have it yet */
	publish_exact(EPOCH + 2, slot_of_key(view_text(key)));
	poll_all(3);
	request = &forwarded_ask()->requests[0];
	assert_true(request->op == OP_SET && (request->flags & REQUEST_ONCE) && request->sequence > 0);
	assert_true(view_equal(request->value, view_text("1")));
	rig.core_mail[0]->ask->responses[0] = (struct response){ .status = OP_STATUS_OK, .has_item = true,
		.version = 9 };
	rig.core_mail[0]->done = true;
	rig.workers[0]->inbox[rig.workers[0]->inbox_count++] = rig.core_mail[0];
	rig.core_count = 0;
	poll_all(3);
	assert_string_equal(rig_read(s), "ok\n");
}

static void
a_write_whose_slot_moves_is_retried_at_the_new_leader(void **state)
{
	(void)state;
	write_while_the_slot_moves("set", "1\n");
}

static void
a_streamed_write_whose_slot_moves_is_retried_too(void **state)
{
	(void)state;
	write_while_the_slot_moves("body", "1\n1\n");
}

/* The first try may have been executed. */
static void
a_retried_write_is_not_reported_as_refused(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct rig_stream *s;
	char text[64];

	(void)state;
	publish_exact(EPOCH + 1, slot_of_key(view_text(key)));
	s = rig_connect(0, 0);
	snprintf(text, sizeof text, "incr %s 30\n", key);
	rig_write(s, text);
	for (uint32_t round = 0; round < 1 + ASK_REPEATS_MAX; round++) {
		poll_all(3);
		forwarded_ask()->responses[0] =
		    (struct response){ .status = round ? OP_STATUS_BUSY : OP_STATUS_OWNER_TIMEOUT };
		rig.core_mail[0]->done = true;
		rig.workers[0]->inbox[rig.workers[0]->inbox_count++] = rig.core_mail[0];
		rig.core_count = 0;
	}
	poll_all(3);
	assert_string_equal(rig_read(s), "owner_timeout\n");
}

/* --- guards ------------------------------------------------------------------------------------- */

enum { GROUP_MAX = 4 };

/*
 * Executes a group that another node has forwarded. The first write and the guards before it get the number `sequence`.
 */
static void
ask_group(struct request *requests, uint32_t count, uint64_t sequence, struct response *responses)
{
	struct rig_worker *worker = rig.workers[0];
	static struct mail mail;
	static struct ask ask;
	static uint8_t reply[1024], values[GROUP_MAX][1024];

	for (uint32_t i = 0; i < count; i++) {
		requests[i].slot = slot_of_key(requests[i].key);
		requests[i].index = (uint8_t)i;
		requests[i].flags |= REQUEST_ONCE;
		requests[i].client = CLIENT;
		requests[i].sequence = sequence;
		sequence += requests[i].op != OP_GUARD;
		responses[i] = (struct response){ .status = OP_STATUS_BUSY };
	}
	ask = (struct ask){ .count = count, .requests = requests, .responses = responses };
	mail_reset(&mail);
	mail.service = SERVICE_ASK;
	mail.home = MAIL_HOME_CORE;
	mail.forwarded = true;
	mail.ask = &ask;
	mail.ops = (1ull << count) - 1;
	mail.reply = reply;
	mail.reply_size = sizeof reply;
	worker->inbox[worker->inbox_count++] = &mail;
	for (uint32_t i = 0; i < 5 && rig.core_count == 0; i++) {
		poll_all(1);
		commit_staged();
	}
	assert_int_equal(rig.core_count, 1);
	rig.core_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct response *response = &responses[i];

		if (response->value.len > 0)
			response->value.data = memcpy(values[i], response->value.data, response->value.len);
		if (response->pins)
			outq_unpin(response->pins);
	}
}

/* A guard for the next `length` requests: `key` must have this value, or be missing if `value` is NULL. */
static struct request
guard_of(const char *key, const char *value, uint32_t length)
{
	return (struct request){ .op = OP_GUARD, .key = view_text(key), .options = value ? REQUEST_COMPARE : 0,
		.value = view_text(value ? value : ""), .length = length };
}

static struct request
set_of(const char *key, const char *value)
{
	return (struct request){ .op = OP_SET, .key = view_text(key), .value = view_text(value) };
}

static void
check_value(const char *key, const char *value)
{
	struct native_result result = run(0,
	    (struct request){ .op = OP_GET, .key = view_text(key), .slot = slot_of_key(view_text(key)) });

	assert_int_equal(result.status, OP_STATUS_OK);
	assert_true(view_equal(result.value, view_text(value)));
}

/* The transaction was executed, and its answer was lost. Then somebody else wrote the key. */
static void
a_retried_group_replays_the_outcome_of_its_guard(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request requests[] = { guard_of(key, NULL, 2), set_of(key, "mine"), set_of(key, "mine, too") };
	struct response responses[3];

	(void)state;
	ask_group(requests, 3, 10, responses);
	assert_true(responses[0].status == OP_STATUS_OK && responses[2].status == OP_STATUS_OK);
	assert_int_equal(run(0, rig_set(key, "theirs")).status, OP_STATUS_OK);
	ask_group(requests, 3, 10, responses);
	assert_true(responses[0].status == OP_STATUS_OK && responses[1].status == OP_STATUS_OK &&
	    responses[2].status == OP_STATUS_OK);
	check_value(key, "theirs");
	ask_group(requests, 3, 20, responses); /* another transaction */
	assert_true(responses[0].status == OP_STATUS_CHANGED && responses[1].status == OP_STATUS_CHANGED &&
	    responses[2].status == OP_STATUS_CHANGED);
}

/* A late retry must not execute what was refused, although the key now satisfies the guard. */
static void
a_guard_that_has_refused_refuses_again(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request requests[] = { guard_of(key, "free", 1), set_of(key, "mine") };
	struct response responses[2];
	struct store_change staged;

	(void)state;
	ask_group(requests, 2, 10, responses);
	assert_int_equal(responses[1].status, OP_STATUS_CHANGED);
	store_change(rig.store, 0, store_submitted(rig.store, 0), &staged);
	assert_int_equal(staged.kind, CHANGE_NOTHING); /* committed */
	assert_int_equal(run(0, rig_set(key, "free")).status, OP_STATUS_OK);
	ask_group(requests, 2, 10, responses);
	assert_true(responses[0].status == OP_STATUS_CHANGED && responses[1].status == OP_STATUS_CHANGED);
	check_value(key, "free");
	ask_group(requests, 2, 11, responses);
	assert_int_equal(responses[1].status, OP_STATUS_OK);
}

/* MSETNX in a transaction: its failure does not stop the other commands. */
static void
a_nested_guard_affects_only_its_own_writes(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request requests[] = { guard_of(key, "there", 3), guard_of(key, NULL, 1), set_of(key, "new"),
		set_of(key, "changed") };
	struct response responses[GROUP_MAX];

	(void)state;
	assert_int_equal(run(0, rig_set(key, "there")).status, OP_STATUS_OK);
	for (int i = 0; i < 2; i++) {
		ask_group(requests, GROUP_MAX, 10, responses);
		assert_int_equal(responses[0].status, OP_STATUS_OK);
		assert_true(responses[1].status == OP_STATUS_CHANGED && responses[2].status == OP_STATUS_CHANGED);
		assert_int_equal(responses[3].status, OP_STATUS_OK);
	}
	check_value(key, "changed");
}

/* The new leader got the write from the old one, but its outcome is unknown. So the guard's result is unknown too. */
static void
a_guard_is_in_doubt_if_its_write_is(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct outcome outcome = { .client = CLIENT, .sequence = 10, .version = 5, .status = OP_STATUS_OUTCOME_UNKNOWN,
		.kind = OUTCOME_DONE };
	struct request requests[] = { guard_of(key, "theirs", 2), set_of(key, "mine"), set_of(key, "mine, too") };
	struct response responses[3];

	(void)state;
	apply(key, "theirs", &outcome);
	ask_group(requests, 3, 10, responses);
	for (int i = 0; i < 3; i++)
		assert_int_equal(responses[i].status, OP_STATUS_OUTCOME_UNKNOWN);
	check_value(key, "theirs");
}

/* A transaction runs here and then at the new leader, which answers only a part of it. */
static void
a_group_is_retried_as_a_whole(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct rig_stream *s;
	struct ask *ask;
	char text[128];

	(void)state;
	publish_exact(EPOCH + 1, SLOT_COUNT);
	s = rig_connect(0, 0);
	snprintf(text, sizeof text, "guard %s 0 2;set %s 1;set %s 2\n", key, key, key);
	rig_write(s, text);
	poll_all(3);
	publish_exact(EPOCH + 2, slot_of_key(view_text(key)));
	for (uint32_t round = 0; round < 2; round++) {
		poll_all(3);
		ask = forwarded_ask();
		assert_int_equal(rig.core_mail[0]->ops, 7);
		assert_true((ask->requests[0].flags & REQUEST_ONCE) &&
		    ask->requests[0].sequence == ask->requests[1].sequence);
		assert_int_equal(ask->requests[2].sequence, ask->requests[1].sequence + 1);
		for (uint32_t i = 0; i < 3; i++)
			ask->responses[i] = (struct response){
				.status = round == 0 && i == 2 ? OP_STATUS_OWNER_TIMEOUT : OP_STATUS_OK };
		rig.core_mail[0]->done = true;
		rig.workers[0]->inbox[rig.workers[0]->inbox_count++] = rig.core_mail[0];
		rig.core_count = 0;
	}
	poll_all(3);
	assert_string_equal(rig_read(s), "ok\nok\nok\n");
}

/* Guards of keys in several slots have a pass of their own. They change nothing, so a retry is safe. */
static void
a_guard_without_writes_is_retried(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct rig_stream *s;
	char text[64];

	(void)state;
	publish_exact(EPOCH + 1, slot_of_key(view_text(key)));
	s = rig_connect(0, 0);
	snprintf(text, sizeof text, "guard %s 0 0\n", key);
	rig_write(s, text);
	for (uint32_t round = 0; round < 2; round++) {
		poll_all(3);
		forwarded_ask()->responses[0] =
		    (struct response){ .status = round == 0 ? OP_STATUS_OWNER_TIMEOUT : OP_STATUS_OK };
		rig.core_mail[0]->done = true;
		rig.workers[0]->inbox[rig.workers[0]->inbox_count++] = rig.core_mail[0];
		rig.core_count = 0;
	}
	poll_all(3);
	assert_string_equal(rig_read(s), "ok\n");
}

/* --- previous values ----------------------------------------------------------------------------- */

/* Runs SET with GET, or GETDEL if `value` is NULL, with this sequence number. It must return `old`. */
static void
check_old(const char *key, const char *value, uint64_t sequence, const char *old)
{
	struct request request = value ? set_of(key, value) :
	    (struct request){ .op = OP_DELETE, .key = view_text(key) };
	struct response response;

	request.options = REQUEST_OLD;
	ask_group(&request, 1, sequence, &response);
	assert_int_equal(response.status, OP_STATUS_OK);
	assert_int_equal(response.has_item, old != NULL);
	if (old)
		assert_true(view_equal(response.value, view_text(old)));
}

static void
a_retried_write_returns_the_same_previous_value(void **state)
{
	const char *key = rig_key_of(0, 0);
	struct request add = set_of(key, "late");
	struct response response;

	(void)state;
	for (int i = 0; i < 2; i++)
		check_old(key, "first", 10, NULL);
	for (int i = 0; i < 2; i++)
		check_old(key, "second", 11, "first");
	add.flags = REQUEST_ADD;
	add.options = REQUEST_OLD;
	for (int i = 0; i < 2; i++) {
		ask_group(&add, 1, 12, &response);
		assert_true(response.status == OP_STATUS_NOT_STORED && view_equal(response.value, view_text("second")));
	}
	for (int i = 0; i < 2; i++)
		check_old(key, NULL, 13, "second");
	check_old(key, "third", 11, "first");
}

/* The new leader still had the previous item when it received the change as a replica. */
static void
a_new_leader_knows_the_previous_value_of_a_write(void **state)
{
	static char long_value[PREVIOUS_LEN_MAX + 2];
	const char *key = rig_key_of(0, 0);
	struct outcome outcome = { .client = CLIENT, .sequence = 9, .version = 5, .status = OP_STATUS_OK,
		.kind = OUTCOME_DONE };
	struct request request = set_of(key, "new");
	struct response response;
	uint64_t version;

	(void)state;
	assert_int_equal(run(0, rig_set(key, "old")).status, OP_STATUS_OK);
	version = run(0,
	    (struct request){ .op = OP_GET, .key = view_text(key), .slot = slot_of_key(view_text(key)) }).version;
	outcome.version = version;
	outcome.sequence = 10;
	apply(key, "new", &outcome);
	check_old(key, "new", 10, "old");
	memset(long_value, 'x', PREVIOUS_LEN_MAX + 1);
	assert_int_equal(run(0, rig_set(key, long_value)).status, OP_STATUS_OK);
	outcome.version = run(0,
	    (struct request){ .op = OP_META, .key = view_text(key), .slot = slot_of_key(view_text(key)) }).version;
	outcome.sequence = 11;
	apply(key, "new", &outcome);
	request.options = REQUEST_OLD;
	ask_group(&request, 1, 11, &response);
	assert_int_equal(response.status, OP_STATUS_OUTCOME_UNKNOWN); /* it is too long to be kept */
}

/* --- numbers ------------------------------------------------------------------------------------ */

static void
guards_share_the_sequence_number_of_their_first_write(void **state)
{
	static struct numbers numbers;
	struct request group[] = { { .op = OP_GUARD, .length = 3 }, { .op = OP_GUARD, .length = 1 }, { .op = OP_SET },
		{ .op = OP_SET }, { .op = OP_SET } };
	struct request reads[] = { { .op = OP_GUARD, .length = 2 }, { .op = OP_SET }, { .op = OP_GET },
		{ .op = OP_SET } };
	struct request alone = { .op = OP_GUARD };

	(void)state;
	numbers_init(&numbers, CLIENT);
	numbers_give(&numbers, group, 5);
	assert_true((group[0].flags & group[1].flags & group[2].flags & group[3].flags & group[4].flags) &
	    REQUEST_ONCE);
	assert_true(group[0].sequence == group[2].sequence && group[1].sequence == group[2].sequence &&
	    group[3].sequence == group[2].sequence + 1);
	numbers_give(&numbers, reads, 4);
	assert_false((reads[0].flags | reads[1].flags | reads[2].flags) & REQUEST_ONCE); /* a read cannot be replayed */
	assert_true(reads[3].flags & REQUEST_ONCE);
	numbers_give(&numbers, &alone, 1);
	assert_false(alone.flags & REQUEST_ONCE);
	numbers_settle(&numbers, group, 5);
	numbers_settle(&numbers, reads, 4);
	assert_int_equal(numbers.floor, numbers.next);
}

static void
numbers_are_settled_in_any_order(void **state)
{
	static struct numbers numbers;
	struct request requests[2] = { { .op = OP_SET }, { .op = OP_GET } }, first, second;

	(void)state;
	numbers_init(&numbers, CLIENT);
	numbers_give(&numbers, requests, 2);
	assert_true((requests[0].flags & REQUEST_ONCE) && requests[0].client == CLIENT);
	assert_false(requests[1].flags & REQUEST_ONCE);
	first = requests[0];
	second = (struct request){ .op = OP_INCR };
	numbers_give(&numbers, &second, 1);
	assert_int_equal(second.floor, first.sequence);
	numbers_settle(&numbers, &second, 1);
	assert_int_equal(numbers.floor, first.sequence);
	numbers_settle(&numbers, &first, 1);
	numbers_settle(&numbers, &first, 1);
	assert_int_equal(numbers.floor, numbers.next);
	for (uint32_t i = 0; i < NUMBERS_MAX; i++) {
		second = (struct request){ .op = OP_SET };
		numbers_give(&numbers, &second, 1);
		assert_true(second.flags & REQUEST_ONCE);
	}
	second = (struct request){ .op = OP_SET };
	numbers_give(&numbers, &second, 1);
	assert_false(second.flags & REQUEST_ONCE); /* all numbers are in use */
}

#define outcome_test(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		outcome_test(a_write_travels_with_its_outcome),
		outcome_test(the_outcome_of_a_refused_write_is_replicated_too),
		outcome_test(a_new_leader_replays_outcomes_of_the_old_leader),
		outcome_test(the_boot_ids_of_earlier_leaders_are_accepted),
		outcome_test(a_new_leader_replicates_the_final_outcome),
		outcome_test(a_resync_includes_the_outcomes),
		outcome_test(a_resynced_node_does_not_run_a_settled_write),
		outcome_test(a_resync_omits_floors_that_protect_nothing),
		outcome_test(a_write_whose_slot_moves_is_retried_at_the_new_leader),
		outcome_test(a_streamed_write_whose_slot_moves_is_retried_too),
		outcome_test(a_retried_write_is_not_reported_as_refused),
		outcome_test(a_retried_group_replays_the_outcome_of_its_guard),
		outcome_test(a_guard_that_has_refused_refuses_again),
		outcome_test(a_nested_guard_affects_only_its_own_writes),
		outcome_test(a_guard_is_in_doubt_if_its_write_is),
		outcome_test(a_group_is_retried_as_a_whole),
		outcome_test(a_retried_write_returns_the_same_previous_value),
		outcome_test(a_new_leader_knows_the_previous_value_of_a_write),
		outcome_test(a_guard_without_writes_is_retried),
		cmocka_unit_test(guards_share_the_sequence_number_of_their_first_write),
		cmocka_unit_test(numbers_are_settled_in_any_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
