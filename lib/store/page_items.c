#include "store/page_items.h"

#include "store/shard.h"
#include "store/snapshot.h"
#include "store/write_set.h"

enum { PREFETCHED_LINES = 9 }; /* an item with a page of the default size */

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
	if (!page)
		return NULL;
	/* Waiting for the page's length would cost one more cache miss in a row. */
#pragma GCC unroll 16
	for (uintptr_t line = 1; line < PREFETCHED_LINES; line++)
		__builtin_prefetch((const void *)((uintptr_t)page + 64 * line));
	return shard_hides(shard, page, figure_read(&shard->floor)) ? NULL : page;
}

/* --- changes in place ------------------------------------------------------------------------- */

/*
 * Whoever else reads a page does so on the owner, and copies it at once. These are the exceptions:
 *   - With replicas or a log, the control core reads staged items. Checkpoints and resyncs exist only there.
 *   - A transaction or a script can be aborted after its first command.
 *   - A paused long step refers to the pages that it has read.
 *   - Long replies and backups read a snapshot, which copies a page only when that leaves the table.
 */
bool
shard_may_rewrite(const struct shard *shard, const struct tree_name *name)
{
	return !shard->staged && !shard->write_set && !shard->is_installing && !shard->hold &&
	    !(shard->trees.snapshots && snapshots_read(shard, name));
}

static size_t
plain_size(uint32_t len)
{
	return (size_t)ITEM_HEADER_LEN + PAGE_KEY_LEN + len;
}

static size_t
room_of(const struct item *page)
{
	return arena_rounded(plain_size(page->value_len + (page->page_notes & PAGE_NOTE_SPARE)));
}

/* An item with options may have an extra behind its value. The spare bytes of a huge page would not fit its notes. */
bool
page_fits(const struct item *page, uint32_t len)
{
	const size_t room = room_of(page), size = plain_size(len);

	return !item_has_options(page) && size <= room && room <= PAGE_NOTE_SPARE &&
	    (room - size <= PAGE_SPARE_MAX || len >= page->value_len || arena_rounded(size) == room);
}

uint64_t
shard_begin_rewrites(const struct shard *shard, const struct tree_name *name)
{
	CHECK(shard_may_rewrite(shard, name));
	return shard_last_version(shard);
}

/* The item keeps its size class, so no count of the shard changes. */
void
page_rewrite(struct item *page, struct view value, uint64_t version)
{
	const size_t room = room_of(page), size = plain_size(value.len);

	CHECK(!item_has_options(page) && size <= room);
	page_set_len(page, value.len, (uint32_t)(room - size));
	page->version = version;
	memcpy(page->bytes + PAGE_KEY_LEN, value.data, value.len);
}
