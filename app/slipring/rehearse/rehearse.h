/*
 * rehearse.h - slipring rehearse: tries an operation in simulated copies of the live cluster.
 *
 * Purpose: reads the cluster's state from the control plane (rehearse_live.c) and builds a cluster of simulated nodes
 *   (lib/sim) that own the same slots. It then runs the operation there many times, each time with a second failure at
 *   a different moment (rehearse_run.c, rehearse_many.c).
 * Real code: lib/cluster agrees on members, epochs, in-sync sets and leases, with the live cluster's settings.
 * Modelled (rehearse_model.c): items are only sizes. A resync takes its bytes divided by an assumed or measured rate.
 *   Messages between leaders and replicas take no time.
 * Threads: one, and a process for each run. Memory: static, or allocated once and kept until the process ends.
 * Invariants: a run is fully determined by the facts and the seed.
 * Bounds: REHEARSE_NODES_MAX nodes. Only a sample of REHEARSE_SLOTS slots is modelled. With `writers: one` all slots
 *   have the same owners (ring/mapping.h), so the model may spread the keys over them as usual.
 */
#ifndef SLIPRING_REHEARSE_H
#define SLIPRING_REHEARSE_H

#include "ring/mapping.h"
#include "slipring/cli.h"
#include "sim/sim.h"

enum { REHEARSE_NODES_MAX = 32, REHEARSE_SLOTS = 64 };

/* Returns the hash slot of sample i. */
static inline uint16_t
rehearse_slot(unsigned i)
{
	return (uint16_t)(i * (SLOT_COUNT / REHEARSE_SLOTS) + 7);
}

enum rehearse_state {
	REHEARSE_UP,
	REHEARSE_BEHIND, /* up, but out of sync in some of its slots */
	REHEARSE_DRAINED,
	REHEARSE_DEAD,
	REHEARSE_ABSENT, /* not a member yet; it will join */
};

struct rehearse_node {
	char id[PEER_ID_MAX + 1];
	uint32_t rack;
	uint16_t weight;
	uint8_t state; /* enum rehearse_state */
	bool witness;
};

/* All inputs of a rehearsal, apart from the operation and the seed. */
struct rehearse_facts {
	struct rehearse_node nodes[REHEARSE_NODES_MAX];
	uint16_t node_count;
	char asked[PEER_ID_MAX + 1];       /* the node that answered */
	uint64_t epoch;
	uint8_t replication;
	bool runs;                         /* the partition table has version 2 */
	bool copied;
	bool removes_dead;
	bool settings_known;               /* false: some of the three durations below are defaults */
	uint64_t gossip_ns, lease_ns, dead_delay_ns;
	uint64_t left_out_ns;              /* the part of a long dead_delay that is not simulated */
	double phi_threshold;
	double slot_bytes, slot_items;     /* average per slot */
	double writes;                     /* per second, in the whole cluster */
	double resync_rate;                  /* bytes per second that a resyncing node receives from all leaders */
	bool resync_measured;
	bool unstable;                     /* the epoch changed or a lease expired while the facts were read */
	uint16_t owners[REHEARSE_SLOTS][RING_OWNERS_MAX]; /* indexes into nodes, leader first, or SIM_NOBODY */
	bool owners_known;
};

/* --- rehearse_live.c */

/*
 * Reads the facts from the file that --cluster names. If there is no such file, queries the control plane and writes
 * the file. Returns EXIT_OK, or prints an error and returns the exit code.
 */
int rehearse_read_facts(struct cli *cli, struct rehearse_facts *facts);

/* --- rehearse_model.c: the replication model. Attach it to a simulated cluster before the nodes start. */

struct rehearse_model;
extern const struct sim_watch rehearse_watch;

