/* libslipring and a node that has stopped, has restarted, or is of an earlier release. */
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

/* --- earlier releases ------------------------------------------------------------------------- */

/* A node that refuses sealed frames, or an intruder in front of one that does not. */
struct earlier {
	struct puppet puppet;
	const char *pages[2]; /* of statistics, with one line each */
	struct seal_key tag_key;
	unsigned clear_gets;
};

static void
answer_signed(struct earlier *node, const uint8_t *request)
{
	const uint8_t op = request[NATIVE_HEADER_LEN];
	const char *page = op == OP_STATS ? node->pages[request[NATIVE_HEADER_LEN + NATIVE_REQUEST_OP_LEN] % 2] : "";
	uint8_t bytes[256] = { 0 }, *result = bytes + NATIVE_HEADER_LEN;
	size_t len = NATIVE_HEADER_LEN + NATIVE_RESPONSE_OP_LEN;

	compose_header(&node->puppet, OP_STATUS_OK, 1, bytes);
	bytes[3] |= NATIVE_FLAG_AUTH;
	result[0] = op;
	result[1] = op == OP_GET ? OP_STATUS_NOT_FOUND : op == OP_TOPOLOGY ? OP_STATUS_UNKNOWN_OP : OP_STATUS_OK;
	if (op == OP_STATS) {
		result[3] = 4;
		store_le32(result + 4, (uint32_t)strlen(page));
		store_le32(bytes + len, 2);
		len = (size_t)((uint8_t *)mempcpy(bytes + len + 4, page, strlen(page)) - bytes);
	}
	seal_tag(&node->tag_key, bytes, len, bytes + len);
	puppet_say(&node->puppet, bytes, len + NATIVE_TAG_LEN);
	node->clear_gets += op == OP_GET;
}

static void
serve_earlier(struct earlier *node)
{
	struct puppet *puppet = &node->puppet;
	uint8_t request[2048];

	while (recv(puppet->fd, request, sizeof request, MSG_PEEK | MSG_DONTWAIT) > 0 && puppet_hear(puppet, 0))
		if (request[2] == SEALED_VERSION)
			puppet_refuse(puppet, OP_STATUS_UNSUPPORTED_VERSION);
		else
			answer_signed(node, request);
}

static void
seal_hastily(struct slipring_options *options)
{
	seal(options);
	hasty(options);
}

static void
seal_or_sign_hastily(struct slipring_options *options)
{
	seal_hastily(options);
	options->may_sign = true;
}

static void
seal_or_sign(struct slipring_options *options)
{
	seal(options);
	options->may_sign = true;
}

static void
only_a_signed_proof_leads_to_clear_text(void **state)
{
	static const uint8_t other_key[SLIPRING_SHARED_KEY_LEN] = { 1 };
	static const struct {
		void (*options)(struct slipring_options *);
		const char *last_line;
		const uint8_t *key;
		enum slipring_protection protection;
	} cases[] = {
		{ seal_or_sign, "cmd_set 0\n", shared_key, SLIPRING_PROTECTION_SIGNED },
		{ seal_or_sign_hastily, "sealed_frames 0\n", shared_key, SLIPRING_PROTECTION_UNDECIDED },
		{ seal_or_sign_hastily, "cmd_set 0\n", other_key, SLIPRING_PROTECTION_UNDECIDED },
		{ seal_hastily, "cmd_set 0\n", shared_key, SLIPRING_PROTECTION_SEALED },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct earlier node = { .puppet = puppet_open(), .pages = { "cmd_get 0\n", cases[i].last_line } };
		struct slipring *cache = loopback_handle(node.puppet.port, cases[i].options);
		const bool signs = cases[i].protection == SLIPRING_PROTECTION_SIGNED;
		int outcome = NOTHING;

		seal_tag_key(&node.tag_key, cases[i].key);
		submit(cache, &(struct slipring_request){ .op = SLIPRING_OP_GET, .key = "k", .key_len = 1, .done = note,
		    .context = &outcome });
		while (slipring_poll(cache, 1000) > 0)
			serve_earlier(&node);
		assert_int_equal(slipring_protection(cache), cases[i].protection);
		assert_int_equal(node.clear_gets > 0, signs);
		if (signs || timing_is_checked())
			assert_int_equal(outcome, signs ? SLIPRING_NOT_FOUND : SLIPRING_UNSUPPORTED_VERSION);
		slipring_close(cache);
		close(node.puppet.fd);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_boot_that_ran_at_the_first_send_gets_the_write),
		cmocka_unit_test(a_lost_datagram_after_a_real_restart_costs_no_outcome),
		cmocka_unit_test(calls_to_a_stopped_node_fail_at_once_after_one_timeout),
		cmocka_unit_test(only_a_signed_proof_leads_to_clear_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
