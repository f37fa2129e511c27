/*
 * site.h - a simulated cluster whose machines have disks, and what can happen to them.
 *
 * Purpose: the common part of the random runs (power.c) and of the scenarios (drill_power.c). Clients write all the
 *   while (audit.h).
 * Checked: no table declares a rollback or an empty slot unless a fault has given cause for it. Causes lapse when all
 *   slots have had all their copies for a while.
 * Threads: none. Memory: from site_open() to site_close().
 */
#ifndef TESTS_SIM_NODES_SITE_H
#define TESTS_SIM_NODES_SITE_H

#include "tests/sim/workloads/filler.h"
#include "tests/sim/checkers/mirror.h"
#include "tests/sim/nodes/storage.h"

enum { SITE_NODES_MAX = 5 };

#define SITE_STEP_NS (10 * NS_PER_MS)
#define SITE_HUNG_NS (60 * NS_PER_SEC) /* a sync this slow ends as soon as the disk is fast again */

struct custody;

struct site_config {
	uint16_t nodes;
	uint8_t replication;
	enum persistence_mode mode;
	uint64_t snapshot_ns;
	uint64_t recovery_wait_ns; /* 0: longer than any run */
	uint64_t restart_delay_ns; /* 0: a stopped node is not awaited */
	uint64_t checkpoint_bytes; /* 0: more than any run writes */
	bool empties_on_rollback;
	bool is_full;              /* filler.h */
	uint64_t shard_bytes;      /* with has_connections; 0: more than any run writes */
	bool has_connections;      /* nodes accept them; is_full implies it */
	bool has_witness;          /* the last node is one */
	struct custody *custody;   /* it replaces the checks that assume one history at a time; or NULL */
	uint8_t feature_level;     /* of the founders; 0: the latest */
	uint32_t mutation;
};

struct site_machine {
	struct storage *storage;
	struct storage *unmounted; /* its volume, while it runs without it */
	struct mirror mirror;
	bool is_stopping;
	bool runs_without_persistence; /* set by the caller, for the next start */
	uint64_t date_behind_ms;       /* likewise: its date has gone back by this much */
};

struct site {
	struct audit audit; /* first, as sim->watcher points to both */
	struct filler filler;
	struct sim *sim;
	struct site_config config;
	struct site_machine machines[SITE_NODES_MAX];
	uint64_t stall_gap_ns; /* set by the caller (stalls.h) */
	void (*on_step)(struct sim *sim); /* likewise, for further clients; or NULL */
	struct custody *custody;
	struct peer_history history; /* of the newest table */
	uint64_t epoch, rollbacks;
	uint64_t incomplete_ns; /* when a copy was last missing */
	uint64_t troubled_ns;   /* until then a disk may have been behind with its syncs */
	bool may_roll_back, may_empty;
	bool has_chosen;        /* the operator has chosen a history */
	bool was_dormant;       /* any table has had the first client's slot dormant */
};

/* Starts all nodes, and waits until they have all copies. */
struct site *site_open(struct sim *sim, uint64_t seed, const struct site_config *config);
/* Starts the nodes that are down, waits for all copies, and compares them. */
void site_verify(struct site *site);
void site_compare_copies(struct site *site);
/* Also closes the simulation's nodes. */
void site_close(struct site *site);

void site_run(struct site *site, uint64_t ns);
/* Runs until all nodes have all their copies; the run fails if that takes too long. */
void site_await_complete(struct site *site);
/* Pauses the clients, and runs until their writes are answered and checked. */
void site_settle(struct site *site);
/* Whether the newest table has dormant slots. */
bool site_is_dormant(const struct site *site);

/* Each of these does nothing if the node is not in the state for it. */
void site_start(struct site *site, uint16_t node);
void site_kill(struct site *site, uint16_t node);
void site_cut_power(struct site *site, uint16_t node);
/* SIGTERM. The process ends in a later site_run(). */
void site_stop(struct site *site, uint16_t node);
void site_stop_and_wait(struct site *site, uint16_t node);
/* The node's packets are lost, while those of the others still reach it. */
void site_mute(struct site *site, uint16_t node, bool is_muted);
/* Gives the operator's order to a running node. */
void site_order(struct site *site, uint16_t node, enum repl_report_flag order);
/* A running node's disk fails `percent` of its operations, until this is called with 0 or the process ends. */
void site_fail_disk(struct site *site, uint16_t node, uint32_t percent);
/* The power fails during this one of the disk's next operations; 0: it does not. */
void site_cut_power_within(struct site *site, uint16_t node, uint32_t operations);
/* A node's syncs take this long; 0: as usual. */
void site_slow_disk(struct site *site, uint16_t node, uint64_t sync_ns);
/* These need a node that is down. A swap exchanges its volume with an empty one, or back. */
void site_damage_disk(struct site *site, uint16_t node);
void site_swap_disk(struct site *site, uint16_t node);
void site_replace_disk(struct site *site, uint16_t node);

#endif
