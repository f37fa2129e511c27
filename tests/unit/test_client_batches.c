/* libslipring's batches, its descriptor for event loops, and the deletion of a prefix. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <poll.h>
#include <pthread.h>

#include "tests/support/timed.h"
#include "tests/unit/puppet.h"

#define KEY(text) (text), sizeof(text) - 1

enum { KEYS_MAX = 3000, KEY_LEN = 6, LARGE_LEN = 5000 };

/* Keys "k00000" and so on. Each value is a part of `values`. */
struct packed {
	struct slipring_batch batch;
	struct slipring_request request;
	char keys[KEYS_MAX * KEY_LEN + 1];
	uint8_t key_lens[KEYS_MAX];
	uint32_t value_lens[KEYS_MAX];
};

static uint8_t values[KEYS_MAX * LARGE_LEN];

/* Each `large_every`th value needs several frames. */
static struct packed *
pack(enum slipring_op op, char letter, size_t count, size_t large_every)
{
	struct packed *packed = calloc(1, sizeof *packed);

	CHECK(packed && count <= KEYS_MAX);
	for (size_t i = 0; i < count; i++) {
		snprintf(packed->keys + i * KEY_LEN, KEY_LEN + 1, "%c%05u", letter, (unsigned)i % KEYS_MAX);
		packed->key_lens[i] = KEY_LEN;
		packed->value_lens[i] = i % large_every == 0 ? LARGE_LEN : (uint32_t)(i % 50);
	}
	packed->request.op = op;
	packed->batch = (struct slipring_batch){ .count = count, .requests = &packed->request, .keys = packed->keys,
		.key_lens = packed->key_lens, .values = values,
		.value_lens = op == SLIPRING_OP_SET ? packed->value_lens : NULL };
	return packed;
}

static void
unpack(struct packed *packed)
{
	slipring_batch_free(&packed->batch);
	free(packed);
}

static bool
has_its_values(const struct packed *packed)
{
	const uint8_t *value = values;

	for (size_t i = 0; i < packed->batch.count; value += packed->value_lens[i++]) {
		const struct slipring_result *result = &packed->batch.results[i];

		if (result->status != SLIPRING_OK || result->value_len != packed->value_lens[i] ||
		    (result->value_len > 0 && memcmp(result->value, value, result->value_len) != 0))
			return false;
	}
	return true;
}

static size_t
count_status(const struct slipring_batch *batch, enum slipring_status status)
{
	size_t count = 0;

	for (size_t i = 0; i < batch->count; i++)
		count += batch->results[i].status == status;
	return count;
}

/* An event loop. It trusts the descriptor and the timeout, and so would hang if either missed something. */
static struct slipring_batch *
await_batch(struct slipring *cache, unsigned *turns)
{
	struct pollfd readable = { slipring_fd(cache), POLLIN, 0 };
	struct slipring_batch *batch;

	CHECK(readable.fd >= 0);
	while (!(batch = slipring_batch_next(cache))) {
		CHECK(slipring_timeout_ms(cache) >= 0);
		poll(&readable, 1, slipring_timeout_ms(cache));
		slipring_poll(cache, 0);
		*turns += 1;
	}
	return batch;
}

struct job {
	pthread_t thread;
	uint16_t port;
	char letter;
	bool in_loop, is_right;
	struct packed *gets;
};

static bool
run_batch(struct slipring *cache, struct slipring_batch *batch, bool in_loop)
{
	unsigned turns = 0;

	if (!in_loop)
		return slipring_batch_run(cache, batch) == SLIPRING_OK;
	return slipring_batch_submit(cache, batch) == SLIPRING_OK && await_batch(cache, &turns) == batch &&
	    slipring_timeout_ms(cache) == -1;
}

static void *
store_read_and_delete(void *context)
{
	struct job *job = context;
	struct packed *sets = pack(SLIPRING_OP_SET, job->letter, KEYS_MAX, 100);
	struct slipring *cache = loopback_handle(job->port, NULL);
	uint64_t deleted;

	job->gets = pack(SLIPRING_OP_GET, job->letter, KEYS_MAX, 100);
	job->is_right = run_batch(cache, &sets->batch, job->in_loop) && sets->batch.failures == 0 &&
	    run_batch(cache, &job->gets->batch, job->in_loop) &&
	    slipring_delete_prefix(cache, (char[]){ job->letter, '0', '1' }, 3, &deleted) == SLIPRING_OK &&
	    deleted == 1000 && slipring_get(cache, sets->keys + 999 * KEY_LEN, KEY_LEN, NULL) == SLIPRING_OK &&
	    slipring_get(cache, sets->keys + 1000 * KEY_LEN, KEY_LEN, NULL) == SLIPRING_NOT_FOUND;
	if (!job->is_right)
		fprintf(stderr, "%zu sets failed; last error: %s\n", sets->batch.failures, slipring_error(cache));
	slipring_close(cache);
	unpack(sets);
	return NULL;
}

