#include "slipringd/worker/stray.h"

#include "base/bytes.h"
#include "base/check.h"
#include "wire/wire.h"

/* A packet of our own out of the spares, which lose it: its end is that of a received one. */
static bool
take_packet(struct worker *w, struct pkt *pkt)
{
	struct spares *spares = &w->burst.spares;

	if (spares->used == spares->size || w->stray_count == BURST_MAX)
		return false;
	*pkt = spares->pkts[--spares->size];
	return true;
}

/* The tag that net takes off a frame is put before it again. */
static void
write_frame(const struct worker *w, struct pkt *pkt, const struct mail *mail)
{
	enum { MACS = 12 };
	uint16_t tag = w->config.net.vlan ? VLAN_TAG_LEN : 0;

	CHECK(mail->payload_len + tag <= pkt->room);
	memcpy(pkt->data, mail->payload, MACS);
	if (tag) {
		store_be16(pkt->data + MACS, WIRE_ETHERTYPE_VLAN);
		store_be16(pkt->data + MACS + 2, w->config.net.vlan);
	}
	memcpy(pkt->data + MACS + tag, mail->payload + MACS, mail->payload_len - MACS);
	pkt->len = (uint16_t)(mail->payload_len + tag);
}

void
stray_accept(struct worker *w, struct mail *mail)
{
	struct pkt *pkt = &w->pkts[w->stray_count];

	if (take_packet(w, pkt)) {
		write_frame(w, pkt, mail);
		w->stray_hops[w->stray_count++] = mail->first_op;
	} else {
		counters_bump(&w->counters->drops[DROP_NO_SPARE], 1);
	}
	mail->done = true;
	CHECK(mailbox_send(w->mailboxes[mail->home], mail));
}

/* Workers that a frame has come by: those that were handed over stand before what the port received. */
static uint8_t
hops_of(const struct worker *w, const struct pkt *pkt)
{
	uint32_t at = (uint32_t)(pkt - w->pkts);

	return at < w->stray_count ? w->stray_hops[at] : 0;
}

void
stray_mark(struct worker *w)
{
	if (__builtin_expect(w->stray_count == 0, 1))
		return;
	for (uint32_t i = 0; i < w->net.segment_count; i++)
		w->net.segments[i].hops = hops_of(w, w->net.segments[i].pkt);
	for (uint32_t i = 0; i < w->net.error_count; i++)
		w->net.errors[i].hops = hops_of(w, w->net.errors[i].pkt);
}

/* Mails the frame to the next worker. False: there is no mail for it. */
static ON_WORKER bool
mail_frame(struct worker *w, uint8_t *frame, uint16_t len, uint8_t hops)
{
	struct datagram whole = { .payload = frame, .payload_len = len, .service = SERVICE_FRAME };
	uint32_t to = (w->config.serve.worker + 1) % w->config.serve.worker_count;
	struct mail *mail = NULL;

	if (len <= MAIL_PAYLOAD_MAX && w->strays_out < MAIL_STRAYS_MAX)
		mail = serve_mail(w->serve, &whole);
	if (!mail)
		return false;
	w->strays_out++;
	mail->first_op = (uint8_t)(hops + 1);
	counter_add(w->counters, COUNTER_TCP_STRAYS, 1); /* before the other worker can act on it */
	CHECK(mailbox_send(w->mailboxes[to], mail));
	return true;
}

static ON_WORKER void
settle_frame(struct worker *w, struct pkt *pkt, bool mailed)
{
	if (mailed)
		pkt->disposition = PKT_DONE;
	else
		pkt_drop(pkt, w->counters, DROP_DEFERRED_FULL);
}

/* net took headers off the front as it went, so the frame begins at the IP header's Ethernet header. */
static ON_WORKER void
hand_on(struct worker *w, struct pkt *pkt, uint8_t hops)
{
	settle_frame(w, pkt, mail_frame(w, pkt->data, pkt->len, hops));
}

/* The next worker has ordinary packets and verifies checksums, so a large or vouched-for frame is rebuilt in parts. */
static ON_WORKER void
hand_on_segment(struct worker *w, const struct tcp_segment *segment)
{
	uint8_t frame[FRAME_LEN_MAX];
	uint32_t offset = 0;
	bool mailed;

	if (segment->pkt->len <= FRAME_LEN_MAX && !segment->pkt->verified) {
		hand_on(w, segment->pkt, segment->hops);
		return;
	}
	do
		mailed = mail_frame(w, frame, tcp_segment_copy_part(segment, &offset, frame), segment->hops);
	while (mailed && offset > 0);
	settle_frame(w, segment->pkt, mailed);
}

void
stray_post(struct worker *w)
{
	for (uint32_t i = 0; i < w->net.segment_count; i++)
		if (__builtin_expect(w->net.segments[i].stray, 0))
			hand_on_segment(w, &w->net.segments[i]);
	for (uint32_t i = 0; i < w->net.error_count; i++)
		if (w->net.errors[i].stray)
			hand_on(w, w->net.errors[i].pkt, w->net.errors[i].hops);
}
