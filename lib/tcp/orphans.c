/* Records of open connections, and probes to those of a former process. orphans.h explains the method. */
#include "tcp/state.h"

enum {
	STEP_MS = 20,
	STEP_PROBES_MAX = 48, /* the answers come in one burst, and may have to be passed from worker to worker */
	FIRST_PAUSE_MS = 1000,
};

void
tcp_orphans_note_open(struct tcp *tcp, const struct tcp_conn *conn)
{
	if (tcp->config.peers)
		tcp->config.peers[conn_index(tcp, conn)] = (struct tcp_peer){
			.endpoint = conn->peer, .seq = conn->snd_una - 1, .ack = conn->rcv_nxt, .open = 1,
		};
}

void
tcp_orphans_note_end(struct tcp *tcp, const struct tcp_conn *conn)
{
	if (tcp->config.peers)
		tcp->config.peers[conn_index(tcp, conn)].open = 0;
}

void
tcp_orphans_on_reset(struct tcp *tcp, const struct endpoint *peer)
{
	const struct tcp_peer wanted = { .endpoint = *peer };
	struct tcp_peer *orphans = tcp->config.orphans;
	uint32_t low = 0, high = tcp->config.orphan_count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (tcp_peer_compare(&orphans[middle], &wanted) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	for (; low < tcp->config.orphan_count && tcp_peer_compare(&orphans[low], &wanted) == 0; low++)
		if (orphans[low].endpoint.local == peer->local)
			orphans[low].open = 0;
}

/*
 * After nearly 4 GiB of replies the first sequence number is inside of the client's window again, and the client may
 * not answer. So the third and the sixth round use the opposite number.
 */
static void
send_probe(struct tcp *tcp, const struct tcp_peer *orphan)
{
	uint32_t seq = orphan->seq + (tcp->probing.round % 3 == 2 ? 1u << 31 : 0);

	tcp_loose(tcp, &(struct tcp_loose){ .peer = orphan->endpoint, .seq = seq, .ack = orphan->ack, .flags = TCP_ACK,
		.scale = 0xff });
	counter_add(tcp->counters, COUNTER_TCP_ORPHAN_PROBES, 1);
}

static void
end_round(struct tcp *tcp)
{
	struct tcp_probing *probing = &tcp->probing;

	probing->due_ms = tcp->now_ms + (FIRST_PAUSE_MS << probing->round);
	probing->next = 0;
	if (++probing->round < ORPHAN_ROUNDS)
		return;
	for (uint32_t i = 0; i < tcp->config.orphan_count; i++)
		tcp->config.orphans[i].open = 0;
	tcp->config.orphan_count = 0;
}

void
tcp_orphans_probe(struct tcp *tcp)
{
	struct tcp_probing *probing = &tcp->probing;
	uint32_t per_s = most(1, tcp->config.resets_per_s / 4 * 3);
	uint32_t budget = least(STEP_PROBES_MAX, most(1, per_s / (uint32_t)(MS_PER_SEC / STEP_MS)));

	if (seq_lt(tcp->now_ms, probing->due_ms))
		return;
	probing->due_ms = tcp->now_ms + most(1, budget * (uint32_t)MS_PER_SEC / per_s);
	for (; budget > 0 && probing->next < tcp->config.orphan_count; probing->next++) {
		const struct tcp_peer *orphan = &tcp->config.orphans[probing->next];

		if (orphan->open) {
			send_probe(tcp, orphan);
			budget--;
		}
	}
	if (probing->next == tcp->config.orphan_count)
		end_round(tcp);
}
