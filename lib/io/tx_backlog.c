#include "io/tx_backlog.h"

#include <string.h>

#include <rte_ethdev.h>

#include "io/port.h"

uint32_t
tx_backlog_append(struct tx_backlog *backlog, struct rte_mbuf **frames, uint32_t n, bool bulk)
{
	uint32_t taken = 0;

	while (taken < n && backlog->count < TX_BACKLOG_MAX)
		backlog->frames[backlog->count++] = frames[taken++];
	if (bulk && taken)
		backlog->bulk_end = backlog->count;
	return taken;
}

void
tx_backlog_clear(struct tx_backlog *backlog)
{
	rte_pktmbuf_free_bulk(backlog->frames, backlog->count);
	backlog->count = backlog->bulk_end = 0;
	backlog->deadline_ns = 0;
}

static uint32_t
segments_of(const struct rte_mbuf *frame)
{
	if (!(frame->ol_flags & RTE_MBUF_F_TX_TCP_SEG))
		return 1;
	return (frame->pkt_len - (uint32_t)(frame->l2_len + frame->l3_len + frame->l4_len) - 1) / frame->tso_segsz + 1;
}

bool
port_has_backlog(const struct port *port)
{
	return port->backlog.count > 0;
}

bool
port_drain(struct port *port, uint64_t now_ns, struct counters *counters)
{
	struct tx_backlog *backlog = &port->backlog;
	uint32_t sent;

	if (__builtin_expect(backlog->count == 0, 1))
		return true;
	sent = rte_eth_tx_burst(port->id, port->queue, backlog->frames, (uint16_t)backlog->count);
	if (sent > 0) {
		backlog->count -= sent;
		backlog->bulk_end -= RTE_MIN(backlog->bulk_end, sent);
		backlog->deadline_ns = 0;
		memmove(backlog->frames, backlog->frames + sent, backlog->count * sizeof(struct rte_mbuf *));
	} else if (backlog->deadline_ns == 0) {
		backlog->deadline_ns = now_ns + TX_BACKLOG_TIMEOUT_MS * NS_PER_MS;
	} else if (now_ns >= backlog->deadline_ns) {
		for (uint32_t i = 0; i < backlog->count; i++)
			counters_bump(&counters->drops[DROP_TX_FULL], segments_of(backlog->frames[i]));
		tx_backlog_clear(backlog);
	}
	return backlog->bulk_end == 0;
}
