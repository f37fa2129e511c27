#include "io/tx_queue.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <rte_mbuf.h>

#include "base/check.h"
#include "io/offload.h"
#include "net/l3.h"

enum { VIRTIO_GSO_UDP_L4 = 5 }; /* not in the headers of Linux 6.1 */

struct headers {
	uint8_t bytes[L3_LEN_MAX + UDP_HEADER_LEN];
	uint16_t len;
};

/* The arguments of sendmmsg(). Each message has two parts before its payloads: `offloads` and `headers`. */
struct batch {
	struct mmsghdr messages[DATAGRAM_OUT_MAX];
	struct virtio_net_hdr offloads[DATAGRAM_OUT_MAX];
	struct headers headers[DATAGRAM_OUT_MAX];
	struct iovec parts[4 * DATAGRAM_OUT_MAX];
};

struct tx_queue {
	struct port *port;
	struct counters *counters;
	struct l3 l3;     /* the destination changes with every datagram */
	uint16_t next_id; /* of IPv4 */
	uint16_t index;   /* of the device's queue, if there is no socket */
	int socket;       /* -1: none */
	bool no_runs;     /* the kernel has refused one */
	struct sockaddr_ll interface;
	struct batch batch;
};

struct tx_queue *
tx_queue_open(const struct tx_queue_config *config, bool on_worker, struct counters *counters)
{
	struct port *port = config->port;
	struct tx_queue *queue = calloc(1, sizeof *queue);

	if (!queue)
		return NULL;
	queue->port = port;
	queue->counters = counters;
	memcpy(queue->l3.source_mac, config->mac, sizeof config->mac);
	endpoint_map_ipv4(queue->l3.source, config->ipv4);
	queue->l3.vlan = config->vlan;
	queue->interface = (struct sockaddr_ll){ .sll_family = AF_PACKET, .sll_ifindex = port->interface_index };
	queue->socket = port->packet_socket >= 0 ? offload_packet_socket() : -1;
	queue->index = port->queue;
	if (queue->socket >= 0 || on_worker)
		return queue;
	if (port->spare_next < port->spare_end) {
		queue->index = port->spare_next++;
		return queue;
	}
	free(queue);
	return NULL;
}

void
tx_queue_close(struct tx_queue *queue)
{
	if (queue && queue->socket >= 0)
		close(queue->socket);
	free(queue);
}

/* The bytes of a run's payloads. */
static uint32_t
run_len(const struct datagram_out *run, uint32_t count)
{
	return (count - 1) * datagram_out_len(run) + datagram_out_len(&run[count - 1]);
}

/* Writes the headers of a run. If it has several datagrams, the kernel adds each payload to the checksum. */
static void
write_headers(struct tx_queue *queue, struct headers *headers, const struct datagram_out *run, uint32_t count)
{
	uint16_t len = (uint16_t)(UDP_HEADER_LEN + run_len(run, count));
	struct wire_udp udp = { .source_port = be16(run->peer->local_port), .destination_port = be16(run->peer->port),
		.len = be16(len) };
	uint64_t sum;
	uint8_t *at;

	memcpy(queue->l3.destination_mac, run->peer->mac, sizeof run->peer->mac);
	memcpy(queue->l3.destination, run->peer->ip, sizeof run->peer->ip);
	at = l3_write(headers->bytes, &queue->l3, WIRE_PROTOCOL_UDP, len, queue->next_id, true);
	queue->next_id = (uint16_t)(queue->next_id + count);
	sum = l3_pseudo(&queue->l3, WIRE_PROTOCOL_UDP, len);
	if (count > 1) {
		udp.checksum = (uint16_t)~checksum_finish(sum);
	} else {
		sum += (uint64_t)udp.source_port + udp.destination_port + udp.len;
		sum = checksum_add(sum, run->payload.data, run->payload.len);
		udp.checksum = checksum_finish(checksum_add_at(sum, run->payload.len, run->tail.data, run->tail.len));
		if (udp.checksum == 0) /* RFC 768: zero is sent as all ones */
			udp.checksum = UINT16_MAX;
	}
	memcpy(at, &udp, sizeof udp);
	headers->len = (uint16_t)(at + sizeof udp - headers->bytes);
}

/* --- through the kernel -------------------------------------------------------------------------- */

/* Fills message i of the batch with a run, and returns the first unused one of `parts`. */
static struct iovec *
fill_message(struct tx_queue *queue, uint32_t i, struct iovec *parts, const struct datagram_out *run, uint32_t count)
{
	struct virtio_net_hdr *offload = &queue->batch.offloads[i];
	struct headers *headers = &queue->batch.headers[i];
	struct msghdr *message = &queue->batch.messages[i].msg_hdr;

	write_headers(queue, headers, run, count);
	*offload = (struct virtio_net_hdr){ 0 };
	if (count > 1)
		*offload = (struct virtio_net_hdr){ .flags = VIRTIO_NET_HDR_F_NEEDS_CSUM, .gso_type = VIRTIO_GSO_UDP_L4,
			.hdr_len = headers->len, .gso_size = (uint16_t)datagram_out_len(run),
			.csum_start = (uint16_t)(headers->len - UDP_HEADER_LEN),
			.csum_offset = offsetof(struct wire_udp, checksum) };
	*message = (struct msghdr){ .msg_name = &queue->interface, .msg_namelen = sizeof queue->interface,
		.msg_iov = parts };
	*parts++ = (struct iovec){ offload, sizeof *offload };
	*parts++ = (struct iovec){ headers->bytes, headers->len };
	for (uint32_t k = 0; k < count; k++) {
		*parts++ = (struct iovec){ (void *)run[k].payload.data, run[k].payload.len };
		if (run[k].tail.len != 0)
			*parts++ = (struct iovec){ (void *)run[k].tail.data, run[k].tail.len };
	}
	message->msg_iovlen = (size_t)(parts - message->msg_iov);
	return parts;
}

