/* Converts the messages from recvmmsg() into datagrams. */
#include "sock/udp_state.h"

#include <netinet/udp.h>
#include <stdlib.h>

struct sock_udp *
sock_udp_create(struct sock_listeners *listeners, struct counters *counters)
{
	struct sock_udp *udp = calloc(1, sizeof *udp);

	if (udp) {
		udp->listeners = listeners;
		udp->counters = counters;
	}
	return udp;
}

void
sock_udp_destroy(struct sock_udp *udp)
{
	if (udp)
		free(udp->gro);
	free(udp);
}

bool
sock_udp_enable_gro(struct sock_udp *udp, uint32_t index, uint16_t payload_max)
{
	udp->peer_payload_max = payload_max > UDP_PAYLOAD_MAX ? payload_max : UDP_PAYLOAD_MAX;
	if (!udp->gro)
		udp->gro = calloc(1, sizeof *udp->gro);
	if (udp->gro) /* before Linux 5.0 this fails, and each message has one datagram */
		(void)setsockopt(udp->listeners->list[index].fd, SOL_UDP, UDP_GRO, &(int){ 1 }, sizeof(int));
	return udp->gro != NULL;
}

bool
sock_udp_has_more(const struct sock_udp *udp, uint32_t *index)
{
	if (!udp->gro || udp->gro->next == udp->gro->count)
		return false;
	*index = udp->gro->index;
	return true;
}

static uint8_t
find_local(const struct sock_listeners *listeners, const uint8_t ip[16])
{
	uint32_t count = atomic_load_explicit(&listeners->local_count, memory_order_acquire);

	for (uint32_t i = 0; i < count; i++)
		if (memcmp(listeners->locals[i], ip, 16) == 0)
			return (uint8_t)(i + 1);
	return 0;
}

/*
 * Returns the number of a local address, which it gets when it is first seen. With 0 the kernel chooses the reply's
 * source: the table is full, or another worker is appending to it and is not waited for.
 */
static uint8_t
number_local(struct sock_listeners *listeners, const uint8_t ip[16])
{
	uint8_t number = find_local(listeners, ip);
	uint32_t count;

	if (number != 0 || atomic_flag_test_and_set_explicit(&listeners->appending, memory_order_acquire))
		return number;
	count = atomic_load_explicit(&listeners->local_count, memory_order_relaxed);
	if (count < SOCK_LOCALS_MAX) {
		memcpy(listeners->locals[count], ip, 16);
		number = (uint8_t)(count + 1);
		atomic_store_explicit(&listeners->local_count, number, memory_order_release);
	}
	atomic_flag_clear_explicit(&listeners->appending, memory_order_release);
	return number;
}

/* Counts overflows, and notes segment size and local address. False: that was a broadcast or multicast address. */
static bool
read_control(struct sock_udp *udp, uint32_t index, struct msghdr *header, struct endpoint *peer)
{
	for (struct cmsghdr *c = CMSG_FIRSTHDR(header); c; c = CMSG_NXTHDR(header, c)) {
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SO_RXQ_OVFL) {
			uint32_t total;

			memcpy(&total, CMSG_DATA(c), sizeof total);
			counters_bump(&udp->counters->drops[DROP_SOCKET_OVERFLOW], total - udp->overflows[index]);
			udp->overflows[index] = total;
		} else if (c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO) {
			memcpy(&udp->gro->segment_len, CMSG_DATA(c), sizeof udp->gro->segment_len);
		} else if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO) {
			struct in_pktinfo info;
			uint8_t ip[16];

			memcpy(&info, CMSG_DATA(c), sizeof info);
			if (info.ipi_addr.s_addr != info.ipi_spec_dst.s_addr)
				return false;
			endpoint_map_ipv4(ip, &info.ipi_addr);
			peer->local = number_local(udp->listeners, ip);
		} else if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO) {
			struct in6_pktinfo info;

			memcpy(&info, CMSG_DATA(c), sizeof info);
			if (IN6_IS_ADDR_MULTICAST(&info.ipi6_addr))
				return false;
			peer->local = number_local(udp->listeners, info.ipi6_addr.s6_addr);
		}
	}
	return true;
}

/* Two services that answer every datagram would answer each other for ever. */
static bool
would_loop(const struct sock_listeners *listeners, const struct datagram *datagram)
{
	if (!service_answers_all(datagram->service))
		return false;
	for (uint32_t i = 0; i < listeners->count; i++)
		if (listeners->list[i].port == datagram->peer.port && service_answers_all(listeners->list[i].service))
			return true;
	return false;
}

static enum drop
fill_datagram(struct sock_udp *udp, uint32_t index, struct mmsghdr *message, struct datagram *datagram)
{
	const struct sock_listener *listener = &udp->listeners->list[index];
	struct msghdr *header = &message->msg_hdr;

	datagram->payload = header->msg_iov->iov_base;
	datagram->payload_len = (uint16_t)message->msg_len;
	datagram->service = listener->service;
	datagram->mail = NULL;
	datagram->peer = (struct endpoint){ .local_port = listener->port, .socket = (uint8_t)(index + 1) };
	datagram->peer.port = sock_address_read(header->msg_name, datagram->peer.ip);
	if (!read_control(udp, index, header, &datagram->peer))
		return DROP_NOT_FOR_US;
	if (header->msg_flags & MSG_TRUNC)
		return DROP_UDP_LARGE;
	if (datagram->peer.port == 0)
		return DROP_UDP_PORT;
	return would_loop(udp->listeners, datagram) ? DROP_UDP_LOOP : DROP_NONE;
}

