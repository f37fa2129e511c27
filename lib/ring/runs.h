/*
 * runs.h - the parts of ring_build() that only version 2 of the table needs.
 *
 * Purpose: version 2 draws owners once for each run of RING_RUN_SLOTS slots, so that a slot map has few ranges. With
 *   so few draws the first owners would be uneven, and runs_balance() corrects that. runs_blend() makes the tables
 *   through which a cluster moves between the versions. doc/reference/RING.md specifies both.
 * Threads: none. Memory: the caller's. Pure.
 */
#ifndef RING_RUNS_H
#define RING_RUNS_H

#include "ring/share.h"

/* Reorders the owners of some runs, so that each member is the first owner of about its share of the slots. */
void runs_balance(const struct share *share, const struct ring_topology *topology, struct ring_table *table);

/* Turns *table, of version 1, into the table of topology->stage. `target` is version 2 of the same topology. */
void runs_blend(const struct share *share, const struct ring_topology *topology, const struct ring_table *target,
    struct ring_table *table);

#endif
