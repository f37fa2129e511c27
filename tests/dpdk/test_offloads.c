/* What drivers need for their offloads, on a port that behaves as their source says. */
#include "tests/dpdk/held_port.h"

#include "io/offload.h"
#include "net/l3.h"

enum { L4_LEN = 20 };

static uint16_t
refuse_checksums(void *tx_queue, struct rte_mbuf **mbufs, uint16_t n)
{
	uint16_t i = 0;

	(void)tx_queue;
	while (i < n && !(mbufs[i]->ol_flags & RTE_MBUF_F_TX_L4_MASK))
		i++;
	return i;
}

/* Returns the frame as the device gets it. */
static ON_WORKER struct rte_mbuf *
send_frame(bool ipv6, bool tcp, struct pkt_bulk bulk)
{
	static const uint8_t from[16] = { 10, 1, 2, 3 }, to[16] = { 10, 4, 5, 6 };
	const uint8_t protocol = tcp ? WIRE_PROTOCOL_TCP : WIRE_PROTOCOL_UDP;
	struct rte_mbuf *mbuf = rte_pktmbuf_alloc(port->pool);
	struct pkt pkt = { .len = l3_len(ipv6, 0) + L4_LEN, .disposition = PKT_SEND, .handle = mbuf,
		.bulk = bulk.len > 0, .tx_checksum = bulk.len == 0, .ipv6 = ipv6, .tcp = tcp,
		.l2_len = ETHERNET_HEADER_LEN, .l3_len = l3_len(ipv6, 0) - ETHERNET_HEADER_LEN };

	assert_non_null(mbuf);
	pkt.data = memset(rte_pktmbuf_mtod(mbuf, uint8_t *), 0x5a, pkt.len);
	if (ipv6)
		l3_write_ipv6(pkt.data + pkt.l2_len, from, to, protocol, L4_LEN + bulk.len);
	else
		l3_write_ipv4(pkt.data + pkt.l2_len, from, to, l3_sum_ipv4(from, to), protocol, L4_LEN + bulk.len, 1,
		    pkt.bulk);
	memcpy(pkt.data + pkt.len, &bulk, sizeof bulk);
	port_tx(port, &pkt, 1, &counters);
	assert_int_equal(rte_ring_dequeue(wire, (void **)&mbuf), 0);
	return mbuf;
}

/* Of the addresses and the protocol, without the length. */
static uint64_t
pseudo_sum(bool tcp)
{
	return checksum_add(be16(tcp ? WIRE_PROTOCOL_TCP : WIRE_PROTOCOL_UDP), "\12\1\2\3\12\4\5\6", 8);
}

static ON_WORKER void
expect_checksums(bool ipv6, bool tcp, uint16_t bulk_len)
{
	struct rte_mbuf *mbuf = send_frame(ipv6, tcp, (struct pkt_bulk){ &queue, 0, bulk_len, bulk_len });
	uint8_t copy[2 * SEGMENTS * SEGMENT_LEN];
	const uint8_t *frame = rte_pktmbuf_read(mbuf, 0, mbuf->pkt_len, copy);
	const uint16_t len = L4_LEN + bulk_len;

	assert_int_equal(mbuf->ol_flags, 0);
	assert_true(ipv6 || checksum_finish(checksum_add(0, frame + ETHERNET_HEADER_LEN, IPV4_HEADER_LEN)) == 0);
	assert_int_equal(checksum_finish(checksum_add(pseudo_sum(tcp) + be16(len), frame + l3_len(ipv6, 0), len)), 0);
	rte_pktmbuf_free(mbuf);
}

/* ENA does this for IPv6. */
static void
checksums_that_a_driver_refuses_are_computed_in_software(void **state)
{
	const eth_tx_prep_t own = rte_eth_fp_ops[port->id].tx_pkt_prepare;

	(void)state;
	role_worker_begin();
	port->tx_checksum = true;
	rte_eth_fp_ops[port->id].tx_pkt_prepare = refuse_checksums;
	for (int ipv6 = 0; ipv6 < 2; ipv6++) {
		expect_checksums(ipv6, false, 0);
		expect_checksums(ipv6, true, 0);
		expect_checksums(ipv6, true, SEGMENTS * SEGMENT_LEN - 1);
	}
	rte_eth_fp_ops[port->id].tx_pkt_prepare = own;
}

