#include "store/reap.h"

#include "store/evicted.h"
#include "store/hold.h"
#include "store/snapshot.h"
#include "store/staged.h"
#include "store/wanted.h"

enum {
	/* A replica applies a step change by change, and a resync brings pages in any order. */
	SUSPECT_GRACE_MS = 5000,
	ABANDONED_MS = 10000,
	/* Other writes are committed behind the sweep's. It takes only a few steps while so many wait. */
	STAGED_MAX = 1024, STEPS_BEHIND = 4,
	PAGE_POSITION_BYTES = 16, /* about what a page takes of the table */
};

struct located {
	struct item *item; /* NULL: there is none */
	uint64_t digest;
	uint32_t position;
};

static struct located
locate(const struct shard *shard, struct view key)
{
	struct located found = { .digest = keymap_digest(shard->trees.secret, key) };

	found.item = staged_find(shard, found.digest, key, &found.position);
	return found;
}

static struct located
locate_head(const struct shard *shard, const struct tree_name *name, struct view key)
{
	struct located found = key.len > 0 ? locate(shard, key) : (struct located){ 0 };

	if (found.item && (!item_is_head(found.item) || item_head(found.item).name.id != name->id))
		found.item = NULL;
	return found;
}

static struct located
locate_any_page(const struct shard *shard, const struct tree_record *record)
{
	const struct item *page = trees_any_page(record);
	const struct located found = locate(shard, item_key(page));

	CHECK(found.item == page);
	return found;
}

static struct view
key_of(const struct tree_record *record)
{
	return view_of(record->key, record->key_len);
}

/* --- heads ------------------------------------------------------------------------------------ */

bool
shard_has_whole(const struct shard *shard, const struct tree_name *name)
{
	const struct tree_record *record = trees_find(&shard->trees, name);

	return !record || tree_is_whole(record);
}

uint32_t
shard_tree_pages(const struct shard *shard, const struct tree_name *name)
{
	const struct tree_record *record = trees_find(&shard->trees, name);

	return record ? record->pages : 0;
}

uint64_t
shard_tree_bytes(const struct shard *shard, const struct tree_name *name)
{
	const struct tree_record *record = trees_find(&shard->trees, name);

	return record ? record->bytes + record->pages * (uint64_t)PAGE_POSITION_BYTES + sizeof *record : 0;
}

bool
shard_evict_tree(struct shard *shard, const struct now *now, const struct tree_name *name, struct view key)
{
	struct tree_record *record = trees_find(&shard->trees, name);
	struct located head = locate_head(shard, name, key);

	CHECK(!shard->write_set);
	if (!head.item && record)
		head = locate_head(shard, name, key_of(record));
	if (!head.item)
		return false;
	if (shard_gone(shard, head.item, now->wall_ms)) {
		evict_gone(shard, now, head.item, head.position);
		return true;
	}
	if (record)
		record->awaits_head = record->is_wanted;
	evict_item(shard, now, head.item, head.position, head.digest);
	return true;
}

/* --- the sweep -------------------------------------------------------------------------------- */

static struct tree_record *
next_record(const struct shard *shard)
{
	const struct trees *trees = &shard->trees;

	if (!tree_link_is_alone(&trees->suspects))
		return TREE_OF(trees->suspects.next, struct tree_record, duty);
	if (!tree_link_is_alone(&trees->expiring) && protection_lacks_room(shard))
		return TREE_OF(trees->expiring.next, struct tree_record, duty);
	return NULL;
}

bool
shard_has_trees(const struct shard *shard)
{
	return shard->trees.buckets != NULL;
}

bool
reap_next(const struct shard *shard, uint16_t *slot)
{
	const struct tree_record *record = next_record(shard);

	if (record)
		*slot = slot_of_tag(record->name.tag);
	return record != NULL;
}

bool
reap_next_is_wanted(const struct shard *shard)
{
	return next_record(shard)->is_wanted;
}

bool
reap_will_free(const struct shard *shard)
{
	return next_record(shard) != NULL;
}

void
reap_park(struct shard *shard)
{
	struct tree_record *record = next_record(shard);

	trees_set_leaving(&shard->trees, record, false);
	tree_link_move(&record->duty, &shard->trees.parked);
}

void
reap_recall(struct shard *shard)
{
	while (!tree_link_is_alone(&shard->trees.parked))
		trees_file(shard, TREE_OF(shard->trees.parked.next, struct tree_record, duty));
}

