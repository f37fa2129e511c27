/* The ways in which a copy from another node or from the log enters a shard: whole, or as a patch. */
#include "base/patch.h"
#include "base/prefetch.h"
#include "store/page_items.h"
#include "store/staged.h"

/* A longer page gets a new item for each patch. */
enum { PATCHED_PAGE_MAX = 8192 };

void
shard_prefetch_apply(const struct shard *shard, uint64_t digest, uint16_t slot)
{
	prefetch_read(&shard->fence->since[SCOPE_ALL][slot]);
	prefetch_read(&shard->fence->told[SCOPE_ALL][slot]);
	prefetch_write(&shard->slots.in[0].keys.visible[slot]);
	ghost_prefetch(&shard->queue.ghost, digest);
	shard_prefetch_staged(shard, digest);
}

bool
shard_apply(struct shard *shard, const struct now *now, const struct store_copy *copy)
{
	return shard_store_copy(shard, now, copy, NULL);
}

/* Returns false if the page needs a new item. */
static ON_WORKER bool
patch_page(struct shard *shard, const struct store_copy *copy, struct item *page)
{
	const struct tree_name name = page_key_tree(copy->key);
	const uint32_t len = patch_result_len(copy->value);
	uint8_t result[PATCHED_PAGE_MAX];

	if (len > sizeof result || !page_fits(page, len, 0) || !shard_may_patch_page(shard, &name, copy->digest))
		return false;
	patch_apply(copy->value, page_value(page), result);
	page->page_notes &= (uint16_t)~PAGE_NOTE_SOUND;
	page_rewrite(page, view_of(result, len), shard_copy_version(shard, copy));
	shard_follow(shard, page->version);
	figure_add(&shard->total_items, 1);
	return true;
}

bool
shard_apply_patch(struct shard *shard, const struct now *now, const struct store_copy *copy)
{
	const bool is_page = key_is_page(copy->key);
	const struct tree_name name = is_page ? page_key_tree(copy->key) : (struct tree_name){ 0 };
	uint64_t position;
	struct item *base = is_page ? trees_page(&shard->trees, &name, page_key_number(copy->key)) :
	    staged_find(shard, copy->digest, copy->key, &position);

	if (!base || shard_gone(shard, base, now->wall_ms) || !patch_fits(copy->value, item_value(base)))
		return false;
	if (!is_page || !patch_page(shard, copy, base))
		shard_store_copy(shard, now, copy, base);
	return true;
}

bool
shard_is_protected(const struct shard *shard, struct view key, uint32_t client_flags, uint64_t expiry_ms)
{
	return eviction_covers(shard->eviction, eviction_protector(key_is_page(key), client_flags, expiry_ms));
}
