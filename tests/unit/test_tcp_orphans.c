/* The connections of a crashed process are recorded, probed and reset (tcp/orphans.h). */
#include "tests/unit/tcp_rig.h"

enum { CONNECTIONS = 100 };

static struct tcp_peer records[CONNECTIONS];

static int
start_recording(void **state)
{
	struct tcp_config config = rig_config();

	(void)state;
	memset(records, 0, sizeof records);
	config.peers = records;
	rig_create(&config);
	return 0;
}

static uint32_t
count_open(void)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < CONNECTIONS; i++)
		count += records[i].open;
	return count;
}

static void
restart(uint32_t orphan_count, uint32_t resets_per_s)
{
	struct tcp_config config = rig_config();

	tcp_destroy(rig);
	qsort(records, orphan_count, sizeof *records, tcp_peer_compare);
	config.orphans = records;
	config.orphan_count = orphan_count;
	config.resets_per_s = resets_per_s;
	rig_create(&config);
}

/* Sleeps as a worker does, until the next timer. Returns the number of segments that are sent then. */
static uint32_t
run_next_timer(void)
{
	assert_true(tcp_deadline(rig) != UINT64_MAX);
	rig_now_ns = tcp_deadline(rig);
	tcp_timers(rig, rig_now_ns);
	rig_flush();
	return rig_out_count;
}

static void
only_opening_and_ending_write_a_record(void **state)
{
	struct rig_peer peer = rig_connect(4000, 77, false);
	struct tcp_peer opened = records[0];

	(void)state;
	assert_int_equal(opened.open, 1);
	assert_int_equal(opened.endpoint.port, 4000);
	assert_int_equal(rig_in(&peer, TCP_ACK, peer.seq, peer.ack, 1000, "PING", 4), DROP_NONE);
	assert_memory_equal(&records[0], &opened, sizeof opened);
	rig_in(&peer, TCP_RST, peer.seq + 4, 0, 0, NULL, 0);
	assert_int_equal(count_open(), 0);
}

static void
an_orphan_is_probed_until_its_client_resets_it(void **state)
{
	struct rig_peer silent = rig_connect(4001, 5, false), peer = rig_connect(4000, 77, false);
	uint32_t probes = 0;

	(void)state;
	restart(2, 1000);
	assert_int_equal(run_next_timer(), 2);
	assert_int_equal(rig_out[0].flags, TCP_ACK);
	assert_int_equal(rig_out[0].seq, peer.ack - 1);
	assert_int_equal(rig_out[1].seq, silent.ack - 1);

	rig_in(&peer, TCP_ACK, peer.seq + 900, peer.ack + 5000, 1000, NULL, 0);
	assert_int_equal(rig_out_count, 1);
	assert_int_equal(rig_out[0].flags, TCP_RST);
	assert_int_equal(rig_out[0].seq, peer.ack + 5000);

	assert_int_equal(run_next_timer(), 2); /* the RST may have been lost */
	rig_in(&peer, TCP_RST, peer.seq, 0, 0, NULL, 0);
	assert_int_equal(run_next_timer(), 1);
	assert_int_equal(rig_out[0].seq, silent.ack - 1 + (1u << 31));

	for (uint32_t round = 3; round < ORPHAN_ROUNDS; round++)
		probes += run_next_timer();
	assert_int_equal(probes, ORPHAN_ROUNDS - 3);
	assert_true(tcp_deadline(rig) == UINT64_MAX);
	assert_int_equal(count_open(), 0);
}

static void
probes_are_slower_than_the_resets_that_they_cause(void **state)
{
	uint64_t start_ns;
	uint32_t probes = 0;

	(void)state;
	for (uint32_t i = 0; i < CONNECTIONS; i++)
		rig_connect((uint16_t)(5000 + i), i, false);
	restart(CONNECTIONS, 10);
	start_ns = rig_now_ns;
	for (uint32_t i = 0; i < CONNECTIONS; i++)
		probes += run_next_timer();
	assert_int_equal(probes, CONNECTIONS);
	assert_in_range(rig_now_ns - start_ns, 10 * NS_PER_SEC, 20 * NS_PER_SEC);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_recording, rig_teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_opening_and_ending_write_a_record),
		TEST(an_orphan_is_probed_until_its_client_resets_it),
		TEST(probes_are_slower_than_the_resets_that_they_cause),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