static void
prepare_message(struct udp_batch *batch, uint32_t i, struct iovec buffer)
{
	batch->parts[i] = buffer;
	batch->messages[i].msg_hdr = (struct msghdr){ .msg_name = &batch->addresses[i],
		.msg_namelen = sizeof batch->addresses[i], .msg_iov = &batch->parts[i], .msg_iovlen = 1,
		.msg_control = batch->controls[i].bytes, .msg_controllen = sizeof batch->controls[i].bytes };
}

static void
read_gro_messages(struct udp_gro *gro, uint32_t index, int fd)
{
	int received;

	for (uint32_t i = 0; i < BURST_MAX; i++)
		prepare_message(&gro->batch, i, (struct iovec){ gro->bytes[i], sizeof gro->bytes[i] });
	received = recvmmsg(fd, gro->batch.messages, BURST_MAX, MSG_DONTWAIT, NULL);
	gro->index = index;
	gro->count = received > 0 ? (uint32_t)received : 0;
	gro->next = 0;
}

/* Copies the next datagram into the packet, because a later read in the same round overwrites the messages. */
static enum drop
take_segment(struct sock_udp *udp, struct pkt *pkt, struct datagram *datagram)
{
	struct udp_gro *gro = udp->gro;
	struct mmsghdr *message = &gro->batch.messages[gro->next];
	uint32_t len = message->msg_len - gro->offset;
	enum drop why = DROP_NONE;

	if (gro->offset == 0) {
		gro->segment_len = len;
		why = fill_datagram(udp, gro->index, message, &gro->datagram);
	}
	if (why == DROP_NONE && gro->segment_len > udp->peer_payload_max)
		why = DROP_UDP_LARGE;
	if (why == DROP_NONE) {
		len = len < gro->segment_len ? len : gro->segment_len;
		*datagram = gro->datagram;
		datagram->pkt = pkt;
		datagram->payload = pkt->data + PKT_UDP_PAYLOAD_OFFSET;
		memcpy(datagram->payload, gro->bytes[gro->next] + gro->offset, len);
		datagram->payload_len = (uint16_t)len;
	}
	counter_add(udp->counters, COUNTER_SOCKET_READS, 1);
	counter_add(udp->counters, COUNTER_RX_BYTES, len);
	gro->offset += len;
	if (gro->offset == message->msg_len) {
		gro->offset = 0;
		gro->next++;
	}
	return why;
}

/* Datagrams that are left from the last read come first, even if they are from another socket. */
static uint32_t
receive_segments(struct sock_udp *udp, uint32_t index, struct spares *spares, struct datagram *datagrams, uint32_t max)
{
	struct udp_gro *gro = udp->gro;
	uint32_t count = 0;

	if (max > 0 && gro->next == gro->count)
		read_gro_messages(gro, index, udp->listeners->list[index].fd);
	for (uint32_t i = 0; i < max && gro->next < gro->count; i++) {
		struct pkt *pkt = spares_take(spares);
		enum drop why = take_segment(udp, pkt, &datagrams[count]);

		if (why == DROP_NONE)
			count++;
		else
			pkt_drop(pkt, udp->counters, why);
	}
	return count;
}

uint32_t
sock_udp_receive(struct sock_udp *udp, uint32_t index, struct spares *spares, struct datagram *datagrams,
    uint32_t first, uint32_t max)
{
	const struct sock_listener *listener = &udp->listeners->list[index];
	uint32_t count = 0;
	uint64_t bytes = 0;
	int received;

	if (max > spares->size - spares->used)
		max = spares->size - spares->used;
	if (udp->gro && listener->service == SERVICE_PEER)
		return receive_segments(udp, index, spares, datagrams + first, max);
	for (uint32_t i = 0; i < max; i++) {
		struct iovec packet = { spares->pkts[spares->used + i].data + PKT_UDP_PAYLOAD_OFFSET, UDP_PAYLOAD_MAX };
		struct iovec large = { udp->large[first + i], DATAGRAM_LEN_MAX - UDP_HEADER_LEN };

		prepare_message(&udp->batch, i, listener->service == SERVICE_MEMCACHED ? large : packet);
	}
	received = max > 0 ? recvmmsg(listener->fd, udp->batch.messages, max, MSG_DONTWAIT, NULL) : 0;
	for (int i = 0; i < received; i++) {
		struct datagram *datagram = &datagrams[first + count];
		enum drop why = fill_datagram(udp, index, &udp->batch.messages[i], datagram);

		datagram->pkt = spares_take(spares);
		bytes += datagram->payload_len;
		if (why != DROP_NONE) {
			pkt_drop(datagram->pkt, udp->counters, why);
			continue;
		}
		if (datagram->payload != udp->large[first + count] && listener->service == SERVICE_MEMCACHED)
			datagram->payload = memcpy(udp->large[first + count], datagram->payload, datagram->payload_len);
		count++;
	}
	counter_add(udp->counters, COUNTER_SOCKET_READS, received > 0 ? (uint32_t)received : 0);
	counter_add(udp->counters, COUNTER_RX_BYTES, bytes);
	return count;
}
