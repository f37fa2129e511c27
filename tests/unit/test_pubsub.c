/*
 * Pub/sub among several workers, of which one may stall. differential/test_resp_pubsub.py compares the replies with
 * Redis, and the simulator tests clusters.
 */
#include "tests/unit/stream_rig.h"

#include "pubsub/awaited.h"
#include "store/departures.h"

#define MESSAGE(payload) "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n" payload "\r\n"

static struct rig_stream *
connect_resp(uint32_t worker, uint32_t k, const char *commands)
{
	struct rig_stream *s = rig_connect(worker, k);

	s->service = SERVICE_RESP;
	rig_write(s, commands);
	rig_settle();
	rig_read(s);
	return s;
}

static void
poll_often(uint32_t worker)
{
	for (uint32_t i = 0; i < 100; i++)
		rig_poll(worker);
}

static void
a_subscription_that_was_counted_gets_the_message_before_it_ends(void **state)
{
	struct rig_stream *publisher = connect_resp(0, 0, ""), *early = connect_resp(1, 1, "SUBSCRIBE c\r\n");
	struct rig_stream *late = connect_resp(1, 2, "");

	(void)state;
	rig_write(publisher, "PUBLISH c 1\r\n");
	poll_often(0);
	assert_string_equal(rig_read(publisher), ":1\r\n");
	rig_write(late, "SUBSCRIBE c\r\n");
	rig_talk(early, "UNSUBSCRIBE\r\n", MESSAGE("1") "*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n");
	assert_string_equal(rig_read(late), "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
}

/* The script has written its key, so its message is due. */
static void
a_script_publishes_although_its_client_has_gone(void **state)
{
	const uint32_t owner = serve_owner(rig.workers[0]->s.serve, slot_of_key(view_text("k")));
	const uint32_t other = (owner + 1) % rig.worker_count;
	struct rig_stream *client = connect_resp(other, 0, ""), *listener = connect_resp(owner, 1, "SUBSCRIBE c\r\n");

	(void)state;
	rig_write(client, "EVAL \"redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'c', 1)\" 1 k\r\n");
	poll_often(other);
	assert_int_equal(client->out.len, 0);
	client->dead = true;
	poll_often(other);
	rig_settle();
	assert_string_equal(rig_read(listener), MESSAGE("1"));
	rig_talk(connect_resp(owner, 2, ""), "GET k\r\n", "$1\r\n1\r\n");
}

static void
publishers_wait_for_a_stalled_worker_and_nothing_is_lost(void **state)
{
	enum { LEN = 50000, COUNT = 2 * MESSAGE_RING_SIZE / LEN };
	struct rig_stream *publisher = connect_resp(0, 0, ""), *listener = connect_resp(1, 1, "SUBSCRIBE c\r\n");
	static char command[LEN + 64];
	uint32_t sent = 0, received = 0;

	(void)state;
	while (sent < COUNT) {
		const uint32_t first = sent;

		do {
			snprintf(command, sizeof command, "*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$%d\r\n#%-*u\r\n", LEN,
			    LEN - 1, sent++);
			rig_write(publisher, command);
			poll_often(0);
		} while (*rig_read(publisher) == ':' && sent < 2 * COUNT);
		assert_in_range(sent - first, MESSAGE_BACKLOG_PAUSE / LEN, MESSAGE_BACKLOG_PAUSE / LEN + 2);
		rig_talk(publisher, "", ":1\r\n");
		for (const char *at = rig_read(listener); (at = strchr(at, '#')); at++)
			assert_int_equal(strtoul(at + 1, NULL, 10), received++);
		assert_int_equal(received, sent);
	}
}

static uint32_t
expire_after(struct shard *shard, uint64_t ms)
{
	const struct now now = { .mono_ns = rig.now.mono_ns, .wall_ms = rig.now.wall_ms + ms };
	uint64_t position = 0;
	uint32_t steps = UINT32_MAX;

	return shard_expire(shard, &now, &position, &steps);
}

/* The replica may have to report it, if its leader dies first. */
static void
an_operator_frees_no_expired_key_that_a_replica_keeps(void **state)
{
	const uint16_t slot = slot_of_key(view_text("k"));
	struct shard *shard = rig.workers[serve_owner(rig.workers[0]->s.serve, slot)]->s.serve->shard;
	static struct departures departures;

	(void)state;
	rig_talk(connect_resp(0, 0, ""), "SET k 1 PX 100\r\n", "+OK\r\n");
	slot_set_add(&departures.waiting, slot);
	shard_report_departures(shard, &departures);
	assert_int_equal(expire_after(shard, 5000), 0);
	assert_int_equal(expire_after(shard, 5000 + DEPARTURE_WAIT_MS), 1);
}

static void
a_push_waits_for_the_waiter_of_a_stalled_worker_but_not_for_long(void **state)
{
	const uint32_t owner = slot_worker(slot_of_key(view_text("q")), 4);
	struct rig_stream *pusher = connect_resp(owner, 0, ""), *waiter = connect_resp(owner ^ 1, 1, "BLPOP q 0\r\n");

	(void)state;
	rig_write(pusher, "RPUSH q x\r\nLPOP q\r\n");
	poll_often(owner);
	assert_string_equal(rig_read(pusher), "");
	rig_talk(pusher, "", ":1\r\n$-1\r\n");
	rig_talk(waiter, "BLPOP q 0\r\n", "*2\r\n$1\r\nq\r\n$1\r\nx\r\n");
	rig_write(pusher, "RPUSH q y\r\nLPOP q\r\n");
	poll_often(owner);
	rig.now.mono_ns += (AWAITED_HOLD_MS + 1) * NS_PER_MS;
	poll_often(owner);
	assert_string_equal(rig_read(pusher), ":1\r\n$1\r\ny\r\n");
	rig_settle();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_subscription_that_was_counted_gets_the_message_before_it_ends,
		    start_four,
		    stop_streams),
		cmocka_unit_test_setup_teardown(a_script_publishes_although_its_client_has_gone, start_four,
		    stop_streams),
		cmocka_unit_test_setup_teardown(publishers_wait_for_a_stalled_worker_and_nothing_is_lost, start_four,
		    stop_streams),
		cmocka_unit_test_setup_teardown(an_operator_frees_no_expired_key_that_a_replica_keeps, start_four,
		    stop_streams),
		cmocka_unit_test_setup_teardown(a_push_waits_for_the_waiter_of_a_stalled_worker_but_not_for_long,
		    start_four,
		    stop_streams),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
