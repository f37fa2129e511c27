/*
 * Unit tests of the control plane's way to the cache: its thread as it is, on node 0 of three whose workers
 * and forwarding are real (forward_rig.h). The cluster and its time stand still while that thread has
 * something to do, so that every run is the same.
 */
#include <pthread.h>

#include "tests/unit/forward_rig.h"
#include "app/slipringd/api/cache.h"
#include "serve/upload.h"

enum { WORKERS = 2, MAILS = 1024, TICK_MS = 10, HOUR_MS = 3600 * 1000 };

struct mailbox {
	void *mails[MAILS];
	uint32_t count;
};

static struct {
	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct mailbox box;
	struct now now;       /* what the thread sees */
	bool asleep, over;
	uint64_t wake_ns;
	struct { struct mail *mail; uint32_t worker; } letters[MAILS]; /* on their way to the workers */
	uint32_t letter_count;
} world = { .lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER };

static struct node_config node = { .io.worker_count = WORKERS };
static struct local *local;
static struct cache *cache;

/* --- what the module stands on ---------------------------------------------------------- */

const struct node_config *
node_config(const struct node *of)
{
	(void)of;
	return &node;
}

struct local *
node_local(const struct node *of)
{
	(void)of;
	return local;
}

void
node_mail(const struct node *of, uint32_t worker, struct mail *mail)
{
	(void)of;
	pthread_mutex_lock(&world.lock);
	assert_true(world.letter_count < MAILS);
	world.letters[world.letter_count].mail = mail;
	world.letters[world.letter_count++].worker = worker;
	pthread_mutex_unlock(&world.lock);
}

struct mailbox *
mailbox_create(const char *name, uint32_t size, struct error *error)
{
	(void)name;
	(void)error;
	assert_true(size <= MAILS);
	world.box.count = 0;
	return &world.box;
}

void
mailbox_destroy(struct mailbox *mailbox)
{
	(void)mailbox;
}

bool
mailbox_send(struct mailbox *mailbox, void *mail)
{
	pthread_mutex_lock(&world.lock);
	assert_true(mailbox->count < MAILS);
	mailbox->mails[mailbox->count++] = mail;
	world.asleep = false;
	pthread_cond_broadcast(&world.changed);
	pthread_mutex_unlock(&world.lock);
	return true;
}

uint32_t
mailbox_receive(struct mailbox *mailbox, void **mails, uint32_t n)
{
	pthread_mutex_lock(&world.lock);
	if (n > mailbox->count)
		n = mailbox->count;
	memcpy(mails, mailbox->mails, n * sizeof *mails);
	mailbox->count -= n;
	memmove(mailbox->mails, mailbox->mails + n, mailbox->count * sizeof *mails);
	pthread_mutex_unlock(&world.lock);
	return n;
}

void
io_now(struct now *now)
{
	pthread_mutex_lock(&world.lock);
	*now = world.now;
	pthread_mutex_unlock(&world.lock);
}

void
io_wait(struct port *port, struct mailbox *mailbox, int timeout_ms)
{
	(void)port;
	pthread_mutex_lock(&world.lock);
	world.wake_ns = world.now.mono_ns + (uint64_t)timeout_ms * NS_PER_MS;
	world.asleep = mailbox->count == 0;
	pthread_cond_broadcast(&world.changed);
	while (world.asleep)
		pthread_cond_wait(&world.changed, &world.lock);
	pthread_mutex_unlock(&world.lock);
}

/* --- the cluster goes on ------------------------------------------------------------------- */

static void
come_home(struct mail *mail)
{
	mailbox_send(&world.box, mail);
}

/* Once the thread has nothing to do: its letters go to the workers, and all that follows happens. False: there were none. */
static bool
deliver(void)
{
	uint32_t count;

	rig_node = 0;
	pthread_mutex_lock(&world.lock);
	while (!world.asleep)
		pthread_cond_wait(&world.changed, &world.lock);
	count = world.letter_count;
	for (uint32_t i = 0; i < count; i++) {
		struct rig_worker *w = rig.workers[world.letters[i].worker];

		w->inbox[w->inbox_count++] = world.letters[i].mail;
	}
	world.letter_count = 0;
	pthread_mutex_unlock(&world.lock);
	fleet_settle();
	return count > 0;
}

static void
tick(void)
{
	pthread_mutex_lock(&world.lock);
	world.now.mono_ns += TICK_MS * NS_PER_MS;
	world.now.wall_ms += TICK_MS;
	if (world.now.mono_ns >= world.wake_ns) {
		world.asleep = false;
		pthread_cond_broadcast(&world.changed);
	}
	pthread_mutex_unlock(&world.lock);
	fleet_wait(TICK_MS * NS_PER_MS);
}

