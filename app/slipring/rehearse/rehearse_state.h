/*
 * rehearse_state.h - the state of the replication model; private to its three files.
 *
 * Purpose: rehearse_plan.c records each topology and detects data loss. rehearse_model.c acts as the leaders and
 *   replicas. rehearse_view.c reports the results.
 * How: the data of a sampled slot is a number that grows with each write. A node with the highest number has all
 *   writes.
 * Threads: none. Memory: from rehearse_model_open() until the simulation is closed.
 */
#ifndef SLIPRING_REHEARSE_STATE_H
#define SLIPRING_REHEARSE_STATE_H

#include "rehearse.h"

enum { NODES = REHEARSE_NODES_MAX, SLOTS = REHEARSE_SLOTS };

/* The parts of one topology that the model needs. Nodes are identified by their index in the simulation. */
struct plan {
	struct plan *older;
	uint64_t epoch, digest;
	bool copied;
	unsigned owner_count;
	uint16_t owners[SLOTS][RING_OWNERS_MAX]; /* the leader first */
	/* Number of owners, including a former one that keeps the slot until the new ones are in sync (ring_places). */
	uint8_t places[SLOTS];
	uint8_t synced[SLOTS];            /* bit n: owner n is in sync */
	uint8_t eligible[SLOTS];          /* bit n: owner n is an eligible replica (ring/in_sync.h) */
	uint64_t boots[NODES];            /* boot id of each node in this topology, or 0 */
	uint32_t owned[NODES];            /* how many of all SLOT_COUNT slots the node owns */
	uint32_t lacking[NODES][NODES];   /* [a][b]: slots led by a in which owner b is not in sync */
};

/* One node's state for one slot. */
struct rehearse_slot_state {
	uint64_t number, committed;
	bool complete;        /* the node has all writes */
	bool serving;         /* it leads the slot and has finished the takeover */
	bool leads;           /* the current topology makes it the leader */
	bool resumable;       /* it was complete when it left the in-sync set, so a partial resync is enough */
	uint64_t ready_ns;    /* when the previous leader's lease has certainly expired */
	uint16_t former;      /* the previous leader, or SIM_NOBODY if unknown */
};

/* A resync from a leader to one replica. */
struct resync {
	uint64_t boot;     /* of the replica */
	uint32_t slots;
	double left;       /* bytes */
	bool begun, runs;
};

struct node_state {
	uint64_t boot, worked_ns, away_ns; /* away_ns: when it last left an in-sync set */
	const struct plan *plan, *reported;
	bool halts;
	bool unfreezes;              /* a write waits in a frozen slot */
	struct rehearse_slot_state slots[SLOTS];
	/* indexed by replica; missed_ns and claims are reset in each epoch */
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
	uint8_t traced_states[NODES]; /* --verbose: the last state printed for each member */
	struct ring_table table;
	void *scratch;
};

/* --- rehearse_plan.c */

/* Returns the plan of a node's current topology. The first call for a topology creates it. */
const struct plan *rehearse_plan_of(struct rehearse_model *model, const struct cluster *cluster);
/* Returns the owner at a rank, or SIM_NOBODY if it is down or has restarted since this topology. */
uint16_t rehearse_owner_at(const struct rehearse_model *model, const struct plan *plan, unsigned i, unsigned rank);
/* Slots in which a node is an owner and not in sync. */
uint32_t rehearse_slots_missing(const struct plan *plan, uint16_t node);

/* --- rehearse_model.c */

/* Bytes per second from a leader to a replica. All resyncs from or to a node share its link. */
double rehearse_rate(const struct rehearse_model *model, uint16_t leader, uint16_t replica);
/* Reports a leader's claims about its replicas to the cluster. */
void rehearse_report(struct rehearse_model *model, uint16_t node);

#endif
