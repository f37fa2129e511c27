/*
 * slow_resync.h - nodes restart one after the other in a full cache, and their resyncs pause halfway for many seconds.
 *
 * The clients of collections.h use their keys all the time, and another one writes strings that nobody reads.
 * Checks: 1. No collection is lost or missed. 2. With half of the seeds, the resyncing node also loses pages of the
 *   collections that are only read. These may be missed for a while, but in the end all their owners have them whole.
 * Threads: none. Memory: static.
 */
#ifndef TESTS_SIM_NODES_SLOW_RESYNC_H
#define TESTS_SIM_NODES_SLOW_RESYNC_H

#include "tests/sim/sim.h"

enum { SLOW_RESYNC_SHARD = 256 << 10 };

/* In a healthy cluster, whose collections were opened with CACHE_HOT. */
void slow_resync_run(struct sim *sim);

#endif
