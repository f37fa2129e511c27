/* Sends segments: which may leave now, which have arrived, and which were lost. */
#include "link/state.h"

#include <string.h>

static uint32_t
stamp_of(uint64_t ns)
{
	return (uint32_t)(ns / NS_PER_US);
}

/* --- packets ------------------------------------------------------------------------- */

static void
packet_seal(struct link *link, const struct link_peer *peer, uint8_t *packet, const uint8_t *end)
{
	struct link_action *action = link_action_add(link, LINK_SEND);
	size_t len = (size_t)(end - packet) - ENVELOPE_HEADER_LEN;

	action->peer = (uint32_t)(peer - link->peers);
	action->data = view_of(packet, (uint32_t)envelope_seal(link->step.envelope, packet, len, ENVELOPE_DATA));
}

/* Whether the window has room to spare after all waiting segments. */
static bool
has_spare_window(const struct link_peer *peer)
{
	return peer->in_flight + peer->lost + peer->queue.count < peer->window.size;
}

/*
 * Whether an acknowledgement every LINK_ACK_COUNT segments keeps this sender going. An acknowledgement costs both nodes
 * as much as a segment, so the sender asks for more of them only while a small window holds it back.
 */
static bool
can_wait_for_ack(const struct link_peer *peer)
{
	return peer->lost == 0 && (peer->window.size >= 2 * LINK_ACK_COUNT || has_spare_window(peer));
}

/* Takes room for a packet with a body of `len` bytes. NULL: there is none, and the step sends nothing more. */
static uint8_t *
packet_take(struct link *link, uint32_t len)
{
	struct link_step *step = &link->step;
	uint32_t count = (LINK_PACKET_OVERHEAD + len + UDP_PAYLOAD_MAX - 1) / UDP_PAYLOAD_MAX;
	uint8_t *packet = (uint8_t *)step->packets;

	if (step->packets_left < count)
		step->packets_left = 0;
	if (step->packets_left == 0 || link_room(link) == 0)
		return NULL;
	step->packets += count;
	step->packets_left -= count;
	return packet;
}

/* Sends one packet, which also says what has arrived. `sequence` is 0 if the body is no segment. */
static bool
packet_send(struct link *link, struct link_peer *peer, uint64_t sequence, uint8_t flags, struct view body)
{
	uint8_t *packet = packet_take(link, body.len), *section, *at;
	struct link_header header;
	struct writer out;

	if (!packet)
		return false;
	header.sequence = sequence;
	header.back = sequence ? (uint16_t)(sequence - peer->oldest) : 0;
	header.generation = peer->generation;
	header.stamp = stamp_of(link->now_ns);
	link_ack_fill(peer, link->now_ns, &header);
	header.flags |= flags | (link->accepts_runs ? LINK_ACCEPTS_RUNS : 0);
	if (flags & LINK_PROBE) /* it must be as long as a segment beside the longest bitmap */
		for (; header.words < LINK_WORDS_MAX; header.words++)
			header.bitmap[header.words] = 0;
	out = writer_of(packet + ENVELOPE_HEADER_LEN, LINK_PACKET_OVERHEAD - PEER_ENVELOPE_MAX + body.len);
	link->step.header.to_boot = peer->boot;
	peer_header_compose(&out, &link->step.header);
	section = peer_section_begin(&out, PEER_LINK, 0);
	at = writer_take(&out, link_header_len(&header) + body.len);
	CHECK(at);
	link_header_compose(at, &header);
	if (body.len > 0)
		memcpy(at + link_header_len(&header), body.data, body.len);
	peer_section_end(&out, section);
	packet_seal(link, peer, packet, out.at);
	link->counters.acks_out += sequence == 0;
	return true;
}

bool
link_packet_send(struct link *link, struct link_peer *peer, uint8_t flags, struct view body)
{
	return packet_send(link, peer, 0, flags, body);
}

static bool
transmit(struct link *link, struct link_peer *peer, struct link_segment *segment)
{
	uint8_t flags = can_wait_for_ack(peer) ? LINK_ACK_LATER : 0;

	if (!packet_send(link, peer, segment->sequence, flags, view_of(segment->data, segment->len)))
		return false;
	segment->order = ++peer->order;
	segment->sent_ns = link->now_ns;
	if (segment->transmissions == 0)
		segment->first_ns = link->now_ns;
	link->counters.segments_out += segment->transmissions == 0;
	link->counters.retransmitted += segment->transmissions > 0;
	if (segment->transmissions < UINT8_MAX)
		segment->transmissions++;
	if (peer->timer_ns == 0)
		peer->timer_ns = link->now_ns + window_timeout_ns(&peer->window);
	window_sent(&peer->window, link->now_ns);
	return true;
}