/* --- jobs ---------------------------------------------------------------------------------- */

struct task {
	struct cache_job job; /* first: what is done finds the task by it */
	uint64_t start_ns, took_ms;
	bool done;
};

static void
done(struct cache_job *job)
{
	struct task *task = (struct task *)job;
	struct now now;

	io_now(&now);
	task->took_ms = (now.mono_ns - task->start_ns) / NS_PER_MS;
	task->done = true;
}

static void
submit(struct task *task, struct cache_op *ops, uint32_t count)
{
	*task = (struct task){ .job = { .ops = ops, .count = count, .done = done }, .start_ns = world.now.mono_ns };
	assert_true(cache_submit(cache, &task->job));
}

static void
finish(const struct task *task)
{
	for (uint32_t ms = 0; ms < HOUR_MS; ms += TICK_MS, tick()) {
		while (deliver())
			;
		if (task->done)
			return;
	}
	fail_msg("a job never ends");
}

/* One operation, to its end. */
static struct cache_op
run(struct cache_op op)
{
	struct task task;

	submit(&task, &op, 1);
	finish(&task);
	return op;
}

static struct cache_op
set(const char *key, const void *value, uint32_t len)
{
	return (struct cache_op){ .op = OP_SET, .key = view_text(key), .value = view_of(value, len) };
}

static struct cache_op
get(const char *key)
{
	return (struct cache_op){ .op = OP_GET, .key = view_text(key) };
}

static void
value_is(const char *key, const void *value, uint32_t len)
{
	struct cache_op op = run(get(key));

	assert_int_equal(op.status, OP_STATUS_OK);
	assert_int_equal(op.total_len, len);
	assert_memory_equal(op.data, value, len);
	assert_true(op.ttl_ms == UINT64_MAX && op.version != 0);
	free(op.data);
}

/* Operations on different keys of a node. */
static struct cache_op *
gets_of(unsigned owner, uint32_t count)
{
	struct cache_op *ops = calloc(count, sizeof *ops);
	char *keys = malloc(count * 16u);

	for (uint32_t i = 0, number = 0; i < count; number++) {
		snprintf(keys + i * 16u, 16, "key-%u", number);
		if (fleet_owner(keys + i * 16u) == owner) {
			ops[i] = get(keys + i * 16u);
			i++;
		}
	}
	return ops;
}

static void
free_gets(struct cache_op *ops)
{
	free((void *)(uintptr_t)ops[0].key.data);
	free(ops);
}

static uint32_t
count_status(const struct cache_op *ops, uint32_t count, int status)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < count; i++)
		n += ops[i].status == status;
	return n;
}

/* --- the end ------------------------------------------------------------------------------- */

/* Nobody waits for the thread to sleep then. */
static void *
end_cache(void *argument)
{
	cache_stop(cache);
	pthread_mutex_lock(&world.lock);
	world.asleep = world.over = true;
	pthread_cond_broadcast(&world.changed);
	pthread_mutex_unlock(&world.lock);
	return argument;
}

static bool
is_over(void)
{
	pthread_mutex_lock(&world.lock);
	bool over = world.over;
	pthread_mutex_unlock(&world.lock);
	return over;
}

/* Time goes on until the thread, which has been asked to stop, has. */
static void
wait_for_end(pthread_t stopper)
{
	while (!is_over()) {
		deliver();
		tick();
	}
	pthread_join(stopper, NULL);
	cache_free(cache);
	cache = NULL;
}

/* --- tests --------------------------------------------------------------------------------- */

static void
values_of_any_length_come_back_from_any_node(void **state)
{
	static const uint32_t lengths[] = { 0, 1, 1000, NATIVE_GET_VALUE_MAX, NATIVE_GET_VALUE_MAX + 1, 100000, VALUE_LEN_MAX };
	uint8_t *value = malloc(VALUE_LEN_MAX + 1);

	(void)state;
	for (uint32_t i = 0; i <= VALUE_LEN_MAX; i++)
		value[i] = (uint8_t)(i * 2654435761u >> 13);
	for (unsigned owner = 0; owner < 3; owner++)
		for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
			const char *key = fleet_key_of(owner, 0);
			struct cache_op op = run(set(key, value, lengths[i]));

			assert_int_equal(op.status, OP_STATUS_OK);
			value_is(key, value, lengths[i]);
			op = run((struct cache_op){ .op = OP_META, .key = view_text(key) });
			assert_int_equal(op.total_len, lengths[i]);
			assert_int_equal(run((struct cache_op){ .op = OP_DELETE, .key = view_text(key) }).status, OP_STATUS_OK);
			assert_int_equal(run(get(key)).status, OP_STATUS_NOT_FOUND);
		}
	assert_int_equal(run(set("k", value, VALUE_LEN_MAX + 1)).status, OP_STATUS_TOO_LARGE);
	assert_int_equal(run(get("")).status, OP_STATUS_BAD_KEY);
	free(value);
}

