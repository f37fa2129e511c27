/* Sends segments: which may leave now, which have arrived, and which were lost. */
#include "link/state.h"

#include <string.h>

#include "link/parts.h"

static uint32_t
stamp_of(uint64_t ns)
{
	return (uint32_t)(ns / NS_PER_US);
}

/* --- packets ------------------------------------------------------------------------- */

/* A packet that is being written. */
struct packet {
	uint8_t *start;
	uint8_t *at; /* the next byte of its body */
};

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

/*
 * Writes the headers of a packet with a body of `len` bytes. They also say what has arrived. `sequence` is 0 if the
 * body has no segment. False: the step has no room for the packet.
 */
static bool
packet_begin(struct link *link, struct link_peer *peer, uint64_t sequence, uint8_t flags, uint32_t len,
    struct packet *packet)
{
	struct link_header header;
	struct writer out;
	uint8_t *section;

	packet->start = packet_take(link, len);
	if (!packet->start)
		return false;
	header.sequence = sequence;
	header.back = sequence ? (uint16_t)(sequence - peer->oldest) : 0;
	header.generation = peer->generation;
	header.stamp = stamp_of(link->now_ns);
	link_ack_fill(peer, link->now_ns, &header);
	header.flags |= flags | (link->accepts_runs ? LINK_ACCEPTS_RUNS : 0) |
	    (link->accepts_bundles ? LINK_ACCEPTS_BUNDLES : 0) |
	    (sequence && can_wait_for_ack(peer) ? LINK_ACK_LATER : 0);
	if (flags & LINK_PROBE) /* it must be as long as a segment beside the longest bitmap */
		for (; header.words < LINK_WORDS_MAX; header.words++)
			header.bitmap[header.words] = 0;
	out = writer_of(packet->start + ENVELOPE_HEADER_LEN, LINK_PACKET_OVERHEAD - PEER_ENVELOPE_MAX + len);
	link->step.header.to_boot = peer->boot;
	peer_header_compose(&out, &link->step.header);
	section = peer_section_begin(&out, PEER_LINK, 0);
	packet->at = writer_take(&out, link_header_len(&header) + len);
	CHECK(packet->at);
	link_header_compose(packet->at, &header);
	packet->at += link_header_len(&header);
	peer_section_end(&out, section);
	return true;
}

static void
packet_append(struct packet *packet, const uint8_t *data, uint32_t len)
{
	if (len > 0)
		memcpy(packet->at, data, len);
	packet->at += len;
}

static void
packet_end(struct link *link, const struct link_peer *peer, const struct packet *packet, bool is_bundle)
{
	struct link_action *action = link_action_add(link, LINK_SEND);
	const size_t len = envelope_seal(link->step.envelope, packet->start,
	    (size_t)(packet->at - packet->start) - ENVELOPE_HEADER_LEN, ENVELOPE_DATA);

	action->peer = (uint32_t)(peer - link->peers);
	action->data = view_of(packet->start, (uint32_t)len);
	action->part_len = is_bundle && len > peer->path.packet_max ? peer->path.packet_max : 0;
}

static bool
packet_send(struct link *link, struct link_peer *peer, uint64_t sequence, uint8_t flags, struct view body)
{
	struct packet packet;

	if (!packet_begin(link, peer, sequence, flags, body.len, &packet))
		return false;
	packet_append(&packet, body.data, body.len);
	packet_end(link, peer, &packet, false);
	link->counters.acks_out += sequence == 0;
	return true;
}

bool
link_packet_send(struct link *link, struct link_peer *peer, uint8_t flags, struct view body)
{
	return packet_send(link, peer, 0, flags, body);
}

/* --- segments ------------------------------------------------------------------------ */

