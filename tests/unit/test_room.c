/* Writes that find no memory wait while eviction makes progress. If they fail, the old value is removed. */
#include "tests/unit/serve_rig.h"

enum { LARGE = 1 << 20, ROUND_MS = 10 };

/* Sends a request while time passes; returns the status, and how long the answer took. */
static enum op_status
ask(struct request request, uint32_t *ms)
{
	struct native_result result = { 0 };

	rig_clear();
	rig_frame();
	rig_add(request);
	rig_send_frame(0);
	for (*ms = 0; rig.reply_count == 0 && *ms < 10000; *ms += ROUND_MS) {
		rig_poll(0);
		rig.now.mono_ns += ROUND_MS * NS_PER_MS;
		rig.now.wall_ms += ROUND_MS;
	}
	assert_true(rig_result(rig.header.sequence, 0, &result));
	rig_next_frame();
	return (enum op_status)result.status;
}

static struct request
upload(const char *key)
{
	struct request request = rig_request(OP_UPLOAD_BEGIN, key);

	request.length = LARGE;
	return request;
}

/* Stores more small items than fit. */
static void
fill(void)
{
	static char value[1101];
	char key[16];
	uint32_t ms;

	memset(value, 'v', sizeof value - 1);
	for (uint32_t i = 0; i < 15000; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(ask(rig_set(key, value), &ms), OP_STATUS_OK);
	}
}

static void
a_write_waits_until_evicted_memory_is_free(void **state)
{
	char key[16];
	uint32_t ms, waited = 0;

	(void)state;
	rig_start(1, NULL);
	rig_prove();
	fill();
	for (uint32_t i = 0; i < 4; i++) {
		snprintf(key, sizeof key, "large%u", i);
		assert_int_equal(ask(upload(key), &ms), OP_STATUS_OK);
		waited += ms > ROUND_MS;
	}
	assert_true(waited > 0);
	assert_int_equal(rig_counter(COUNTER_NO_MEMORY), 0);
	rig_stop();
}

static void
a_write_times_out_if_nothing_can_be_evicted(void **state)
{
	enum op_status status = OP_STATUS_OK;
	char key[16];
	uint32_t ms = 0;

	(void)state;
	rig_start(1, NULL);
	rig_prove();
	for (uint32_t i = 0; status == OP_STATUS_OK && i < UPLOAD_MAX; i++) { /* uploads cannot be evicted */
		snprintf(key, sizeof key, "u%u", i);
		status = ask(upload(key), &ms);
	}
	assert_int_equal(status, OP_STATUS_OUT_OF_MEMORY);
	assert_in_range(ms, 300, 400); /* a node that has forwarded it gives up after 800 ms */
	rig_stop();
}

static void
a_refused_write_leaves_no_old_value(void **state)
{
	const struct datagram datagram = { .payload = rig.frame };
	enum op_status status = OP_STATUS_OK;
	char key[16];
	uint32_t ms;

	(void)state;
	rig_start(1, NULL);
	rig_prove();
	fill();
	while (serve_mail(rig.workers[0]->s.serve, &datagram)) /* so nothing can wait */
		;
	for (uint32_t i = 0; status == OP_STATUS_OK && i < UPLOAD_MAX; i++) {
		snprintf(key, sizeof key, "page%u", i);
		assert_int_equal(ask(rig_set(key, "old"), &ms), OP_STATUS_OK);
		assert_int_equal(ask(rig_request(OP_GET, key), &ms), OP_STATUS_OK);
		status = ask(upload(key), &ms);
	}
	assert_int_equal(status, OP_STATUS_OUT_OF_MEMORY);
	assert_int_equal(ask(rig_request(OP_GET, key), &ms), OP_STATUS_NOT_FOUND);
	rig_stop();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_write_waits_until_evicted_memory_is_free),
		cmocka_unit_test(a_write_times_out_if_nothing_can_be_evicted),
		cmocka_unit_test(a_refused_write_leaves_no_old_value),
	};

	return cmocka_run_group_tests_name("room", tests, NULL, NULL);
}