/*
 * Stores a short value at node 0, which forgets the first `losses` uploads, as a new leader does. Begin, the chunks and
 * commit take one delivery each, and an upload is forgotten after `steps` of them.
 */
static int
upload_with_losses(const char *key, struct view value, unsigned steps, unsigned losses)
{
	struct cache_op op = set(key, value.data, value.len);
	struct task task;

	submit(&task, &op, 1);
	for (unsigned loss = 0; loss < losses; loss++) {
		for (unsigned i = 0; i < steps; i++)
			assert_true(deliver());
		fleet_wait(2 * UPLOAD_IDLE_NS);
		for (uint32_t w = 0; w < WORKERS; w++)
			rig_poll(w);
		assert_true(deliver());
	}
	finish(&task);
	return op.status;
}

static void
a_forgotten_upload_starts_again(void **state)
{
	static uint8_t bytes[5002];
	const char *key = fleet_key_of(0, 0);

	(void)state;
	for (uint32_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (uint8_t)(i * 2654435761u >> 13);
	for (unsigned steps = 1; steps <= 2; steps++) { /* a chunk or the commit finds the upload gone */
		const struct view value = view_of(bytes + steps, 5000), other = view_of(bytes, 5000);

		assert_int_equal(upload_with_losses(key, value, steps, CACHE_RESTARTS), OP_STATUS_OK);
		value_is(key, value.data, value.len);
		assert_int_equal(upload_with_losses(key, other, steps, CACHE_RESTARTS + 1), OP_STATUS_STALE_EPOCH);
		value_is(key, value.data, value.len);
	}
}

/* The cache asks node 0. */
static void
a_node_tells_what_it_has_itself(void **state)
{
	static uint8_t value[3 * NATIVE_GET_VALUE_MAX];

	(void)state;
	memset(value, 'v', sizeof value);
	for (unsigned owner = 0; owner < 3; owner++)
		for (uint32_t len = 5; len <= sizeof value; len += sizeof value - 5) {
			const char *key = fleet_key_of(owner, 0);
			struct cache_op stored = set(key, value, len), here = get(key);

			stored.client_flags = 7;
			stored = run(stored);
			here.here = true;
			here = run(here);
			assert_int_equal(here.status, owner == 0 ? OP_STATUS_OK : OP_STATUS_NOT_FOUND);
			if (owner == 0) {
				assert_true(here.total_len == len && here.version == stored.version && here.client_flags == 7);
				assert_memory_equal(here.data, value, len);
			}
			free(here.data);
		}
}

static void
conditions_hold_for_short_and_long_values(void **state)
{
	static uint8_t value[50000];
	const char *key = fleet_key_of(1, 0);

	(void)state;
	for (uint32_t len = 10; len <= sizeof value; len += sizeof value - 10) {
		struct cache_op first = run(set(key, value, len)), op = set(key, value, len);

		op.flags = REQUEST_ADD;
		assert_int_equal(run(op).status, OP_STATUS_NOT_STORED);
		op.flags = REQUEST_CAS;
		op.version = first.version + 1024;
		assert_int_equal(run(op).status, OP_STATUS_EXISTS);
		op.version = first.version;
		op = run(op);
		assert_true(op.status == OP_STATUS_OK && op.version > first.version);
	}
}

/* One operation ran at a time: 256 keys of a node that had gone silent took three minutes from everybody else. */
static void
who_asks_a_silent_node_makes_nobody_else_wait(void **state)
{
	struct cache_op *silent = gets_of(1, 256), *others = gets_of(2, 256), mine = get(fleet_key_of(0, 0));
	struct task slow, quick, own;

	(void)state;
	fleet.deaf[1] = true;
	submit(&slow, silent, 256);
	submit(&quick, others, 256);
	submit(&own, &mine, 1);
	finish(&own);
	finish(&quick);
	assert_true(own.took_ms == 0 && quick.took_ms == 0 && !slow.done);
	assert_int_equal(count_status(others, 256, OP_STATUS_NOT_FOUND), 256);
	finish(&slow);
	assert_in_range(slow.took_ms, 800, 4000); /* a window at a time, each as long as forwarding has patience */
	assert_int_equal(count_status(silent, 256, OP_STATUS_OWNER_TIMEOUT), 256);
	free_gets(silent);
	free_gets(others);
}

static void
a_job_has_its_time_and_no_more(void **state)
{
	enum { COUNT = 1000 };
	struct cache_op *ops = gets_of(1, COUNT);
	struct task task;

	(void)state;
	fleet.deaf[1] = true;
	submit(&task, ops, COUNT);
	finish(&task);
	assert_in_range(task.took_ms, CACHE_JOB_MS, CACHE_JOB_MS + CACHE_PATIENCE_MS);
	assert_int_equal(ops[0].status, OP_STATUS_OWNER_TIMEOUT);
	assert_int_equal(ops[COUNT - 1].status, CACHE_TIMEOUT);
	assert_int_equal(count_status(ops, COUNT, OP_STATUS_OWNER_TIMEOUT) + count_status(ops, COUNT, CACHE_TIMEOUT), COUNT);
	free_gets(ops);
}

/* Every job that is under way can ask something, whatever the others have out. */
static void
all_jobs_have_a_slot(void **state)
{
	struct cache_op *silent[CACHE_JOBS_MAX - 1], last = get(fleet_key_of(0, 0)), more = last;
	struct task tasks[CACHE_JOBS_MAX - 1], task, refused = { .job = { .ops = &more, .count = 1, .done = done } };

	(void)state;
	fleet.deaf[1] = true;
	for (int i = 0; i < CACHE_JOBS_MAX - 1; i++) {
		silent[i] = gets_of(1, 70);
		submit(&tasks[i], silent[i], 70);
	}
	deliver();
	submit(&task, &last, 1);
	assert_false(cache_submit(cache, &refused.job));
	finish(&task);
	assert_int_equal(task.took_ms, 0);
	assert_int_equal(last.status, OP_STATUS_NOT_FOUND);
	for (int i = 0; i < CACHE_JOBS_MAX - 1; i++) {
		finish(&tasks[i]);
		free_gets(silent[i]);
	}
}

/* A worker that does not poll costs its callers a second; its mails come home when it does. */
static void
a_stalled_worker_is_given_up(void **state)
{
	struct cache_op *ops = gets_of(0, 200);
	struct task task;

	(void)state;
	for (int round = 0; round < 5; round++) {
		rigs[0].workers[1]->stuck = true;
		submit(&task, ops, 200);
		finish(&task);
		assert_in_range(task.took_ms, CACHE_PATIENCE_MS, CACHE_PATIENCE_MS + 100);
		assert_true(count_status(ops, 200, CACHE_TIMEOUT) > 0 && count_status(ops, 200, OP_STATUS_NOT_FOUND) > 0);
		rigs[0].workers[1]->stuck = false;
		for (int i = 0; i < 200; i++)
			ops[i] = (struct cache_op){ .op = OP_GET, .key = ops[i].key };
		submit(&task, ops, 200);
		finish(&task);
		assert_int_equal(count_status(ops, 200, OP_STATUS_NOT_FOUND), 200);
		for (int i = 0; i < 200; i++)
			ops[i] = (struct cache_op){ .op = OP_GET, .key = ops[i].key };
	}
	free_gets(ops);
}

/* Messages between nodes may overtake each other. */
static void
writes_of_one_key_are_done_in_their_order(void **state)
{
	const char *key = fleet_key_of(2, 0), *other = fleet_key_of(2, 1);
	struct cache_op ops[40];
	char values[40][8];
	struct task task;

	(void)state;
	fleet.backwards = true;
	for (int i = 0; i < 40; i++) {
		snprintf(values[i], sizeof values[i], "%d", i);
		ops[i] = set(i % 2 ? key : other, values[i], (uint32_t)strlen(values[i]));
	}
	submit(&task, ops, 40);
	finish(&task);
	assert_int_equal(count_status(ops, 40, OP_STATUS_OK), 40);
	value_is(key, "39", 2);
	value_is(other, "38", 2);
}

/* Ranges are of one version, or the value is read anew. */
static void
a_value_that_changes_is_never_read_as_a_mixture(void **state)
{
	static uint8_t values[2][300000];
	const char *key = fleet_key_of(1, 0);
	struct cache_op read, write;
	struct task reader, writer;
	int whole = 0;

	(void)state;
	memset(values[1], 1, sizeof values[1]);
	run(set(key, values[0], sizeof values[0]));
	for (int i = 1; i <= 20; i++) {
		read = get(key);
		write = set(key, values[i % 2], sizeof values[0]);
		submit(&reader, &read, 1);
		submit(&writer, &write, 1);
		finish(&reader);
		finish(&writer);
		assert_int_equal(write.status, OP_STATUS_OK);
		assert_true(read.status == OP_STATUS_OK || read.status == OP_STATUS_CHANGED);
		if (read.status == OP_STATUS_OK)
			assert_memory_equal(read.data, values[read.data[0]], sizeof values[0]);
		whole += read.status == OP_STATUS_OK;
		free(read.data);
	}
	assert_true(whole > 0);
}

static void
a_job_reads_no_more_than_it_may(void **state)
{
	uint8_t *value = calloc(1, VALUE_LEN_MAX);
	struct cache_op ops[4];
	struct task task;

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		const char *key = fleet_key_of(i % 3, i);

		assert_int_equal(run(set(key, value, VALUE_LEN_MAX)).status, OP_STATUS_OK);
		ops[i] = get(key);
	}
	submit(&task, ops, 4);
	finish(&task);
	assert_int_equal(count_status(ops, 4, OP_STATUS_OK), 2);
	assert_int_equal(count_status(ops, 4, OP_STATUS_TOO_LARGE), 2);
	for (uint32_t i = 0; i < 4; i++)
		free(ops[i].data);
	free(value);
}

