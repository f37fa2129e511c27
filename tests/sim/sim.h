/*
 * sim.h - simulated clusters (engine/sim.h) as tests use them: judged at every step.
 *
 * Purpose: faults (swarm.c, scenario.c) set what stands in struct sim; checkers (checker.c) only look.
 * Threads: none. Memory: that of engine/sim.h.
 */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "tests/sim/engine/sim.h"

struct sim_epoch {
	uint64_t epoch, digest, first_ns;
	struct ring_topology *ring;
	uint64_t *boots; /* by position in the ring */
	uint64_t *disks; /* likewise; 0: the table names none */
	uint64_t voters[RING_MEMBERS_MAX / 64]; /* by position */
	struct ring_table *table; /* owners, with copies each slot's leader first; NULL unless the simulation has replicas */
};

/* One life of a member at one incarnation was suspected by a node of its own, or (SIM_NOBODY) declared Dead. */
struct sim_claim {
	uint64_t boot;
	uint32_t incarnation;
	uint16_t by, about;
};

/* A table that somebody proposed, and the epoch it was to follow. */
struct sim_proposal {
	uint64_t digest, base;
	uint64_t members; /* digest of the ring */
	uint16_t node; /* that drew it up */
	uint64_t gone; /* nodes that it held for Dead, and had for long, by number (those below 64) */
};

/* A vote of one life. */
struct sim_vote {
	uint64_t epoch, digest, boot, disk, base_digest;
	uint16_t node;
};

/* watch.c: a cluster of node_count nodes that are down, with all checks; config is their common part. */
void sim_open(struct sim *sim, uint64_t seed, uint16_t node_count, const struct cluster_config *config);

/* checker.c: looks at each action, and at all of it. */
void checker_action(struct sim *sim, uint16_t node, const struct cluster_action *action);
void checker_packet(struct sim *sim, uint16_t node, const struct sim_packet *packet, bool taken);
void checker_step(struct sim *sim, uint16_t node);
/* Why the views do not agree yet, or NULL. */
const char *checker_disagreement(struct sim *sim);
/* Runs until they do: milliseconds that it took; limit_ms when they do not. */
uint64_t checker_agreement_ms(struct sim *sim, uint64_t limit_ms);
/* Nothing may move for a while; call when all agree. */
void checker_quiet(struct sim *sim, uint64_t ns);

/* swarm.c */
void swarm_config(struct cluster_config *config);
/* Nodes of that configuration, which are down; and such that have been started. */
void swarm_open(struct sim *sim, uint64_t seed, uint16_t nodes, uint32_t mutation);
void swarm_start(struct sim *sim, uint64_t seed, uint16_t nodes, uint32_t mutation);
/* One run drawn from its seed; true when no checker objected. */
bool swarm_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* The same with stores on top, and operations all the while. */
bool swarm_traffic(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* Members alone, with copies of each slot. */
bool swarm_copies(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* And with clients that hold connections. */
bool swarm_streams(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

/* Members alone, with copies on two to four owners, and a witness. */
bool swarm_witness(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

/* With copies of each slot, clients, and everything that was acknowledged there in the end. */
bool swarm_replicas(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

/* promise.c: whole nodes under the faults that must cost no acknowledged write. Odd seeds have full caches. */
bool promise_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* The same faults, with the clients of bank.h. */
bool promise_run_transactions(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* ... and with those of pubsub.h. */
bool promise_run_pubsub(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* ... and with those of sentinels.h. Such a run always has one slot. */
bool promise_run_sentinel(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* ... and with those of queues.h. */
bool promise_run_queues(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* ... and with those of databases.h. Odd seeds are runs of power_run_databases(). */
bool promise_run_databases(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* The same with those of collections.h. Half of the seeds have full caches, and an eighth slow_resync.h. */
bool promise_run_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* The same clients, with what patches can meet (patches.h). */
bool promise_run_patches(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
bool promise_run_steps(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With those of groups.h. Of three seeds, the second has the deaths of succession.h, and the third loses power. */
bool promise_run_feeds(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
bool promise_run_groups(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With those of dates.h. By turns, seeds have equal clocks, unequal ones, full caches too, and power loss. */
bool promise_run_dates(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With those of strings.h. Odd seeds lose power, and half of all have full caches. */
bool promise_run_strings(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With those of reads.h, and unequal clocks. Odd seeds evict, a quarter flush, and a sixteenth end replication. */
bool promise_run_reads(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With those of pipelines.h. */
bool promise_run_pipelines(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

/* power.c: whole nodes with disks lose power, are killed and are stopped. */
bool power_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* ... in mode always and without losing a disk, with the clients of databases.h. */
bool power_run_databases(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
void power_run_collections(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose, bool is_small,
    void (*step)(struct sim *sim));
void power_run_feeds(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
void power_run_groups(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With changes of `eviction` across restarts (policies.h). */
bool power_run_policies(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* With the full nodes and large writes of crowd.h, and a restart of all nodes at the end. */
bool power_run_crowd(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
void power_run_dates(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
void power_run_strings(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* restarts.c: one at a time is stopped cleanly. */
bool restarts_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* nodes/site.c: the processes of all runs so far that have kept their loaded items in a resync. */
uint64_t site_warm_restarts(void);
/* volumes.c: they come back late, or with other volumes. */
bool volumes_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* drill_power.c: what has cost other systems data after a restart; the first failure's text. */
bool drills_power_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);

/* versions.c: a cluster with stores and clients moves to version 2 of the table and back. */
bool defaults_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

bool versions_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
/* floor.c */
bool alone_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);
bool floor_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose);

/* scenario.c: the measured promises; number that failed. */
int scenarios_run(uint64_t seed, bool quick);
/* scale.c: figures of clusters of up to `largest` nodes, a line of JSON each. */
int scale_run(uint64_t seed, uint16_t largest);
/*
 * Some of so many nodes die, while packets take half of delay_max_ms to all of it: simulated ms until all others have one
 * table in which the dead own nothing; -1: never.
 */
double scale_removal_ms(uint64_t seed, uint16_t nodes, uint64_t delay_max_ms);
/* mistakes.c: what cost others acknowledged writes, with stores and clients; the first failure's text. */
bool mistakes_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);
/* drill_writes.c: evicted keys, flushes and cleared slots; part of mistakes_run(). */
bool drills_writes_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);
/* One of them: increments while leaders die. */
bool counts_run(uint64_t seed, uint32_t mutation, bool verbose, char *failure, size_t size);
/* in_sync.c: stalls and cut links shrink the in-sync set, and then its last member is lost. */
bool in_sync_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);
/* drill_witness.c: two owners and a witness, the same way. */
bool drills_witness_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);
/* drill.c: single faults with a known outcome; the first failure's text. */
bool drills_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);
/* drill_replication.c: the same with copies. */
bool drills_replication_run(uint64_t seed, uint32_t mutation, char *failure, size_t size);

static inline const struct sim_epoch *
epoch_find(const struct sim *sim, uint64_t epoch)
{
	for (size_t i = sim->epoch_count; i-- > 0;)
		if (sim->epochs[i].epoch == epoch)
			return &sim->epochs[i];
	return NULL;
}

#endif
