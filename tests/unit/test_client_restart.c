/* libslipring and a node that has stopped, has restarted, or refuses sealed frames. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "proto/native/sealed.h"
#include "seal/seal.h"
#include "tests/support/timed.h"
#include "tests/unit/puppet.h"

#define KEY(text) (text), sizeof(text) - 1
#define ZEROS "00000000000000000000000000000000"

static const uint8_t shared_key[SLIPRING_SHARED_KEY_LEN];

enum start { NEVER_TOLD, BEFORE_LAST_ANSWER, BEFORE_FIRST_SEND, AFTER_FIRST_SEND };

/* A write's first datagram gets no answer, and its retry meets another boot. Returns the write's outcome. */
static int
write_across_restart(enum start start)
{
	struct puppet puppet = puppet_open();
	uint64_t times_ms[] = { [BEFORE_LAST_ANSWER] = now_ms() - 1000, [AFTER_FIRST_SEND] = 0 };
	int outcome;
	struct slipring *cache = open_with(&puppet, SLIPRING_OP_DELETE, &outcome);

	puppet_answer(&puppet, OP_DELETE, 0, OP_STATUS_OK);
	slipring_flush(cache);
	usleep(5000);
	times_ms[BEFORE_FIRST_SEND] = now_ms();
	usleep(100000);
	submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_DELETE, .key = "k", .key_len = 1, .done = note,
	    .context = &outcome });
	assert_true(hear_repeat(&puppet, cache));
	assert_true(hear_repeat(&puppet, cache));
	times_ms[AFTER_FIRST_SEND] = now_ms();
	puppet.boot = 2;
	puppet.started_ms = times_ms[start];
	puppet_refuse(&puppet, OP_STATUS_STALE_BOOT);
	if (hear_boot(&puppet, cache))
		puppet_answer(&puppet, OP_DELETE, 0, OP_STATUS_NOT_FOUND);
	slipring_flush(cache);
	slipring_close(cache);
	close(puppet.fd);
	return outcome;
}

static void
only_a_boot_that_ran_at_the_first_send_gets_the_write(void **state)
{
	(void)state;
	assert_int_equal(write_across_restart(AFTER_FIRST_SEND), SLIPRING_OUTCOME_UNKNOWN);
	assert_int_equal(write_across_restart(NEVER_TOLD), SLIPRING_OUTCOME_UNKNOWN);
	assert_int_equal(write_across_restart(BEFORE_LAST_ANSWER), SLIPRING_OUTCOME_UNKNOWN);
	if (timing_is_checked()) /* a stall makes the uptime arrive late; the next test has a real node for this */
		assert_int_equal(write_across_restart(BEFORE_FIRST_SEND), SLIPRING_NOT_FOUND);
}

static void
seal(struct slipring_options *options)
{
	slipring_options_seal(options, shared_key);
}

static void
a_lost_datagram_after_a_real_restart_costs_no_outcome(void **state)
{
	char path[] = "/tmp/slipring-key-XXXXXX", options[64];
	int fd = mkstemp(path);

	(void)state;
	assert_int_equal(write(fd, ZEROS ZEROS, 64), 64);
	close(fd);
	snprintf(options, sizeof options, "--key-file %s", path);
	for (int sealed = 0; sealed < 2; sealed++) {
		struct loopback_cluster nodes = loopback_cluster_start(2, sealed ? options : "");
		struct slipring *cache = loopback_handle(nodes.ports[0], sealed ? seal : NULL);
		struct slipring_node owner = { 0 };
		int outcome = NOTHING;
		char key = 'a' - 1;

		while (owner.port != nodes.ports[0] && key++ < 'z')
			assert_int_equal(slipring_owner(cache, &key, 1, 0, &owner), SLIPRING_OK);
		assert_int_equal(slipring_set(cache, &key, 1, "0", 1, 0, 0, NULL), SLIPRING_OK);
		usleep(100000); /* boot ids differ by their time */
		loopback_order(&nodes, "kill 1");
		loopback_order(&nodes, "start 1");
		loopback_order(&nodes, "cut 1");
		usleep(300000);
		submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_SET, .mode = SLIPRING_ADD, .key = &key,
		    .key_len = 1, .done = note, .context = &outcome });
		slipring_poll(cache, 0);
		usleep(50000);
		loopback_order(&nodes, "mend 1");
		slipring_flush(cache);
		assert_int_equal(outcome, SLIPRING_OK);
		slipring_close(cache);
		loopback_cluster_stop(&nodes);
	}
	unlink(path);
}

