#include "store/staged_patch.h"

#include "store/flush.h"
#include "store/staged_ring.h"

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
	version = shard_flushed_below(shard, 0);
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
	from = source_of(base);
	to = source_of(item);
	return patch_make(recipe, &from, &to);
}

void
staged_patch(struct shard *shard, uint64_t after)
{
	struct staged *staged = shard->staging;
	uint64_t lasting;

	if (!__atomic_load_n(&shard->fence->makes_patches, __ATOMIC_RELAXED))
		return;
	lasting = lasting_version(shard);
	for (uint64_t number = (after > staged->gone ? after : staged->gone) + 1; number <= staged->put; number++) {
		struct staged_write *write = staged_write_at(staged, number);
		const struct item *base = write->wants_patch && !write->ended ? staged_replaced(shard, write) : NULL;

		if (!base || base->version < lasting)
			continue;
		__builtin_prefetch(staged_recipe_at(staged, number + 2), 1);
		write->patched = make_recipe(staged_recipe_at(staged, number), base, write->item);
		if (write->patched && !__atomic_load_n(&shard->fence->has_patches, __ATOMIC_RELAXED))
			__atomic_store_n(&shard->fence->has_patches, true, __ATOMIC_RELAXED);
	}
}
