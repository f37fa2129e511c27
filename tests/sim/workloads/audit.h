/*
 * audit.h - clients of a cluster with disks, and what must remain of their writes.
 *
 * Purpose: each client owns a slot, and has one write in flight. It sets a new key, or deletes one that it has set. So
 *   the keys at the slot's leader show exactly which writes the slot contains.
 * Checked: 1. An acknowledged write is missing only after a table has declared a rollback, or the slot empty.
 *   2. A rollback keeps every durable write, and a prefix of the others.
 *   3. A write that was refused or discarded never appears.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_WORKLOADS_AUDIT_H
#define TESTS_SIM_WORKLOADS_AUDIT_H

#include "tests/sim/workloads/calls.h"
#include "tests/sim/sim.h"

enum { AUDIT_CLIENTS = 8, AUDIT_KEYS = 256 };

enum audit_fate { AUDIT_UNSENT, AUDIT_UNKNOWN, AUDIT_DONE, AUDIT_REFUSED, AUDIT_DISCARDED };

struct audit_write {
	uint64_t done_ns;
	uint32_t order; /* among the acknowledged writes of its client, from 1; 0: it was only seen */
	uint8_t fate;
	bool durable;
};

struct audit_key {
	struct audit_write set, delete;
	bool was_evicted; /* at some node, so that its absence says nothing */
};

struct audit_client {
	struct audit_key keys[AUDIT_KEYS];
	uint32_t key_count, acknowledged;
	uint16_t slot;
	struct audit_write *pending;   /* NULL: none */
	uint16_t node;                 /* that has the pending write */
	bool wants_durability;
	bool was_overtaken;            /* by a rollback, so that its answer says nothing */
	bool is_dormant;
	uint8_t candidates;            /* while it is dormant */
	bool is_from_older_disk;       /* the rollback may lead to any earlier state */
	bool rolled_back, emptied;     /* by a table, since the slot was last checked */
};

struct audit {
	struct audit_client clients[AUDIT_CLIENTS];
	struct prng prng;
	/* set by the caller */
	bool is_paused;
	bool all_durable;         /* mode always */
	bool accepts_loss;        /* the operator has said so: a rollback may lead to any earlier state */
	bool may_use_older_disk;  /* so may one to a disk that is no candidate */
	uint32_t durable_percent; /* of the writes ask for durability */
	/* results */
	uint32_t acknowledged, discarded;
	bool is_executing;        /* audit_execute() waits for its answer */
};

/* sim->watcher must point to the audit. */
void audit_open(struct audit *audit, uint64_t seed);
void audit_node_started(struct sim *sim, uint16_t node);
void audit_node_ends(struct audit *audit, uint16_t node);
/* A new table has come into force. Returns whether it declares one of the clients' slots empty. */
bool audit_table(struct audit *audit, const struct ring_in_sync *in_sync, bool has_rollbacks);

/* The next table is a recovery that goes on from an earlier one (cluster/recovery.h). */
void audit_fork(struct audit *audit);

/* Returns whether the key is one of the clients'. */
bool audit_note_eviction(struct audit *audit, struct view key);
/* Counts a read of each key at each node, so that full caches keep most of them. */
void audit_keep_hot(const struct sim *sim, const struct audit *audit);

/* Checks the slots that are served, and lets idle clients write. */
void audit_step(struct sim *sim, struct audit *audit);
/* Returns whether every slot is served, and no write is pending. */
bool audit_is_settled(const struct sim *sim, const struct audit *audit);
/* The writes that were acknowledged in this interval must survive like durable ones. */
void audit_make_durable(struct audit *audit, uint64_t from_ns, uint64_t until_ns);
/* Flushes a healthy cluster whose audit is settled, and waits for the answer. */
void audit_flush(struct sim *sim, struct audit *audit);

/* The item that the leader of a key's slot serves, or NULL. */
const struct item *audit_find(const struct sim *sim, const char *key);
/* Sends a request to a healthy cluster, and fails the run unless it succeeds. */
void audit_execute(struct sim *sim, struct audit *audit, struct request *request);

#endif
