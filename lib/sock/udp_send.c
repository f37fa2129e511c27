/* Sends datagrams with sendmmsg(). Each run (base/datagram_out.h) is one message, which the kernel cuts apart. */
#include "sock/udp_state.h"

#include <errno.h>
#include <netinet/udp.h>

#include "base/check.h"
#include "base/outq.h"

/* A refusal may concern only one route, and may pass. A few attempts in vain cost little. */
enum { SINGLES_AFTER_REFUSAL = 4096 };

int
sock_udp_failure(struct sock_udp *udp)
{
	int failure = udp->failure;

	udp->failure = 0;
	return failure;
}

static void
count_failure(struct sock_udp *udp, int failure, uint32_t datagrams)
{
	udp->failure = failure;
	counters_bump(&udp->counters->drops[DROP_SOCKET_SEND], datagrams);
}

/* A socket bound to loopback reaches no other machine, so it is taken only for a peer on loopback. */
static int
socket_for(const struct sock_listeners *listeners, const struct endpoint *peer)
{
	int found = -1;

	if (peer->socket != ENDPOINT_ANY_SOCKET)
		return listeners->list[peer->socket - 1].fd;
	for (uint32_t i = 0; i < listeners->count; i++) {
		const struct sock_listener *listener = &listeners->list[i];

		if (listener->kind != SOCK_KIND_UDP || listener->port != peer->local_port ||
		    endpoint_is_mapped(listener->ip) != endpoint_is_mapped(peer->ip))
			continue;
		if (sock_ip_is_loopback(listener->ip) == sock_ip_is_loopback(peer->ip))
			return listener->fd;
		found = listener->fd;
	}
	return found;
}

static struct pkt_tail
tail_of(const struct reply *reply)
{
	return pkt_tail_at(reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET + reply->payload_len - reply->tail_len);
}

static void
add_control(struct msghdr *header, int level, int type, const void *data, size_t len)
{
	struct cmsghdr *c = (struct cmsghdr *)(void *)((uint8_t *)header->msg_control + header->msg_controllen);

	memset(c, 0, CMSG_SPACE(len));
	c->cmsg_len = CMSG_LEN(len);
	c->cmsg_level = level;
	c->cmsg_type = type;
	memcpy(CMSG_DATA(c), data, len);
	header->msg_controllen += CMSG_SPACE(len);
}

static void
add_source(struct msghdr *header, const uint8_t ip[16])
{
	union sock_address address;

	sock_address_make(ip, 0, &address);
	if (address.any.sa_family == AF_INET)
		add_control(header, IPPROTO_IP, IP_PKTINFO, &(struct in_pktinfo){ .ipi_spec_dst = address.v4.sin_addr },
		    sizeof(struct in_pktinfo));
	else
		add_control(header, IPPROTO_IPV6, IPV6_PKTINFO,
		    &(struct in6_pktinfo){ .ipi6_addr = address.v6.sin6_addr }, sizeof(struct in6_pktinfo));
}

/* Fills message i of the batch with `count` datagrams, and returns the first unused one of `parts`. */
static struct iovec *
fill_message(struct sock_udp *udp, uint32_t i, struct iovec *parts, const struct datagram_out *run, uint32_t count)
{
	struct msghdr *header = &udp->batch.messages[i].msg_hdr;
	const struct endpoint *peer = run->peer;
	const uint16_t size = (uint16_t)datagram_out_len(run);

	*header = (struct msghdr){ .msg_name = &udp->batch.addresses[i], .msg_iov = parts,
		.msg_control = udp->batch.controls[i].bytes };
	header->msg_namelen = sock_address_make(peer->ip, peer->port, &udp->batch.addresses[i]);
	for (const struct datagram_out *datagram = run; datagram < run + count; datagram++) {
		*parts++ = (struct iovec){ (void *)datagram->payload.data, datagram->payload.len };
		if (datagram->tail.len != 0)
			*parts++ = (struct iovec){ (void *)datagram->tail.data, datagram->tail.len };
	}
	header->msg_iovlen = (size_t)(parts - header->msg_iov);
	if (peer->local != 0)
		add_source(header, udp->listeners->locals[peer->local - 1]);
	if (count > 1)
		add_control(header, SOL_UDP, UDP_SEGMENT, &size, sizeof size);
	return parts;
}