/* The segment has left as transmission number peer->order, or in the bundle that ends with that number. */
static void
note_sent(struct link *link, struct link_peer *peer, struct link_segment *segment)
{
	segment->order = peer->order;
	segment->sent_ns = link->now_ns;
	if (segment->transmissions == 0)
		segment->first_ns = link->now_ns;
	link->counters.segments_out += segment->transmissions == 0;
	link->counters.retransmitted += segment->transmissions > 0;
	if (segment->transmissions < UINT8_MAX)
		segment->transmissions++;
	if (peer->timer_ns == 0)
		peer->timer_ns = link->now_ns + window_timeout_ns(&peer->window);
}

static bool
retransmit(struct link *link, struct link_peer *peer, struct link_segment *segment)
{
	if (!packet_send(link, peer, segment->sequence, 0, view_of(segment->data, segment->len)))
		return false;
	peer->order++;
	note_sent(link, peer, segment);
	window_sent(&peer->window, link->now_ns, 1);
	return true;
}

/* Returns the number of segments that were sent. */
static uint32_t
send_lost(struct link *link, struct link_peer *peer)
{
	struct link_segment *segment;

	while (!segment_out(link, peer, peer->lost_from)->lost)
		peer->lost_from++;
	segment = segment_out(link, peer, peer->lost_from);
	if (!retransmit(link, peer, segment))
		return 0;
	segment->lost = false;
	peer->lost--;
	peer->in_flight++;
	return 1;
}

static uint32_t
least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

/* Returns how many of the waiting segments share the next packet, and sets the length of its body. */
static uint32_t
plan_packet(const struct link *link, const struct link_peer *peer, uint32_t *len)
{
	const struct link_segment *segment = segment_at(link, peer->queue.first);
	uint32_t count = 1, messages = segment->count, bytes = LINK_LENGTH_LEN + segment->len, count_max, bytes_max;

	*len = segment->len;
	if (!peer->accepts_bundles || peer->queue.count == 1)
		return 1;
	count_max = least(least(peer->queue.count, window_bundle(&peer->window)),
	    least(peer->window.size - peer->in_flight, LINK_WINDOW - (uint32_t)(peer->next - peer->oldest)));
	bytes_max = parts_bundle_max(peer->path.packet_max) - LINK_PACKET_OVERHEAD;
	for (; count < count_max; count++) {
		segment = segment_at(link, segment->next);
		bytes += LINK_LENGTH_LEN + segment->len;
		messages += segment->count;
		if (bytes > bytes_max || messages > LINK_BUNDLE_MESSAGES_MAX)
			break;
		*len = bytes;
	}
	return count;
}

/* Sends one packet with waiting segments, and returns their number. */
static uint32_t
send_new(struct link *link, struct link_peer *peer)
{
	uint32_t len;
	const uint32_t count = plan_packet(link, peer, &len);
	const bool is_bundle = count > 1;
	struct packet packet;

	if (!packet_begin(link, peer, peer->next, is_bundle ? LINK_BUNDLE : 0, len, &packet))
		return 0;
	/* A bundle's segments share its last number, so that one packet that overtakes it counts as one. */
	peer->order += count;
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t index = link_remove_first(link, &peer->queue);
		struct link_segment *segment = segment_at(link, index);

		if (is_bundle) {
			store_le16(packet.at, segment->len);
			packet.at += LINK_LENGTH_LEN;
		}
		packet_append(&packet, segment->data, segment->len);
		segment->sequence = peer->next;
		peer->out[peer->next++ % LINK_WINDOW] = index;
		note_sent(link, peer, segment);
	}
	packet_end(link, peer, &packet, is_bundle);
	peer->in_flight += count;
	link->counters.bundled += is_bundle ? count : 0;
	window_sent(&peer->window, link->now_ns, count);
	return count;
}

static bool
more_to_send(const struct link_peer *peer)
{
	return peer->lost > 0 || (peer->queue.count > 0 && peer->next - peer->oldest < LINK_WINDOW);
}

bool
link_flush(struct link *link, struct link_peer *peer)
{
	uint32_t sent = 0, count;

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
		if (sent >= LINK_TURN || (count = peer->lost > 0 ? send_lost(link, peer) : send_new(link, peer)) == 0)
			return true;
		sent += count;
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
	link->counters.probes += retransmit(link, peer, oldest);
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
