#include "slipringd/worker/transport.h"

#include <stdlib.h>

#include "net/frag.h"
#include "slipringd/worker/stray.h"

enum { PACKET_SIZE = 2048 }; /* size of a spare packet without a card; the same as an mbuf's */

/* An empty epoll_wait() takes as long as several requests, so a worker with a card rarely makes one. */
#define SOCKET_POLL_NS (50 * NS_PER_US)

/* --- the card ------------------------------------------------------------------------------------ */

/* Attaches a tail, whose bytes are stored in an item, to a packet. If the packet will not be sent, unpins the item. */
static ON_WORKER void
append_tail(struct worker *w, struct pkt *pkt, const struct pkt_tail *tail)
{
	if (pkt->disposition == PKT_SEND)
		port_append(w->port, pkt, tail);
	else
		outq_unpin(tail->pins);
}

static ON_WORKER void
card_replies(struct worker *w, const struct reply *replies, uint32_t count)
{
	net_output(&w->net, replies, count);
	for (uint32_t i = 0; i < count; i++) {
		const struct reply *reply = &replies[i];
		struct pkt *pkt = reply->pkt;
		struct pkt_tail tail;

		if (__builtin_expect(reply->tail_len == 0, 1))
			continue;
		/*
		 * net_output() moves `data` to the headers of packets that it sends. In the others, the payload is
		 * still at the standard offset.
		 */
		tail = pkt_tail_at(pkt->disposition == PKT_SEND ? pkt->data + pkt->len :
		    pkt->data + PKT_UDP_PAYLOAD_OFFSET + reply->payload_len - reply->tail_len);
		append_tail(w, pkt, &tail);
	}
}

/* Packets into which no reply was written are freed. */
static void
free_unanswered(struct pkt *pkts, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (pkts[i].disposition == PKT_PENDING)
			pkts[i].disposition = PKT_DONE;
}

static ON_WORKER void
card_transmit(struct worker *w, uint32_t frames)
{
	struct spares *spares = &w->burst.spares;

	free_unanswered(w->pkts, frames);
	free_unanswered(spares->pkts, spares->used);
	port_tx(w->port, w->pkts, frames, w->counters);
	if (w->renewed.size > 0) { /* before the spares, which hold the later segments */
		free_unanswered(w->renewed.pkts, w->renewed.size);
		port_tx(w->port, w->renewed.pkts, w->renewed.size, w->counters);
		w->renewed.size = w->renewed.used = 0;
	}
	if (spares->used)
		port_tx(w->port, spares->pkts, spares->used, w->counters);
	port_refill(w->port, spares);
}

static ON_WORKER void
card_segments_in(struct worker *w, uint64_t now_ns)
{
	const struct burst *b = &w->burst;

	stray_mark(w);
	tcp_input(w->tcp, now_ns, w->net.segments, w->net.segment_count);
	if (w->net.error_count)
		tcp_errors_input(&w->net, w->tcp, now_ns);
	stray_post(w);
	tcp_timers(w->tcp, now_ns);
	for (uint32_t i = 0; i < b->resumed_count; i++)
		tcp_resume(w->tcp, b->resumed[i]);
	for (uint32_t i = 0; i < b->reset_count; i++)
		tcp_abort(w->tcp, b->resets[i]);
}

static ON_WORKER uint32_t
card_segments_out(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t n;

	tcp_apply(w->tcp, b->now.mono_ns, w->turns + w->socket_turns, w->turn_count - w->socket_turns);
	if (!port_drain(w->port, b->now.mono_ns, w->counters))
		return 0;
	if (w->turn_count > w->socket_turns) /* a turn mostly has a reply */
		w->frame_count = port_renew(w->port, w->pkts, w->frame_count, &w->renewed);
	tcp_set_offload(w->tcp, port_can_segment(w->port));
	n = tcp_output(w->tcp, b->now.mono_ns, &b->spares, w->tcp_frames, WORKER_TCP_FRAMES_MAX);
	tcp_frames_output(&w->net, w->tcp_frames, n);
	for (uint32_t i = 0; i < n; i++)
		if (w->tcp_frames[i].tail.len)
			append_tail(w, w->tcp_frames[i].pkt, &w->tcp_frames[i].tail);
	return n;
}