/* Like netvsc, this driver has no tx_prepare. */
static void
the_sum_for_segmentation_lacks_the_length(void **state)
{
	(void)state;
	role_worker_begin();
	port->segmenter = PORT_SEGMENTER_DEVICE;
	for (int ipv6 = 0; ipv6 < 2; ipv6++) {
		struct rte_mbuf *mbuf = send_frame(ipv6, true, (struct pkt_bulk){ &queue, 0, 3000, SEGMENT_LEN });

		assert_true(mbuf->ol_flags & RTE_MBUF_F_TX_TCP_SEG);
		assert_int_equal(rte_pktmbuf_mtod_offset(mbuf, struct rte_tcp_hdr *, l3_len(ipv6, 0))->cksum,
		    (uint16_t)~checksum_finish(pseudo_sum(true)));
		rte_pktmbuf_free(mbuf);
	}
}

/* A merged frame has several buffers, and its flags would ask the driver to cut a reply into segments. */
static void
only_whole_finished_packets_are_renewed_and_lose_their_flags(void **state)
{
	enum { TO_SEND, FINISHED, CHAINED, SHARED, COUNT };
	struct rte_mbuf *mbufs[COUNT];
	struct pkt pkts[COUNT], fresh[COUNT];
	struct spares renewed = { .pkts = fresh };

	(void)state;
	role_worker_begin();
	assert_int_equal(rte_pktmbuf_alloc_bulk(port->pool, mbufs, COUNT), 0);
	for (int i = 0; i < COUNT; i++)
		pkts[i] = (struct pkt){ .handle = mbufs[i], .disposition = i == TO_SEND ? PKT_SEND : PKT_DONE };
	mbufs[FINISHED]->ol_flags = RTE_MBUF_F_TX_TCP_SEG;
	mbufs[FINISHED]->data_off = 0;
	assert_int_equal(rte_pktmbuf_chain(mbufs[CHAINED], rte_pktmbuf_alloc(port->pool)), 0);
	rte_mbuf_refcnt_update(mbufs[SHARED], 1);

	assert_int_equal(port_renew(port, pkts, COUNT, &renewed), COUNT - 1);
	assert_true(pkts[0].handle == mbufs[TO_SEND] && pkts[1].handle == mbufs[CHAINED] &&
	    pkts[2].handle == mbufs[SHARED]);
	assert_true(renewed.size == 1 && fresh->handle == mbufs[FINISHED] && fresh->disposition == PKT_PENDING);
	assert_int_equal(mbufs[FINISHED]->ol_flags, 0);
	assert_true(fresh->data - (uint8_t *)mbufs[FINISHED]->buf_addr >= PKT_HEADROOM && fresh->room >= FRAME_LEN_MAX);
	rte_pktmbuf_free(mbufs[SHARED]);
	rte_pktmbuf_free_bulk(mbufs, COUNT);
}

static ON_MAIN uint32_t
merged_len(const char *driver, uint16_t descriptors, uint16_t mtu)
{
	const struct io_config config = { .mtu = mtu,
		.profile = { .driver = "pci", .receive_offload = true, .rx_descriptors = descriptors } };
	const struct rte_eth_dev_info info = { .driver_name = driver, .max_lro_pkt_size = 65280, .max_mtu = 9216,
		.rx_offload_capa = UINT64_MAX, .tx_offload_capa = UINT64_MAX };
	struct port card = { .id = 1, .packet_socket = -1 };
	struct rte_eth_conf conf = { 0 };
	struct error error;

	assert_int_equal(offload_configure(&card, &config, &info, &conf, &error), STATUS_OK);
	offload_close(&card);
	return conf.rxmode.max_lro_pkt_size;
}

static void
merged_frames_leave_mlx5_a_long_ring(void **state)
{
	(void)state;
	role_main_begin();
	assert_int_equal(merged_len("mlx5_pci", 1024, 1500), 8192);
	assert_int_equal(merged_len("mlx5_auxiliary", 4096, 1500), 32768);
	assert_int_equal(merged_len("mlx5_pci", 1024, 9000), 16384);
	assert_int_equal(merged_len("mlx5_pci", 64, 1500), 2048);
	assert_int_equal(merged_len("net_bnxt", 1024, 1500), 65280);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(checksums_that_a_driver_refuses_are_computed_in_software),
		cmocka_unit_test(the_sum_for_segmentation_lacks_the_length),
		cmocka_unit_test(only_whole_finished_packets_are_renewed_and_lose_their_flags),
		cmocka_unit_test(merged_frames_leave_mlx5_a_long_ring),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
