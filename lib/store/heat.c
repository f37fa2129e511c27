#include "store/heat.h"

#include "store/staged.h"
#include "store/wanted.h"

_Static_assert((int)HEAT_COUNT == ITEM_FREQ_MASK && (int)HEAT_MAIN == S3FIFO_MARK_MAIN &&
    (int)HEAT_HOT_COUNT >= S3FIFO_PROMOTE_FREQ, "heat is made of eviction's own bits");

bool
item_take_unreported(const struct item *item)
{
	uint8_t *freq = (uint8_t *)(uintptr_t)&item->freq;

	if (!(__atomic_load_n(freq, __ATOMIC_RELAXED) & ITEM_UNREPORTED))
		return false;
	__atomic_fetch_and(freq, (uint8_t)~ITEM_UNREPORTED, __ATOMIC_RELAXED);
	return true;
}

bool
item_begins_period(const struct shard *shard, const struct item *item)
{
	uint8_t *freq = (uint8_t *)(uintptr_t)&item->freq;
	const uint8_t before = __atomic_load_n(freq, __ATOMIC_RELAXED);
	const uint8_t period = __atomic_load_n(&shard->read_period, __ATOMIC_RELAXED);

	if ((before & ITEM_READ_PERIOD) == period || shard_protects(shard, item))
		return false;
	__atomic_store_n(freq, (uint8_t)((before & ~ITEM_READ_PERIOD) | period), __ATOMIC_RELAXED);
	return true;
}

void
shard_set_reads_to_list(struct shard *shard, bool has_any)
{
	__atomic_store_n(&shard->has_reads_to_list, has_any, __ATOMIC_RELAXED);
}

bool
shard_has_reads_to_list(const struct shard *shard)
{
	return __atomic_load_n(&shard->has_reads_to_list, __ATOMIC_RELAXED);
}

void
heat_follow_turnover(struct shard *shard)
{
	const uint8_t first = ITEM_READ_PERIOD & -ITEM_READ_PERIOD;
	const uint64_t turnover = shard->evictions + shard->deletes_applied;

	if (turnover - shard->period_from <= shard->items / 8)
		return;
	shard->period_from = turnover;
	__atomic_store_n(&shard->read_period, (uint8_t)(shard->read_period % ITEM_READ_PERIOD + first),
	    __ATOMIC_RELAXED);
}

const struct item *
shard_next_spared(struct shard *shard, const struct now *now, uint32_t *steps)
{
	while (shard->staged && *steps > 0) {
		uint64_t position = taken_next(&shard->spared, shard->spared_position);
		const struct item *item;

		if (position == shard->entries)
			position = taken_next(&shard->spared, 0);
		if (position == shard->entries)
			break;
		--*steps;
		taken_remove(&shard->spared, position);
		shard->spared_position = position;
		/* The position may belong to another key by now. */
		item = taken_has(&shard->taken, position) ? staged_at(shard, position) : NULL;
		if (item && (item_heat(item) & HEAT_MAIN) && !shard_gone(shard, item, now->wall_ms))
			return item;
	}
	return NULL;
}

/* The item's entry in the small queue becomes stale. False: the queues have too many stale entries already. */
static bool
move_to_main(struct shard *shard, struct item *item, uint64_t position)
{
	if (s3fifo_sweep_due(&shard->queue))
		return false;
	s3fifo_remove(&shard->queue, item_queue(item), item_weight(item));
	item_set_queue(item, s3fifo_insert_main(&shard->queue, position, item_weight(item)));
	return true;
}

bool
shard_raise_heat(struct shard *shard, const struct now *now, struct view key, uint64_t digest, uint8_t heat)
{
	uint64_t position;
	struct item *item = staged_find(shard, digest, key, &position);
	/* At least one more pass through the main queue, so that the next report arrives in time. */
	uint8_t count = heat & HEAT_COUNT ? heat & HEAT_COUNT : 1, freq;

	if (!item || shard_gone(shard, item, now->wall_ms))
		return false;
	if (!shard_queues(shard, item))
		return true;
	if ((heat & HEAT_HOT) && item_is_head(item))
		wanted_add(shard, item);
	if (!(item_heat(item) & HEAT_MAIN) && (heat & HEAT_MAIN) && !move_to_main(shard, item, position))
		count = S3FIFO_FREQ_MAX; /* eviction will move it */
	freq = __atomic_load_n(&item->freq, __ATOMIC_RELAXED);
	if ((freq & ITEM_FREQ_MASK) < count)
		__atomic_store_n(&item->freq, (uint8_t)((freq & ~ITEM_FREQ_MASK) | count), __ATOMIC_RELAXED);
	return true;
}
