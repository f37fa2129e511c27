/*
 * storage.h - a simulated node's disk, and the threads of its process that write the log and the votes.
 *
 * Purpose: does with the daemon's own loader and recorder what app/slipringd/persistence does. Syncs take simulated
 *   time. The log's thread sleeps, and is woken only by the events that wake it in the daemon.
 * Order: storage_open() before the node starts; storage_connect(), storage_load(), any number of storage_step(),
 *   storage_save() for a clean stop, and storage_close().
 * Threads: none. Memory: the disk's files until storage_destroy(), the rest until storage_close().
 */
#ifndef TESTS_SIM_NODES_STORAGE_H
#define TESTS_SIM_NODES_STORAGE_H

#include "log/hang.h"
#include "log/recorder.h"
#include "log/startup.h"
#include "log/votes.h"
#include "tests/sim/nodes/workers.h"
#include "tests/support/sim_disk.h"

/* What a process has of its disk. */
struct storage_process {
	struct persistence_state state;
	_Atomic uint64_t commits[WORKER_MAX];
	struct log_startup startup;
	struct log_votes votes_file;
	struct node_votes votes;
	struct log_hang hang;
	struct recorder *recorder;
	uint64_t now_ns, sync_end_ns, votes_due_ns; /* by the node's clock; 0: nothing is being synced, or saved */
};

struct storage {
	struct sim_disk disk;
	struct recorder_config config; /* the caller sets the intervals, sizes and the mutation */
	enum persistence_mode mode;
	uint64_t sync_min_ns, sync_max_ns; /* how long a sync takes */
	uint64_t votes_ns;                 /* how much longer than usual it takes to save the votes */
	uint64_t floor;                    /* the epoch file */
	uint64_t tail_id;                  /* the tail file: the id of its log, or 0 if there is none */
	_Atomic uint64_t written;
	struct storage_process process;
};

struct storage *storage_create(uint64_t seed);
void storage_destroy(struct storage *storage);

/* Reads the manifest and the votes, and gives the node its disk id. */
void storage_open(struct storage *storage, uint64_t date_ms, struct cluster_config *cluster);
/* Restores the cluster's votes, and fills in the logic's fields for persistence. */
void storage_connect(struct storage *storage, struct node_logic_config *logic);
void storage_load(struct storage *storage, struct workers *workers, struct replication *repl, struct now now);

/* Returns when one of the two threads has work next. */
uint64_t storage_ready_ns(const struct storage *storage, const struct workers *workers);
void storage_step(struct storage *storage, struct workers *workers, struct now now);
/* For NODE_SAVE_VOTES. */
void storage_save_votes(struct storage *storage, struct now now);

/* No worker may be in a round. */
void storage_save(struct storage *storage, struct workers *workers, struct replication *repl, struct now now);
void storage_close(struct storage *storage);

/* These two need a closed storage. */
void storage_lose_power(struct storage *storage);
/*
 * Flips a bit in the log's oldest block, or in the first one that its last segment has cleared slots with.
 * Returns false if there is no such block.
 */
bool storage_damage(struct storage *storage, bool hits_clearing);

#endif
