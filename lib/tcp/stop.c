/*
 * Closes all connections of a worker when its node stops. tcp_stop() in tcp.h describes the interface.
 *
 * To the application it looks as if every client had sent its FIN. The application answers the requests that it has,
 * and closes. So the last replies and our FIN take the normal path, and this file need not know what a request is. A
 * client in the middle of a request may complete it.
 * Rejected: queueing a FIN behind the pending output. Requests that wait for another worker or node would lose their
 *   replies.
 */
#include "tcp/state.h"

enum {
	STEP_MS = 2, /* between two scans of all connections */
	LOOSE_SPARE = TCP_LOOSE_MAX / 2, /* the part of the RST queue that is left for other uses */
};

/* Whether the peer has not yet acknowledged our FIN, and so may still lack the last reply. */
static bool
is_unfinished(const struct tcp_conn *conn)
{
	return conn->state != TCP_FREE && conn->state != TCP_GONE && conn->state != TCP_FIN_WAIT_2;
}

bool
tcp_stop_finished(const struct tcp *tcp, const struct tcp_conn *conn)
{
	return tcp->stopping >= TCP_ENDING && !conn_is(conn, CONN_PARTIAL);
}

uint32_t
tcp_stop(struct tcp *tcp, uint64_t now_ns, enum tcp_stopping how)
{
	tcp_now(tcp, now_ns);
	if (how == tcp->stopping && tcp->now_ms - tcp->stop_ms < STEP_MS)
		return tcp->stop_left;
	tcp->stopping = (uint8_t)how;
	tcp->stop_ms = tcp->now_ms;
	tcp->stop_left = 0;
	for (uint32_t i = 0; i < tcp->conn_next; i++) {
		struct tcp_conn *conn = &tcp->conns[i];

		if (!is_unfinished(conn))
			continue;
		tcp->stop_left++;
		if (how == TCP_RESETTING && tcp->loose_count < LOOSE_SPARE)
			tcp_close_reset(tcp, conn, TCP_ABORTED);
		else if (how == TCP_ENDING && !conn_is(conn, CONN_CLOSE))
			tcp_news(tcp, conn);
	}
	return tcp->stop_left;
}