static void
a_second_long(struct slipring_options *options)
{
	options->deadline_us = 1000000;
}

static uint64_t
frames_sent(const struct slipring *cache)
{
	struct slipring_counters counters;

	slipring_counters(cache, &counters);
	return counters.frames_sent;
}

static void
calls_to_a_stopped_node_fail_at_once_after_one_timeout(void **state)
{
	struct loopback node = loopback_start(0, "");
	struct slipring *cache = loopback_handle(node.port, a_second_long);
	int outcome = NOTHING;
	uint64_t start, sent;

	(void)state;
	assert_int_equal(slipring_set(cache, KEY("k"), "v", 1, 0, 0, NULL), SLIPRING_OK);
	loopback_kill(&node, SIGTERM);
	start = now_ms();
	assert_int_equal(slipring_get(cache, KEY("k"), NULL), SLIPRING_UNREACHABLE);
	assert_duration(now_ms() - start, 990, 1200);
	for (int i = 0; i < 10; i++) {
		sent = frames_sent(cache);
		/* Only a probe goes, so the write has certainly not been executed. */
		assert_int_equal(slipring_set(cache, KEY("k"), "v", 1, 0, 0, NULL), SLIPRING_UNREACHABLE);
		assert_non_null(strstr(slipring_error(cache), "Connection refused"));
		assert_int_equal(frames_sent(cache), sent + 1);
	}
	node = loopback_start(node.port, "");
	assert_int_equal(slipring_set(cache, KEY("k"), "w", 1, 0, 0, NULL), SLIPRING_OK);
	/* The next short restart is waited out again. */
	loopback_kill(&node, SIGTERM);
	submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_GET, .key = "k", .key_len = 1, .done = note,
	    .context = &outcome });
	assert_int_equal(slipring_poll(cache, 30000), 1);
	node = loopback_start(node.port, "");
	slipring_flush(cache);
	if (timing_is_checked())
		assert_int_equal(outcome, SLIPRING_NOT_FOUND);
	slipring_close(cache);
	loopback_kill(&node, SIGTERM);
}

static void
seal_or_sign(struct slipring_options *options)
{
	seal(options);
	hasty(options);
	options->may_sign = true;
}

/* Anybody can forge this refusal. */
static void
a_refusal_of_sealed_frames_never_leads_to_clear_text(void **state)
{
	struct puppet puppet = puppet_open();
	struct slipring *cache = loopback_handle(puppet.port, seal_or_sign);
	uint8_t request[2048];
	int outcome = NOTHING;

	(void)state;
	submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_GET, .key = "k", .key_len = 1, .done = note,
	    .context = &outcome });
	while (slipring_poll(cache, 1000) > 0)
		while (recv(puppet.fd, request, sizeof request, MSG_PEEK | MSG_DONTWAIT) > 0 &&
		    puppet_hear(&puppet, 0)) {
			assert_int_equal(request[2], SEALED_VERSION);
			puppet_refuse(&puppet, OP_STATUS_UNSUPPORTED_VERSION);
		}
	assert_int_equal(slipring_protection(cache), SLIPRING_PROTECTION_SEALED);
	if (timing_is_checked())
		assert_int_equal(outcome, SLIPRING_UNSUPPORTED_VERSION);
	slipring_close(cache);
	close(puppet.fd);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_boot_that_ran_at_the_first_send_gets_the_write),
		cmocka_unit_test(a_lost_datagram_after_a_real_restart_costs_no_outcome),
		cmocka_unit_test(calls_to_a_stopped_node_fail_at_once_after_one_timeout),
		cmocka_unit_test(a_refusal_of_sealed_frames_never_leads_to_clear_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
