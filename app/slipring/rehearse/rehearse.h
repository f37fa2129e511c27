/*
 * rehearse.h - slipring rehearse: an operation on the live cluster, tried out beforehand in simulated ones.
 *
 * Purpose: asks the control plane what the cluster is like (rehearse_live.c), builds one of simulated nodes (lib/sim) that own the same slots, and carries
 *   out the operation there many times, each time with a second failure at another moment (rehearse_run.c, rehearse_many.c).
 * What is real: the code by which nodes agree (lib/cluster) on members, epochs, owners in sync and leases, with the live cluster's settings.
 * What is modelled (rehearse_model.c): items are sizes. Filling a node takes as long as its bytes do at an assumed or measured rate, and messages between leaders
 *   and replicas take no time.
 * Threads: one, and a process for each run. Memory: static or allocated once; processes end.
 * Invariants: the facts and the seed decide what happens in a run, to the bit.
 * Bounds: REHEARSE_NODES_MAX nodes; REHEARSE_SLOTS slots stand for all.
 */
#ifndef SLIPRING_REHEARSE_H
#define SLIPRING_REHEARSE_H

#include "slipring/cli.h"
#include "sim/sim.h"

enum { REHEARSE_NODES_MAX = 32, REHEARSE_SLOTS = 64 };

/* The slots that stand for all. */
static inline uint16_t
rehearse_slot(unsigned i)
{
	return (uint16_t)(i * (SLOT_COUNT / REHEARSE_SLOTS) + 7);
}

enum rehearse_state { REHEARSE_UP, REHEARSE_BEHIND /* up, and not in sync in all of its slots */, REHEARSE_DRAINED, REHEARSE_DEAD, REHEARSE_ABSENT /* to join */ };

struct rehearse_node {
	char id[PEER_ID_MAX + 1];
	uint32_t rack;
	uint16_t weight;
	uint8_t state; /* enum rehearse_state */
	bool witness;
};

/* All that a rehearsal depends on. */
struct rehearse_facts {
	struct rehearse_node nodes[REHEARSE_NODES_MAX];
	uint16_t node_count;
	char asked[PEER_ID_MAX + 1];       /* the node that answered */
	uint64_t epoch;
	uint8_t replication;
	bool runs;                         /* the table is of version 2 */
	bool copied;
	bool removes_dead;
	bool settings_known;               /* else the next four are defaults */
	uint64_t gossip_ns, lease_ns, dead_delay_ns;
	uint64_t left_out_ns;              /* of a long dead_delay, what is not simulated */
	double phi_threshold;
	double slot_bytes, slot_items;     /* of one slot */
	double writes;                     /* a second, in the whole cluster */
	double resync_rate;                  /* bytes a second to a node that is filled, from all others together */
	bool resync_measured;
	bool unstable;                     /* tables or leases changed by themselves while the cluster was looked at */
	uint16_t owners[REHEARSE_SLOTS][RING_OWNERS_MAX]; /* positions in nodes, the leader first; SIM_NOBODY */
	bool owners_known;
};

/* --- rehearse_live.c */

/* Asks the control plane, or reads the file that --cluster names; writes that file when it is not there. EXIT_OK, or what to exit with after complaining. */
int rehearse_read_facts(struct cli *cli, struct rehearse_facts *facts);

/* --- rehearse_model.c: what becomes of data; attached to a simulated cluster before its nodes start. */

struct rehearse_model;
extern const struct sim_watch rehearse_watch;

