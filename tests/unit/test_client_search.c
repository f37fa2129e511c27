/* libslipring and a node whose card chooses the workers: lanes search for source ports that lead to their own. */
#include <dirent.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "client/port_search.h"
#include "tests/unit/loopback.h"

#define ZEROS "00000000000000000000000000000000"

enum { WORKERS = 8, KEYS = 256, SEARCH_WRITES = 4000 };

static const uint8_t shared_key[SLIPRING_SHARED_KEY_LEN];

static uint64_t
mis_steered(uint16_t port, void (*change)(struct slipring_options *))
{
	struct slipring *handle = loopback_handle(port, change);
	struct slipring_result r;

	assert_int_equal(slipring_stats(handle, "", &r), SLIPRING_OK);
	const char *line = memmem(r.value, r.value_len, "mis_steered ", 12);
	assert_non_null(line);
	const uint64_t count = line ? strtoull(line + 12, NULL, 10) : 0;
	slipring_close(handle);
	return count;
}

static uint32_t
open_descriptors(void)
{
	DIR *folder = opendir("/proc/self/fd");
	uint32_t count = 0;

	CHECK(folder);
	while (readdir(folder))
		count++;
	closedir(folder);
	return count;
}

static void
write_keys(struct slipring *cache, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t key = i % KEYS;

		assert_int_equal(slipring_set(cache, &key, sizeof key, "v", 1, 0, 0, NULL), SLIPRING_OK);
		assert_string_equal(slipring_error(cache), "");
	}
}

/* One lane of the eight may have been unlucky: that happens in 1 of 500 runs. */
static void
expect_steered(struct slipring *cache, uint16_t port, void (*change)(struct slipring_options *))
{
	const uint64_t before = mis_steered(port, change);

	write_keys(cache, KEYS);
	assert_in_range(mis_steered(port, change) - before, 0, KEYS / WORKERS + KEYS / 16);
}

static void
sign(struct slipring_options *options)
{
	options->authenticate = true;
}

static void
seal(struct slipring_options *options)
{
	slipring_options_seal(options, shared_key);
}

static void
lanes_find_their_workers_and_again_after_a_restart(void **state)
{
	void (*const changes[])(struct slipring_options *) = { NULL, sign, seal };
	char path[] = "/tmp/slipring-key-XXXXXX", options[96];
	const int fd = mkstemp(path);

	(void)state;
	assert_int_equal(write(fd, ZEROS ZEROS, 64), 64);
	close(fd);
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		snprintf(options, sizeof options, "--workers 8 --hash ports %s %s", i ? "--key-file" : "",
		    i ? path : "");
		struct loopback node = loopback_start(0, options);
		struct slipring *cache = loopback_handle(node.port, changes[i]);

		for (int boot = 0; boot < 2; boot++) {
			write_keys(cache, SEARCH_WRITES);
			assert_true(mis_steered(node.port, changes[i]) > 0);
			expect_steered(cache, node.port, changes[i]);
			loopback_kill(&node, SIGTERM);
			usleep(100000); /* boot ids differ by their time */
			node = loopback_start(node.port, options);
			for (uint32_t key = 0; key < KEYS; key++)
				assert_int_equal(slipring_get(cache, &key, sizeof key, NULL), SLIPRING_NOT_FOUND);
		}
		slipring_close(cache);
		loopback_kill(&node, SIGTERM);
	}
	unlink(path);
}

static void
count_success(void *context, const struct slipring_result *result)
{
	*(uint32_t *)context += result->status == SLIPRING_OK;
}

static void
wait_as_event_loop(struct slipring *cache)
{
	poll(&(struct pollfd){ slipring_fd(cache), POLLIN, 0 }, 1, slipring_timeout_ms(cache));
	slipring_poll(cache, 0);
}

/* No lane is ever idle, so sockets change while operations are in flight. Returns the retries. */
static uint64_t
count_under_load(const char *options, bool is_event_loop)
{
	enum { ROUNDS = 120, IN_FLIGHT = 100 };
	struct loopback node = loopback_start(0, options);
	struct slipring *cache = loopback_handle(node.port, NULL);
	struct slipring_counters counters;
	struct slipring_result r;
	uint32_t done = 0;

	for (uint32_t key = 0; key < KEYS; key++) {
		const struct slipring_request set = { .op = SLIPRING_OP_SET, .key = &key, .key_len = sizeof key,
			.value = "0", .value_len = 1 };

		submit(cache, &set);
	}
	slipring_flush(cache);
	for (uint32_t i = 0; i < ROUNDS * KEYS; i++) {
		const uint32_t key = i % KEYS;

		submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_INCR, .key = &key, .key_len = sizeof key,
		    .delta = 1, .done = count_success, .context = &done });
		while (i - done > IN_FLIGHT && i + 1 > done)
			is_event_loop ? wait_as_event_loop(cache) : (void)slipring_poll(cache, 1000);
	}
	slipring_flush(cache);
	assert_int_equal(done, ROUNDS * KEYS);
	slipring_counters(cache, &counters);
	for (uint32_t key = 0; key < KEYS; key++) {
		assert_int_equal(slipring_incr(cache, &key, sizeof key, 0, &r), SLIPRING_OK);
		assert_int_equal(r.number, ROUNDS);
	}
	if (!strstr(options, "--loss"))
		assert_in_range(mis_steered(node.port, NULL), 1, ROUNDS * KEYS * 3 / 4);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
	return counters.retries;
}

