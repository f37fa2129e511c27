#include "tests/sim/checkers/equal.h"

#include <string.h>

#include "ring/in_sync.h"
#include "ring/slot.h"
#include "store/protection.h"

enum { NODES = 64 };

/* For each node and slot, the sum of the hashes of its items. */
static uint64_t sums[NODES][SLOT_COUNT];

static uint64_t
hash_item(const struct item *item, bool versions)
{
	uint64_t hash = (versions ? item->version : 1) ^ (uint64_t)item_client_flags(item) << 32;

	for (uint32_t i = 0; i < item_key_len(item) + item->value_len; i++)
		hash = (hash ^ item->bytes[i]) * 0x100000001b3ull;
	return hash ^ hash >> 29;
}

uint32_t
equal_missing(const struct ring_table *table)
{
	uint32_t missing = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		missing += table->synced[slot] != (1u << table->owner_count) - 1;
	return missing;
}

void
equal_record(struct sim *sim, uint16_t node, struct workers *workers, bool versions)
{
	struct now now = sim_now(sim, node);
	struct store_keys counted = { 0, 0 };
	uint64_t listed = 0;

	memset(sums[node], 0, sizeof sums[node]);
	for (uint32_t w = 0; w < workers->count; w++) {
		struct shard *shard = store_shard(workers->store, w);
		uint64_t position = 0;

		while (position < shard_positions(shard)) {
			uint32_t steps = 1024;
			const struct item *item = shard_walk(shard, &now, &position, &steps);

			if (!item || item_expiry_ms(item) != 0)
				continue;
			if (store_eviction(workers->store) != EVICTION_AUTO || item_protector(item) == EVICTION_AUTO)
				sums[node][slot_of_key(item_key(item))] += hash_item(item, versions);
			listed += !item_is_page(item);
		}
	}
	for (uint8_t database = 0; database < (uint8_t)DATABASE_COUNT; database++) {
		const struct store_keys part = store_count_keys(workers->store, database, NULL);

		counted.keys += part.keys;
		counted.expiring += part.expiring;
	}
	if (counted.keys - counted.expiring != listed)
		sim_fail(sim, "n%u counts %llu keys without an expiry, but holds %llu", node + 1u,
		    (unsigned long long)(counted.keys - counted.expiring), (unsigned long long)listed);
}

void
equal_check(struct sim *sim, const struct ring_snapshot *ring)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT && !sim->failure[0]; slot++) {
		uint16_t leader = sim_find(sim, ring->topology.members[ring_owner(&ring->table, slot, 0)].id);

		for (unsigned n = 1; n < ring_places(&ring->table, slot); n++) {
			uint16_t node = sim_find(sim, ring->topology.members[ring_owner(&ring->table, slot, n)].id);

			if (sums[node][slot] != sums[leader][slot])
				sim_fail(sim, "n%u and n%u have different items in slot %u", leader + 1u, node + 1u,
				    slot);
		}
	}
}