static void
count_run(struct tx_queue *queue, const struct datagram_out *run, uint32_t count)
{
	const uint64_t bytes = (uint64_t)count * (l3_len(false, queue->l3.vlan) + UDP_HEADER_LEN) + run_len(run, count);

	counter_add(queue->counters, COUNTER_TX_FRAMES, count);
	counter_add(queue->counters, COUNTER_TX_BYTES, bytes);
	counter_add(queue->counters, COUNTER_TX_OFFLOADED, count > 1 ? count : 0);
}

/* Makes one system call, and returns how many of the datagrams have been sent or dropped. */
static uint32_t
send_to_kernel(struct tx_queue *queue, const struct datagram_out *datagrams, uint32_t count)
{
	struct iovec *parts = queue->batch.parts;
	uint32_t runs[DATAGRAM_OUT_MAX] = { 0 }, messages = 0, done = 0;
	int sent;

	for (uint32_t at = 0; at < count; at += runs[messages++]) {
		runs[messages] = queue->no_runs || !datagrams[at].peer_accepts_runs ? 1 :
		    datagram_out_run(datagrams + at, count - at);
		parts = fill_message(queue, messages, parts, datagrams + at, runs[messages]);
	}
	queue->interface.sll_protocol = be16(WIRE_ETHERTYPE_IPV4);
	sent = sendmmsg(queue->socket, queue->batch.messages, messages, 0);
	if (sent <= 0 && runs[0] > 1 && errno == EINVAL) {
		queue->no_runs = true;
		return 0;
	}
	if (sent <= 0) {
		counters_bump(&queue->counters->drops[DROP_TX_FULL], runs[0]);
		return runs[0];
	}
	for (int i = 0; i < sent; done += runs[i++])
		count_run(queue, datagrams + done, runs[i]);
	return done;
}

static void
send_frame_to_kernel(struct tx_queue *queue, struct view frame)
{
	struct virtio_net_hdr offload = { 0 };
	struct iovec parts[] = { { &offload, sizeof offload }, { (void *)frame.data, frame.len } };
	const struct msghdr message = { .msg_name = &queue->interface, .msg_namelen = sizeof queue->interface,
		.msg_iov = parts, .msg_iovlen = 2 };

	queue->interface.sll_protocol = ((const struct wire_ethernet *)frame.data)->type;
	if (sendmsg(queue->socket, &message, 0) < 0) {
		counters_bump(&queue->counters->drops[DROP_TX_FULL], 1);
		return;
	}
	counter_add(queue->counters, COUNTER_TX_FRAMES, 1);
	counter_add(queue->counters, COUNTER_TX_BYTES, frame.len);
}

/* --- through DPDK's driver ----------------------------------------------------------------------- */

/* Copies bytes to the end of a frame, which grows by more buffers if necessary. False: there are none. */
static bool
append(struct rte_mbuf *head, struct view bytes)
{
	while (bytes.len > 0) {
		uint16_t room = rte_pktmbuf_tailroom(rte_pktmbuf_lastseg(head));
		uint16_t len = bytes.len < room ? (uint16_t)bytes.len : room;

		if (room == 0) {
			struct rte_mbuf *more = rte_pktmbuf_alloc(head->pool);

			if (!more)
				return false;
			CHECK(rte_pktmbuf_chain(head, more) == 0);
			continue;
		}
		memcpy(rte_pktmbuf_append(head, len), bytes.data, len);
		bytes = view_of(bytes.data + len, bytes.len - len);
	}
	return true;
}

/* Returns NULL, and counts a drop, if there are no packet buffers. */
static struct rte_mbuf *
copy_frame(struct tx_queue *queue, struct view headers, const struct datagram_out *datagram)
{
	struct rte_mbuf *head = rte_pktmbuf_alloc(queue->port->pool);

	if (head && append(head, headers) && append(head, datagram->payload) && append(head, datagram->tail)) {
		counter_add(queue->counters, COUNTER_TX_BYTES, head->pkt_len);
		return head;
	}
	rte_pktmbuf_free(head);
	counters_bump(&queue->counters->drops[DROP_NO_SPARE], 1);
	return NULL;
}

static void
send_to_driver(struct tx_queue *queue, const struct datagram_out *datagrams, uint32_t count)
{
	struct rte_mbuf *frames[DATAGRAM_OUT_MAX];
	struct headers headers;
	uint32_t ready = 0;

	for (uint32_t i = 0; i < count; i++) {
		write_headers(queue, &headers, &datagrams[i], 1);
		frames[ready] = copy_frame(queue, view_of(headers.bytes, headers.len), &datagrams[i]);
		ready += frames[ready] != NULL;
	}
	port_transmit(queue->port, queue->index, frames, ready, queue->counters);
}

/* --- either -------------------------------------------------------------------------------------- */

void
tx_queue_send(struct tx_queue *queue, const struct datagram_out *datagrams, uint32_t count)
{
	CHECK(count <= DATAGRAM_OUT_MAX);
	if (queue->socket < 0) {
		send_to_driver(queue, datagrams, count);
		return;
	}
	for (uint32_t done = 0; done < count;)
		done += send_to_kernel(queue, datagrams + done, count - done);
}

void
tx_queue_send_frame(struct tx_queue *queue, struct view frame)
{
	struct rte_mbuf *mbuf;

	if (queue->socket >= 0) {
		send_frame_to_kernel(queue, frame);
		return;
	}
	mbuf = copy_frame(queue, frame, &(struct datagram_out){ 0 });
	if (mbuf)
		port_transmit(queue->port, queue->index, &mbuf, 1, queue->counters);
}