struct rehearse_model *rehearse_model_open(struct sim *sim, const struct rehearse_facts *facts);
/* Gaps, losses and time count from now on. */
void rehearse_model_begin(struct rehearse_model *model);
uint64_t rehearse_model_ns(const struct rehearse_model *model);
/* With --verbose: a line of what happens, behind the time. */
void rehearse_model_trace(const struct rehearse_model *model, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The longest time since then in which some slot was not written. */
uint64_t rehearse_model_gap_ns(const struct rehearse_model *model);
/* How many of REHEARSE_SLOTS have lost what was acknowledged. */
uint32_t rehearse_model_lost(const struct rehearse_model *model);
/* Nobody else comes back: what only dead nodes had is lost. */
void rehearse_model_end(struct rehearse_model *model);
/* The node gives the slots that it leads to others, as it does when its process is told to stop. */
void rehearse_model_halt(struct rehearse_model *model, uint16_t node);
/* Whether it leads none any more, and others answer for all slots. */
bool rehearse_model_is_idle(const struct rehearse_model *model, uint16_t node);
/* Slots, of all, that a node owns by the newest table. */
uint32_t rehearse_model_owned(const struct rehearse_model *model, uint16_t node);
/* NULL: every owner that is up has everything, and all slots are written. Else what is missing, for people. */
const char *rehearse_model_pending(struct rehearse_model *model);
/* Whether somebody who has been dead for less than delay_ns still owns slots. */
bool rehearse_model_awaits_removal(const struct rehearse_model *model, uint64_t delay_ns);
/* How many of REHEARSE_SLOTS have other owners, or another leader, than the live cluster. */
uint32_t rehearse_model_differ(const struct rehearse_model *model);
/* While nodes are filled and nothing else happens, time can be left out: moves the fills on and returns by how much, `most` at most. */
uint64_t rehearse_model_skip(struct rehearse_model *model, uint64_t most);

/* --- rehearse_run.c: one run */

enum rehearse_kind { REHEARSE_DRAIN, REHEARSE_KILL, REHEARSE_JOIN, REHEARSE_UPGRADE };
enum rehearse_fault { FAULT_NONE, FAULT_DEATH, FAULT_LINK, FAULT_LOSS, FAULT_COUNT };

struct rehearse_operation {
	enum rehearse_kind kind;
	uint16_t node; /* SIM_NOBODY: all */
};

/* What came of a run; small enough for a pipe to take it in one piece. */
struct rehearse_outcome {
	uint64_t seed, took_ns, gap_ns;
	uint64_t fault_ns;      /* when the second failure came, from the order on */
	uint16_t fault_a, fault_b; /* whom it touched */
	uint8_t fault;          /* enum rehearse_fault */
	bool dead_keeps_slots;             /* a dead node keeps its slots, so keys have a copy less until it is back */
	bool ended;             /* else it was given up after took_ns */
	bool broken;            /* the simulated nodes contradicted themselves */
	uint32_t lost;          /* of REHEARSE_SLOTS */
	char pending[80];          /* what was still missing when it was given up */
};

/* A simulated cluster like the live one, at rest. Returns why it did not come to rest, or NULL. */
const char *rehearse_prepare(const struct rehearse_facts *given);
uint32_t rehearse_differs(void);
void rehearse_close(void);
/* Plays the order in the prepared cluster, which is used up by that. baseline_ns: how long it takes without a second failure; 0: this run is to tell. */
void rehearse_play(const struct rehearse_operation *operation, uint64_t seed, uint64_t baseline_ns, bool verbose, struct rehearse_outcome *outcome);

/* --- rehearse_many.c */

/* Plays count seeds from `first` on; returns how many outcomes there are, fewer after Ctrl-C. In the order of their seeds. */
uint32_t rehearse_many(const struct rehearse_operation *operation, uint64_t first, uint32_t count, uint64_t baseline_ns, struct rehearse_outcome *outcomes);

/* --- rehearse_print.c */

struct rehearsal {
	const struct rehearse_facts *facts;
	const struct rehearse_operation *operation;
	const char *name;                      /* of the operation */
	const char *saved;                     /* file with the facts, or NULL */
	const struct rehearse_outcome *baseline;  /* without a second failure */
	const struct rehearse_outcome *outcomes;
	uint32_t count;
};

/* Keys were lost, or it did not come to a good end. */
bool rehearse_is_bad(const struct rehearse_outcome *outcome);
void rehearse_print(const struct rehearsal *rehearsal);
void rehearse_print_one(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome);
json_t *rehearse_json(const struct rehearsal *rehearsal);

#endif
