/*
 * history.h - clients that read and write the same few keys at the same time, and whether what they are told can be true.
 *
 * Purpose: native, Redis and memcached clients send one operation at a time, often several of them in one moment and to different
 *   nodes: reads, plain writes, writes only where nothing is (SET NX, add) or where nothing has changed (compare and set),
 *   deletions and increments. Each key has a history; when it is long enough, it must be linearizable (linear.h).
 * Levels: native operations have all consistency levels. A read of level one may be answered by a replica with any value that the key has had.
 * Faults: while no node's view of who owns the key changes, and nobody holds the owner for dead, nothing may be lost. Whatever
 *   changes that (judge_bump) ends all histories there, and other keys are next. So runs with faults are held to the same.
 *   An operation that was refused may not have taken effect; one that was not answered, or with "unknown", may have or may yet.
 * Threads: none. Memory: struct rivals.
 */
#ifndef TESTS_SIM_HISTORY_H
#define TESTS_SIM_HISTORY_H

#include "tests/sim/calls.h"
#include "tests/sim/client.h"
#include "tests/sim/linear.h"

enum { RIVALS = 6, OBSERVERS = 8, HISTORIES = 2, RIVAL_INPUT_MAX = 512, GUARDED_GROUPS = 3 };

/* What became of one key. */
struct history {
	uint32_t number;  /* of the key; 0: there is none */
	uint64_t bump;    /* the judge's count of changes when it began */
	struct linear_op ops[LINEAR_OPS_MAX];
	uint32_t count;
	uint32_t out;     /* operations that are under way */
	uint32_t unknown; /* that will never be answered */
};

struct rival {
	uint8_t service;             /* SERVICE_NATIVE: over UDP, or by the process itself */
	bool connected, busy;
	uint16_t node;               /* that was asked last */
	struct client_socket socket;
	struct history *history;     /* of the operation under way, */
	uint32_t number, op;         /* its key, and where it stands there */
	uint8_t in[RIVAL_INPUT_MAX]; /* answered so far */
	uint32_t in_len;
	/* What it read last, to be compared: */
	uint32_t read_number;        /* key */
	uint64_t read, version;
	/* guarded.c */
	bool guarded;                /* that is what it has asked for */
	bool watches;                /* WATCH was answered, and the key was `read`: EXEC is next, or under way */
};

/* Somebody who reads the same keys at level one, from any node. What it is told must be committed. */
struct observer {
	bool busy;
	uint16_t node;
	uint32_t number; /* of the key */
};

/* Transactions of some of them while all count (guarded.c). */
struct guarded {
	uint64_t done[2], unknown[2]; /* writes to each key that were acknowledged; that may have happened */
	uint64_t refused;             /* by nil */
};

struct rivals {
	struct prng prng, observer_prng;
	struct rival at[RIVALS];
	struct observer observers[OBSERVERS];
	struct history histories[HISTORIES];
	uint32_t key_count;
	uint64_t moment; /* counts calls and answers */
	uint64_t value;  /* last one that was written */
	uint64_t judged, operations, undecided, observed;
	/* Instead of all that, they increment one number (rivals_count). */
	bool counts, transactions; /* transactions: by nothing else */
	uint64_t counted, unknown; /* increments that were acknowledged; that may have happened */
	struct guarded guarded[GUARDED_GROUPS];
};

void rivals_open(struct sim *sim, struct rivals *rivals);
/* From now on all of them increment the same number, whatever becomes of nodes; or all are Redis clients and count by transactions. */
void rivals_count(struct sim *sim, bool transactions);
/* It is what they were told: no less than was acknowledged, no more than may have happened. */
void rivals_sum(struct sim *sim);

/* guarded.c: the next step of a transaction. The connection is there. */
bool guarded_ask(struct sim *sim, struct rival *rival);
/* More was answered. */
void guarded_read(struct sim *sim, struct rival *rival);
void guarded_node_ends(struct sim *sim, struct rival *rival);
/* As rivals_sum(). */
void guarded_sum(struct sim *sim);

/* Some of them do something. */
void rivals_act(struct sim *sim);
/* What a node has answered on connections, and to a native call. */
void rivals_read(struct sim *sim, uint16_t node);
void rivals_answer(struct sim *sim, void *asker, const struct native_result *result);
void rivals_node_ends(struct sim *sim, uint16_t node);
/* All histories end, and all connections do. */
void rivals_close(struct sim *sim);

#endif