/* A whole collection that was used since its last turn gets another one. */
static ON_WORKER void
reap_head(struct shard *shard, const struct now *now, struct tree_record *record)
{
	const struct tree_name name = record->name;
	struct item *head = locate_head(shard, &name, key_of(record)).item;

	/* Without a head it has two, which only a forged one can cause. */
	if (!head || (shard->hold && hold_needs(shard->hold, head))) {
		reap_park(shard);
	} else if (tree_is_whole(record) && (__atomic_fetch_and(&head->freq, (uint8_t)~ITEM_FREQ_MASK,
	    __ATOMIC_RELAXED) & ITEM_FREQ_MASK)) {
		trees_file(shard, record);
	} else {
		shard_evict_tree(shard, now, &name, item_key(head));
	}
}

uint32_t
reap_staging_allows(const struct shard *shard, uint32_t limit)
{
	if (!shard->staging)
		return limit;
	if (staged_is_nearly_full(shard))
		return 0;
	return shard->staging->put - shard->staging->gone > STAGED_MAX && limit > STEPS_BEHIND ? STEPS_BEHIND : limit;
}

uint32_t
reap_some(struct shard *shard, const struct now *now, uint32_t limit)
{
	struct tree_record *record = next_record(shard);
	uint32_t steps = 0;

	if (reap_staging_allows(shard, limit) == 0)
		return 0;
	if (record->is_wanted) {
		wanted_drop(shard, record);
		return 1;
	}
	if (record->heads > 0) {
		reap_head(shard, now, record);
		return 1;
	}
	if (record->owes_removal) { /* first, so that no replica keeps a head without its pages */
		const struct located key = locate(shard, key_of(record));

		if (!key.item && !shard_remove_absent(shard, key_of(record), key.digest))
			return 0;
		record->owes_removal = false;
	}
	if (snapshots_read(shard, &record->name)) {
		reap_park(shard);
		return 1;
	}
	record->is_doomed = true;
	trees_set_leaving(&shard->trees, record, shard->eviction == EVICTION_VOLATILE);
	/* The last page takes the record with it. */
	for (uint32_t left = record->pages; left > 0 && steps < reap_staging_allows(shard, limit); left--, steps++) {
		const struct located page = locate_any_page(shard, record);

		if (shard_gone(shard, page.item, now->wall_ms))
			evict_gone(shard, now, page.item, page.position);
		else
			shard_remove(shard, page.item, page.digest);
	}
	return steps;
}

bool
reap_has_strays(const struct shard *shard, uint32_t index, uint32_t writer_count)
{
	const struct tree_link *all = &shard->trees.suspects;

	for (const struct tree_link *link = all->next; link != all; link = link->next) {
		const struct tree_record *record = TREE_OF(link, struct tree_record, duty);

		if (slot_worker(slot_of_tag(record->name.tag), writer_count) != index)
			return true;
	}
	return false;
}

/* --- eviction --------------------------------------------------------------------------------- */

bool
reap_can_evict(const struct shard *shard)
{
	return shard->eviction == EVICTION_ALL &&
	    (!tree_link_is_alone(&shard->trees.victims) || !tree_link_is_alone(&shard->trees.wanted));
}

/* The last page of a collection without a head takes the record with it. */
static void
evict_page(struct shard *shard, struct tree_record *record)
{
	const struct located page = locate_any_page(shard, record);

	record->is_doomed = true;
	shard_unlink(shard, page.position, page.item, page.digest);
	evicted_put(shard, page.item);
}

bool
reap_evict(struct shard *shard, bool is_urgent)
{
	struct trees *trees = &shard->trees;
	struct tree_record *record;

	while (is_urgent && tree_link_is_alone(&trees->victims) && !tree_link_is_alone(&trees->wanted))
		wanted_drop(shard, TREE_OF(trees->wanted.next, struct tree_record, victim));
	if (shard->eviction != EVICTION_ALL || tree_link_is_alone(&trees->victims))
		return false;
	record = TREE_OF(trees->victims.next, struct tree_record, victim);
	if (!record->is_doomed && !is_urgent && trees->now_ms < record->changed_ms + SUSPECT_GRACE_MS)
		return false;
	figure_add(&shard->evictions, !record->is_doomed);
	figure_set(&shard->evictions_inherited, 1); /* other owners still have the page */
	evict_page(shard, record);
	return true;
}

uint32_t
reap_abandoned(struct shard *shard, uint32_t limit)
{
	struct tree_record *record = next_record(shard);
	const uint32_t steps = record->pages < limit ? record->pages : limit;

	/* Without evictions its leader has all of these pages, and a takeover may yet bring the head back. */
	if (shard->eviction != EVICTION_ALL || !shard_has_lost(shard) || record->heads > 0 || record->is_wanted ||
	    shard->trees.now_ms < record->changed_ms + ABANDONED_MS)
		return 0;
	for (uint32_t step = 0; step < steps; step++)
		evict_page(shard, record);
	return steps;
}
