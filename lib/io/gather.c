#include "io/gather.h"

#include <string.h>

#include <rte_ip.h>
#include <rte_net.h>
#include <rte_udp.h>

/* Returns RTE_PTYPE_L4_TCP, RTE_PTYPE_L4_UDP or something else, and where that header begins. */
static uint32_t
find_layer4(const struct rte_mbuf *mbuf, uint32_t *at)
{
	struct rte_net_hdr_lens lens = { 0 };
	uint32_t type = rte_net_get_ptype(mbuf, &lens, RTE_PTYPE_L2_MASK | RTE_PTYPE_L3_MASK | RTE_PTYPE_L4_MASK);

	*at = (uint32_t)lens.l2_len + lens.l3_len;
	/* DPDK and lib/net need not agree on what follows extension headers. */
	return (type & RTE_PTYPE_L3_MASK) == RTE_PTYPE_L3_IPV6_EXT ? 0 : type & RTE_PTYPE_L4_MASK;
}

/* The checksum field holds the sum of the pseudo-header. */
static void
complete_udp_checksum(struct pkt *pkt, uint32_t at)
{
	struct rte_udp_hdr *udp = (struct rte_udp_hdr *)(pkt->data + at);
	uint16_t sum;

	if (at + sizeof *udp > pkt->len)
		return;
	sum = (uint16_t)~rte_raw_cksum(udp, pkt->len - at);
	udp->dgram_cksum = sum ? sum : UINT16_MAX;
}

/* No answer is ever written into such a datagram, which could not be sent from the scratch memory. */
static bool
is_from_peer(const struct port *port, const struct rte_mbuf *mbuf, uint32_t at)
{
	const struct rte_udp_hdr *udp = rte_pktmbuf_mtod_offset(mbuf, const struct rte_udp_hdr *, at);

	return port->peer_port != 0 && at + sizeof *udp <= mbuf->data_len &&
	    RTE_ETH_IS_IPV4_HDR(rte_net_get_ptype(mbuf, NULL, RTE_PTYPE_L2_MASK | RTE_PTYPE_L3_MASK)) &&
	    udp->dst_port == rte_cpu_to_be_16(port->peer_port);
}

static void
copy_chain(struct pkt *pkt, uint8_t *to)
{
	pkt->data = to;
	pkt->len = 0;
	for (const struct rte_mbuf *part = pkt->handle; part; part = part->next) {
		memcpy(to + pkt->len, rte_pktmbuf_mtod(part, const uint8_t *), part->data_len);
		pkt->len = (uint16_t)(pkt->len + part->data_len);
	}
	pkt->room = pkt->len;
}

void
gather_burst(struct port *port, struct pkt *pkts, uint32_t n, struct counters *counters)
{
	uint8_t *scratch = port->scratch;

	for (struct pkt *pkt = pkts; pkt < pkts + n; pkt++) {
		const struct rte_mbuf *mbuf = pkt->handle;
		uint64_t checksum = mbuf->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK;
		bool unsummed = checksum == RTE_MBUF_F_RX_L4_CKSUM_NONE;
		uint32_t protocol, at;

		pkt->verified = unsummed || checksum == RTE_MBUF_F_RX_L4_CKSUM_GOOD;
		if (mbuf->nb_segs == 1 && !unsummed)
			continue;
		protocol = find_layer4(mbuf, &at);
		if (mbuf->nb_segs > 1) {
			if (mbuf->pkt_len > GATHER_LEN_MAX || !(protocol == RTE_PTYPE_L4_TCP ||
			    (protocol == RTE_PTYPE_L4_UDP && is_from_peer(port, mbuf, at)))) {
				pkt_drop(pkt, counters, DROP_RX_CHAIN);
				continue;
			}
			copy_chain(pkt, scratch);
			scratch += RTE_CACHE_LINE_ROUNDUP(pkt->len);
			counter_add(counters, COUNTER_RX_GATHERED, 1);
		}
		if (unsummed && protocol == RTE_PTYPE_L4_UDP)
			complete_udp_checksum(pkt, at);
	}
}
