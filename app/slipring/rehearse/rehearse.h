/*
 * rehearse.h - slipring rehearse: calculates what an operation would do to the live cluster.
 *
 * How: it reads the cluster's state from the control plane (rehearse_live.c). The daemon's own functions then decide
 *   each table that the operation leads to, and whether a majority is left for it (rehearse_tables.c). That is done
 *   once without a second failure, and then with the death of each node in each phase (rehearse_run.c).
 * Estimates: only times. A resync takes its bytes divided by an assumed or measured rate.
 * Threads: one. Memory: static, or allocated once and kept until the process ends.
 * Bounds: REHEARSE_NODES_MAX nodes.
 */
#ifndef SLIPRING_REHEARSE_H
#define SLIPRING_REHEARSE_H

#include "cluster/cluster.h"
#include "ring/mapping.h"
#include "slipring/cli.h"

enum { REHEARSE_NODES_MAX = 32, REHEARSE_NOBODY = UINT16_MAX };
enum { REHEARSE_SLOTS = 64 }; /* a sample, in which the calculated owners are compared with the live ones */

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
	uint64_t gossip_ns, lease_ns, dead_delay_ns, settle_ns;
	double slot_bytes, slot_items;     /* average per slot */
	double resync_rate;                  /* bytes per second that a resyncing node receives from all leaders */
	bool resync_measured;
	uint16_t owners[REHEARSE_SLOTS][RING_OWNERS_MAX]; /* indexes into nodes, leader first, or REHEARSE_NOBODY */
	bool owners_known;
};

/* --- rehearse_live.c */

/*
 * Reads the facts from the file that --cluster names. If there is no such file, queries the control plane and writes
 * the file. Returns EXIT_OK, or prints an error and returns the exit code.
 */
int rehearse_read_facts(struct cli *cli, struct rehearse_facts *facts);

/* --- rehearse_tables.c: nodes are indexes into facts->nodes */

struct rehearse_survey {
	bool blocks_writes; /* an in-sync set has a process that does not run */
	bool has_dead_owner;
};

void tables_open(const struct rehearse_facts *given);
void tables_close(void);
/* PEER_ALIVE starts a new process. */
void tables_set(uint16_t node, enum peer_state state, uint64_t now_ns);
bool tables_is_up(uint16_t node);
/* The node asks to leave its in-sync sets. Returns false if it has the only copies, and must leave the cluster. */
bool tables_hand_over(uint16_t node);
bool tables_have_majority(uint64_t now_ns);
/* Returns whether a new table was needed, and could be decided. An urgent one does not wait for further changes. */
bool tables_decide(uint64_t now_ns, bool *is_urgent);
/* Returns the most slots that one node must send or receive. If `is_over`, the leaders report these resyncs as done. */
uint32_t tables_resync(bool is_over);
/* When the next dead node may lose its slots, or UINT64_MAX. */
uint64_t tables_removal_ns(uint64_t now_ns);
/* Adds to `lost` the slots of which no running node has the data. */
struct rehearse_survey tables_survey(struct slot_set *lost);
/* How many of REHEARSE_SLOTS have other owners, or another leader, than the live cluster. */
uint32_t tables_differ(void);

/* --- rehearse_run.c: one run */

enum rehearse_kind { REHEARSE_DRAIN, REHEARSE_KILL, REHEARSE_JOIN, REHEARSE_UPGRADE };

struct rehearse_operation {
	enum rehearse_kind kind;
	uint16_t node; /* REHEARSE_NOBODY: all */
};

struct rehearse_outcome {
	uint64_t seed, took_ns, gap_ns;
	uint64_t fault_ns;     /* time from the operation's start to the second failure */
	uint32_t phases;       /* its start, and each time that the cluster has waited or resynced */
	uint32_t lost, differ; /* slots that have lost data; tables_differ() */
	uint16_t victim;
	bool has_fault;        /* the victim has died; it may have been down already */
	bool dead_keeps_slots; /* so its slots are under-replicated until it returns */
	bool ended;            /* false: the cluster does not recover by itself */
};

/* outcome->victim dies in the given phase, which counts from 1. With 0 there is no second failure. */
void rehearse_play(const struct rehearse_facts *facts, const struct rehearse_operation *operation, uint32_t phase,
    bool is_verbose, struct rehearse_outcome *outcome);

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

/* Whether keys were lost, or the cluster did not recover. */
bool rehearse_is_bad(const struct rehearse_outcome *outcome);
void rehearse_print(const struct rehearsal *rehearsal);
void rehearse_print_one(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome);
json_t *rehearse_json(const struct rehearsal *rehearsal);

#endif
