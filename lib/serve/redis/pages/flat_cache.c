#include "serve/redis/pages/flat_cache.h"

enum { IDLE_MS = 250, SHARD_PART = 16 };

struct item *
flat_cache_find(struct flat_cache *cache, const struct now *now, const struct item *head)
{
	for (struct flat_value *value = cache->values; value < cache->values + cache->count; value++)
		if (value->version == head->version && value->id == item_head(head).name.id) {
			value->used_ns = now->mono_ns;
			return value->item;
		}
	return NULL;
}

/* Responses may still refer to it. Returns false if it must stay for now. */
static ON_WORKER bool
drop_value(struct flat_cache *cache, struct shard *shard, struct flat_value *value)
{
	const uint32_t len = value->item->value_len;

	if (!shard_retire(shard, value->item))
		return false;
	cache->bytes -= len;
	*value = cache->values[--cache->count];
	return true;
}

static struct flat_value *
find_oldest(struct flat_cache *cache)
{
	struct flat_value *oldest = cache->values;

	for (struct flat_value *value = cache->values; value < cache->values + cache->count; value++)
		oldest = value->used_ns < oldest->used_ns ? value : oldest;
	return oldest;
}

void
flat_cache_add(struct flat_cache *cache, struct shard *shard, const struct now *now, const struct item *head,
    struct view value)
{
	struct item *item;

	while (cache->count == FLAT_CACHE_VALUES || cache->bytes > shard_budget(shard) / SHARD_PART)
		if (!drop_value(cache, shard, find_oldest(cache)))
			return;
	if (shard_take_plain(shard, now, item_key(head), value.len, &item) != STORE_OK)
		return;
	memcpy(item_value_room(item), value.data, value.len);
	cache->values[cache->count++] =
	    (struct flat_value){ item, item_head(head).name.id, head->version, now->mono_ns };
	cache->bytes += value.len;
}

void
flat_cache_tick(struct flat_cache *cache, struct shard *shard, const struct now *now)
{
	for (uint32_t i = cache->count; i-- > 0;)
		if (now->mono_ns > cache->values[i].used_ns + IDLE_MS * NS_PER_MS)
			drop_value(cache, shard, &cache->values[i]);
}
