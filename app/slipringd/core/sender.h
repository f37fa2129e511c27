/*
 * sender.h - how a thread sends packets to other nodes.
 *
 * Purpose: gives worker 0, the control core and each replication thread a way out that it shares with no other thread:
 *   the kernel's UDP socket, or a transmit queue of the card (io/tx_queue.h). A thread for which the card has no queue
 *   gets no sender, and mails its packets to worker 0 (peer_io.h). A core that runs on worker 0 uses that one's sender.
 * Counters: the frames, bytes and drops of all senders appear in worker 0's counters.
 * Threads: created and destroyed on the main thread. Each sender is used by its own thread.
 * Memory: all taken at creation.
 */
#ifndef SLIPRINGD_CORE_SENDER_H
#define SLIPRINGD_CORE_SENDER_H

#include "io/tx_queue.h"
#include "slipringd/core/peer_io.h"
#include "sock/listeners.h"

/* The senders of a node, by thread. */
enum { SENDER_WORKER, SENDER_CORE, SENDER_THREADS, SENDERS_MAX = SENDER_THREADS + REPLICATION_THREADS_MAX };

struct senders_config {
	struct tx_queue_config card;      /* worker 0's port; NULL if the node has none */
	struct port *spare;               /* its spare; NULL: none */
	const _Atomic uint32_t *side;     /* links.side; needed only with a spare */
	struct sock_listeners *listeners; /* without a card */
	struct counters *counters;        /* worker 0's */
	uint32_t thread_count;            /* replication threads */
	bool core_on_worker;
};

struct senders;
struct sender;

struct senders *senders_create(const struct senders_config *config, struct error *error) MUST_USE ON_MAIN;
/* Does nothing for NULL. */
void senders_destroy(struct senders *senders) ON_MAIN;
/* Returns NULL if that thread must send through worker 0. */
struct sender *senders_at(const struct senders *senders, uint32_t index);
/* Worker 0 adds what other threads have sent to its counters. Returns the frames of all senders since the last call. */
uint32_t senders_collect(struct senders *senders) ON_WORKER;

/*
 * Queues a packet without a tail. With a part_len, it leaves as parts of that length (link/parts.h). Its bytes and its
 * peer must stay until sender_flush().
 */
void sender_add(struct sender *sender, const struct datagram_out *packet, uint16_t part_len);
void sender_flush(struct sender *sender);
/* Sends the frames, and is done with them when it returns. */
void sender_send_frames(struct sender *sender, struct peer_frame *const *frames, uint32_t count);

#endif
