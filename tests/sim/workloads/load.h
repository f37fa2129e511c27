/*
 * load.h - clients that keep small caches full: deep pipelines, values up to 1 MiB, and client-side caching.
 *
 * Purpose: Redis and memcached clients each write their own keys, through any node. Other Redis clients, on several
 *   nodes, read these keys with CLIENT TRACKING.
 * Checked: 1. Each command is answered once, in order. 2. A value that is read is intact, and no acknowledged write has
 *   superseded it: neither a SET, nor a deletion, nor a conditional write that found the key missing. 3. At the end,
 *   the same holds for the values on each replica and in the caches of the tracking clients.
 * Not checked: misses, because a full cache may evict any key.
 * Threads: none. Memory: from load_create() to load_destroy().
 */
#ifndef TESTS_SIM_WORKLOADS_LOAD_H
#define TESTS_SIM_WORKLOADS_LOAD_H

#include "tests/sim/nodes/process.h"

struct load;

/* Draws the size of the largest value from the seed. */
struct load *load_create(struct sim *sim);
void load_destroy(struct load *load); /* accepts NULL */
/* Gives a node that is about to start room for only a few of the largest values. */
void load_size_node(const struct load *load, struct process_config *config);
/* Returns a generous upper bound on the traffic that these values cause between nodes, including resyncs. */
uint64_t load_bytes_per_s_max(const struct load *load);

/* Lets one client send a pipeline. Returns the time at which the next one is due. */
uint64_t load_act(struct load *load);
/* Checks the node's answers, and sends the requests that did not fit into the connection before. */
void load_read(struct load *load, uint16_t node);
void load_node_ends(struct load *load, uint16_t node);
/* Runs the final checks. Call after all faults are healed. */
void load_verify(struct load *load);

#endif
