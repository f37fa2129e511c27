/*
 * heavy.h - clients that write much more than those of client.h: long transactions, and floods.
 *
 * Purpose: what only shows when changes take many messages, or when links are full. Scenarios (mistakes.c) call these in place of letting time pass.
 * Threads: none. Memory: none of its own.
 */
#ifndef TESTS_SIM_HEAVY_H
#define TESTS_SIM_HEAVY_H

#include "tests/sim/client.h"

/* Sets a key that `node` leads, sends `more` behind it, and waits for the answer. */
void heavy_write_at(struct sim *sim, uint16_t node, const char *more);

/* Transactions in one slot. Each increments a number, changes a large value several times, and increments a second number. */
struct heavy_pair {
	struct client_socket socket;
	char first[32], second[32];
	uint16_t leader;
	uint64_t epoch;
	uint64_t seen[64]; /* by node: the highest number so far */
	uint32_t compared;
};

/* Sends `count` of them, nine at most, to the slot's leader, with keys of their own for each `round`. The large value has `len` bytes. */
void heavy_pair_send(struct sim *sim, struct heavy_pair *pair, uint32_t round, uint16_t count, uint32_t len);
/* Lets time pass. Both numbers must be equal at every owner in sync, and may not fall while the table is the same. */
void heavy_pair_watch(struct sim *sim, struct heavy_pair *pair, uint64_t ms);

enum { FLOOD_NODES = 3, FLOOD_CONNECTIONS = 12, FLOOD_KEYS = 64, FLOOD_VALUE_LEN = 2000, FLOOD_WAITING = 128 };

/* SETs at a fixed rate to the first nodes, of keys that these lead at first. A connection takes no more while FLOOD_WAITING are not answered. */
struct heavy_flood {
	struct flooder {
		struct client_socket socket;
		uint32_t sent, answered;
		uint32_t tags[FLOOD_KEYS];         /* in the names of its keys */
		uint32_t acknowledged[FLOOD_KEYS]; /* number of the last write that was */
	} at[FLOOD_NODES * FLOOD_CONNECTIONS];
	uint64_t bytes_per_s; /* that each node is offered */
	uint64_t offered, acknowledged, refused; /* writes */
};

void heavy_flood_open(struct sim *sim, struct heavy_flood *flood, uint64_t bytes_per_s);
/* Lets time pass. */
void heavy_flood_run(struct sim *sim, struct heavy_flood *flood, uint64_t ms);
/* Waits for all answers and hangs up. Each key must have the last value that was acknowledged, or a later one. */
void heavy_flood_close(struct sim *sim, struct heavy_flood *flood);

#endif
