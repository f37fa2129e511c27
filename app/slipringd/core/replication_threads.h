/*
 * replication_threads.h - threads that encrypt, send and decrypt the link's packets for the control core.
 *
 * Purpose: most of the core's time for a replicated write goes into these three. They need none of the cluster's state,
 *   so a node with spare CPUs (cluster.replication_cpus) does them in parallel. Control packets stay with the core.
 *
 *	core ---numbered plain text---> thread: encrypts ---> its sender, or worker 0
 *	worker ---encrypted packet----> thread: decrypts, refuses replays ---> core
 *
 * How: all packets to one node pass one thread, and so do all from one process (peer_io.h). So they keep their order,
 *   and one replay window sees all of a sender's data. Each thread has an envelope of its own. Only the core's envelope
 *   numbers packets, so no nonce is used twice.
 * Threads: started and stopped on the main thread. Memory: all taken at the start.
 */
#ifndef SLIPRINGD_CORE_REPLICATION_THREADS_H
#define SLIPRINGD_CORE_REPLICATION_THREADS_H

#include "link/envelope.h"
#include "slipringd/core/sender.h"

struct replication_threads_config {
	uint32_t count;
	uint32_t cpus[REPLICATION_THREADS_MAX];
	bool floating; /* they are not pinned, and sleep as soon as they have no work */
};

struct replication_threads;

/* The threads copy the keys and the boot id of the core's envelope, which nobody uses meanwhile. */
struct replication_threads *replication_threads_start(const struct replication_threads_config *config,
    const struct envelope *envelope, struct peer_io *io, const struct senders *senders,
    struct error *error) MUST_USE ON_MAIN;
/* The threads finish the packets that they have, and end. Does nothing for NULL. */
void replication_threads_stop(struct replication_threads *threads) ON_MAIN;
/* A counter of the thread's rounds, for relaxed loads until the threads are stopped. */
const uint64_t *replication_threads_rounds(const struct replication_threads *threads, uint32_t thread);
/* As envelope_rekey(). The threads use the keys from their next packet on. Any thread. */
void replication_threads_rekey(struct replication_threads *threads, const uint8_t keys[][AEAD_CLUSTER_KEY_LEN],
    uint8_t key_count);

#endif
