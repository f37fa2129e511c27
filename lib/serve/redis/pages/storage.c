#include "serve/redis/pages/storage.h"

#include "base/mutation.h"
#include "base/prng.h"
#include "proto/peer/feature.h"
#include "proto/relay.h"
#include "serve/redis/run/limits.h"
#include "serve/route.h"
#include "store/page_items.h"
#include "store/protection.h"
#include "store/reap.h"

enum { WORK_PER_WRITE = 200, MEMBERS_SPARE_MAX = 92 };

_Static_assert(ITEM_HEADER_LEN + PAGE_KEY_LEN + OVERFLOW_PAGE_LEN == 8192, "a size class");

static struct storage *
storage_of(const struct workspace *space)
{
	return (struct storage *)(void *)space->source;
}

/* A page from a peer or a log is checked when it is first read. */
static ON_WORKER struct view
find_page(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	struct storage *storage = (struct storage *)(void *)source;
	struct item *page = shard_find_page(storage->serve->shard, name, number);

	if (!page) {
		storage->name = *name;
		return view_of(NULL, 0);
	}
	if (__builtin_expect(!(page->page_notes & PAGE_NOTE_SOUND), 0)) {
		if (!page_is_sound(item_value(page)))
			return view_of(page->bytes, 0);
		page->page_notes |= PAGE_NOTE_SOUND;
	}
	return page_value(page);
}

static ON_WORKER struct view
find_bytes(struct page_source *source, const struct tree_name *name, uint32_t number)
{
	struct storage *storage = (struct storage *)(void *)source;
	const struct item *page = shard_find_page(storage->serve->shard, name, number);

	if (!page)
		storage->name = *name;
	return page ? item_value(page) : view_of(NULL, 0);
}

static bool
expect_pages(struct page_source *source, uint64_t bytes)
{
	const struct storage *storage = (struct storage *)(void *)source;

	return write_set_expect(storage->writes, bytes);
}

/* The workspace's seed shows in the replies of commands such as SRANDMEMBER. */
static uint64_t
conceal_id(const struct page_source *source, uint64_t id)
{
	return store_digest(((const struct storage *)(const void *)source)->serve->config.store,
	    view_of(&id, sizeof id));
}

bool
storage_has_level_11(const struct serve *serve)
{
	const struct insight *insight = serve->config.relays ? serve->config.relays->insight : NULL;

	if (serve->config.ring)
		return serve->ring && serve->ring->snapshot.stored_level >= FEATURE_RELEASE_0_5;
	return !insight || insight_setting(insight, LIVE_KEEPS_LEVEL_10) == 0;
}

struct page_source
storage_source(const struct serve *serve)
{
	return (struct page_source){ .find = find_page, .find_bytes = find_bytes, .hints = &serve->tree_hints,
		.page_size = serve->config.page_size > 0 ? serve->config.page_size : PAGE_SIZE_DEFAULT,
		.has_level_11 = storage_has_level_11(serve) };
}

