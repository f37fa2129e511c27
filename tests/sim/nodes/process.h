/*
 * process.h - a simulated slipringd: workers, the daemon's own logic (node/logic.h), and a thread scheduler.
 *
 * Purpose: executes the logic's actions on the simulated network and mailboxes, as app/slipringd/core does on real
 *   ones. The core is a thread, or worker 0 hosts it. The seed decides which thread makes the next step, so rounds
 *   overlap as they do on several CPUs. An idle thread sleeps, and is woken only by the events that wake it in the
 *   daemon.
 * Not simulated: two threads inside one step (`make race` covers that).
 * Threads: none. Memory: from process_start() to process_stop().
 */
#ifndef TESTS_SIM_NODES_PROCESS_H
#define TESTS_SIM_NODES_PROCESS_H

#include "node/host.h"
#include "tests/sim/sim.h"
#include "serve/redis/run/step_board.h"
#include "tests/sim/nodes/workers.h"

enum { PROCESS_COMMANDS_MAX = 16 };

/* A stall of up to this length does not make any answer late. */
#define PAUSE_SHORT_NS (20 * NS_PER_MS)

struct process;
struct storage;

struct process_config {
	uint32_t worker_count;
	bool hosted;          /* worker 0 runs the core */
	bool connections;     /* clients connect, and may cache keys */
	uint64_t shard_bytes; /* item memory per worker, or 0 for more than any run writes */
	struct prng *prng;    /* decides the order of threads */
	struct storage *storage; /* opened; NULL: persistence is off */
	/* As in struct workers; the context is the struct sim. */
	void (*on_reply)(void *context, uint32_t node, const struct reply *reply);
	void (*on_home)(void *context, uint32_t node, struct mail *mail);
	/* The core has published a new table or lease to the workers. */
	void (*on_published)(struct process *process, const struct node_action *action);
	/* The items of these slots are about to be dropped. */
	void (*on_fence)(struct process *process, const struct slot_set *slots);
};

struct process {
	struct node_logic logic;
	struct counters counters;
	struct process_config config;
	struct sim *sim;
	struct step_board steps;
	struct workers workers;
	struct thread core;        /* unless it is hosted */
	struct host host;
	uint16_t node;
	bool core_in_round;
	uint64_t detached_ns;      /* by the simulator's clock: when the core has last found it detached */
	uint64_t core_due_ns;      /* by the node's clock */
	struct cluster_event commands[PROCESS_COMMANDS_MAX];
	uint32_t command_count;
	/* set by the caller: a worker occasionally sleeps this long at most, even with work */
	uint64_t pause_ns;
	uint64_t long_stall_end_ns;         /* end of the last stall or pause that was longer than PAUSE_SHORT_NS */
};

void process_start(struct process *process, struct sim *sim, uint16_t node, const struct process_config *config);
/* For all processes that start from now on; enum keyspace_flag. */
void process_set_keyspace_events(uint32_t flags);
/* Likewise the longest message without a crate (pubsub/broker.h); 0: the default. */
void process_set_inline_max(uint32_t len);
/* The same for the pages of large collections; 0: the default. */
void process_set_page_size(uint32_t bytes);
/* The same for serve_config.attempt_work; with 0, the seed decides. */
void process_set_attempt_work(uint32_t work);
/* The same for a larger store, whose table is larger as well; 0: the default. */
void process_set_store_bytes(uint64_t bytes);
/* The same for reads at replicas. Nodes without them have read repair. */
enum replica_reads_choice { REPLICA_READS_BY_SEED, REPLICA_READS_ALWAYS, REPLICA_READS_NEVER };
void process_set_replica_reads(enum replica_reads_choice choice);
/* The node's next processes evict nothing, and are full at about so many keys for each worker. 0: as usual. */
void process_protect_keys(uint16_t node, uint32_t keys_max);

struct process_shards {
	uint32_t count, bytes; /* count 0: as usual */
	enum eviction_policy eviction;
	uint32_t items_max;    /* of each; 0: the table grows */
	uint32_t overhead_max;
};

/* The node's next processes all have these shards, whatever is set above. */
void process_set_shards(uint16_t node, struct process_shards shards);
void process_stop(struct process *process);
/* Whether any thread has begun a round and not ended it. */
bool process_is_in_round(const struct process *process);
/* The last save of a process that stops cleanly. No thread may be in a round. */
void process_save(struct process *process);

/* Runs all threads until none is ready. The event is a command for the core, or CLUSTER_TICK. */
void process_run(struct process *process, const struct cluster_event *event);
/* Returns the time at which the process must run again, by the node's clock. */
uint64_t process_deadline(struct process *process);

/* The workers are threads 0 to worker_count - 1. The core is the next one, unless it is hosted. */
uint32_t process_thread_count(const struct process *process);
struct thread *process_thread(struct process *process, uint32_t index);
/* Whether the node has been detached (serve/notify/detached.h) since about that time of the simulator. */
bool process_was_detached(const struct process *process, uint64_t since_ns);
/* What an idle process has not given back, or NULL. */
const char *process_leak(struct process *process);

#endif
