/* Derives from a table which slots this node leads, and which are too under-replicated to accept writes. */
#include <string.h>

#include "serve/level.h"

void
serve_ring_own(struct serve_ring *ring, uint64_t id)
{
	ring->self = ring_find_id(&ring->snapshot.topology, id);
	ring->copied = ring->snapshot.table.copied;
	ring->dormant = ring->frozen = false;
	for (uint16_t slot = 0; ring->copied && slot < SLOT_COUNT; slot++) {
		ring->dormant |= ring_is_dormant(&ring->snapshot.table, slot);
		ring->frozen |= ring_is_frozen(&ring->snapshot.table, slot);
	}
	ring->own = (struct slot_set){ .bits = { 0 } };
	for (uint32_t slot = 0; ring->self != RING_NOBODY && slot < SLOT_COUNT; slot++)
		if (ring_executor(&ring->snapshot.table, (uint16_t)slot) == ring->self)
			slot_set_add(&ring->own, (uint16_t)slot);
}

/*
 * Whether the keys are to have several copies, and the cluster has too few nodes to keep them. A table that replicates
 * only while slots move does not count. With disks, two nodes do keep two copies, and need each other for everything.
 */
static bool
lacks_nodes(const struct ring_snapshot *ring)
{
	uint32_t members = 0;

	for (uint16_t i = 0; i < ring->topology.count; i++)
		members += ring->topology.members[i].state != RING_LEFT;
	return ring->topology.replication >= 2 &&
	    (!ring->table.copied || ring->table.owner_count < 2 || (members < 3 && !ring->has_disks));
}

static enum level
level_of_writes(const struct serve_ring *ring, enum level write)
{
	if (write != LEVEL_DEFAULT)
		return write;
	return ring->lacks_nodes || (ring->copied && ring->snapshot.topology.replication >= 3) ? LEVEL_QUORUM :
	    LEVEL_ONE;
}

void
serve_ring_level(const struct serve_ring *before, struct serve_ring *ring, enum level write)
{
	unsigned replication = ring->snapshot.topology.replication;
	bool moved = !before || before->snapshot.topology.epoch != ring->snapshot.topology.epoch;
	bool named = write != LEVEL_DEFAULT;

	ring->lacks_nodes = !named && lacks_nodes(&ring->snapshot);
	ring->write_level = (uint8_t)level_of_writes(ring, write);
	if (!moved && before->write_level == ring->write_level && before->lacks_nodes == ring->lacks_nodes) {
		ring->scant = before->scant;
		ring->strict = before->strict;
		return;
	}
	memset(&ring->scant, 0, sizeof ring->scant);
	ring->strict = false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		unsigned wants = level_wants((enum level)ring->write_level, replication);
		const struct ring_table *table = &ring->snapshot.table;
		unsigned complete =
		    (table->synced[slot] | table->eligible[slot] | table->dormant[slot]) & RING_OWNER_BITS;
		bool reached = named || (unsigned)__builtin_popcount(complete) >= wants || (before && before->copied &&
		    (slot_set_has(&before->scant, (uint16_t)slot) || level_synced(before, (uint16_t)slot) >= wants));

		if (!ring->lacks_nodes && (level_synced(ring, (uint16_t)slot) >= wants || !reached))
			continue;
		slot_set_add(&ring->scant, (uint16_t)slot);
		ring->strict = true;
	}
}