static void
threads_run_batches_in_a_lossy_cluster(void **state)
{
	struct loopback_cluster nodes = loopback_cluster_start(3, "--workers 2 --loss 3 --reorder 5");
	struct job jobs[4];

	(void)state;
	for (int i = 0; i < 4; i++) {
		jobs[i] = (struct job){ .port = nodes.ports[i % 3], .letter = (char)('a' + i), .in_loop = i % 2 };
		assert_int_equal(pthread_create(&jobs[i].thread, NULL, store_read_and_delete, &jobs[i]), 0);
	}
	for (int i = 0; i < 4; i++) {
		pthread_join(jobs[i].thread, NULL);
		assert_true(jobs[i].is_right);
		assert_true(has_its_values(jobs[i].gets)); /* results outlive their handle */
		assert_memory_equal(slipring_batch_join(&jobs[i].gets->batch), values, jobs[i].gets->batch.values_len);
		unpack(jobs[i].gets);
	}
	loopback_cluster_stop(&nodes);
}

static void
an_invalid_operation_fails_alone_unless_it_is_packed(void **state)
{
	const struct slipring_request requests[] = { { .op = SLIPRING_OP_GET, .key = "", .key_len = 0 },
		{ .op = SLIPRING_OP_GET, .key = "a00000", .key_len = KEY_LEN } };
	struct slipring_batch batch = { .count = 2, .requests = requests }, empty = { 0 };
	struct packed *sets = pack(SLIPRING_OP_SET, 'a', 10, 100);
	struct loopback node = loopback_start(0, "");
	struct slipring *cache = loopback_handle(node.port, NULL);

	(void)state;
	sets->key_lens[9] = SLIPRING_KEY_MAX + 1;
	assert_int_equal(slipring_batch_run(cache, &sets->batch), SLIPRING_BAD_KEY);
	assert_int_equal(slipring_batch_run(cache, &batch), SLIPRING_OK);
	assert_int_equal(batch.failures, 1);
	assert_string_equal(batch.results[0].value, "the key is empty; keys have 1 to 250 bytes");
	assert_int_equal(batch.results[1].status, SLIPRING_NOT_FOUND);
	assert_int_equal(slipring_batch_submit(cache, &empty), SLIPRING_OK);
	assert_int_equal(slipring_timeout_ms(cache), 0);
	assert_ptr_equal(slipring_batch_next(cache), &empty);
	assert_null(slipring_batch_next(cache));
	slipring_batch_free(&empty);
	slipring_batch_free(&batch);
	unpack(sets);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

/* One after the other, the windows and the large values would take a hundred timeouts. */
static void
a_batch_to_a_silent_node_takes_one_timeout_and_no_spinning(void **state)
{
	struct puppet puppet = puppet_open();
	struct slipring *cache = loopback_handle(puppet.port, hasty);
	struct packed *sets = pack(SLIPRING_OP_SET, 'a', KEYS_MAX, 8);
	const uint64_t start = now_ms();
	unsigned turns = 0;

	(void)state;
	assert_int_equal(slipring_batch_submit(cache, &sets->batch), SLIPRING_OK);
	await_batch(cache, &turns);
	assert_duration(now_ms() - start, 390, 700);
	assert_in_range(now_ms() - start, 390, 20000);
	assert_in_range(turns, 2, 400);
	assert_int_equal(count_status(&sets->batch, SLIPRING_TIMEOUT), KEYS_MAX);
	assert_non_null(strstr(sets->batch.results[KEYS_MAX - 1].value, "no answer from 127.0.0.1"));
	unpack(sets);
	slipring_close(cache);
	close(puppet.fd);
}

static void
two_seconds(struct slipring_options *options)
{
	options->deadline_us = 2000000;
}

static void
a_silent_node_fails_only_its_own_keys_and_no_prefix_is_called_deleted(void **state)
{
	struct loopback_cluster nodes = loopback_cluster_start(3, "");
	struct slipring *cache = loopback_handle(nodes.ports[0], two_seconds);
	struct packed *gets = pack(SLIPRING_OP_GET, 'a', KEYS_MAX, 1);
	struct slipring_node owner;
	uint64_t start;

	(void)state;
	assert_int_equal(slipring_owner(cache, KEY("a"), 0, &owner), SLIPRING_OK);
	loopback_order(&nodes, "pause 2");
	start = now_ms();
	assert_int_equal(slipring_batch_run(cache, &gets->batch), SLIPRING_OK);
	assert_duration(now_ms() - start, 1990, 2600);
	for (size_t i = 0; i < KEYS_MAX; i++) {
		assert_int_equal(slipring_owner(cache, gets->keys + i * KEY_LEN, KEY_LEN, 0, &owner), SLIPRING_OK);
		assert_int_equal(gets->batch.results[i].status == SLIPRING_NOT_FOUND, owner.port != nodes.ports[1]);
	}
	assert_int_not_equal(slipring_delete_prefix(cache, KEY("a"), NULL), SLIPRING_OK);
	unpack(gets);
	slipring_close(cache);
	loopback_cluster_stop(&nodes);
}

static void
a_cancelled_batch_is_not_sent_again(void **state)
{
	struct loopback_cluster nodes = loopback_cluster_start(2, "");
	struct slipring *cache = loopback_handle(nodes.ports[0], NULL);
	struct packed *sets = pack(SLIPRING_OP_SET, 'a', KEYS_MAX, 8), *gets = pack(SLIPRING_OP_GET, 'a', KEYS_MAX, 8);
	unsigned turns = 0;

	(void)state;
	assert_int_equal(slipring_batch_run(cache, &gets->batch), SLIPRING_OK);
	slipring_batch_free(&gets->batch);
	loopback_order(&nodes, "cut 1");
	loopback_order(&nodes, "cut 2");
	assert_int_equal(slipring_batch_submit(cache, &sets->batch), SLIPRING_OK);
	slipring_poll(cache, 20000);
	slipring_batch_cancel(cache, &sets->batch);
	assert_ptr_equal(await_batch(cache, &turns), &sets->batch);
	assert_int_equal(count_status(&sets->batch, SLIPRING_CANCELLED), KEYS_MAX);
	assert_int_equal(slipring_poll(cache, 0), 0);
	usleep(200000); /* the nodes drop what has arrived */
	loopback_order(&nodes, "mend 1");
	loopback_order(&nodes, "mend 2");
	assert_int_equal(slipring_batch_run(cache, &gets->batch), SLIPRING_OK);
	assert_int_equal(count_status(&gets->batch, SLIPRING_NOT_FOUND), KEYS_MAX);
	unpack(sets);
	unpack(gets);
	slipring_close(cache);
	loopback_cluster_stop(&nodes);
}

static void
closing_finishes_every_batch(void **state)
{
	struct puppet puppet = puppet_open();
	struct slipring *cache = loopback_handle(puppet.port, NULL);
	struct packed *sets = pack(SLIPRING_OP_SET, 'a', KEYS_MAX, 8);

	(void)state;
	assert_int_equal(slipring_batch_submit(cache, &sets->batch), SLIPRING_OK);
	assert_int_equal(slipring_poll(cache, 0), KEYS_MAX);
	slipring_close(cache);
	assert_int_equal(count_status(&sets->batch, SLIPRING_CANCELLED), KEYS_MAX);
	unpack(sets);
	close(puppet.fd);
}

/* The child shares the descriptor, and must leave the parent's sockets in it. */
static void
an_event_loop_survives_a_child_that_closes_its_handle(void **state)
{
	struct loopback node = loopback_start(0, "");
	struct slipring *cache = loopback_handle(node.port, NULL);
	struct pollfd readable = { slipring_fd(cache), POLLIN, 0 };
	int status, outcome = NOTHING;
	pid_t child;

	(void)state;
	assert_int_equal(slipring_get(cache, KEY("k"), NULL), SLIPRING_NOT_FOUND);
	child = fork();
	if (child == 0) {
		slipring_close(cache);
		_exit(0);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_GET, .key = "k", .key_len = 1, .done = note,
	    .context = &outcome });
	assert_int_equal(slipring_timeout_ms(cache), 0);
	while (slipring_poll(cache, 0) > 0)
		assert_int_equal(poll(&readable, 1, 10000), 1);
	assert_int_equal(outcome, SLIPRING_NOT_FOUND);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(threads_run_batches_in_a_lossy_cluster),
		cmocka_unit_test(an_invalid_operation_fails_alone_unless_it_is_packed),
		cmocka_unit_test(a_batch_to_a_silent_node_takes_one_timeout_and_no_spinning),
		cmocka_unit_test(a_silent_node_fails_only_its_own_keys_and_no_prefix_is_called_deleted),
		cmocka_unit_test(a_cancelled_batch_is_not_sent_again),
		cmocka_unit_test(closing_finishes_every_batch),
		cmocka_unit_test(an_event_loop_survives_a_child_that_closes_its_handle),
	};

	for (size_t i = 0; i < 200000; i++)
		values[i] = (uint8_t)(i * 7 + i / 251);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
