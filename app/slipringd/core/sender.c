#include "slipringd/core/sender.h"

#include <stdlib.h>

#include "link/parts.h"
#include "sock/udp.h"

/* All that sending counts. */
static const enum counter sent_counters[] = { COUNTER_PEER_FRAMES_OUT, COUNTER_TX_FRAMES, COUNTER_TX_BYTES,
	COUNTER_TX_OFFLOADED, COUNTER_SOCKET_WRITES };
static const enum drop sent_drops[] = { DROP_TX_FULL, DROP_TX_REFUSED, DROP_NO_SPARE, DROP_SOCKET_SEND };

enum {
	SENT_COUNTERS = sizeof sent_counters / sizeof *sent_counters,
	SENT_DROPS = sizeof sent_drops / sizeof *sent_drops,
};

struct sender {
	struct counters own;       /* unused by worker 0's sender */
	struct counters *counters;
	struct tx_queue *queues[IO_SIDES];
	const _Atomic uint32_t *side; /* NULL: there is no spare */
	struct sock_udp *udp;      /* NULL with a card */
	uint32_t count;            /* of datagrams that wait for the next flush */
	struct datagram_out datagrams[DATAGRAM_OUT_MAX];
	uint8_t heads[DATAGRAM_OUT_MAX][PART_HEAD_LEN]; /* of those that are parts */
};

/* The part of a sender's counts that worker 0 has taken over. */
struct collected {
	uint64_t counters[SENT_COUNTERS], drops[SENT_DROPS];
};

struct senders {
	struct sender *list[SENDERS_MAX]; /* NULL: that thread has none of its own */
	struct collected collected[SENDERS_MAX];
	uint64_t frames; /* at the last senders_collect() */
	bool core_on_worker;
};

static ON_MAIN void
close_sender(struct sender *sender)
{
	for (uint32_t side = 0; side < IO_SIDES; side++)
		tx_queue_close(sender->queues[side]);
	sock_udp_destroy(sender->udp);
	free(sender);
}

/* A thread needs a queue on each side. */
static ON_MAIN bool
open_queues(struct sender *sender, const struct senders_config *config, bool on_worker)
{
	struct tx_queue_config spare = config->card;

	sender->queues[0] = tx_queue_open(&config->card, on_worker, sender->counters);
	if (!sender->queues[0] || !config->spare)
		return sender->queues[0] != NULL;
	spare.port = config->spare;
	sender->side = config->side;
	sender->queues[1] = tx_queue_open(&spare, on_worker, sender->counters);
	return sender->queues[1] != NULL;
}

static struct tx_queue *
queue_in_use(const struct sender *sender)
{
	return sender->queues[sender->side ? atomic_load_explicit(sender->side, memory_order_relaxed) : 0];
}

static ON_MAIN struct sender *
open_sender(const struct senders_config *config, bool on_worker)
{
	struct sender *sender = aligned_alloc(_Alignof(struct sender), sizeof *sender);

	if (!sender)
		return NULL;
	memset(sender, 0, sizeof *sender);
	sender->counters = on_worker ? config->counters : &sender->own;
	if (!config->card.port)
		sender->udp = sock_udp_create(config->listeners, sender->counters);
	if (config->card.port ? open_queues(sender, config, on_worker) : sender->udp != NULL)
		return sender;
	close_sender(sender);
	return NULL;
}

struct senders *
senders_create(const struct senders_config *config, struct error *error)
{
	struct senders *senders = calloc(1, sizeof *senders);

	if (senders)
		senders->list[SENDER_WORKER] = open_sender(config, true);
	if (!senders || !senders->list[SENDER_WORKER]) {
		error_set(error, STATUS_NO_MEMORY, "no memory for sending to other nodes");
		free(senders);
		return NULL;
	}
	senders->core_on_worker = config->core_on_worker;
	for (uint32_t i = SENDER_CORE + config->core_on_worker; i < SENDER_THREADS + config->thread_count; i++)
		senders->list[i] = open_sender(config, false);
	return senders;
}

void
senders_destroy(struct senders *senders)
{
	for (uint32_t i = 0; senders && i < SENDERS_MAX; i++)
		if (senders->list[i])
			close_sender(senders->list[i]);
	free(senders);
}

struct sender *
senders_at(const struct senders *senders, uint32_t index)
{
	return senders->list[index == SENDER_CORE && senders->core_on_worker ? SENDER_WORKER : index];
}

static void
carry_over(uint64_t *total, uint64_t *collected, uint64_t now)
{
	counters_bump(total, now - *collected);
	*collected = now;
}

uint32_t
senders_collect(struct senders *senders)
{
	struct counters *total = senders->list[SENDER_WORKER]->counters;
	uint64_t before = senders->frames;

	for (uint32_t i = SENDER_CORE; i < SENDERS_MAX; i++) {
		const struct sender *sender = senders->list[i];
		struct collected *collected = &senders->collected[i];

		if (!sender || counter_read(&sender->own, sent_counters[0]) == collected->counters[0])
			continue;
		for (uint32_t k = 0; k < SENT_COUNTERS; k++)
			carry_over(&total->values[sent_counters[k]], &collected->counters[k],
			    counter_read(&sender->own, sent_counters[k]));
		for (uint32_t k = 0; k < SENT_DROPS; k++)
			carry_over(&total->drops[sent_drops[k]], &collected->drops[k],
			    drop_read(&sender->own, sent_drops[k]));
	}
	senders->frames = counter_read(total, COUNTER_PEER_FRAMES_OUT);
	return (uint32_t)(senders->frames - before);
}

void
sender_flush(struct sender *sender)
{
	if (sender->count == 0)
		return;
	if (!sender->udp)
		tx_queue_send(queue_in_use(sender), sender->datagrams, sender->count);
	else
		sock_udp_send_datagrams(sender->udp, sender->datagrams, sender->count);
	counter_add(sender->counters, COUNTER_PEER_FRAMES_OUT, sender->count);
	sender->count = 0;
}

void
sender_add(struct sender *sender, const struct datagram_out *packet, uint16_t part_len)
{
	const uint32_t count = part_len > 0 ? parts_count(packet->payload.len, part_len) : 1;

	if (sender->count + count > DATAGRAM_OUT_MAX) /* the parts stay together, so that they form one run */
		sender_flush(sender);
	for (uint32_t i = 0; i < count; i++) {
		uint8_t *head = sender->heads[sender->count];
		struct datagram_out *datagram = &sender->datagrams[sender->count++];

		*datagram = *packet;
		if (part_len == 0)
			continue;
		datagram->payload = view_of(head, PART_HEAD_LEN);
		datagram->tail = part_compose(head, packet->payload, part_len, i);
	}
}

void
sender_send_frames(struct sender *sender, struct peer_frame *const *frames, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct view bytes = view_of(frames[i]->bytes, frames[i]->len);

		if (frames[i]->kind != PEER_KIND_RAW) {
			sender_add(sender, &(struct datagram_out){ .payload = bytes, .peer = &frames[i]->peer,
			    .peer_accepts_runs = frames[i]->peer_accepts_runs }, frames[i]->part_len);
			continue;
		}
		tx_queue_send_frame(queue_in_use(sender), bytes);
		counter_add(sender->counters, COUNTER_PEER_FRAMES_OUT, 1);
	}
	sender_flush(sender);
}