/* Those of several nodes at once, as eviction and clearing ask. */
static void
nodes_are_asked_together(void **state)
{
	struct cache_op ops[3];
	struct task task;

	(void)state;
	for (unsigned owner = 0; owner < 3; owner++) {
		run(set(fleet_key_of(owner, 0), "v", 1));
		ops[owner] = (struct cache_op){ .op = OP_FLUSH, .target = fleet.ids[owner] };
	}
	fleet.deaf[1] = true;
	submit(&task, ops, 3);
	finish(&task);
	assert_in_range(task.took_ms, 800, 900);
	assert_true(ops[0].status == OP_STATUS_OK && ops[2].status == OP_STATUS_OK && ops[1].status != OP_STATUS_OK);
	assert_int_equal(run(get(fleet_key_of(2, 0))).status, OP_STATUS_NOT_FOUND);
}

/* What is under way when the node stops ends soon, and everybody is told. */
static void
nobody_is_left_waiting_at_the_end(void **state)
{
	struct cache_op *ops = gets_of(1, 200), late;
	struct task task, refused;
	pthread_t stopper;

	(void)state;
	fleet.deaf[1] = true;
	submit(&task, ops, 200);
	deliver();
	assert_int_equal(pthread_create(&stopper, NULL, end_cache, NULL), 0);
	for (bool taken = true; taken;) {
		late = get("k");
		refused = (struct task){ .job = { .ops = &late, .count = 1, .done = done } };
		taken = cache_submit(cache, &refused.job);
		if (taken)
			finish(&refused);
	}
	wait_for_end(stopper);
	assert_true(task.done);
	assert_in_range(task.took_ms, 800, 900);
	assert_int_equal(count_status(ops, 200, OP_STATUS_OWNER_TIMEOUT), CACHE_WINDOW);
	assert_int_equal(count_status(ops, 200, CACHE_TIMEOUT), 200 - CACHE_WINDOW);
	free_gets(ops);
}

