/* libslipring in copies of a process that no fork handler has seen: clones, and restored snapshots. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "client/handle.h"
#include "tests/unit/loopback.h"

#define KEY(text) (text), sizeof(text) - 1
#define ZEROS "00000000000000000000000000000000"

static pid_t
clone_plainly(void)
{
	return (pid_t)syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0);
}

/* Emulators accept the advice, and ignore it. */
static bool
kernel_wipes(void)
{
	char *page = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int status;
	pid_t child;

	*page = 1;
	(void)madvise(page, 1, MADV_WIPEONFORK);
	child = clone_plainly();
	if (child == 0)
		_exit(*page);
	munmap(page, 1);
	return waitpid(child, &status, 0) == child && status == 0;
}

static void
a_clone_is_refused_and_can_open_its_own_handle(void **state)
{
	struct loopback node;
	struct slipring *cache;
	int status;
	pid_t child;

	(void)state;
	if (!kernel_wipes())
		skip();
	node = loopback_start(0, "");
	cache = loopback_handle(node.port, NULL);
	assert_int_equal(slipring_set(cache, KEY("n"), "0", 1, 0, 0, NULL), SLIPRING_OK);
	child = clone_plainly();
	if (child == 0) {
		struct slipring *own = loopback_handle(node.port, NULL);

		_exit(slipring_incr(cache, KEY("n"), 100, NULL) != SLIPRING_BAD_ARGUMENT ||
		    slipring_incr(own, KEY("n"), 1, NULL) != SLIPRING_OK);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
	assert_int_equal(slipring_cas(cache, KEY("none"), "", 0, 0, 0, 1, NULL), SLIPRING_NOT_FOUND);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

static void
seal(struct slipring_options *options)
{
	slipring_options_seal(options, (uint8_t[SLIPRING_SHARED_KEY_LEN]){ 0 });
}

/* A child stands for a restored copy: it finds the library's memory as it was, and only the clocks have changed. */
static void
write_in_copy(struct slipring *cache, const char *key, struct pause gap)
{
	const uint32_t process = *handle_process;
	int status;
	pid_t child = fork();

	if (child == 0) {
		const struct session *session = cache->lanes[0]->direct.session;

		*handle_process = process;
		cache->pause.mono_ms -= gap.mono_ms;
		cache->pause.wall_ms -= gap.wall_ms;
		pause_check(cache);
		_exit(cache->lanes[0]->direct.session == session ||
		    slipring_set(cache, key, strlen(key), "v", 1, 0, 0, NULL) != SLIPRING_OK || cache->lane_count != 1);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

static void
restored_copies_write_under_identities_of_their_own(void **state)
{
	static const struct pause gaps[] = { { PAUSE_IDLE_MS, PAUSE_IDLE_MS }, { 0, 2 * PAUSE_STEP_MS },
		{ -3600000, -3600000 } };
	struct loopback node = loopback_start(0, "--key-file /dev/stdin <<END\n" ZEROS ZEROS "\nEND");
	struct slipring *cache = loopback_handle(node.port, seal);
	uint64_t client;

	(void)state;
	assert_int_equal(slipring_set(cache, KEY("warm"), "v", 1, 0, 0, NULL), SLIPRING_OK);
	client = cache->lanes[0]->client;
	for (int i = 0; i < 6; i++) {
		const char key[] = { (char)('a' + i), '\0' };

		write_in_copy(cache, key, gaps[i / 2]);
		assert_int_equal(slipring_get(cache, key, 1, NULL), SLIPRING_OK);
	}
	assert_true(cache->lanes[0]->client == client); /* a handle that has not paused keeps its identity */
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

static void
writes_in_flight_at_a_pause_are_executed_once(void **state)
{
	struct loopback node = loopback_start(0, "--loss 20 --key-file /dev/stdin <<END\n" ZEROS ZEROS "\nEND");
	struct slipring *cache = loopback_handle(node.port, seal);
	struct slipring_result result;

	(void)state;
	assert_int_equal(slipring_set(cache, KEY("n"), "0", 1, 0, 0, NULL), SLIPRING_OK);
	for (int i = 0; i < 100; i++) {
		submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_INCR, .key = "n", .key_len = 1,
		    .delta = 1 });
		slipring_poll(cache, 0);
		if (i % 20 == 10)
			cache->pause.wall_ms -= 2 * PAUSE_STEP_MS;
	}
	slipring_flush(cache);
	assert_int_equal(slipring_incr(cache, KEY("n"), 0, &result), SLIPRING_OK);
	assert_int_equal(result.number, 100);
	assert_int_equal(cache->lane_count, 1);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_clone_is_refused_and_can_open_its_own_handle),
		cmocka_unit_test(restored_copies_write_under_identities_of_their_own),
		cmocka_unit_test(writes_in_flight_at_a_pause_are_executed_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
