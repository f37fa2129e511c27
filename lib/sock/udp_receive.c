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
		free(udp->runs);
	free(udp);
}

bool
sock_udp_enable_gro(struct sock_udp *udp, uint32_t index)
{
	if (!udp->runs)
		udp->runs = malloc(BURST_MAX * sizeof *udp->runs); /* the kernel allocates these pages on first use */
	if (udp->runs) /* before Linux 5.0 this fails, and each message has one datagram */
		(void)setsockopt(udp->listeners->list[index].fd, SOL_UDP, UDP_GRO, &(int){ 1 }, sizeof(int));
	return udp->runs != NULL;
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
read_control(struct sock_udp *udp, uint32_t index, struct msghdr *header, struct datagram *datagram)
{
	struct endpoint *peer = &datagram->peer;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(header); c; c = CMSG_NXTHDR(header, c)) {
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SO_RXQ_OVFL) {
			uint32_t total;

			memcpy(&total, CMSG_DATA(c), sizeof total);
			counters_bump(&udp->counters->drops[DROP_SOCKET_OVERFLOW], total - udp->overflows[index]);
			udp->overflows[index] = total;
		} else if (c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO) {
			int len;

			memcpy(&len, CMSG_DATA(c), sizeof len);
			datagram->segment_len = (uint16_t)len;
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
	datagram->payload_len = datagram->segment_len = (uint16_t)message->msg_len;
	datagram->service = listener->service;
	datagram->mail = NULL;
	datagram->peer = (struct endpoint){ .local_port = listener->port, .socket = (uint8_t)(index + 1) };
	datagram->peer.port = sock_address_read(header->msg_name, datagram->peer.ip);
	if (!read_control(udp, index, header, datagram))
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

/* Where the payload at this position of the burst goes. */
static struct iovec
buffer_for(struct sock_udp *udp, uint8_t service, const struct pkt *spare, uint32_t position)
{
	if (service == SERVICE_MEMCACHED)
		return (struct iovec){ udp->large[position], DATAGRAM_LEN_MAX - UDP_HEADER_LEN };
	if (service == SERVICE_PEER && udp->runs)
		return (struct iovec){ udp->runs[position], UINT16_MAX };
	return (struct iovec){ spare->data + PKT_UDP_PAYLOAD_OFFSET, UDP_PAYLOAD_MAX };
}

uint32_t
sock_udp_receive(struct sock_udp *udp, uint32_t index, struct spares *spares, struct datagram *datagrams,
    uint32_t first, uint32_t max)
{
	const struct sock_listener *listener = &udp->listeners->list[index];
	uint32_t count = 0, reads = 0;
	uint64_t bytes = 0;
	int received;

	if (max > spares->size - spares->used)
		max = spares->size - spares->used;
	for (uint32_t i = 0; i < max; i++)
		prepare_message(&udp->batch, i,
		    buffer_for(udp, listener->service, &spares->pkts[spares->used + i], first + i));
	received = max > 0 ? recvmmsg(listener->fd, udp->batch.messages, max, MSG_DONTWAIT, NULL) : 0;
	for (int i = 0; i < received; i++) {
		struct datagram *datagram = &datagrams[first + count];
		enum drop why = fill_datagram(udp, index, &udp->batch.messages[i], datagram);
		uint8_t *place;

		datagram->pkt = spares_take(spares);
		reads += datagram->segment_len > 0 ? (datagram->payload_len - 1u) / datagram->segment_len + 1 : 1;
		bytes += datagram->payload_len;
		if (why != DROP_NONE) {
			pkt_drop(datagram->pkt, udp->counters, why);
			continue;
		}
		/* After a drop, the next call would overwrite a payload that is not at its own position. */
		place = buffer_for(udp, listener->service, datagram->pkt, first + count).iov_base;
		if (datagram->payload != place)
			datagram->payload = memcpy(place, datagram->payload, datagram->payload_len);
		count++;
	}
	counter_add(udp->counters, COUNTER_SOCKET_READS, reads);
	counter_add(udp->counters, COUNTER_RX_BYTES, bytes);
	return count;
}