void
transport_open_card(struct worker *w, bool is_open)
{
	io_now(&w->burst.now);
	net_open_ports(&w->net, is_open);
	if (w->tcp)
		tcp_stop(w->tcp, w->burst.now.mono_ns, is_open ? TCP_SERVING : TCP_REFUSING);
}

uint32_t
transport_refuse(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t frames;

	io_now(&b->now);
	if (w->standby.port)
		standby_step(w);
	frames = w->frame_count = port_rx(w->port, w->pkts, BURST_MAX, w->counters);
	net_input(&w->net, b->now.mono_ns, w->pkts, frames, b->datagrams);
	net_timers(&w->net, b->now.mono_ns, &b->spares);
	if (w->tcp) {
		for (uint32_t i = 0; i < w->net.segment_count; i++)
			w->net.segments[i].hops = w->config.tcp.hops_max; /* no other worker has a connection either */
		tcp_input(w->tcp, b->now.mono_ns, w->net.segments, w->net.segment_count);
		tcp_timers(w->tcp, b->now.mono_ns);
		card_segments_out(w);
	}
	card_transmit(w, w->frame_count);
	return frames;
}

/* --- sockets ------------------------------------------------------------------------------------- */

/* Beside a card, sockets get at most half of the room, so that neither can starve the other. */
static ON_WORKER uint32_t
sockets_receive(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t room = BURST_MAX - b->datagram_count - w->stray_count, count;

	if (w->port && b->now.mono_ns < w->socket_poll_ns)
		return 0;
	w->socket_poll_ns = b->now.mono_ns + SOCKET_POLL_NS;
	if (sock_poll(w->sock, b->now.mono_ns) == 0)
		return 0;
	count = sock_datagrams(w->sock, &b->spares, b->datagrams, b->datagram_count, w->port ? room / 2 : room);
	b->datagram_count += count;
	return count;
}

static ON_WORKER uint32_t
sockets_turns(struct worker *w, uint64_t now_ns)
{
	const struct burst *b = &w->burst;

	for (uint32_t i = 0; i < b->resumed_count; i++)
		sock_resume(w->sock, b->resumed[i]);
	for (uint32_t i = 0; i < b->reset_count; i++)
		sock_abort(w->sock, b->resets[i]);
	return sock_turns(w->sock, now_ns, w->turns, w->tcp ? WORKER_TURNS_MAX / 2 : WORKER_TURNS_MAX);
}

/* Without a card a packet has been sent by the end of its round, so its buffer is a spare again. */
static void
reset_spares(struct worker *w, uint32_t count)
{
	struct spares *spares = &w->burst.spares;

	for (uint32_t i = 0; i < count; i++)
		spares->pkts[i] = (struct pkt){ .data = w->packets + (size_t)i * PACKET_SIZE, .room = PACKET_SIZE };
	spares->used = 0;
}

/*
 * Dashboards show frames, so socket reads and writes count as frames. A worker with a card does not do this, because
 * its frame counters are used to detect a stalled receive queue.
 */
static void
count_as_frames(struct counters *counters)
{
	const struct counter_value frames[] = {
		{ COUNTER_RX_FRAMES, counter_read(counters, COUNTER_SOCKET_READS) },
		{ COUNTER_TX_FRAMES, counter_read(counters, COUNTER_SOCKET_WRITES) },
	};

	counters_set(counters, frames, 2);
}

/* --- TLS ----------------------------------------------------------------------------------------- */

static void
wake_worker(void *mailbox)
{
	mailbox_kick(mailbox);
}

