/* Transmit queues for other threads on a PCI NIC. A ring device simulates the NIC, and lib/net reads what was sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <rte_eth_ring.h>
#include <rte_ethdev.h>

#include "io/tx_queue.h"
#include "net/net.h"
#include "tests/dpdk/eal.h"

enum { QUEUES = 3, PEER_PORT = 7946, JUMBO = 8972 };

static const struct endpoint self = { .ip = { [10] = 0xff, 0xff, 10, 9, 0, 1 }, .port = PEER_PORT, .local_port = 7000,
	.mac = { 2, 0, 0, 0, 9, 1 } };
static struct rte_ring *received, *sent[QUEUES];
static struct tx_queue_config source = { .mac = { 2, 0, 0, 0, 9, 2 }, .ipv4 = { 10, 9, 0, 2 } };
static struct tx_queue *queues[QUEUES];
static struct counters counters;
static struct net net;
static uint8_t bytes[JUMBO];

static int
open_card(void **state)
{
	static const struct io_config config = { .worker_count = 1, .no_huge = true, .mtu = 9000,
		.peer_port = PEER_PORT, .peer_threads = QUEUES, .interfaces = { "net_ring_card" },
		.profile = { .driver = "pci", .rx_descriptors = 64, .tx_descriptors = 64, .mbufs = 2048,
			.spare_tx_queues = true } };
	static const char *const names[QUEUES] = { "tx0", "tx1", "tx2" };
	struct error error;
	uint8_t mac[6];

	(void)state;
	role_main_begin();
	received = rte_ring_create("rx", 64, 0, 0);
	for (uint32_t i = 0; i < QUEUES; i++)
		sent[i] = rte_ring_create(names[i], 64, 0, 0);
	CHECK(rte_eth_from_rings("card", &received, 1, sent, QUEUES, 0) >= 0);
	source.port = port_open(&config, 0, mac, &error);
	if (!source.port)
		fail_msg("%s", error.text);
	for (uint32_t i = 0; i < QUEUES; i++)
		queues[i] = tx_queue_open(&source, i == 0, &counters);
	for (uint32_t i = 0; i < JUMBO; i++)
		bytes[i] = (uint8_t)(i % 251);
	net_init(&net, &(struct net_config){ .mac = { 2, 0, 0, 0, 9, 1 }, .ipv4 = { 10, 9, 0, 1 }, .ipv4_len = 24,
	    .verify_checksums = true, .port_count = 1, .ports = { { PEER_PORT, SERVICE_PEER } } }, &counters);
	return 0;
}

static int
close_card(void **state)
{
	(void)state;
	role_main_begin();
	for (uint32_t i = 0; i < QUEUES; i++)
		tx_queue_close(queues[i]);
	port_close(source.port);
	return 0;
}

/* Sends `len` bytes on a queue, and receives that frame. Returns whether it is delivered. */
static bool
loop_back(uint32_t queue, const struct endpoint *to, uint32_t len)
{
	struct datagram datagram;
	struct pkt pkt;
	bool delivered;
	void *frame = NULL;

	role_worker_begin();
	tx_queue_send(queues[queue], &(struct datagram_out){ .payload = view_of(bytes, len), .peer = to }, 1);
	assert_int_equal(rte_ring_dequeue(sent[queue], &frame), 0);
	assert_int_equal(rte_ring_enqueue(received, frame), 0);
	assert_int_equal(port_rx(source.port, &pkt, 1, &counters), 1);
	delivered = pkt.disposition == PKT_PENDING && net_input(&net, 0, &pkt, 1, &datagram) == 1;
	if (delivered) {
		assert_true(datagram.payload_len == len && datagram.peer.port == to->local_port);
		assert_memory_equal(datagram.payload, bytes, len);
		assert_memory_equal(datagram.peer.mac, source.mac, sizeof source.mac);
	}
	pkt.disposition = PKT_DONE;
	port_tx(source.port, &pkt, 1, &counters);
	return delivered;
}

static void
each_thread_has_a_queue_until_the_card_has_no_more(void **state)
{
	(void)state;
	role_main_begin();
	for (uint32_t i = 0; i < QUEUES; i++)
		assert_true(queues[i] && loop_back(i, &self, 100 + i));
	assert_null(tx_queue_open(&source, false, &counters));
	assert_int_equal(counter_read(&counters, COUNTER_TX_FRAMES), QUEUES);
	assert_int_equal(counter_read(&counters, COUNTER_TX_BYTES), counter_read(&counters, COUNTER_RX_BYTES));
}

static void
jumbo_datagrams_are_accepted_only_from_other_nodes(void **state)
{
	struct endpoint other = self;

	(void)state;
	for (uint32_t len = JUMBO; len > UDP_PAYLOAD_MAX; len -= 499)
		assert_true(loop_back(1, &self, len));
	other.port++;
	assert_false(loop_back(1, &other, JUMBO));
	assert_int_equal(drop_read(&counters, DROP_RX_CHAIN), 1);
	assert_int_equal(counter_read(&counters, COUNTER_TX_REFERRED), 0);
}

static void
a_whole_frame_is_sent_as_it_is(void **state)
{
	struct rte_mbuf *frame = NULL;

	(void)state;
	tx_queue_send_frame(queues[2], view_of(bytes, 60));
	assert_int_equal(rte_ring_dequeue(sent[2], (void **)&frame), 0);
	assert_int_equal(frame->pkt_len, 60);
	assert_memory_equal(rte_pktmbuf_mtod(frame, void *), bytes, 60);
	rte_pktmbuf_free(frame);
}

static void
without_buffers_a_datagram_is_dropped_by_name_and_leaks_none(void **state)
{
	static struct rte_mbuf *taken[2048];
	struct rte_mempool *pool = rte_mempool_lookup("pkt0");
	uint32_t count = 0;

	(void)state;
	while (count < pool->size - 2)
		assert_non_null(taken[count++] = rte_pktmbuf_alloc(pool));
	tx_queue_send(queues[1], &(struct datagram_out){ .payload = view_of(bytes, JUMBO), .peer = &self }, 1);
	assert_int_equal(drop_read(&counters, DROP_NO_SPARE), 1);
	assert_true(rte_ring_empty(sent[1]));
	rte_pktmbuf_free_bulk(taken, count);
	assert_int_equal(rte_mempool_avail_count(pool), pool->size);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_thread_has_a_queue_until_the_card_has_no_more),
		cmocka_unit_test(jumbo_datagrams_are_accepted_only_from_other_nodes),
		cmocka_unit_test(a_whole_frame_is_sent_as_it_is),
		cmocka_unit_test(without_buffers_a_datagram_is_dropped_by_name_and_leaks_none),
	};

	eal_start();
	return cmocka_run_group_tests_name("transmit queues", tests, open_card, close_card);
}
