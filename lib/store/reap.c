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
	LEAVING_MS = 1000, /* a replica counts on its leader's sweep for so long */
	/* Other writes are committed behind the sweep's. It takes only a few steps while so many wait. */
	STAGED_MAX = 1024, STEPS_BEHIND = 4,
	KEYS_PER_HEAD_MAX = 16, /* in the eviction queues, for the sweep to follow these */
	PAGE_POSITION_BYTES = 16, /* about what a page takes of the table */
};

struct located {
	struct item *item; /* NULL: there is none */
	uint64_t digest;
	uint64_t position;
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
		evict_gone(shard, head.item, head.position);
		return true;
	}
	evict_item(shard, head.item, head.position, head.digest);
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
	return next_record(shard) != NULL || shard->trees.leaving.pages > 0;
}

/* Sets the next one aside, until it changes or is recalled. */
static void
reap_park(struct shard *shard)
{
	struct tree_record *record = next_record(shard);

	if (!nominees_cover(shard, &record->name))
		trees_set_leaving(&shard->trees, record, false);
	tree_link_move(&record->duty, &shard->trees.parked);
}

/* A nominee is parked again, behind the last one. */
void
reap_recall(struct shard *shard)
{
	struct trees *trees = &shard->trees;
	const struct tree_link *last = trees->parked.previous;

	for (bool is_done = tree_link_is_alone(&trees->parked); !is_done;) {
		struct tree_record *record = TREE_OF(trees->parked.next, struct tree_record, duty);

		is_done = &record->duty == last;
		if (trees->now_ms - record->leaving_ms > LEAVING_MS || !nominees_cover(shard, &record->name))
			trees_set_leaving(trees, record, false);
		trees_file(shard, record);
	}
}

/* NULL: it must stay for now. Without a head it has two, which only a forged one can cause. */
static struct item *
evictable_head(const struct shard *shard, const struct tree_record *record)
{
	struct item *head = locate_head(shard, &record->name, key_of(record)).item;

	return head && !(shard->hold && hold_needs(shard->hold, head)) ? head : NULL;
}

/* A whole collection that was used since its last turn gets another one. */
static bool
gets_another_turn(struct shard *shard, struct tree_record *record, struct item *head)
{
	if (!tree_is_whole(record) ||
	    !(__atomic_fetch_and(&head->freq, (uint8_t)~ITEM_FREQ_MASK, __ATOMIC_RELAXED) & ITEM_FREQ_MASK))
		return false;
	trees_file(shard, record);
	return true;
}

static ON_WORKER void
reap_head(struct shard *shard, const struct now *now, struct tree_record *record)
{
	const struct tree_name name = record->name;
	struct item *head = evictable_head(shard, record);

	if (!head)
		reap_park(shard);
	else if (!gets_another_turn(shard, record, head))
		shard_evict_tree(shard, now, &name, item_key(head));
}

/*
 * The eviction queues choose better than the sweep's one list. But each small key that they take first frees no page,
 * so they are asked only if they have few of those. Returns whether they have made progress.
 */
static ON_WORKER bool
evict_by_queues(struct shard *shard, const struct now *now, const struct tree_record *record)
{
	return tree_is_whole(record) && shard->queue.items / KEYS_PER_HEAD_MAX < shard->trees.queued_heads &&
	    evict(shard, now) > 0;
}

/* At a replica in sync, a collection with a head lacks pages only while a write to it is being applied. */
bool
reap_nominate(struct shard *shard, const struct now *now, bool is_in_sync)
{
	struct tree_record *record = next_record(shard);
	const bool is_alone = shard->nominees.evicts_alone;
	const bool is_due = (is_alone || nominees_cover(shard, &record->name)) && record->heads > 0 &&
	    record->is_passing && !record->is_leaving && (tree_is_whole(record) || !is_in_sync) &&
	    protection_lacks_room(shard);
	struct item *head = is_due ? evictable_head(shard, record) : NULL;

	if (!head)
		reap_park(shard);
	else if (is_alone)
		reap_head(shard, now, record);
	else
		return gets_another_turn(shard, record, head) || nominees_add(shard, record);
	return true;
}

void
reap_nominee(struct shard *shard, const struct now *now, const struct tree_name *name)
{
	const struct tree_record *record = trees_find(&shard->trees, name);
	const struct item *head = record ? evictable_head(shard, record) : NULL;

	if (head && !shard_protects(shard, head))
		shard_evict_tree(shard, now, name, item_key(head));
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
		if (!evict_by_queues(shard, now, record))
			reap_head(shard, now, record);
		return 1;
	}
	if (record->owes_removal) { /* first, so that no replica keeps a head without its pages */
		const struct located key = locate(shard, key_of(record));

		shard->protection.overdraws = true; /* the key's name must not wait for the memory of these pages */
		record->owes_removal = !key.item && !shard_remove_absent(shard, key_of(record), key.digest);
		shard->protection.overdraws = false;
		if (record->owes_removal)
			return 0;
	}
	if (snapshots_read(shard, &record->name)) {
		reap_park(shard);
		return 1;
	}
	record->is_doomed = true;
	trees_set_leaving(&shard->trees, record, eviction_is_selective(shard->eviction));
	/* The last page takes the record with it. */
	for (uint32_t left = record->pages; left > 0 && steps < reap_staging_allows(shard, limit); left--, steps++) {
		const struct located page = locate_any_page(shard, record);

		if (shard_gone(shard, page.item, now->wall_ms))
			evict_gone(shard, page.item, page.position);
		else
			shard_remove(shard, page.item, page.digest);
	}
	return steps;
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
	trees_set_dropped(&shard->trees, &record->name, true);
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

/* Whether a replica may free the pages of a collection that has no head. */
static bool
is_abandoned(const struct shard *shard, const struct tree_record *record, bool is_in_sync)
{
	const bool is_old = is_in_sync && shard->trees.now_ms >= record->changed_ms + ABANDONED_MS;

	/* The pages count as protected, so they would soon fill the shard. Those of a resync still await their head. */
	if (shard->nominees.evicts_alone)
		return is_old || record->is_evictable || record->is_doomed;
	/* Without evictions its leader has all of these pages, and a takeover may yet bring the head back. */
	return is_old && shard->eviction == EVICTION_ALL && shard_has_lost(shard) && !record->is_wanted;
}

uint32_t
reap_abandoned(struct shard *shard, uint32_t limit, bool is_in_sync)
{
	struct tree_record *record = next_record(shard);
	const uint32_t steps = record->pages < limit ? record->pages : limit;

	if (record->heads > 0 || !is_abandoned(shard, record, is_in_sync))
		return 0;
	shard_inherit_evictions(shard);
	for (uint32_t step = 0; step < steps; step++)
		evict_page(shard, record);
	return steps;
}