/* Before the transports' turns. The bound keeps a wave of timeouts from stalling the worker. */
static ON_WORKER void __attribute__((noinline))
follow_tls_orders(struct worker *w, uint64_t now_ns)
{
	const struct burst *b = &w->burst;
	struct connection id;
	enum tls_order order;

	for (uint32_t i = 0; i < b->resumed_count; i++)
		tls_filter_resume(w->tls, b->resumed[i]);
	for (uint32_t i = 0; i < BURST_MAX && (order = tls_filter_next_order(w->tls, now_ns, &id)); i++) {
		if (w->tcp)
			(order == TLS_ORDER_RESUME ? tcp_resume : tcp_abort)(w->tcp, id);
		if (w->sock)
			(order == TLS_ORDER_RESUME ? sock_resume : sock_abort)(w->sock, id);
	}
}

static bool
create_tls(struct worker *w)
{
	struct tls_filter_config *config = &w->config.tls;

	config->connections_max = w->config.serve.connections_max;
	config->counters = w->counters;
	config->wake = wake_worker;
	config->context = w->mailbox;
	w->tls = tls_filter_create(config);
	if (w->tls)
		w->config.tcp.stores = tls_filter_stores(w->tls);
	return w->tls != NULL;
}

/* --- either or both ------------------------------------------------------------------------------ */

uint32_t
transport_receive(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t datagrams = w->sock ? sockets_receive(w) : 0, frames = w->stray_count;

	if (!w->port)
		return datagrams;
	frames += port_rx(w->port, w->pkts + frames, BURST_MAX - b->datagram_count - frames, w->counters);
	b->datagram_count += net_input(&w->net, b->now.mono_ns, w->pkts, frames, b->datagrams + b->datagram_count);
	w->frame_count = frames;
	return datagrams + frames;
}

/* Called while the node is stopping. */
static ON_WORKER void __attribute__((noinline, cold))
close_connections(struct worker *w, uint64_t now_ns, enum tcp_stopping how)
{
	uint32_t left = (w->tcp ? tcp_stop(w->tcp, now_ns, how) : 0) + (w->sock ? sock_stop(w->sock, now_ns, how) : 0);

	atomic_store_explicit(&w->closed, (uint64_t)how << 32 | left, memory_order_relaxed);
}

uint32_t
transport_turns(struct worker *w)
{
	uint32_t closing = atomic_load_explicit(&w->closing, memory_order_relaxed);
	struct burst *b = &w->burst;
	uint64_t now_ns = b->now.mono_ns;
	uint32_t count = 0;

	if (w->tcp)
		card_segments_in(w, now_ns);
	if (__builtin_expect(closing != TCP_SERVING, 0))
		close_connections(w, now_ns, (enum tcp_stopping)closing);
	if (w->tls)
		follow_tls_orders(w, now_ns);
	if (w->sock)
		count = w->socket_turns = sockets_turns(w, now_ns);
	if (w->tcp)
		count += tcp_turns(w->tcp, now_ns, w->turns + count, WORKER_TURNS_MAX - count);
	b->resumed_count = b->reset_count = 0;
	b->turn_count = w->turn_count = count;
	if (w->tls)
		b->turns = tls_filter_open(w->tls, now_ns, w->turns, &b->turn_count);
	return count;
}

uint32_t
transport_send(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t replies = b->reply_count, segments = 0;

	if (w->tls)
		tls_filter_seal(w->tls, w->turns, w->turn_count);
	if (w->sock) {
		replies = sock_reply(w->sock, b->replies, replies);
		sock_apply(w->sock, w->turns, w->socket_turns);
		if (!w->tcp) /* otherwise the blocks are TCP-lite's, which reports them */
			counters_follow_memory(w->counters, w->blocks.used, &w->blocks_reported);
	}
	if (!w->port) {
		count_as_frames(w->counters);
		reset_spares(w, b->spares.used);
		return 0;
	}
	net_timers(&w->net, b->now.mono_ns, &b->spares);
	card_replies(w, b->replies, replies);
	if (w->tcp)
		segments = card_segments_out(w);
	card_transmit(w, w->frame_count);
	return segments;
}

