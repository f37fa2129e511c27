#include "tests/sim/nodes/damage.h"

#include <stdio.h>
#include <string.h>

enum { EXTRA = 40 };

static bool
is_replica(const struct replication *copies, uint16_t slot)
{
	return slot_set_has(&copies->synced, slot) && !slot_set_has(&copies->own, slot) &&
	       !slot_set_has(&copies->pending, slot);
}

static void
put_item(struct workers *workers, struct now now, struct view key, const char *value, uint64_t version)
{
	struct store_copy copy = { .key = key,
		.value = view_of((const uint8_t *)value, (uint32_t)strlen(value)),
		.slot = slot_of_key(key),
		.version = version,
		.digest = store_digest(workers->store, key) };

	if (!shard_apply(store_shard(workers->store, copy.slot % workers->count), &now, &copy))
		CHECK(!"room for an item");
}

/* Damages the shard's replica items that have no expiry: removes every other one and changes the rest. */
static uint32_t
damage_shard(const struct replication *copies, struct workers *workers, uint32_t worker, struct now now)
{
	struct shard *shard = store_shard(workers->store, worker);
	uint64_t position = 0;
	uint32_t done = 0;

	while (position < shard_positions(shard)) {
		uint32_t steps = 1;
		const struct item *item = shard_walk(shard, &now, &position, &steps);
		uint8_t bytes[STORED_KEY_LEN_MAX];
		struct view key;

		if (!item || item_expiry_ms(item) != 0 || !is_replica(copies, slot_of_key(item_key(item))))
			continue;
		key = view_of(bytes, item_key_len(item));
		memcpy(bytes, item_key(item).data, key.len);
		if (done++ % 2)
			put_item(workers, now, key, "damaged", item->version);
		else
			shard_apply_delete(shard, key, store_digest(workers->store, key), 0);
	}
	return done;
}

uint32_t
damage_replica(const struct replication *copies, struct workers *workers, struct now now)
{
	uint32_t done = 0;

	for (uint32_t w = 0; w < workers->count; w++)
		done += damage_shard(copies, workers, w, now);
	for (uint32_t i = 0; i < EXTRA; i++) {
		char name[16];
		int len = snprintf(name, sizeof name, "deleted-%u", i);
		struct view key = view_of((const uint8_t *)name, (uint32_t)len);

		if (!is_replica(copies, slot_of_key(key)))
			continue;
		put_item(workers, now, key, "back again", 1);
		done++;
	}
	return done;
}

bool
damage_leader(const struct replication *copies, struct workers *workers, struct now now, uint16_t slot)
{
	if (!copies->replicated || !slot_set_has(&copies->own, slot))
		return false;
	for (uint32_t w = 0; w < workers->count; w++)
		while (shard_evict(store_shard(workers->store, w), &now, SHARD_EVICT_MAX) > 0)
			;
	return true;
}
