#include "store/staged_patch.h"

#include "base/prefetch.h"
#include "store/flush.h"
#include "store/staged_ring.h"

enum { PATCH_BATCH = 16, PREFETCHED_MAX = 704 /* a page of the default size */ };

/*
 * A flush may hide a base below this version, but not the write that was made from it. Another thread may be choosing a
 * flush's version. If it begins after this call, it sees the versions of all staged writes, and its flush hides them.
 */
static uint64_t
lasting_version(const struct shard *shard)
{
	uint64_t version, word;

	__atomic_thread_fence(__ATOMIC_SEQ_CST);
	if (__atomic_load_n(&shard->fence->choosing, __ATOMIC_ACQUIRE) != 0)
		return UINT64_MAX;
	word = __atomic_load_n(&shard->flush->word, __ATOMIC_ACQUIRE);
	version = shard_flushed_below(shard);
	fence_lift(&version, word != FLUSH_NONE ? flush_boundary(word) : 0); /* it may be due only later */
	fence_lift(&version, __atomic_load_n(&shard->fence->chosen, __ATOMIC_ACQUIRE));
	fence_lift(&version, fence_newest(shard->fence));
	return version;
}

static bool
may_expire_first(const struct item *base, const struct item *item)
{
	const uint64_t expiry_ms = item_expiry_ms(base);

	return expiry_ms != item_expiry_ms(item) ||
	    (expiry_ms != 0 && expiry_ms < version_wall_ms(item->version) + PATCH_LIFETIME_MIN_MS);
}

static struct patch_source
source_of(const struct item *item)
{
	return patch_source_of(item_value(item), item_is_page(item), item_client_flags(item));
}

static bool
make_recipe(struct patch_recipe *recipe, const struct item *base, const struct item *item)
{
	struct patch_source from, to;

	if (item_client_flags(base) != item_client_flags(item) || may_expire_first(base, item))
		return false;
	/* Only a whole head marks the log for earlier releases (proto/peer/change.h). */
	if (base->value_len != item->value_len && tree_is_overflow_head(item_client_flags(item), item_value(item)))
		return false;
	if (value_needs_level_11(item_client_flags(item), item_value(item)) &&
	    !value_needs_level_11(item_client_flags(base), item_value(base)))
		return false;
	from = source_of(base);
	to = source_of(item);
	return patch_make(recipe, &from, &to);
}

static void
prefetch_item(const struct item *item, uint32_t value_len)
{
	for (uint32_t at = 0; at < PREFETCHED_MAX && at < value_len + 128; at += 64)
		prefetch_read((const uint8_t *)item + at);
}

/* Items and bases have left the CPU's cache during a long round. Each loop lets the misses of the next one overlap. */
static void
patch_batch(struct shard *shard, const uint64_t *numbers, uint32_t count, uint64_t lasting)
{
	struct staged *staged = shard->staging;
	const struct item *bases[PATCH_BATCH];

	for (uint32_t i = 0; i < count; i++)
		bases[i] = staged_replaced(shard, staged_write_at(staged, numbers[i]));
	for (uint32_t i = 0; i < count; i++)
		prefetch_read(bases[i]);
	for (uint32_t i = 0; i < count; i++) {
		struct staged_write *write = staged_write_at(staged, numbers[i]);

		if (i + 1 < count && bases[i + 1]) {
			const struct item *next = staged_write_at(staged, numbers[i + 1])->item;

			prefetch_item(next, next->value_len);
			prefetch_item(bases[i + 1], next->value_len);
		}
		if (!bases[i] || bases[i]->version < lasting)
			continue;
		write->patched = make_recipe(staged_recipe_at(staged, numbers[i]), bases[i], write->item);
	}
}

void
staged_patch(struct shard *shard, uint64_t after)
{
	struct staged *staged = shard->staging;
	const uint64_t lasting = lasting_version(shard);
	uint64_t numbers[PATCH_BATCH];
	uint32_t count = 0;

	for (uint64_t number = (after > staged->gone ? after : staged->gone) + 1; number <= staged->put; number++) {
		const struct staged_write *write = staged_write_at(staged, number);

		if (!write->wants_patch || write->ended)
			continue;
		prefetch_read(write->item);
		prefetch_write(staged_recipe_at(staged, number));
		numbers[count++] = number;
		if (count < PATCH_BATCH)
			continue;
		patch_batch(shard, numbers, count, lasting);
		count = 0;
	}
	patch_batch(shard, numbers, count, lasting);
}
