/*
 * bench_tap - connects the kernel's TCP to a node's vhost port, so that stock clients can use that port.
 *
 * It does what a virtual machine's driver does: frames pass between a virtio_user port and a tap interface, together
 * with their offloads. A frame of 64 KiB stays whole in both directions, and nobody computes its checksum.
 * It sleeps while both sides are idle, because it shares the client's CPU.
 * With a vhost port instead, it is the switch for a node on virtio_user, and polls every millisecond.
 */
#include <linux/virtio_net.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include <rte_ethdev.h>
#include <rte_net.h>

#include "tap.h"

enum { PORT = 0, TX_DESCRIPTORS = 256, BURST = 32, MTU_MAX = 9216, BUFFER = UINT16_MAX };
/* The receive ring holds 8 MiB, as much as a ring of bench_relay. */
enum { DESCRIPTORS = 512, RX_BUFFERS = 767, RX_BUFFER = 16384 + RTE_PKTMBUF_HEADROOM };
enum { LARGE_BUFFERS = 511, CHAIN_MAX = 40, SLEEP_MS = 100 };

static struct rte_mbuf *waiting; /* read from the tap, and the port had no room for it */

static const char usage[] =
    "usage: bench_tap EAL-OPTIONS -- INTERFACE [--plain]\n"
    "Creates the tap interface and relays between it and the port of the EAL options until it is killed.\n"
    "--plain: negotiates no offloads.\n";

static void __attribute__((noreturn))
fail(const char *what)
{
	fprintf(stderr, "bench_tap: %s\n", what);
	exit(1);
}

/* Returns the descriptor that signals received frames, or -1. */
static int
start_port(bool offloads)
{
	struct rte_mempool *pool = rte_pktmbuf_pool_create("rx", RX_BUFFERS, 0, 0, RX_BUFFER, 0);
	struct rte_eth_conf conf = { .rxmode = { .mtu = MTU_MAX, .offloads = RTE_ETH_RX_OFFLOAD_SCATTER } };
	struct rte_eth_dev_info info;

	if (!pool || rte_eth_dev_info_get(PORT, &info) != 0)
		fail("the port does not start");
	if (offloads) {
		conf.rxmode.offloads |= RTE_ETH_RX_OFFLOAD_TCP_CKSUM | RTE_ETH_RX_OFFLOAD_TCP_LRO;
		conf.txmode.offloads = RTE_ETH_TX_OFFLOAD_UDP_CKSUM | RTE_ETH_TX_OFFLOAD_TCP_CKSUM |
		    RTE_ETH_TX_OFFLOAD_TCP_TSO;
	}
	conf.rxmode.offloads &= info.rx_offload_capa;
	conf.txmode.offloads &= info.tx_offload_capa;
	conf.intr_conf.rxq = strcmp(info.driver_name, "net_vhost") != 0;
	if (rte_eth_dev_configure(PORT, 1, 1, &conf) != 0 ||
	    rte_eth_rx_queue_setup(PORT, 0, DESCRIPTORS, 0, NULL, pool) != 0 ||
	    rte_eth_tx_queue_setup(PORT, 0, TX_DESCRIPTORS, 0, NULL) != 0 || rte_eth_dev_start(PORT) != 0 ||
	    (conf.intr_conf.rxq && rte_eth_dev_rx_intr_enable(PORT, 0) != 0))
		fail("the port does not start");
	return conf.intr_conf.rxq ? rte_eth_dev_rx_intr_ctl_q_get_fd(PORT, 0) : -1;
}

static void
write_frame(int tap, const struct rte_mbuf *frame)
{
	struct virtio_net_hdr header = { 0 };
	struct iovec vectors[1 + CHAIN_MAX] = { { &header, sizeof header } };
	struct rte_net_hdr_lens lens;
	uint32_t type = rte_net_get_ptype(frame, &lens, RTE_PTYPE_ALL_MASK);
	int count = 1;

	if ((frame->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) == RTE_MBUF_F_RX_L4_CKSUM_NONE) {
		header.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM;
		header.csum_start = (uint16_t)(lens.l2_len + lens.l3_len);
		header.csum_offset = offsetof(struct rte_tcp_hdr, cksum); /* a node sums its datagrams itself */
	}
	if (frame->ol_flags & RTE_MBUF_F_RX_LRO) {
		header.gso_type = RTE_ETH_IS_IPV6_HDR(type) ? VIRTIO_NET_HDR_GSO_TCPV6 : VIRTIO_NET_HDR_GSO_TCPV4;
		header.gso_size = (uint16_t)frame->tso_segsz;
	}
	for (const struct rte_mbuf *part = frame; part && count <= CHAIN_MAX; part = part->next)
		vectors[count++] = (struct iovec){ rte_pktmbuf_mtod(part, void *), part->data_len };
	if (writev(tap, vectors, count) < 0)
		return; /* the interface is down */
}

