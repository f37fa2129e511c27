/*
 * stack.h - what stands on the cluster in a node: forwarding, serve and store, under the simulator.
 *
 * Purpose: each simulated node is a process (process.h) with one to three workers and the daemon's own logic. A restart
 *   may change the number of workers, and whether worker 0 hosts the core.
 *   Operations are given to random nodes: half of them as the control plane gives its own, the others as
 *   native frames over UDP, mostly to the port of the worker that owns the key.
 * Checked: every operation of a life that lives on is answered, once, in time; a write is executed at most
 *   once in all lives of all nodes; done means executed, and what says "not executed" means that.
 * Threads: none. Memory: grows with operations; ends with stack_close().
 */
#ifndef TESTS_SIM_STACK_H
#define TESTS_SIM_STACK_H

#include "tests/sim/sim.h"

struct process;
struct stack;
struct storage;

/* Gives all nodes started from now on a store, and calls for them every few milliseconds until stack_quiet(). */
void stack_open(struct sim *sim);
/* The same, with clients that hold connections (client.h). */
void stack_open_clients(struct sim *sim);
/* Or with small caches, and nothing but clients that keep them full (load.h). */
void stack_open_load(struct sim *sim);
/* How many packets between nodes the values of such clients may take in a second; 0 without them. */
uint64_t stack_load_packets_per_s(const struct sim *sim);
bool stack_has_clients(const struct sim *sim);
void stack_close(struct sim *sim);
/* Whatever was acknowledged so far, and is from now on, must be there in the end, also where each slot has one owner. */
void stack_hold(struct sim *sim);
/* No operations from now on. */
void stack_quiet(struct sim *sim);
/* After healing: everything is answered, and a key written at any node is read at every other. */
void stack_verify(struct sim *sim);

/* The running nodes may find differences between replicas, or slots whose data they lack. */
void stack_expect_damage(struct sim *sim);
/* Damages what a node has as a replica (damage.h), and lets all of them find it. Returns how many keys that were. */
uint32_t stack_damage(struct sim *sim, uint16_t node);

/* NULL: the node is down. */
struct process *stack_process(const struct sim *sim, uint16_t node);

/* The next processes accept connections, and have this much memory for each worker; 0: more than any run writes. */
void stack_accept_connections(struct sim *sim, uint64_t shard_bytes);
/* The node's next processes have this disk (storage.h); NULL: none. */
void stack_set_storage(struct sim *sim, uint16_t node, struct storage *storage);
/* Calls the function whenever a node adopts a table. */
void stack_watch_tables(struct sim *sim, void (*on_table)(struct sim *sim, const struct authority *authority));
/* Whether all nodes run and have the newest table, in which their current processes are all in sync. */
bool stack_is_complete(const struct sim *sim);
/* With copies: the node that may answer for a slot now, or SIM_NOBODY. */
uint16_t stack_leader(const struct sim *sim, uint16_t slot);
/* What all readers see of a key at a running node; NULL: nothing. */
const struct item *stack_item(const struct sim *sim, uint16_t node, struct view key);

void stack_print_key(struct sim *sim, const char *name);

/* For the engine. */
void stack_start(struct sim *sim, uint16_t node);
void stack_stop(struct sim *sim, uint16_t node);
void stack_action(struct sim *sim, uint16_t node, const struct cluster_action *action);
/* Time for another operation; returns when the next one is due. */
uint64_t stack_issue(struct sim *sim);

#endif