void
storage_begin(struct storage *storage, struct serve *serve, const struct now *now, struct write_set *writes)
{
	CHECK(storage->undo.count == 0);
	storage->source = storage_source(serve);
	storage->source.expect = writes ? expect_pages : NULL;
	storage->source.conceal = conceal_id;
	storage->source.removable_pages =
	    STORE_STEP_KEYS / 4;
	storage->source.date_ms = now_date(now);
	storage->writes = writes;
	storage->source.room = protection_exchange_room(serve->shard);
	storage->serve = serve;
	storage->now = now;
	storage->key_len = 0;
	storage->open_write = 0;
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

/*
 * The bytes that a page's item may leave unused. A list has few pages that change, and those change with each element.
 * Of other types any page may have them, so they cover just one size class and a short entry.
 */
static uint32_t
spare_of(const struct paged *paged, const struct page_copy *page)
{
	if (!type_has(paged->type, TRAIT_MEMBERS))
		return PAGE_SPARE_MAX;
	return page->len / 3 < MEMBERS_SPARE_MAX ? page->len / 3 : MEMBERS_SPARE_MAX;
}

/* The end of a list would outgrow a small size class with each element. */
static uint32_t
room_to_grow(const struct paged *paged, const struct page_copy *page)
{
	const struct page_source *source = paged->pages.space->source;
	const bool grows = page->len > page->stored.len && page->len + PAGE_SPARE_MAX <= source->page_size;

	if (page->is_overflow) /* overflow pages never change */
		return 0;
	return source->undo && grows && !type_has(paged->type, TRAIT_MEMBERS) ? PAGE_SPARE_MAX : 0;
}

/* Returns false if the write set has failed. */
static ON_WORKER bool
write_page(const struct paged *paged, const struct page_copy *page)
{
	const struct storage *storage = storage_of(paged->pages.space);
	struct shard *shard = storage->serve->shard;
	uint8_t room[PAGE_KEY_LEN];
	const struct view key = page_key(room, &paged->pages.head.name, page->number);
	const uint64_t digest = store_digest(storage->serve->config.store, key);
	struct item *item;

	shard_prefetch_write(shard, digest);
	if (page->is_freed) {
		item = shard_find(shard, storage->now, key, digest);
		if (item)
			shard_remove(shard, item, digest);
		return true;
	}
	CHECK(page->len <= VALUE_LEN_MAX);
	if (shard_take_page(shard, storage->now, key, page->len, room_to_grow(paged, page), &item) != STORE_OK)
		return false;
	memcpy(item_value_room(item), page->bytes, page->len);
	item->page_notes |= page->is_overflow ? 0 : PAGE_NOTE_SOUND;
	return shard_publish(shard, storage->now, item, digest) == STORE_OK;
}

struct view
storage_write(struct paged *paged, struct view key, uint8_t room[TREE_HEAD_LEN_MAX])
{
	struct pages *pages = &paged->pages;

	if (!pages->is_stored) {
		pages->head.name.tag = slot_tag(slot_of_key(key));
		pages->head.name.database = key_database(key);
	}
	for (const struct page_copy *page = pages->changed; page; page = page->next)
		if (!page->stays_in_place && page_has_changed(page) &&
		    workspace_charge(pages->space, WORK_PER_WRITE + page->len / 8) && !write_page(paged, page))
			workspace_fail(pages->space, FAULT_CALLER);
	return tree_head_write(room, &pages->head);
}

/* --- strings ---------------------------------------------------------------------------------- */

bool
storage_admits_string(struct workspace *space, uint64_t bytes)
{
	struct storage *storage = storage_of(space);

	if (space->fault == FAULT_NONE && !write_set_expect(storage->writes, bytes))
		workspace_fail(space, FAULT_CALLER);
	return space->fault == FAULT_NONE;
}

struct tree_name
storage_new_name(struct workspace *space, struct view key)
{
	return (struct tree_name){ space->seed_of_ids = paged_next_id(space), slot_tag(slot_of_key(key)),
		key_database(key) };
}

struct item *
storage_take_page(struct workspace *space, const struct tree_name *name, uint32_t number, uint32_t len)
{
	const struct storage *storage = storage_of(space);
	uint8_t room[PAGE_KEY_LEN];
	struct item *page;

	if (shard_take_page(storage->serve->shard, storage->now, page_key(room, name, number), len, 0, &page) ==
	    STORE_OK)
		return page;
	workspace_fail(space, FAULT_CALLER);
	return NULL;
}

void
storage_put_page(struct workspace *space, struct item *page)
{
	const struct storage *storage = storage_of(space);

	if (shard_publish(storage->serve->shard, storage->now, page,
	    store_digest(storage->serve->config.store, item_key(page))) != STORE_OK ||
	    write_set_usage(storage->writes)->state != WRITE_SET_OK)
		workspace_fail(space, FAULT_CALLER);
}

/* --- changes in place ------------------------------------------------------------------------- */

void
storage_allow_rewrites(struct storage *storage, const struct tree_name *name)
{
	storage->source.undo = shard_may_rewrite(storage->serve->shard, name) ? &storage->undo : NULL;
}

/* A new page might make the shard evict while the head is published, which could end the run of the open writes. */
static ON_WORKER void
plan_open_pages(struct paged *paged)
{
	struct storage *storage = storage_of(paged->pages.space);

	for (const struct page_copy *page = paged->pages.changed; page; page = page->next)
		if (page->is_freed || !page->stored.data)
			return;
	for (struct page_copy *page = paged->pages.changed; page; page = page->next) {
		const struct item *item = page_of_value(page->stored.data);
		const uint64_t write = shard_find_open_page(storage->serve->shard, &paged->pages.head.name, item);

		page->stays_in_place = write != 0 && page_fits(item, page->len, spare_of(paged, page));
		if (page->stays_in_place && (storage->open_write == 0 || write < storage->open_write))
			storage->open_write = write;
	}
}

bool
storage_plan_rewrites(struct paged *paged)
{
	bool do_all_stay = true;

	CHECK(paged->pages.is_stored);
	if (!paged->pages.space->source->undo) {
		plan_open_pages(paged);
		return false;
	}
	for (struct page_copy *page = paged->pages.changed; page; page = page->next) {
		page->stays_in_place = !page->is_freed && page->stored.data &&
		    page_fits(page_of_value(page->stored.data), page->len, spare_of(paged, page));
		do_all_stay &= page->stays_in_place;
	}
	return do_all_stay;
}

/* The pages keep their versions, because nobody has seen what they were before. */
static ON_WORKER void
rewrite_open_pages(const struct paged *paged)
{
	const struct storage *storage = storage_of(paged->pages.space);

	shard_join_open(storage->serve->shard, storage->open_write);
	for (const struct page_copy *page = paged->pages.changed; page; page = page->next) {
		struct item *item = page_of_value(page->stored.data);

		if (page->stays_in_place)
			page_rewrite(item, view_of(page->bytes, page->len), item->version);
	}
}

/* An overwritten page may have left the table by now, but its memory lasts until the end of the burst. */
void
storage_rewrite(const struct paged *paged)
{
	struct storage *storage = storage_of(paged->pages.space);
	uint64_t version;

	if (storage->open_write != 0)
		rewrite_open_pages(paged);
	if (!storage->source.undo)
		return;
	version = shard_begin_rewrites(storage->serve->shard, &paged->pages.head.name);
	while (storage->undo.count > 0)
		page_of_value(storage->undo.words[--storage->undo.count].page)->version = version;
	for (const struct page_copy *page = paged->pages.changed; page; page = page->next)
		if (page->stays_in_place)
			page_rewrite(page_of_value(page->stored.data), view_of(page->bytes, page->len), version);
}