void
transport_send_replies(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t replies = w->sock ? sock_reply(w->sock, b->replies, b->reply_count) : b->reply_count;

	if (!w->port) {
		reset_spares(w, b->spares.used);
		return;
	}
	card_replies(w, b->replies, replies);
	card_transmit(w, 0);
}

uint64_t
transport_deadline(const struct worker *w)
{
	uint64_t deadline = w->tls ? tls_filter_deadline(w->tls) : UINT64_MAX;

	if (w->port && port_has_backlog(w->port)) /* nothing signals that the device has room again */
		return 0;
	if (w->tcp)
		deadline = now_earlier(deadline, tcp_deadline(w->tcp));
	return w->sock ? now_earlier(deadline, sock_deadline(w->sock)) : deadline;
}

void
transport_wait(struct worker *w, uint32_t timeout_us)
{
	io_wait_also(w->port, w->sock ? sock_fd(w->sock) : -1, w->mailbox, timeout_us);
	w->socket_poll_ns = 0;
}

void
transport_acquire(struct worker *w)
{
	if (w->port)
		port_refill(w->port, &w->burst.spares);
}

void
transport_release(struct worker *w)
{
	if (w->port)
		port_release(w->port, &w->burst.spares);
}

/* --- creation ------------------------------------------------------------------------------------ */

static ON_MAIN bool
create_card(struct worker *w, uint64_t now_ns, struct error *error)
{
	uint64_t seed;

	w->frags = w->config.net.frags = frags_create(w->config.fragment_secret);
	if (!w->frags)
		return false;
	net_init(&w->net, &w->config.net, w->counters);
	if (w->config.tcp.listen_count == 0)
		return true;
	w->renewed.pkts = w->renewed_pkts;
	w->config.tcp.renewed = &w->renewed;
	memcpy(&seed, w->config.tcp.secret, sizeof seed);
	w->tcp = tcp_create(&w->config.tcp, w->counters, now_ns, seed + w->config.serve.worker, error);
	return w->tcp != NULL;
}

static bool
create_packets(struct worker *w)
{
	w->packets = malloc((size_t)SPARE_MAX * PACKET_SIZE); /* pages are faulted in on first use */
	if (!w->packets)
		return false;
	w->burst.spares.size = SPARE_MAX;
	reset_spares(w, SPARE_MAX);
	return true;
}

static bool
create_sockets(struct worker *w, uint64_t now_ns, struct error *error)
{
	const struct sock_config config = { .group = w->config.sockets, .worker = w->config.serve.worker,
		.first_index = w->tcp ? w->config.tcp.connections_max : 0, .limits = &w->config.tcp,
		.blocks = w->tcp ? tcp_blocks(w->tcp) : &w->blocks, .counters = w->counters,
		.is_only_writer = w->config.serve.worker == 0 && store_writer_count(w->config.serve.store) == 1 };

	if (!w->tcp && !blocks_init(&w->blocks, w->config.tcp.memory_bytes))
		return false;
	w->sock = sock_create(&config, now_ns, error);
	return w->sock != NULL;
}

enum status
transport_create(struct worker *w, struct error *error)
{
	struct now now;

	io_now(&now);
	error_set(error, STATUS_NO_MEMORY, "no memory for the packets and connections of worker %u",
	    w->config.serve.worker);
	w->burst.turns = w->turns;
	if (w->config.tls.handshakers && !create_tls(w))
		return error->status;
	if (!(w->port ? create_card(w, now.mono_ns, error) : create_packets(w)))
		return error->status;
	return !w->config.sockets || create_sockets(w, now.mono_ns, error) ? STATUS_OK : error->status;
}

void
transport_destroy(struct worker *w)
{
	sock_destroy(w->sock);
	tls_filter_destroy(w->tls);
	tcp_destroy(w->tcp);
	blocks_deinit(&w->blocks);
	frags_destroy(w->frags);
	free(w->packets);
}
