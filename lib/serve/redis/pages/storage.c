#include "serve/redis/pages/storage.h"

#include "base/mutation.h"
#include "base/prng.h"
#include "serve/redis/run/limits.h"
#include "serve/route.h"
#include "store/protection.h"
#include "store/reap.h"

enum { WORK_PER_WRITE = 200 };

static struct storage *
storage_of(const struct workspace *space)
{
	return (struct storage *)(void *)space->source;
}

/* The page's bytes are searched at once, so its cache misses should overlap. */
static void
prefetch_page(struct view page)
{
	for (uint32_t at = 0; at < page.len && at < 2 * PAGE_SIZE_DEFAULT; at += 64)
		__builtin_prefetch(page.data + at);
}

static ON_WORKER struct view
find_page(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	struct storage *storage = (struct storage *)(void *)source;
	const struct serve *serve = storage->serve;
	uint8_t room[PAGE_KEY_LEN];
	const struct view key = page_key(room, name, number);
	const struct item *page = shard_find(serve->shard, storage->now, key, store_digest(serve->config.store, key));

	if (!page) {
		storage->name = *name;
		return view_of(NULL, 0);
	}
	prefetch_page(item_value(page));
	return item_value(page);
}

static bool
expect_pages(struct page_source *source, uint64_t bytes)
{
	return write_set_expect(((struct storage *)(void *)source)->writes, bytes);
}

struct page_source
storage_source(const struct serve *serve)
{
	return (struct page_source){ .find = find_page,
		.page_size = serve->config.page_size > 0 ? serve->config.page_size : PAGE_SIZE_DEFAULT,
		.may_store = !serve->config.ring || (serve->ring && serve->ring->snapshot.has_pages) };
}

void
storage_begin(struct storage *storage, struct serve *serve, const struct now *now, struct write_set *writes)
{
	storage->source = storage_source(serve);
	storage->source.expect = writes ? expect_pages : NULL;
	storage->source.removable_pages =
	    (limits_allow_large_writes(serve) ? STORE_STEP_KEYS : WRITE_SET_KEYS_MAX) / 4;
	storage->writes = writes;
	storage->source.room = protection_exchange_room(serve->shard);
	storage->serve = serve;
	storage->now = now;
	storage->key_len = 0;
}

/* Ids must differ between all nodes and their restarts, and no client may guess one. */
struct workspace
storage_workspace(struct storage *storage, struct writer region, struct allowance *allowance)
{
	const uint64_t seed = prng_next(&storage->serve->tree_ids);

	return (struct workspace){ .region = region, .allowance = allowance, .source = &storage->source, .seed = seed,
		.seed_of_ids = seed ^ storage->now->wall_ms };
}

struct tree_head
storage_head(struct workspace *space, struct view key, struct view value)
{
	struct storage *storage = storage_of(space);
	const struct tree_head head = tree_head_read(value, key_database(key));

	if (space->fault != FAULT_NONE)
		return head;
	storage->name = head.name;
	storage->key_len = key.len;
	memcpy(storage->key, key.data, key.len);
	if (!shard_has_whole(storage->serve->shard, &head.name) && !MUTATED(&storage->serve->config, PARTS_ARE_SERVED))
		workspace_fail(space, FAULT_MISSING);
	return head;
}

/* The control plane may ask a replica, whose resync is still bringing the pages. */
bool
storage_evict_missing(struct storage *storage)
{
	const struct serve *serve = storage->serve;
	const struct view key = view_of(storage->key, storage->key_len);

	return route_is_ours(serve, slot_of_key(key)) &&
	    shard_evict_tree(serve->shard, storage->now, &storage->name, key);
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Returns false if the write set has failed. */
static ON_WORKER bool
write_page(const struct storage *storage, const struct tree_name *name, const struct page_copy *page)
{
	struct shard *shard = storage->serve->shard;
	uint8_t room[PAGE_KEY_LEN];
	const struct view key = page_key(room, name, page->number);
	const uint64_t digest = store_digest(storage->serve->config.store, key);
	struct item *item;

	if (page->is_freed) {
		item = shard_find(shard, storage->now, key, digest);
		if (item)
			shard_remove(shard, item, digest);
		return true;
	}
	CHECK(page->len <= VALUE_LEN_MAX);
	if (shard_take_plain(shard, storage->now, key, page->len, &item) != STORE_OK)
		return false;
	memcpy(item_value_room(item), page->bytes, page->len);
	return shard_publish(shard, storage->now, item, digest) == STORE_OK;
}

struct view
storage_write(struct paged *paged, struct view key, uint8_t room[TREE_HEAD_LEN])
{
	struct pages *pages = &paged->pages;

	if (!pages->is_stored) {
		pages->head.name.tag = slot_tag(slot_of_key(key));
		pages->head.name.database = key_database(key);
	}
	for (const struct page_copy *page = pages->changed; page; page = page->next)
		if (page_has_changed(page) && workspace_charge(pages->space, WORK_PER_WRITE + page->len / 8) &&
		    !write_page(storage_of(pages->space), &pages->head.name, page))
			workspace_fail(pages->space, FAULT_CALLER);
	return tree_head_write(room, &pages->head);
}
