/*
 * rehearse_state.h - what the parts of the model of copies share.
 *
 * Purpose: rehearse_plan.c keeps the tables that were in force, and finds out which slots lost their data; rehearse_model.c does what leaders and
 *   replicas do; rehearse_view.c tells what has come of it. Nobody else includes this.
 * How: in each of some slots the data are a number that grows with each write. Whoever has the highest one has everything.
 * Threads: none. Memory: rehearse_model_open(), until the simulation is closed.
 */
#ifndef SLIPRING_REHEARSE_STATE_H
#define SLIPRING_REHEARSE_STATE_H

#include "rehearse.h"

enum { NODES = REHEARSE_NODES_MAX, SLOTS = REHEARSE_SLOTS };

/* A table that was in force, as far as this model needs it. Nodes are numbers of the simulation. */
struct plan {
	struct plan *older;
	uint64_t epoch, digest;
	bool copied;
	unsigned owner_count;
	uint16_t owners[SLOTS][RING_OWNERS_MAX]; /* the leader first */
	uint8_t places[SLOTS];            /* owners of a slot; with a former one that keeps it until the others are filled, one more (ring_places) */
	uint8_t synced[SLOTS];            /* bit n: owner n */
	uint8_t eligible[SLOTS];          /* bit n: owner n is an eligible replica (ring/in_sync.h) */
	uint64_t boots[NODES];            /* the life that the table means; 0: none */
	uint32_t owned[NODES];            /* slots, of all */
	uint32_t lacking[NODES][NODES];   /* slots that one node leads, and in which another one is an owner and not in sync */
};

/* A slot at a node. */
struct slot_state {
	uint64_t number, committed;
	bool complete, serving, leads; /* it has everything; it leads the slot, and answers; it is to lead it by the table in force */
	bool resumable;            /* it had everything when it lost its mark, and has missed little since */
	uint64_t ready_ns;    /* no older lease is left then */
	uint16_t former;      /* who led it before; SIM_NOBODY: not known */
};

/* What a leader still has to send. */
struct resync {
	uint64_t boot;     /* of the replica */
	uint32_t slots;
	double left;       /* bytes */
	bool begun, runs;
};

struct node_state {
	uint64_t boot, worked_ns, away_ns; /* away_ns: it lost marks then */
	const struct plan *plan, *reported;
	bool halts;
	bool unfreezes;              /* a write waits in a frozen slot */
	struct slot_state slots[SLOTS];
	/* about others, in this epoch */
	uint64_t missed_ns[NODES];
	uint8_t claims[NODES];
	struct resync resyncs[NODES];
};

struct rehearse_model {
	struct sim *sim;
	const struct rehearse_facts *facts;
	struct plan *plans, *newest;
	struct node_state node_states[NODES];
	uint64_t acknowledged[SLOTS], written_ns[SLOTS], emptied[SLOTS];
	bool lost[SLOTS], measuring;
	uint64_t gap_ns, begun_ns, skipped_ns;
	uint8_t traced_states[NODES]; /* --verbose: state of each member */
	struct ring_table table;
	void *scratch;
};

/* --- rehearse_plan.c */

/* What a node has in force. Whoever comes first to a table makes the plan of it. */
const struct plan *rehearse_plan_of(struct rehearse_model *model, const struct cluster *cluster);
/* The owner at a rank, when the table means its present life; else SIM_NOBODY. */
uint16_t rehearse_owner_at(const struct rehearse_model *model, const struct plan *plan, unsigned i, unsigned rank);
/* Slots in which a node is an owner and not in sync. */
uint32_t rehearse_slots_missing(const struct plan *plan, uint16_t node);

/* --- rehearse_model.c */

/* Bytes a second from a leader to a replica: each node's link is shared by all that it fills, and by all that fill it. */
double rehearse_rate(const struct rehearse_model *model, uint16_t leader, uint16_t replica);
/* Tells the cluster what a leader says of its replicas. */
void rehearse_report(struct rehearse_model *model, uint16_t node);

#endif
