#include "slipringd/witness/socket.h"

#include <errno.h>
#include <string.h>

#include "slipringd/config/compose_sockets.h"
#include "slipringd/core/event_log.h"
#include "slipringd/core/resolver.h"
#include "slipringd/log.h"

enum status
witness_open(struct witness_socket *s, const struct config *config, struct error *error)
{
	compose_sockets(config, &s->listeners);
	if (sock_listeners_open(&s->listeners, error) != STATUS_OK)
		return error->status;
	s->udp = sock_udp_create(&s->listeners, &s->counters);
	return s->udp ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "no memory for the witness' packets");
}

void
witness_send(struct witness_socket *s, const struct cluster_action *action)
{
	static struct log_limit limit = LOG_LIMIT(30000);
	struct endpoint to = { .port = action->to.port, .local_port = s->listeners.list[0].port,
		.socket = ENDPOINT_ANY_SOCKET };
	const struct datagram_out datagram = { .payload = view_of(action->packet, action->len), .peer = &to };
	char address[PEER_TEXT_SIZE];
	int failure;

	if (resolver_is_nowhere(&action->to))
		return; /* a seed whose name has no address yet */
	memcpy(to.ip, action->to.ip, sizeof to.ip);
	sock_udp_send_datagrams(s->udp, &datagram, 1);
	failure = sock_udp_failure(s->udp);
	if (failure == 0)
		return;
	peer_text_print(&action->to, address);
	log_limited(&limit, failure == EHOSTUNREACH || failure == EAGAIN ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN,
	    "cluster: cannot send to %s: %s", address, strerror(failure));
}

bool
witness_receive(struct witness_socket *s, uint32_t index, struct cluster_event *event)
{
	struct spares spares = { .pkts = &(struct pkt){ .data = s->received }, .size = 1 };
	struct datagram datagram;

	if (sock_udp_receive(s->udp, index, &spares, &datagram, 0, 1) == 0)
		return false;
	*event = (struct cluster_event){ .kind = CLUSTER_PACKET, .data = datagram.payload, .len = datagram.payload_len,
		.from.port = datagram.peer.port };
	memcpy(event->from.ip, datagram.peer.ip, sizeof event->from.ip);
	return true;
}
