/* numbered_ring.h - a ring for tests: identical members with the ids 1 to `count`, and their table of owners. */
#ifndef TESTS_NUMBERED_RING_H
#define TESTS_NUMBERED_RING_H

#include <stdlib.h>

#include "base/check.h"
#include "ring/table.h"

static inline void
numbered_ring(struct ring_snapshot *ring, uint64_t epoch, uint16_t count, uint8_t replication)
{
	void *scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);

	CHECK(scratch);
	ring->topology = (struct ring_topology){ .epoch = epoch, .replication = replication };
	for (uint16_t i = 0; i < count; i++)
		CHECK(ring_topology_add(&ring->topology,
		    &(struct ring_member){ .id = i + 1u, .index = i, .weight = 64, .state = RING_ALIVE }));
	ring_build(&ring->topology, scratch, &ring->table);
	free(scratch);
}

#endif