static int
setup(void **state)
{
	struct error error;

	(void)state;
	fleet_start(3, WORKERS);
	rigs[0].on_local_home = come_home;
	world.now = rigs[0].now;
	world.asleep = world.over = false;
	world.letter_count = 0;
	local = local_create(&error);
	cache = cache_start(NULL, &error);
	return cache ? 0 : -1;
}

static int
teardown(void **state)
{
	pthread_t stopper;

	(void)state;
	if (cache && pthread_create(&stopper, NULL, end_cache, NULL) == 0)
		wait_for_end(stopper);
	fleet_stop();
	local_destroy(local);
	return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(values_of_any_length_come_back_from_any_node),
		TEST(a_forgotten_upload_starts_again),
		TEST(a_node_tells_what_it_has_itself),
		TEST(conditions_hold_for_short_and_long_values),
		TEST(who_asks_a_silent_node_makes_nobody_else_wait),
		TEST(a_job_has_its_time_and_no_more),
		TEST(all_jobs_have_a_slot),
		TEST(a_stalled_worker_is_given_up),
		TEST(writes_of_one_key_are_done_in_their_order),
		TEST(a_value_that_changes_is_never_read_as_a_mixture),
		TEST(a_job_reads_no_more_than_it_may),
		TEST(nodes_are_asked_together),
		TEST(nobody_is_left_waiting_at_the_end),
	};

	return cmocka_run_group_tests_name("cache", tests, NULL, NULL);
}