struct rehearse_model *rehearse_model_open(struct sim *sim, const struct rehearse_facts *facts);
/* Starts measuring time, write gaps and data loss. */
void rehearse_model_begin(struct rehearse_model *model);
uint64_t rehearse_model_ns(const struct rehearse_model *model);
/* With --verbose, prints a line with the current time. */
void rehearse_model_trace(const struct rehearse_model *model, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The longest time, since measuring began, for which some slot accepted no writes. */
uint64_t rehearse_model_gap_ns(const struct rehearse_model *model);
/* How many of the REHEARSE_SLOTS have lost acknowledged writes. */
uint32_t rehearse_model_lost(const struct rehearse_model *model);
/* Ends the run. Data that only dead nodes hold counts as lost. */
void rehearse_model_end(struct rehearse_model *model);
/* Makes the node hand over the slots that it leads, as in a graceful stop. */
void rehearse_model_halt(struct rehearse_model *model, uint16_t node);
/* Whether the node leads no slot, and the new leaders have finished their takeovers. */
bool rehearse_model_is_idle(const struct rehearse_model *model, uint16_t node);
/* How many of all SLOT_COUNT slots the node owns in the newest topology. */
uint32_t rehearse_model_owned(const struct rehearse_model *model, uint16_t node);
/* Describes what the cluster still waits for. NULL: every live owner is in sync and all slots accept writes. */
const char *rehearse_model_pending(struct rehearse_model *model);
/* Whether a node that died less than delay_ns ago still owns slots. */
bool rehearse_model_awaits_removal(const struct rehearse_model *model, uint64_t delay_ns);
/* How many of REHEARSE_SLOTS have other owners, or another leader, than the live cluster. */
uint32_t rehearse_model_differ(const struct rehearse_model *model);
/* Fast-forwards the resyncs by at most `most` ns, if nothing else is happening. Returns the time skipped. */
uint64_t rehearse_model_skip(struct rehearse_model *model, uint64_t most);

/* --- rehearse_run.c: one run */

enum rehearse_kind { REHEARSE_DRAIN, REHEARSE_KILL, REHEARSE_JOIN, REHEARSE_UPGRADE };
enum rehearse_fault { FAULT_NONE, FAULT_DEATH, FAULT_LINK, FAULT_LOSS, FAULT_COUNT };

struct rehearse_operation {
	enum rehearse_kind kind;
	uint16_t node; /* SIM_NOBODY: all */
};

/* The result of a run. It is small enough for an atomic write to a pipe. */
struct rehearse_outcome {
	uint64_t seed, took_ns, gap_ns;
	uint64_t fault_ns;      /* time from the operation's start to the second failure */
	uint16_t fault_a, fault_b; /* the nodes that it affected */
	uint8_t fault;          /* enum rehearse_fault */
	bool dead_keeps_slots;             /* so its slots are under-replicated until it returns */
	bool ended;             /* false: the run timed out after took_ns */
	bool broken;            /* the simulation found an inconsistency, or its process crashed */
	uint32_t lost;          /* how many of the REHEARSE_SLOTS lost data */
	char pending[80];          /* what the cluster was still waiting for at the timeout */
};

/* Builds a simulated cluster like the live one and runs it until it is stable. Returns NULL, or why it is not. */
const char *rehearse_prepare(const struct rehearse_facts *given);
uint32_t rehearse_differs(void);
void rehearse_close(void);
/*
 * Runs the operation in the prepared cluster, which cannot be used again afterwards. baseline_ns is the duration
 * without a second failure; pass 0 to run without one.
 */
void rehearse_play(const struct rehearse_operation *operation, uint64_t seed, uint64_t baseline_ns, bool verbose,
    struct rehearse_outcome *outcome);

/* --- rehearse_many.c */

/* Runs `count` seeds, starting at `first`. Returns the number of outcomes (fewer after Ctrl-C), sorted by seed. */
uint32_t rehearse_many(const struct rehearse_operation *operation, uint64_t first, uint32_t count, uint64_t baseline_ns,
    struct rehearse_outcome *outcomes);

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

/* Whether keys were lost, or the run timed out or was inconsistent. */
bool rehearse_is_bad(const struct rehearse_outcome *outcome);
void rehearse_print(const struct rehearsal *rehearsal);
void rehearse_print_one(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome);
json_t *rehearse_json(const struct rehearsal *rehearsal);

#endif