/* The kernel is too old, the route's MTU is too small, or its device does not compute checksums. */
static bool
refuses_gso(int failure)
{
	return failure == EINVAL || failure == EMSGSIZE || failure == EIO || failure == ENOPROTOOPT;
}

/* Makes one system call, and returns how many of the datagrams have been sent or dropped. */
static uint32_t
send_some(struct sock_udp *udp, int fd, const struct datagram_out *datagrams, uint32_t count)
{
	struct iovec *parts = udp->batch.parts;
	uint32_t ends[DATAGRAM_OUT_MAX] = { 0 }, messages = 0;
	uint64_t bytes = 0;
	int sent;

	for (uint32_t at = 0; at < count; at = ends[messages++]) {
		ends[messages] = at + (udp->singles > 0 ? 1 : datagram_out_run(datagrams + at, count - at));
		parts = fill_message(udp, messages, parts, datagrams + at, ends[messages] - at);
	}
	sent = sendmmsg(fd, udp->batch.messages, messages, MSG_DONTWAIT);
	if (sent <= 0 && ends[0] > 1 && refuses_gso(errno)) {
		udp->singles = SINGLES_AFTER_REFUSAL;
		return 0;
	}
	udp->singles -= udp->singles < count ? udp->singles : count;
	if (sent <= 0) {
		count_failure(udp, errno, ends[0]);
		return ends[0];
	}
	for (int i = 0; i < sent; i++)
		bytes += udp->batch.messages[i].msg_len;
	counter_add(udp->counters, COUNTER_SOCKET_WRITES, ends[sent - 1]);
	counter_add(udp->counters, COUNTER_TX_BYTES, bytes);
	return ends[sent - 1];
}

void
sock_udp_send_datagrams(struct sock_udp *udp, const struct datagram_out *datagrams, uint32_t count)
{
	for (uint32_t at = 0, end; at < count; at = end) {
		int fd = socket_for(udp->listeners, datagrams[at].peer);

		end = at + 1;
		while (end < count && socket_for(udp->listeners, datagrams[end].peer) == fd)
			end++;
		if (fd < 0)
			count_failure(udp, EAFNOSUPPORT, end - at);
		while (fd >= 0 && at < end)
			at += send_some(udp, fd, datagrams + at, end - at);
	}
}

/* Sends at most DATAGRAM_OUT_MAX replies. */
static void
send_replies(struct sock_udp *udp, const struct reply *replies, uint32_t count)
{
	struct datagram_out datagrams[DATAGRAM_OUT_MAX];

	CHECK(count > 0);
	for (uint32_t i = 0; i < count; i++) {
		const struct reply *reply = &replies[i];
		const uint8_t *payload = reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET;

		datagrams[i] = (struct datagram_out){ .payload = view_of(payload, reply->payload_len - reply->tail_len),
			.tail = view_of(reply->tail_len ? tail_of(reply).data : NULL, reply->tail_len),
			.peer = reply->peer };
	}
	sock_udp_send_datagrams(udp, datagrams, count);
	for (const struct reply *reply = replies; reply < replies + count; reply++) {
		if (reply->tail_len != 0)
			outq_unpin(tail_of(reply).pins);
		reply->pkt->disposition = PKT_DONE;
	}
}

uint32_t
sock_udp_send(struct sock_udp *udp, struct reply *replies, uint32_t count)
{
	uint32_t left = 0;

	for (uint32_t at = 0, end; at < count; at = end) {
		end = at + 1;
		if (replies[at].peer->socket == ENDPOINT_CARD) {
			replies[left++] = replies[at];
			continue;
		}
		while (end < count && end - at < DATAGRAM_OUT_MAX && replies[end].peer->socket != ENDPOINT_CARD)
			end++;
		send_replies(udp, replies + at, end - at);
	}
	return left;
}
