#include "replication/stake.h"

#include <string.h>

#include "ring/in_sync.h"

/* The owners of one slot, as seen from one of them. */
struct slot_owners {
	bool self_owns, self_synced;
	uint32_t holders, receivers; /* other nodes */
	uint32_t gone;               /* in sync by the table, but dead for a long time */
};

static struct slot_owners
classify_owners(const struct ring_table *table, const struct ring_presence *presence, uint16_t slot, uint16_t self)
{
	struct slot_owners owners = { 0 };

	for (unsigned n = 0; n < ring_places(table, slot); n++) {
		uint16_t position = ring_owner(table, slot, n);
		enum presence state = (enum presence)presence->of[position];
		bool synced = ring_is_synced(table, slot, n);

		if (position == self) {
			owners.self_owns = true;
			owners.self_synced = synced && state == PRESENCE_RUNNING;
			continue;
		}
		owners.holders += synced && state == PRESENCE_RUNNING;
		owners.receivers += state == PRESENCE_RESTARTED || (!synced && presence_has_keys(presence, position));
		owners.gone += synced && state == PRESENCE_GONE;
	}
	return owners;
}

void
stake_compute(const struct ring_snapshot *ring, const struct ring_presence *presence, uint64_t id,
    struct stake *stake)
{
	const struct ring_table *table = &ring->table;
	uint16_t self = ring_find_id(&ring->topology, id);
	uint32_t majority = ring->topology.replication / 2u + 1;

	memset(stake, 0, sizeof *stake);
	if (self == RING_NOBODY)
		return;
	stake->named = presence->of[self] == PRESENCE_RUNNING;
	stake->owner = stake->named && ring_is_owner(&ring->topology, id);
	for (uint16_t slot = 0; table->copied && slot < SLOT_COUNT; slot++) {
		struct slot_owners owners = classify_owners(table, presence, slot, self);
		uint32_t listed = (uint32_t)__builtin_popcount(table->synced[slot]);

		stake->places += owners.self_owns;
		if (!owners.self_synced) {
			stake->lacking += owners.self_owns && (listed == 0 || owners.gone < listed);
			continue;
		}
		stake->held++;
		stake->sole += owners.holders == 0;
		stake->resyncing += owners.receivers > 0;
		stake->exposed += owners.receivers > 0 && owners.holders < majority;
	}
}
