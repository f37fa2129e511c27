/* Chooses which TCP-lite connections to close when memory runs short (base/relief.h). */
#include "base/relief.h"
#include "tcp/state.h"

/* Returns the bytes of memory that the connection holds while it waits for its peer. */
static uint64_t
held(const struct tcp_conn *conn)
{
	uint64_t bytes = conn->out.held;

	if (conn->in)
		bytes += conn->in->size + (conn->in->rest ? conn->in->rest->held : 0) +
			 (conn_is(conn, CONN_ROOM) ? conn->in->room_len : 0);
	return bytes + (conn->ooo ? conn->ooo->bytes : 0);
}

static struct relief_cost
cost_of(const struct tcp *tcp, const struct tcp_conn *conn)
{
	uint32_t since = tcp->now_ms;

	if (conn->state == TCP_FREE || conn->state == TCP_GONE || (!conn->out.held && !conn->in && !conn->ooo))
		return (struct relief_cost){ 0 };
	if (conn->out.len)
		since = conn->queued_ms;
	if (conn_is(conn, CONN_PARTIAL) && seq_lt(conn->state_ms, since))
		since = conn->state_ms;
	if (conn->ooo && seq_lt(conn_last_data_ms(conn), since))
		since = conn_last_data_ms(conn);
	return (struct relief_cost){ held(conn) + turn_store_held(tcp->config.stores, conn_index(tcp, conn)),
		tcp->now_ms - since };
}

bool
tcp_is_backlogged(const struct tcp *tcp, const struct tcp_conn *conn)
{
	return conn->out.len > tcp->config.output_max || !relief_allows_output(&tcp->blocks, conn->out.held);
}

bool
tcp_may_keep(const struct tcp *tcp, const struct tcp_conn *conn)
{
	return relief_allows_input(&tcp->blocks, conn_in(conn) && conn->in->rest ? conn->in->rest->held : 0);
}

void
tcp_relieve(struct tcp *tcp)
{
	struct relief relief;

	if (!relief_is_due(&tcp->blocks, tcp->now_ms - tcp->relief_ms))
		return;
	relief_begin(&relief, &tcp->blocks);
	for (uint32_t i = 0; i < tcp->conn_next; i++)
		relief_count(&relief, cost_of(tcp, &tcp->conns[i]));
	relief_choose(&relief);
	for (uint32_t i = 0; i < tcp->conn_next && relief.wanted > 0; i++)
		if (relief_takes(&relief, cost_of(tcp, &tcp->conns[i])))
			tcp_close_reset(tcp, &tcp->conns[i], TCP_NO_MEMORY);
	if (relief.wanted > 0)
		tcp->relief_ms = tcp->now_ms;
}
