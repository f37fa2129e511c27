#include "store/nominees.h"

#include "store/shard.h"

bool
nominee_put(struct nominee_ring *ring, const struct tree_name *name)
{
	if (ring->put - ring->taken == NOMINEES_MAX)
		return false;
	ring->names[ring->put % NOMINEES_MAX] = *name;
	ring->put++;
	return true;
}

const struct tree_name *
nominee_peek(const struct nominee_ring *ring)
{
	return ring->taken != ring->put ? &ring->names[ring->taken % NOMINEES_MAX] : NULL;
}

void
nominee_drop(struct nominee_ring *ring)
{
	CHECK(ring->taken != ring->put);
	ring->taken++;
}

struct nominees *
shard_nominees(struct shard *shard)
{
	return eviction_is_selective(shard->eviction) ? &shard->nominees : NULL;
}

bool
nominees_cover(const struct shard *shard, const struct tree_name *name)
{
	return slot_set_has(&shard->nominees.foreign, slot_of_tag(name->tag));
}

bool
nominees_add(struct shard *shard, struct tree_record *record)
{
	CHECK(record->heads > 0 && !record->is_leaving);
	if (!nominee_put(&shard->nominees.out, &record->name))
		return false;
	trees_set_leaving(&shard->trees, record, true);
	trees_file(shard, record);
	return true;
}
