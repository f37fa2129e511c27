#include "store/snapshot.h"

#include <stdlib.h>

#include "store/staged.h"

enum { BUCKETS = 4096, SHARD_PART = 8, BORROWER_PART = 2 };

struct kept_page {
	struct kept_page *next;
	uint32_t number, len;
	uint8_t bytes[];
};

struct snapshot {
	struct snapshot *next;
	struct tree_name name;
	uint64_t version;           /* above that of all its pages */
	struct kept_page **buckets; /* NULL before the first copy */
	bool is_lost, may_borrow;
};

struct snapshot *
snapshot_open(struct shard *shard, const struct now *now, const struct tree_name *name, bool may_borrow)
{
	struct snapshot *snapshot = malloc(sizeof *snapshot);

	if (!snapshot)
		return NULL;
	*snapshot = (struct snapshot){ shard->trees.snapshots, *name, .version = shard_fresh_version(shard, now),
		.may_borrow = may_borrow };
	return shard->trees.snapshots = snapshot;
}

static void
drop_pages(struct shard *shard, struct snapshot *snapshot)
{
	for (uint32_t i = 0; snapshot->buckets && i < BUCKETS; i++)
		for (struct kept_page *page = snapshot->buckets[i], *next; page; page = next) {
			next = page->next;
			shard->trees.kept_bytes -= sizeof *page + page->len;
			free(page);
		}
	free(snapshot->buckets);
	snapshot->buckets = NULL;
}

void
snapshot_close(struct shard *shard, struct snapshot *snapshot)
{
	struct snapshot **link = &shard->trees.snapshots;

	while (*link != snapshot)
		link = &(*link)->next;
	*link = snapshot->next;
	drop_pages(shard, snapshot);
	free(snapshot);
}

static const struct kept_page *
find_kept(const struct snapshot *snapshot, uint32_t number)
{
	const struct kept_page *page = snapshot->buckets ? snapshot->buckets[number % BUCKETS] : NULL;

	while (page && page->number != number)
		page = page->next;
	return page;
}

/* A page that a flush has hidden since is still good. */
struct view
snapshot_page(const struct shard *shard, const struct snapshot *snapshot, uint32_t number)
{
	const struct kept_page *kept = find_kept(snapshot, number);
	uint8_t room[PAGE_KEY_LEN];
	const struct view key = page_key(room, &snapshot->name, number);
	const struct item *item;
	uint64_t position;

	if (kept)
		return view_of(kept->bytes, kept->len);
	item = snapshot->is_lost ? NULL : staged_find(shard, keymap_digest(shard->trees.secret, key), key, &position);
	return item ? item_value(item) : view_of(NULL, 0);
}

static void
keep_page(struct shard *shard, struct snapshot *snapshot, uint32_t number, struct view bytes)
{
	const size_t size = sizeof(struct kept_page) + bytes.len;
	const uint64_t bytes_max = shard->budget_bytes / (snapshot->may_borrow ? BORROWER_PART : SHARD_PART);
	struct kept_page *page = NULL;

	if (!snapshot->buckets)
		snapshot->buckets = calloc(BUCKETS, sizeof(struct kept_page *));
	if (snapshot->buckets && shard->trees.kept_bytes + size <= bytes_max)
		page = malloc(size);
	if (!page) {
		drop_pages(shard, snapshot);
		snapshot->is_lost = true;
		return;
	}
	*page = (struct kept_page){ snapshot->buckets[number % BUCKETS], number, bytes.len };
	memcpy(page->bytes, bytes.data, bytes.len);
	snapshot->buckets[number % BUCKETS] = page;
	shard->trees.kept_bytes += size;
}

void
snapshots_keep(struct shard *shard, const struct item *item)
{
	const struct view key = item_key(item);

	for (struct snapshot *snapshot = shard->trees.snapshots; snapshot && key_is_page(key);
	    snapshot = snapshot->next)
		if (snapshot->name.id == page_key_tree(key).id && item->version < snapshot->version &&
		    !snapshot->is_lost && !find_kept(snapshot, page_key_number(key)))
			keep_page(shard, snapshot, page_key_number(key), item_value(item));
}

bool
snapshots_read(const struct shard *shard, const struct tree_name *name)
{
	const struct snapshot *snapshot = shard->trees.snapshots;

	while (snapshot && (snapshot->name.id != name->id || snapshot->is_lost))
		snapshot = snapshot->next;
	return snapshot != NULL;
}

uint64_t
snapshots_borrowed(const struct shard *shard)
{
	const uint64_t free_bytes = shard->budget_bytes / SHARD_PART;

	return (shard->trees.kept_bytes > free_bytes ? shard->trees.kept_bytes - free_bytes : 0) +
	    (shard->trees.reply_bytes > free_bytes ? shard->trees.reply_bytes - free_bytes : 0);
}

void
snapshots_note_replies(struct shard *shard, uint64_t bytes)
{
	shard->trees.reply_bytes = bytes;
}
