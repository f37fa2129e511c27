/*
 * How all connections of a worker end when its node stops: tcp_stop() in tcp.h says what the caller sees.
 *
 * To the application it looks as if every client had sent its FIN. The application answers the requests that it has, and closes. So the last answers and
 * our FIN go the way that they always go, and nothing here knows what a request is. A client in the middle of a request may complete it.
 * Rejected: a FIN behind what is queued. Requests that wait for another worker or node would lose their answers.
 */
#include "tcp/state.h"

enum {
	STEP_MS = 2, /* between two looks at all connections */
	LOOSE_SPARE = TCP_LOOSE_MAX / 2, /* of the queue for RSTs, what others keep */
};

/* Whether the peer may still want something: it has not acknowledged our FIN, and so perhaps not the last answer. */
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

/* A peer whose window is closed believes only a RST with the very number that it expects next; one that has got more expects snd_nxt. */
static void
reset(struct tcp *tcp, struct tcp_conn *conn)
{
	if (conn->snd_una != conn->snd_nxt)
		tcp_loose(tcp, &(struct tcp_loose){ .peer = conn->peer, .seq = conn->snd_una, .ack = conn->rcv_nxt, .flags = TCP_RST | TCP_ACK,
			.scale = 0xff });
	tcp_close_reset(tcp, conn, TCP_ABORTED);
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
			reset(tcp, conn);
		else if (how == TCP_ENDING && !conn_is(conn, CONN_CLOSE))
			tcp_news(tcp, conn);
	}
	return tcp->stop_left;
}
