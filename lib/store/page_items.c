#include "store/page_items.h"

#include "store/snapshot.h"
#include "store/staged.h"
#include "store/write_set.h"

void
shard_load_pages(const struct shard *shard, struct page_wish *wishes, uint32_t count)
{
	trees_load_pages(&shard->trees, wishes, count);
}

/* Returns false if the open write set has not written the page. */
static bool __attribute__((noinline))
find_written(const struct shard *shard, const struct tree_name *name, uint32_t number, struct item **page)
{
	uint8_t room[PAGE_KEY_LEN];
	const struct view key = page_key(room, name, number);

	return write_set_find(shard->write_set, key, keymap_digest(shard->trees.secret, key), page);
}

/*
 * The caller has found the head. A flush that hides pages but not that head came before the head was stored, so the
 * shard's floor has it.
 */
struct item *
shard_find_page(const struct shard *shard, const struct tree_name *name, uint32_t number)
{
	struct item *page, *written;

	if (!shard->write_set || !write_set_may_have_page(shard->write_set, name->id, number) ||
	    !find_written(shard, name, number, &written))
		page = trees_page(&shard->trees, name, number);
	else
		page = written;
	return page && !shard_hides(shard, page, figure_read(&shard->floor)) ? page : NULL;
}

void
shard_prefetch_write(const struct shard *shard, uint64_t digest)
{
	keymap_prefetch_home(shard->map, digest);
	shard_prefetch_staged(shard, digest);
}

/* --- changes in place ------------------------------------------------------------------------- */

/*
 * Whoever else reads a page does so on the owner, and copies it at once. These are the exceptions:
 *   - With replicas or a log, the control core reads submitted items. Checkpoints and resyncs exist only there.
 *   - A transaction or a script can be aborted after its first command.
 *   - A paused long step refers to the pages that it has read.
 *   - Long replies and backups read a snapshot, which copies a page only when that leaves the table.
 */
static bool
has_no_reader(const struct shard *shard, const struct tree_name *name)
{
	return !shard->write_set && !shard->is_installing && !shard->hold &&
	    !(shard->trees.snapshots && snapshots_read(shard, name));
}

bool
shard_may_rewrite(const struct shard *shard, const struct tree_name *name)
{
	return !shard->staged && has_no_reader(shard, name);
}

bool
shard_may_patch_page(const struct shard *shard, const struct tree_name *name, uint64_t digest)
{
	return !shard_is_staged(shard, digest) && has_no_reader(shard, name);
}

uint64_t
shard_find_open_page(const struct shard *shard, const struct tree_name *name, const struct item *page)
{
	const struct staged *staged = shard->staging;
	uint64_t write;

	/* The version only saves most pages a lookup. */
	if (!staged || page->version < staged->run_version || !has_no_reader(shard, name))
		return 0;
	write = staged_find_write(staged, page, keymap_digest(shard->trees.secret, item_key(page)));
	return write != 0 && staged_run_goes_on(shard, write) ? write : 0;
}

bool
shard_is_open(const struct shard *shard, uint64_t write)
{
	return staged_run_goes_on(shard, write);
}

void
shard_join_open(struct shard *shard, uint64_t write)
{
	CHECK(staged_join_run(shard->staging, write));
}

/* The longest value that the item can hold. */
static uint32_t
room_of(const struct item *page)
{
	return page->value_len + (page->page_notes & PAGE_NOTE_SPARE);
}

/* An item with options may have an extra behind its value. */
bool
page_fits(const struct item *page, uint32_t len, uint32_t spare)
{
	const uint32_t room = room_of(page);

	if (item_has_options(page) || len > room)
		return false;
	return room - len <= spare || len >= page->value_len ||
	    (room - len <= PAGE_NOTE_SPARE && page_class_room(len) == room);
}

/* Of all that shard_put() keeps in step with the table, only the weight, the order of writes and the date change. */
bool
shard_update_head(struct shard *shard, const struct now *now, struct item *old, uint64_t digest,
    const struct tree_head *head)
{
	const struct tree_head former = item_head(old);
	const uint64_t expiry_ms = item_expiry_ms(old);
	struct item *item;
	uint64_t position;

	CHECK(former.name.id == head->name.id && former.pages == head->pages && head->count > 0 && !shard->staged);
	if (memcmp(former.roots, head->roots, sizeof former.roots) != 0 || /* the collection's record has them */
	    tree_head_len(head) != old->value_len ||
	    shard_take(shard, now, item_key(old), old->value_len, &item) != STORE_OK)
		return false;
	tree_head_write(item_value_room(item), head);
	item_set_client_flags(item, item_client_flags(old));
	item_set_expiry_ms(item, expiry_ms);
	item->version = shard_fresh_version(shard, now); /* first, as in shard_publish_successor() */
	if (shard_hides(shard, old, shard_flushed_below(shard)) || !item_has_size_of(item, old) ||
	    keymap_find(shard->map, digest, item_key(old), &position) != old || !retire_has_room(&shard->retired)) {
		shard_give(shard, item);
		return false;
	}
	item_inherit_use(item, old);
	CHECK(staged_replace(shard, position, old, item, digest, 0));
	if (!shard_protects(shard, item))
		s3fifo_resize(&shard->queue, item_queue(item), head_weight(&former), head_weight(head));
	if (head->first_ms != former.first_ms ||
	    (eviction_is_selective(shard->eviction) && !shard_protects(shard, item))) {
		struct tree_record *record = trees_find(&shard->trees, &head->name);

		record->first_ms = head->first_ms;
		trees_file(shard, record);
	}
	figure_add(&shard->total_items, 1);
	return true;
}

uint64_t
shard_begin_rewrites(const struct shard *shard, const struct tree_name *name)
{
	CHECK(shard_may_rewrite(shard, name));
	return shard_last_version(shard);
}

/* The item keeps its size, so no count of the shard changes. */
void
page_rewrite(struct item *page, struct view value, uint64_t version)
{
	CHECK(!item_has_options(page) && value.len <= room_of(page));
	page_set_len(page, value.len, room_of(page) - value.len);
	page->version = version;
	memcpy(page->bytes + PAGE_KEY_LEN, value.data, value.len);
}
