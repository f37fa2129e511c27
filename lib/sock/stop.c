/* Ends all connections of a worker when its node stops, in the steps that tcp_stop() describes. */
#include "sock/state.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

enum { STEP_MS = 2 }; /* between two passes over all connections */

/* Connections that the kernel has already established are still served. */
static void
close_listeners(struct sock *sock)
{
	struct sock_listeners *listeners = sock->group->listeners;

	for (uint32_t i = 0; i < listeners->count; i++) {
		if (listeners->list[i].kind == SOCK_KIND_UDP)
			continue;
		sock_accept(sock, &listeners->list[i]);
		sock_listener_close(&listeners->list[i]);
	}
}

/* Whether the peer may still lack its last answer. */
static bool
is_unfinished(const struct sock_conn *conn)
{
	int unacknowledged = 0;

	if (conn->state != SOCK_SHUT)
		return conn->state == SOCK_OPEN || conn->state == SOCK_CLOSING;
	return ioctl(conn->fd, SIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 0;
}

uint32_t
sock_stop(struct sock *sock, uint64_t now_ns, enum tcp_stopping how)
{
	sock_now(sock, now_ns);
	if (how == sock->stopping && sock->now_ms - sock->stop_ms < STEP_MS)
		return sock->stop_left;
	if (sock->stopping == TCP_SERVING && sock->worker == 0)
		close_listeners(sock);
	sock->stopping = (uint8_t)how;
	sock->stop_ms = sock->now_ms;
	sock->stop_left = 0;
	for (uint32_t i = 0; i < sock->conn_end; i++) {
		struct sock_conn *conn = &sock->conns[i];

		if (!is_unfinished(conn))
			continue;
		sock->stop_left++;
		if (how == TCP_RESETTING) {
			sock_end(sock, conn, TCP_ABORTED);
		} else if (how == TCP_ENDING && conn->state == SOCK_OPEN) {
			conn->fresh = conn->readable = true;
			sock_settle(sock, conn);
		}
	}
	return sock->stop_left;
}
