#include "store/wanted.h"

#include "store/heat.h"
#include "store/staged.h"

static struct view
key_of(const struct tree_record *record)
{
	return view_of(record->key, record->key_len);
}

uint8_t
wanted_heat_of(const struct shard *shard, struct view page)
{
	const struct tree_name name = page_key_tree(page);
	const struct tree_record *record = shard->eviction == EVICTION_ALL ? trees_find(&shard->trees, &name) : NULL;
	const struct item *head;
	uint64_t position;

	if (!record || record->heads == 0)
		return 0;
	head = staged_find(shard, keymap_digest(shard->trees.secret, key_of(record)), key_of(record), &position);
	return head ? item_heat(head) : 0;
}

/* The heat of a page that has just been written says nothing about its collection. */
bool
wanted_may_overdraw(const struct shard *shard, const struct store_copy *copy, uint32_t value_len)
{
	const uint64_t limit = shard_arena_limit(shard);
	const bool is_page = key_is_page(copy->key);

	if ((!is_page && !tree_is_head(copy->client_flags, copy->value)) || shard->eviction != EVICTION_ALL ||
	    arena_active(shard->arena) + value_len > limit + limit / WANTED_OVERDRAFT_PART)
		return false;
	return !is_page || heat_is_popular(copy->heat) || heat_is_popular(wanted_heat_of(shard, copy->key));
}

void
wanted_add(struct shard *shard, const struct item *item)
{
	const struct tree_head head = item_is_page(item) ? (struct tree_head){ .name = page_key_tree(item_key(item)) } :
	    item_head(item);
	struct tree_record *record = trees_find(&shard->trees, &head.name);

	CHECK(record);
	/* One that cannot fit would only displace all other keys. */
	if (shard->eviction != EVICTION_ALL || record->is_wanted || tree_is_whole(record) ||
	    head.flat_len > shard_arena_limit(shard))
		return;
	/* Only the head, which comes once, takes a drop back. A load has nobody to fetch the dropped pages from. */
	if (trees_is_dropped(&shard->trees, &head.name) && (item_is_page(item) || shard->is_loading))
		return;
	trees_set_dropped(&shard->trees, &head.name, false);
	record->is_wanted = true;
	record->asked_ms = 0;
	trees_file(shard, record);
}

void
wanted_drop(struct shard *shard, struct tree_record *record)
{
	CHECK(record->is_wanted);
	record->is_wanted = false;
	record->is_doomed = true;
	trees_file(shard, record);
}

static struct wanted
describe(const struct tree_record *record)
{
	return (struct wanted){ .name = record->name, .roots = { record->roots[0], record->roots[1] },
		.pages = record->named_pages,
		.page_len = record->pages > 0 ? (uint32_t)(record->bytes / record->pages) : 0,
		.is_empty = record->heads == 0 && record->pages == 0 };
}

uint32_t
wanted_count(const struct shard *shard, uint32_t most)
{
	const struct tree_link *all = &shard->trees.wanted;
	uint32_t count = 0;

	for (const struct tree_link *link = all->next; link != all && count < most; link = link->next)
		count++;
	return count;
}

bool
wanted_next(struct shard *shard, struct wanted *wanted)
{
	struct tree_link *all = &shard->trees.wanted;

	if (tree_link_is_alone(all))
		return false;
	*wanted = describe(TREE_OF(all->next, struct tree_record, victim));
	tree_link_move(all->next, all);
	return true;
}

bool
wanted_find(const struct shard *shard, const struct tree_name *name, struct wanted *wanted)
{
	const struct tree_record *record = trees_find(&shard->trees, name);

	if (record && record->is_wanted)
		*wanted = describe(record);
	return record && record->is_wanted;
}

void
wanted_note_asked(struct shard *shard, const struct now *now, const struct tree_name *name)
{
	struct tree_record *record = trees_find(&shard->trees, name);
	const uint64_t now_ms = now->mono_ns / NS_PER_MS + 1;

	CHECK(record && record->is_wanted);
	if (record->asked_ms == 0)
		record->asked_ms = now_ms;
	else if (now_ms > record->asked_ms + WANTED_PATIENCE_MS)
		wanted_drop(shard, record);
}

bool
wanted_await(struct shard *shard, const struct now *now, const struct tree_name *name)
{
	struct tree_record *record = trees_find(&shard->trees, name);
	struct tree_link *first = shard->trees.wanted.next;

	if (!record || !record->is_wanted || record->heads == 0)
		return false;
	if (record->asked_ms == 0 && first != &record->victim)
		tree_link_move(&record->victim, first);
	wanted_note_asked(shard, now, name); /* so that the wait ends even if the node can ask nobody */
	return record->is_wanted;
}
