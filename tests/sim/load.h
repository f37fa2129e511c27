/*
 * load.h - clients that keep small caches full: deep pipelines, values up to 1 MiB, and client-side caching.
 *
 * Purpose: Redis and memcached clients each write keys of their own, through any node. Other Redis clients, on several
 *   nodes, read these keys with CLIENT TRACKING.
 * Checked: 1. each command is answered once, in order. 2. a value that is read is whole, and no acknowledged write has
 *   replaced it: neither a SET nor a deletion, nor a conditional write that found the key missing. 3. in the end the
 *   same holds for what each replica has, and for what the tracking clients still have cached.
 * Not checked: misses, because a full cache may evict any key.
 * Threads: none. Memory: from load_create() to load_destroy().
 */
#ifndef TESTS_SIM_LOAD_H
#define TESTS_SIM_LOAD_H

#include "tests/sim/process.h"

struct load;

/* Draws the size of the largest value from the seed. */
struct load *load_create(struct sim *sim);
void load_destroy(struct load *load); /* NULL is nothing */
/* Gives a node that is about to start room for only a few of the largest values. */
void load_size_node(const struct load *load, struct process_config *config);
/* A generous bound on what its values make nodes send to each other, resyncs included. */
uint64_t load_bytes_per_s_max(const struct load *load);

/* One client sends a pipeline. Returns when the next one does. */
uint64_t load_act(struct load *load);
/* Judges what the node has answered, and sends what did not fit before. */
void load_read(struct load *load, uint16_t node);
void load_node_ends(struct load *load, uint16_t node);
/* After healing. */
void load_verify(struct load *load);

#endif
