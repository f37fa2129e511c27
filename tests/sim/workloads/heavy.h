/*
 * heavy.h - clients that write much more than those of client.h: long transactions and floods.
 *
 * Purpose: finds bugs that appear only when a change spans many messages, or when links are saturated. Scenarios
 *   (mistakes.c) call these functions instead of run_ms().
 * Threads: none. Memory: none of its own.
 */
#ifndef TESTS_SIM_WORKLOADS_HEAVY_H
#define TESTS_SIM_WORKLOADS_HEAVY_H

#include "tests/sim/client.h"

/* Sets a key that `node` leads, pipelines the commands in `more` after it, and waits for the answer. */
void heavy_write_at(struct sim *sim, uint16_t node, const char *more);

/*
 * Transactions in one slot. Each increments a counter, changes a large value several times, and increments a second
 * counter.
 */
struct heavy_pair {
	struct client_socket socket;
	char first[32], second[32];
	uint16_t leader;
	uint64_t epoch;
	uint64_t seen[64]; /* per node: the latest value of the first counter */
	uint32_t compared;
};

/*
 * Sends `count` transactions (at most nine) to the slot's leader. Each `round` uses its own keys. The large value has
 * `len` bytes.
 */
void heavy_pair_send(struct sim *sim, struct heavy_pair *pair, uint32_t round, uint16_t count, uint32_t len);
/* Runs the simulation. The two counters must be equal on every in-sync owner and must not decrease within an epoch. */
void heavy_pair_watch(struct sim *sim, struct heavy_pair *pair, uint64_t ms);

enum { FLOOD_NODES = 3, FLOOD_CONNECTIONS = 12, FLOOD_KEYS = 64, FLOOD_VALUE_LEN = 2000, FLOOD_WAITING = 128 };

/*
 * Sends SETs at a fixed rate to the first nodes, for keys that these nodes lead at the start. A connection stops
 * sending while FLOOD_WAITING requests are unanswered.
 */
struct heavy_flood {
	struct flooder {
		struct client_socket socket;
		uint32_t sent, answered;
		uint32_t tags[FLOOD_KEYS];         /* the numbers in its key names */
		uint32_t acknowledged[FLOOD_KEYS]; /* per key: the number of the last acknowledged write */
	} at[FLOOD_NODES * FLOOD_CONNECTIONS];
	uint64_t bytes_per_s; /* offered load per node */
	uint64_t offered, acknowledged, refused; /* counts of writes */
};

void heavy_flood_open(struct sim *sim, struct heavy_flood *flood, uint64_t bytes_per_s);
/* Runs the simulation while the flood continues. */
void heavy_flood_run(struct sim *sim, struct heavy_flood *flood, uint64_t ms);
/* Waits for all answers and disconnects. Each key must have its last acknowledged value or a later one. */
void heavy_flood_close(struct sim *sim, struct heavy_flood *flood);

#endif