static uint32_t
relay_to_tap(int tap)
{
	struct rte_mbuf *frames[BURST];
	uint32_t count = rte_eth_rx_burst(PORT, 0, frames, BURST);

	for (uint32_t i = 0; i < count; i++)
		write_frame(tap, frames[i]);
	rte_pktmbuf_free_bulk(frames, count);
	return count;
}

static bool
read_frame(int tap, struct rte_mbuf *frame)
{
	struct virtio_net_hdr header;
	struct iovec vectors[] = { { &header, sizeof header },
		{ rte_pktmbuf_mtod(frame, void *), rte_pktmbuf_tailroom(frame) } };
	ssize_t len = readv(tap, vectors, 2) - (ssize_t)sizeof header;
	struct rte_net_hdr_lens lens = { 0 };

	if (len <= 0 || !rte_pktmbuf_append(frame, (uint16_t)len))
		return false;
	if (!(header.flags & VIRTIO_NET_HDR_F_NEEDS_CSUM))
		return true;
	rte_net_get_ptype(frame, &lens, RTE_PTYPE_ALL_MASK);
	frame->l2_len = lens.l2_len;
	frame->l3_len = lens.l3_len;
	frame->l4_len = lens.l4_len;
	frame->tso_segsz = header.gso_size;
	frame->ol_flags = header.csum_offset == offsetof(struct rte_tcp_hdr, cksum) ? RTE_MBUF_F_TX_TCP_CKSUM :
	    RTE_MBUF_F_TX_UDP_CKSUM;
	if (header.gso_type != VIRTIO_NET_HDR_GSO_NONE)
		frame->ol_flags |= RTE_MBUF_F_TX_TCP_SEG |
		    (header.gso_type == VIRTIO_NET_HDR_GSO_TCPV6 ? RTE_MBUF_F_TX_IPV6 : RTE_MBUF_F_TX_IPV4);
	return true;
}

/* Frames wait in the tap's queue while the port has no room for them. */
static uint32_t
relay_to_port(int tap, struct rte_mempool *pool)
{
	uint32_t count = 0;

	for (; count < BURST; count++) {
		struct rte_mbuf *frame = waiting ? waiting : rte_pktmbuf_alloc(pool);

		if (!frame || (!waiting && !read_frame(tap, frame))) {
			rte_pktmbuf_free(frame);
			break;
		}
		waiting = rte_eth_tx_burst(PORT, 0, &frame, 1) ? NULL : frame;
		if (waiting)
			break;
	}
	return count;
}

int
main(int argc, char **argv)
{
	int used = argc > 1 && strcmp(argv[1], "--help") != 0 ? rte_eal_init(argc, argv) : argc;
	int left = argc - used - 1;
	struct pollfd sides[2] = { { .events = POLLIN }, { .events = POLLIN } };
	struct rte_mempool *large;
	uint64_t events;

	if (used < 0 || left < 1 || left > 2 || (left == 2 && strcmp(argv[argc - 1], "--plain") != 0)) {
		fputs(usage, stderr);
		return 2;
	}
	large = rte_pktmbuf_pool_create("tx", LARGE_BUFFERS, BURST, 0, BUFFER, 0);
	if (!large)
		fail("no memory for packet buffers");
	sides[1].fd = start_port(left == 1);
	sides[0].fd = tap_create(argv[used + 1], left == 1);
	if (sides[0].fd < 0)
		fail("cannot create the tap interface");
	puts("relaying");
	fflush(stdout);
	for (;;) {
		if (relay_to_tap(sides[0].fd) + relay_to_port(sides[0].fd, large) > 0)
			continue;
		if (poll(sides, 2, waiting || sides[1].fd < 0 ? 1 : SLEEP_MS) > 0 && sides[1].revents &&
		    read(sides[1].fd, &events, sizeof events) < 0)
			fail("the port is gone");
	}
}