/* Sends the next segment. Lost segments go first. */
static bool
send_next(struct link *link, struct link_peer *peer)
{
	struct link_segment *segment;

	if (peer->lost > 0) {
		while (!segment_out(link, peer, peer->lost_from)->lost)
			peer->lost_from++;
		segment = segment_out(link, peer, peer->lost_from);
		if (!transmit(link, peer, segment))
			return false;
		segment->lost = false;
		peer->lost--;
		peer->in_flight++;
		return true;
	}
	segment = segment_at(link, peer->queue.first);
	segment->sequence = peer->next;
	if (!transmit(link, peer, segment))
		return false;
	peer->out[peer->next++ % LINK_WINDOW] = link_remove_first(link, &peer->queue);
	peer->in_flight++;
	return true;
}

static bool
more_to_send(const struct link_peer *peer)
{
	return peer->lost > 0 || (peer->queue.count > 0 && peer->next - peer->oldest < LINK_WINDOW);
}

bool
link_flush(struct link *link, struct link_peer *peer)
{
	uint32_t sent = 0;

	if ((peer->path.reply_due || link->packet_max != UDP_PAYLOAD_MAX) && !link_path_send(link, peer))
		return true;
	peer->full = false;
	peer->pace_ns = 0;
	if (peer->queue.count > 0 && peer->in_flight == 0)
		window_idle(&peer->window, link->now_ns);
	while (more_to_send(peer)) {
		if (peer->in_flight >= peer->window.size) {
			peer->full = true;
			break;
		}
		if (window_pace_at(&peer->window) > link->now_ns) {
			peer->pace_ns = window_pace_at(&peer->window);
			peer->full = !has_spare_window(peer); /* pacing must not keep the window small (RFC 9002 7.8) */
			break;
		}
		if (sent == LINK_TURN || !send_next(link, peer))
			return true;
		sent++;
	}
	if (peer->queue.count > 0 && peer->next - peer->oldest == LINK_WINDOW)
		peer->full = true;
	return peer->ack_now && !link_packet_send(link, peer, 0, view_of(NULL, 0));
}

/* --- what has arrived ---------------------------------------------------------------- */

struct ack_progress {
	uint32_t count;
	uint64_t order; /* of the newest transmission that is known to have arrived */
};

static void
mark_arrived(struct link *link, struct link_peer *peer, struct link_segment *segment, uint32_t echo,
    struct ack_progress *progress)
{
	segment->acknowledged = true;
	progress->count++;
	if (segment->lost) {
		segment->lost = false;
		peer->lost--;
	} else {
		peer->in_flight--;
	}
	/* The echo predates the retransmission, so an earlier transmission has arrived (Eifel, RFC 3522). */
	if (segment->transmissions > 1 && (int32_t)(echo - stamp_of(segment->sent_ns)) < 0) {
		link->counters.spurious++;
		window_spurious(&peer->window);
		return;
	}
	if (segment->order > progress->order)
		progress->order = segment->order;
	window_acknowledged(&peer->window, segment->order, peer->full);
}

static void
lose(struct link_peer *peer, struct link_segment *segment)
{
	segment->lost = true;
	peer->lost++;
	peer->in_flight--;
	if (segment->sequence < peer->lost_from)
		peer->lost_from = segment->sequence;
}

/* Marks segments as lost if later ones were acknowledged by more than reordering explains. */
static void
losses(struct link *link, struct link_peer *peer)
{
	uint64_t wait = window_overtaken_ns(&peer->window);

	peer->loss_ns = 0;
	for (uint64_t sequence = peer->oldest; sequence < peer->next; sequence++) {
		struct link_segment *segment = segment_out(link, peer, sequence);

		if (segment->acknowledged || segment->lost || segment->order > peer->order_acknowledged)
			continue;
		if (segment->order + peer->window.reorder <= peer->order_acknowledged ||
		    link->now_ns >= segment->sent_ns + wait) {
			lose(peer, segment);
			window_lost(&peer->window, segment->order, peer->order);
		} else if (peer->loss_ns == 0 || segment->sent_ns + wait < peer->loss_ns) {
			peer->loss_ns = segment->sent_ns + wait;
		}
	}
}

static void
acknowledged_up_to(
    struct link *link, struct link_peer *peer, uint64_t ack, uint32_t echo, struct ack_progress *progress)
{
	for (; peer->oldest <= ack; peer->oldest++) {
		struct link_segment *segment = segment_out(link, peer, peer->oldest);

		if (!segment->acknowledged)
			mark_arrived(link, peer, segment, echo, progress);
		link_give(link, peer, peer->out[peer->oldest % LINK_WINDOW]);
	}
	if (peer->lost_from < peer->oldest)
		peer->lost_from = peer->oldest;
}

static void
acknowledged_bitmap(
    struct link *link, struct link_peer *peer, const struct link_header *header, struct ack_progress *progress)
{
	for (uint32_t i = 0; i < header->words; i++)
		for (uint64_t word = header->bitmap[i]; word; word &= word - 1) {
			uint64_t sequence = header->ack + 1 + i * 64 + (uint32_t)__builtin_ctzll(word);
			struct link_segment *segment;

			if (sequence < peer->oldest || sequence >= peer->next)
				continue;
			segment = segment_out(link, peer, sequence);
			if (!segment->acknowledged)
				mark_arrived(link, peer, segment, header->echo, progress);
		}
}