/* With one key, a write is in flight whenever the lane changes sockets. Returns whether it did so without a retry. */
static bool
changes_without_retry(uint16_t port, bool is_event_loop)
{
	const uint64_t before = mis_steered(port, NULL);
	struct slipring *cache = loopback_handle(port, NULL);
	struct slipring_counters counters;
	uint32_t done = 0;

	for (uint32_t i = 0; i < KEYS; i++) {
		submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_SET, .key = "k", .key_len = 1,
		    .done = count_success, .context = &done });
		while (done <= i)
			is_event_loop ? wait_as_event_loop(cache) : slipring_flush(cache);
	}
	slipring_counters(cache, &counters);
	slipring_close(cache);
	const uint64_t wrong = mis_steered(port, NULL) - before;
	return wrong > 0 && wrong < KEYS && counters.retries == 0;
}

static void
a_change_of_sockets_loses_no_answer(void **state)
{
	struct loopback node = loopback_start(0, "--workers 8 --hash ports");

	(void)state;
	for (int is_event_loop = 0; is_event_loop < 2; is_event_loop++) {
		int runs = 0;

		/* A stall of the machine causes retries too, but an unread socket would cause one in every run. */
		while (!changes_without_retry(node.port, is_event_loop))
			assert_true(++runs < 200);
	}
	loopback_kill(&node, SIGTERM);
}

static void
writes_run_once_under_load_and_on_a_bad_link(void **state)
{
	(void)state;
	count_under_load("--workers 8 --hash ports", true);
	assert_true(count_under_load("--workers 8 --hash ports --loss 1 --duplicate 10 --reorder 10", false) > 0);
}

/* Frames beyond one for each write. */
static uint64_t
further_frames(struct slipring *cache, uint32_t writes)
{
	struct slipring_counters before, after;

	slipring_counters(cache, &before);
	write_keys(cache, writes);
	slipring_counters(cache, &after);
	return after.frames_sent - before.frames_sent - (after.retries - before.retries) - writes;
}

static void
a_search_that_cannot_succeed_ends(void **state)
{
	struct loopback node = loopback_start(0, "--workers 8 --hash addresses");
	const uint32_t descriptors = open_descriptors();
	struct slipring *cache = loopback_handle(node.port, NULL);
	uint64_t frames = 0;

	(void)state;
	for (uint32_t i = 0; i < SEARCH_WRITES / 40; i++) {
		frames += further_frames(cache, 40);
		assert_in_range(open_descriptors() - descriptors, 0, WORKERS + 1 + SEARCH_SCOUTS_MAX);
	}
	assert_in_range(frames, (WORKERS - 1) * SEARCH_ALIKE_MAX, WORKERS * (2 * SEARCH_ALIKE_MAX + 8));
	assert_int_equal(further_frames(cache, KEYS), 0);
	assert_int_equal(open_descriptors() - descriptors, WORKERS);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

static void
a_node_on_sockets_costs_one_probe_for_each_lane(void **state)
{
	struct loopback node = loopback_start(0, "--workers 8");
	struct slipring *cache = loopback_handle(node.port, NULL);

	(void)state;
	for (unsigned worker = 0; worker < WORKERS; worker++)
		assert_int_equal(slipring_ping(cache, worker), SLIPRING_OK);
	/* After a pause of the machine a lane repeats its probe. */
	assert_in_range(further_frames(cache, 1000), WORKERS - 1, 2 * WORKERS);
	assert_int_equal(mis_steered(node.port, NULL), 0);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

static void
without_a_free_descriptor_calls_still_succeed(void **state)
{
	struct loopback node = loopback_start(0, "--workers 8 --hash ports");
	struct slipring *cache = loopback_handle(node.port, NULL);
	struct rlimit limit;

	(void)state;
	for (unsigned worker = 0; worker < WORKERS; worker++)
		assert_int_equal(slipring_ping(cache, worker), SLIPRING_OK);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
	/* poll(2) refuses more descriptors than the limit, but a synchronous call waits for only one. */
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 3, limit.rlim_max }), 0);
	write_keys(cache, 1000);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
	assert_true(mis_steered(node.port, NULL) > 100);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lanes_find_their_workers_and_again_after_a_restart),
		cmocka_unit_test(a_change_of_sockets_loses_no_answer),
		cmocka_unit_test(writes_run_once_under_load_and_on_a_bad_link),
		cmocka_unit_test(a_search_that_cannot_succeed_ends),
		cmocka_unit_test(a_node_on_sockets_costs_one_probe_for_each_lane),
		cmocka_unit_test(without_a_free_descriptor_calls_still_succeed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
