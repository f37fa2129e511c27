#include "store/staged_patch.h"

#include "store/flush.h"
#include "store/staged_ring.h"

/*
 * Whether a flush may hide the base but not the write that has just got its version. Another thread may be choosing a
 * flush's version. If it begins after this check, it sees the write's version, and the flush hides both.
 */
static bool
may_flush_base(const struct shard *shard, const struct now *now, const struct item *base)
{
	const struct fence *fence = shard->fence;
	uint64_t word;

	__atomic_thread_fence(__ATOMIC_SEQ_CST);
	if (__atomic_load_n(&fence->choosing, __ATOMIC_ACQUIRE) != 0)
		return true;
	word = __atomic_load_n(&shard->flush->word, __ATOMIC_ACQUIRE);
	return base->version < __atomic_load_n(&fence->chosen, __ATOMIC_ACQUIRE) ||
	    base->version < fence_newest(fence) || base->version < shard_flushed_below(shard, now->wall_ms) ||
	    (word != FLUSH_NONE && base->version < flush_boundary(word));
}

static bool
may_expire_first(const struct now *now, const struct item *base, const struct item *item)
{
	const uint64_t expiry_ms = item_expiry_ms(base);

	return expiry_ms != item_expiry_ms(item) || (expiry_ms != 0 && expiry_ms < now->wall_ms + PATCH_LIFETIME_MIN_MS);
}

static struct patch_source
source_of(const struct item *item)
{
	return patch_source_of(item_value(item), item_is_page(item), item_client_flags(item));
}

void
staged_patch(struct shard *shard, const struct now *now)
{
	struct staged *staged = shard->staging;
	struct staged_write *write = staged_write_at(staged, staged->put);
	const struct item *base;
	struct patch_source from, to;

	if (!__atomic_load_n(&shard->fence->makes_patches, __ATOMIC_RELAXED))
		return;
	base = staged_replaced(shard);
	if (!base || item_client_flags(base) != item_client_flags(write->item) ||
	    may_expire_first(now, base, write->item) || may_flush_base(shard, now, base))
		return;
	from = source_of(base);
	to = source_of(write->item);
	write->patched = patch_make(staged_recipe_at(staged, staged->put), &from, &to);
	__builtin_prefetch(staged_recipe_at(staged, staged->put + 2), 1);
	if (write->patched && !__atomic_load_n(&shard->fence->has_patches, __ATOMIC_RELAXED))
		__atomic_store_n(&shard->fence->has_patches, true, __ATOMIC_RELAXED);
}