static void
measure(struct link *link, struct link_peer *peer, const struct link_header *header)
{
	uint32_t rtt_us = stamp_of(link->now_ns) - header->echo - header->delay;

	if (rtt_us < 60 * 1000000u) /* else a clock runs wrong */
		window_measured(&peer->window, rtt_us * NS_PER_US);
}

bool
link_acknowledged(struct link *link, struct link_peer *peer, const struct link_header *header)
{
	struct ack_progress progress = { 0, peer->order_acknowledged };
	uint64_t oldest = peer->oldest;

	link->counters.acks_in += header->sequence == 0;
	if (header->ack_generation != peer->generation)
		return true; /* for an abandoned generation, or nothing has arrived yet */
	if (header->flags & LINK_REFUSED) {
		link->counters.refused++;
		link_reset(link, peer);
		return true;
	}
	if (header->ack >= peer->next)
		return false;
	acknowledged_up_to(link, peer, header->ack, header->echo, &progress);
	acknowledged_bitmap(link, peer, header, &progress);
	if (progress.count == 0 && peer->oldest == oldest)
		return true;
	if (peer->queue.count > 0)
		peer->bulk_ns = link->now_ns;
	if (progress.count > 0)
		measure(link, peer, header);
	peer->order_acknowledged = progress.order;
	peer->timer_ns = peer->oldest < peer->next ? link->now_ns + window_timeout_ns(&peer->window) : 0;
	/* If only segments sent after the newest acknowledged one are in flight, none was overtaken. */
	if (peer->in_flight + progress.order == peer->order)
		peer->loss_ns = 0;
	else
		losses(link, peer);
	return true;
}

/* --- time ---------------------------------------------------------------------------- */

static void
timed_out(struct link *link, struct link_peer *peer)
{
	struct link_segment *oldest = segment_out(link, peer, peer->oldest);
	uint64_t since = oldest->first_ns > peer->resumed_ns ? oldest->first_ns : peer->resumed_ns;

	link->counters.timeouts++;
	if (link->now_ns >= since + LINK_GIVE_UP_NS) {
		link_reset(link, peer);
		return;
	}
	if (window_timed_out(&peer->window, peer->order))
		for (uint64_t sequence = peer->oldest; sequence < peer->next; sequence++) {
			struct link_segment *segment = segment_out(link, peer, sequence);

			if (!segment->acknowledged && !segment->lost)
				lose(peer, segment);
		}
	peer->timer_ns = link->now_ns + window_timeout_ns(&peer->window);
	if (peer->lost > 0)
		return; /* the window lets them out */
	/* Probe with the oldest unacknowledged segment. If there is none, resend the first to get a cumulative ack. */
	for (uint64_t sequence = peer->oldest; sequence < peer->next; sequence++)
		if (!segment_out(link, peer, sequence)->acknowledged) {
			oldest = segment_out(link, peer, sequence);
			break;
		}
	link->counters.probes += transmit(link, peer, oldest);
}

void
link_send_timers(struct link *link, struct link_peer *peer)
{
	if (peer->loss_ns && link->now_ns >= peer->loss_ns)
		losses(link, peer);
	if (peer->timer_ns && link->now_ns >= peer->timer_ns)
		timed_out(link, peer);
	if (peer->pace_ns && link->now_ns >= peer->pace_ns)
		peer->pace_ns = 0;
	if (peer->lost > 0 || peer->queue.count > 0 || peer->ack_now)
		link_ready(link, peer);
}

/* --- giving up ----------------------------------------------------------------------- */

static void
lose_messages(struct link *link, struct link_peer *peer, uint32_t index, bool all)
{
	struct link_segment *segment = segment_at(link, index);

	/* A whole message was handed over when its segment arrived; a long one waits for all before it. */
	if (!all) {
		bool tail = link_chunk_kind(segment->data) == LINK_TAIL;

		segment->count = tail ? 1 : 0;
	}
	if (segment->count == 0) {
		link_give(link, peer, index);
		return;
	}
	peer->held--;
	link_append(link, &link->losing, index);
}

void
link_reset(struct link *link, struct link_peer *peer)
{
	if (peer->next == 1 && peer->queue.count == 0)
		return; /* nobody has heard of this generation */
	link->counters.resets++;
	for (; peer->oldest < peer->next; peer->oldest++)
		lose_messages(link, peer, peer->out[peer->oldest % LINK_WINDOW],
		    !segment_out(link, peer, peer->oldest)->acknowledged);
	while (peer->queue.count > 0)
		lose_messages(link, peer, link_remove_first(link, &peer->queue), true);
	peer->generation = ++link->generation;
	peer->oldest = peer->next = peer->lost_from = 1;
	peer->in_flight = peer->lost = 0;
	peer->order = peer->order_acknowledged = 0;
	peer->timer_ns = peer->loss_ns = peer->pace_ns = 0;
	peer->full = false;
	window_init(&peer->window);
	link_path_reset(link, peer); /* the path may have stopped carrying long packets */
}
