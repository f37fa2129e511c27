/*
 * filler.h - Redis clients that keep the small caches of a site full, with strings, hashes and expiries.
 *
 * Purpose: makes nodes evict while they log, and while they load. The audit learns which of its keys were evicted.
 * Checked: owners that both have a key have the same value. mirror.h checks each node's restarts.
 * Threads: none. Memory: the caller's. Only one is open at a time.
 */
#ifndef TESTS_SIM_WORKLOADS_FILLER_H
#define TESTS_SIM_WORKLOADS_FILLER_H

#include "tests/sim/workloads/audit.h"
#include "tests/sim/client.h"

enum { FILLER_CLIENTS = 5, FILLER_PACKETS_PER_S = 8000 };

struct filler {
	struct filler_client {
		struct client_socket socket;
		uint64_t life; /* of the node that it is connected to; 0: none */
		uint32_t pending;
	} clients[FILLER_CLIENTS];
	struct audit *audit;
	uint32_t writes, evictions;
	char evicted[16]; /* the last key */
};

/* Call it before the nodes start. */
void filler_open(struct sim *sim, struct filler *filler, struct audit *audit);
void filler_close(void);
/* Reads the answers, and writes more unless the audit is paused. */
void filler_step(struct sim *sim, struct filler *filler);
bool filler_is_settled(const struct filler *filler);
/* Needs a settled cluster with all copies. */
void filler_compare_copies(struct sim *sim);

#endif
