/*
 * history.h - clients that contend for a few keys, and the check that their histories are linearizable.
 *
 * Purpose: a "rival" is a native, Redis or memcached client that sends one operation at a time. Several rivals often
 *   send at the same moment to different nodes: reads, plain writes, conditional writes (SET NX, add, compare and set),
 *   deletions and increments. Each key has a history, which is checked for linearizability (linear.h) when it is long
 *   enough.
 * Levels: native operations use all consistency levels. A replica may answer a read of level one with any value that
 *   the key has had.
 * Faults: no write may be lost as long as no node's view of the key's owners changes and no node considers the owner
 *   dead. Any such change (judge_bump) ends all histories, and the clients continue with new keys. Runs with faults are
 *   therefore checked just as strictly. A refused operation must not take effect. An operation with no answer or an
 *   unknown outcome may have taken effect, or may do so later.
 * Threads: none. Memory: struct rivals.
 */
#ifndef TESTS_SIM_WORKLOADS_HISTORY_H
#define TESTS_SIM_WORKLOADS_HISTORY_H

#include "tests/sim/workloads/calls.h"
#include "tests/sim/client.h"
#include "tests/sim/checkers/linear.h"

enum { RIVALS = 6, OBSERVERS = 8, HISTORIES = 2, RIVAL_INPUT_MAX = 512, GUARDED_GROUPS = 3 };

/* The operations on one key. */
struct history {
	uint32_t number;  /* the key is race-<number>; 0 if this entry is unused */
	uint64_t bump;    /* the count of judge_bump() calls when the history began */
	struct linear_op ops[LINEAR_OPS_MAX];
	uint32_t count;
	uint32_t out;     /* operations in flight */
	uint32_t unknown; /* writes with an unknown outcome */
};

struct rival {
	uint8_t service;             /* SERVICE_NATIVE: over UDP, or by the process itself */
	bool connected, busy;
	uint16_t node;               /* the node that got the last request */
	struct client_socket socket;
	struct history *history;     /* the history of the operation in flight */
	uint32_t number, op;         /* that operation's key number and its index in the history */
	uint8_t in[RIVAL_INPUT_MAX]; /* input received so far */
	uint32_t in_len;
	/* The last read, for compare and set: */
	uint32_t read_number;        /* key number */
	uint64_t read, version;
	/* guarded.c */
	bool guarded;                /* the request in flight is a step of a transaction */
	bool watches;                /* WATCH succeeded and GET returned `read`; EXEC is next or in flight */
};

/* A client that reads the same keys at level one from any node. It must see only committed values. */
struct observer {
	bool busy;
	uint16_t node;
	uint32_t number; /* key number */
};

/* Outcomes of the transactions on one pair of counters, in counter mode (guarded.c). */
struct guarded {
	uint64_t done[2], unknown[2]; /* per key: acknowledged writes, and writes with an unknown outcome */
	uint64_t refused;             /* transactions whose EXEC returned nil */
};

struct rivals {
	struct prng prng, observer_prng;
	struct rival at[RIVALS];
	struct observer observers[OBSERVERS];
	struct history histories[HISTORIES];
	uint32_t key_count;
	uint64_t moment; /* logical clock: counts calls and answers */
	uint64_t value;  /* the last value written */
	uint64_t judged, operations, undecided, observed;
	/* Counter mode (rivals_count): the clients increment counters instead of recording histories. */
	bool counts, transactions; /* transactions: they use only WATCH transactions */
	uint64_t counted, unknown; /* acknowledged increments, and increments with an unknown outcome */
	struct guarded guarded[GUARDED_GROUPS];
};

void rivals_open(struct sim *sim, struct rivals *rivals);
/*
 * Switches to counter mode: all clients increment the same counter, whatever happens to the nodes. With `transactions`,
 * all of them are Redis clients and count with WATCH transactions.
 */
void rivals_count(struct sim *sim, bool transactions);
/* Checks the counter: it must include all acknowledged increments, plus at most those with an unknown outcome. */
void rivals_sum(struct sim *sim);

/* guarded.c: sends the next step of a transaction. The client must be connected. */
bool guarded_ask(struct sim *sim, struct rival *rival);
/* Handles new input on the connection. */
void guarded_read(struct sim *sim, struct rival *rival);
void guarded_node_ends(struct sim *sim, struct rival *rival);
/* Like rivals_sum(), for the counters of the transactions. */
void guarded_sum(struct sim *sim);

/* Lets a random subset of the clients send an operation. */
void rivals_act(struct sim *sim);
/* Handle a node's answers on connections, and the answer to a native call. */
void rivals_read(struct sim *sim, uint16_t node);
void rivals_answer(struct sim *sim, void *asker, const struct native_result *result);
void rivals_node_ends(struct sim *sim, uint16_t node);
/* Checks and ends all histories, and closes all connections. */
void rivals_close(struct sim *sim);

#endif
