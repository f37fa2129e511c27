#include "store/trees.h"

#include <stdlib.h>

#include "base/prefetch.h"
#include "base/prng.h"
#include "store/heat.h"
#include "store/shard.h"
#include "store/snapshot.h"
#include "store/wanted.h"

enum { BYTES_PER_BUCKET = 8192, BUCKETS_MIN = 256, PLACES_STEP = 4 };
enum { ADDRESS_BITS = 48, PREFETCHED_LINES = 9 /* a page of the default size has so many */ };

static void
begin_link(struct tree_link *link)
{
	link->next = link->previous = link;
}

static void
remove_link(struct tree_link *link)
{
	link->previous->next = link->next;
	link->next->previous = link->previous;
	begin_link(link);
}

void
tree_link_move(struct tree_link *link, struct tree_link *next)
{
	if (link == next)
		return;
	remove_link(link);
	*link = (struct tree_link){ next, next->previous };
	next->previous = link->previous->next = link;
}

void
trees_init(struct trees *trees, const uint8_t secret[16])
{
	memcpy(trees->secret, secret, sizeof trees->secret);
	begin_link(&trees->suspects);
	begin_link(&trees->expiring);
	begin_link(&trees->parked);
	begin_link(&trees->victims);
	begin_link(&trees->wanted);
	trees->calendar.first_ms = UINT64_MAX;
}

/* A record's first group is the start of its memory. */
void
trees_deinit(struct trees *trees)
{
	for (uint32_t i = 0; trees->buckets && i <= trees->mask; i++)
		for (struct tree_group *group = trees->buckets[i], *next; group; group = next) {
			next = group->next;
			if (group->index == 0)
				free(group->record->key);
			free(group->pages);
			free(group);
		}
	free(trees->buckets);
	free(trees->dropped);
	free(trees->recent);
	free(trees->calendar.entries);
}

/* --- the table -------------------------------------------------------------------------------- */

/* A replica cannot refuse a page, so there is no way to go on without this memory. */
static void *
take_memory(struct trees *trees, size_t size)
{
	void *memory = calloc(1, size);

	CHECK(memory);
	trees->bytes += size;
	return memory;
}

static void
give_memory(struct trees *trees, void *memory, size_t size)
{
	trees->bytes -= size;
	free(memory);
}

/* The table never grows, because a rehash would stall the worker. */
static void
make_buckets(struct shard *shard)
{
	struct trees *trees = &shard->trees;
	uint32_t count = BUCKETS_MIN;

	while (count < shard->budget_max / BYTES_PER_BUCKET)
		count *= 2;
	trees->buckets = take_memory(trees, count * sizeof(struct tree_group *));
	trees->dropped = take_memory(trees, count * sizeof *trees->dropped);
	trees->mask = count - 1;
	trees->recent = take_memory(trees, TREES_RECENT * sizeof *trees->recent);
}

/* A collection's buckets follow each other. */
static inline struct tree_group **
bucket_of(const struct trees *trees, const struct tree_name *name, uint32_t index)
{
	return &trees->buckets[(prng_first(name->id ^ load_le64(trees->secret)) + index) & trees->mask];
}

/* The link that leads to a group, or the end of its bucket. */
static inline struct tree_group **
link_of(const struct trees *trees, const struct tree_name *name, uint32_t index)
{
	struct tree_group **link = bucket_of(trees, name, index);

	while (*link && ((*link)->index != index || (*link)->record->name.id != name->id ||
	    (*link)->record->name.tag != name->tag || (*link)->record->name.database != name->database))
		link = &(*link)->next;
	return link;
}

struct tree_record *
trees_find(const struct trees *trees, const struct tree_name *name)
{
	const struct tree_group *first = trees->buckets ? *link_of(trees, name, 0) : NULL;

	return first ? first->record : NULL;
}

static struct tree_record *
record_for(struct shard *shard, const struct tree_name *name)
{
	struct trees *trees = &shard->trees;
	struct tree_record *record = trees_find(trees, name);

	if (record)
		return record;
	if (!trees->buckets)
		make_buckets(shard);
	record = take_memory(trees, sizeof *record);
	record->name = *name;
	record->first.record = record;
	begin_link(&record->first.link);
	begin_link(&record->groups);
	begin_link(&record->duty);
	begin_link(&record->victim);
	*link_of(trees, name, 0) = &record->first;
	return record;
}

/* Ids are random, and a forged one only changes which incomplete collection goes first. */
static uint32_t
fingerprint_of(const struct tree_name *name)
{
	return (uint32_t)(name->id >> 32) | 1;
}

bool
trees_is_dropped(const struct trees *trees, const struct tree_name *name)
{
	return trees->dropped[name->id & trees->mask] == fingerprint_of(name);
}

void
trees_set_dropped(struct trees *trees, const struct tree_name *name, bool is_dropped)
{
	if (is_dropped || trees_is_dropped(trees, name))
		trees->dropped[name->id & trees->mask] = is_dropped ? fingerprint_of(name) : 0;
}

static void
add_to_count(struct page_count *count, int64_t pages, int64_t bytes)
{
	count->pages += (uint64_t)pages;
	count->bytes += (uint64_t)bytes;
}

static void
set_counted(struct page_count *count, const struct tree_record *record, bool *is_counted, bool counts)
{
	const int64_t sign = (int64_t)counts - *is_counted;

	if (sign != 0)
		add_to_count(count, sign * record->pages, sign * (int64_t)record->bytes);
	*is_counted = counts;
}

void
trees_set_leaving(struct trees *trees, struct tree_record *record, bool is_leaving)
{
	set_counted(&trees->leaving, record, &record->is_leaving, is_leaving);
	record->leaving_ms = trees->now_ms;
}

static void
count_pages(struct trees *trees, struct tree_record *record, int64_t pages, int64_t bytes)
{
	record->pages += (uint32_t)pages;
	record->bytes += (uint64_t)bytes;
	if (record->is_leaving)
		add_to_count(&trees->leaving, pages, bytes);
	if (record->is_passing)
		add_to_count(&trees->passing, pages, bytes);
}

void
trees_file(struct shard *shard, struct tree_record *record)
{
	struct trees *trees = &shard->trees;

	CHECK((record->pages == 0) == (record->bytes == 0));
	set_counted(&trees->passing, record, &record->is_passing, record->heads == 0 || record->is_evictable);
	record->is_wanted &= !tree_is_whole(record);
	if (record->is_wanted)
		tree_link_move(&record->victim, &trees->wanted);
	else if (tree_is_whole(record) || record->pages == 0)
		remove_link(&record->victim);
	else if (record->is_doomed || tree_link_is_alone(&record->victim))
		tree_link_move(&record->victim, record->is_doomed ? trees->victims.next : &trees->victims);
	remove_link(&record->duty);
	if (record->first_ms != 0 || record->calendar_place != 0)
		calendar_set(shard, record, tree_is_whole(record) ? record->first_ms : 0);
	if (record->heads == 0 && record->pages == 0 && !record->is_wanted) {
		*link_of(trees, &record->name, 0) = record->first.next;
		give_memory(trees, record->key, record->key_len);
		give_memory(trees, record, sizeof *record);
	} else if (!tree_is_whole(record)) {
		tree_link_move(&record->duty, &trees->suspects);
	} else if (record->is_evictable && eviction_is_selective(shard->eviction)) {
		tree_link_move(&record->duty, record->is_leaving ? &trees->parked : &trees->expiring);
	}
}

/* Whatever is added shows that somebody still wants the collection, unless eviction has given it up. */
static void
note_addition(struct shard *shard, struct tree_record *record)
{
	if (record->is_doomed && tree_is_whole(record))
		trees_set_dropped(&shard->trees, &record->name, false);
	record->is_doomed = !tree_is_whole(record) && trees_is_dropped(&shard->trees, &record->name);
	record->changed_ms = shard->trees.now_ms;
	remove_link(&record->victim);
	trees_file(shard, record);
}

/* --- pages ------------------------------------------------------------------------------------ */

/* A page's address, and above it the size of its item. To read the size there would be one more cache miss in a row. */
static uint64_t
page_word(const struct item *page)
{
	const uint64_t size = item_taken(page);

	CHECK((uintptr_t)page >> ADDRESS_BITS == 0);
	return (size < UINT16_MAX ? size : UINT16_MAX) << ADDRESS_BITS | (uintptr_t)page;
}

static struct item *
page_of(uint64_t word)
{
	return (struct item *)(uintptr_t)(word & ((1ull << ADDRESS_BITS) - 1));
}

/* NULL: the group lacks the page. */
static inline uint64_t *
place_of(const struct tree_group *group, uint32_t number)
{
	const uint64_t bit = 1ull << number % TREE_GROUP_PAGES;

	return group && (group->present & bit) ? group->pages + __builtin_popcountll(group->present & (bit - 1)) : NULL;
}

/* These are reads, because a CPU drops prefetches when many are under way. */
static inline struct item *
load_page(const struct trees *trees, const struct tree_name *name, uint32_t number, uint64_t word)
{
	struct item *page = page_of(word);
	const volatile uint8_t *memory = item_memory(page);
	const size_t last = (word >> ADDRESS_BITS) - 1;

#pragma GCC unroll 16
	for (size_t at = 0; at < 64 * PREFETCHED_LINES; at += 64) /* a repeated line is cheaper than a branch */
		(void)memory[at < last ? at : last];
	*trees_recent(trees, name->id, number) = (struct recent_page){ name->id, recent_page_rest(name, number), page };
	return page;
}

struct item *
trees_load_page(const struct trees *trees, const struct tree_name *name, uint32_t number)
{
	const uint64_t *place = place_of(*link_of(trees, name, number / TREE_GROUP_PAGES), number);

	return place ? load_page(trees, name, number, *place) : NULL;
}

/* Misses of the cache and of the TLB overlap only within a few hundred instructions, so each has a short loop. */
void
trees_load_pages(const struct trees *trees, struct page_wish *wishes, uint32_t count)
{
	struct page_wish *cold[PAGE_WISHES_MAX];
	const uint64_t *places[PAGE_WISHES_MAX];
	uint32_t cold_count = 0;

	CHECK(count <= PAGE_WISHES_MAX && trees->recent);
	for (struct page_wish *wish = wishes; wish < wishes + count; wish++) {
		wish->page = wish->number != 0 ? trees_recent_page(trees, &wish->name, wish->number) : NULL;
		cold[cold_count] = wish;
		cold_count += !wish->page && wish->number != 0;
	}
	for (uint32_t i = 0; i < cold_count; i++)
		prefetch_read(*bucket_of(trees, &cold[i]->name, cold[i]->number / TREE_GROUP_PAGES));
	for (uint32_t i = 0; i < cold_count; i++)
		places[i] = place_of(*link_of(trees, &cold[i]->name, cold[i]->number / TREE_GROUP_PAGES),
		    cold[i]->number);
	for (uint32_t i = 0; i < cold_count; i++)
		prefetch_read(places[i] ? page_of(*places[i]) : NULL);
	for (uint32_t i = 0; i < cold_count; i++)
		if (places[i])
			cold[i]->page = load_page(trees, &cold[i]->name, cold[i]->number, *places[i]);
}

struct item *
trees_any_page(const struct tree_record *record)
{
	CHECK(record->pages > 0);
	return page_of(*TREE_OF(record->groups.next, struct tree_group, link)->pages);
}

static size_t
places_size(uint64_t present)
{
	return ((size_t)__builtin_popcountll(present) + PLACES_STEP - 1) / PLACES_STEP * PLACES_STEP * sizeof(uint64_t);
}

/* Puts a page into its group. With NULL, takes the page of that number out. */
static void
set_page(struct trees *trees, struct tree_group *group, uint32_t number, const struct item *page)
{
	const uint64_t present = group->present ^ 1ull << number % TREE_GROUP_PAGES;
	const size_t size = places_size(present), old_size = places_size(group->present);
	const size_t front = (size_t)__builtin_popcountll(present & ((1ull << number % TREE_GROUP_PAGES) - 1));
	const size_t behind = (size_t)__builtin_popcountll(present >> number % TREE_GROUP_PAGES >> 1);
	uint64_t *old = group->pages;

	CHECK((present > group->present) == (page != NULL));
	CHECK((front == 0 && behind == 0) || (old && size > 0));
	if (size != old_size) {
		group->pages = size > 0 ? take_memory(trees, size) : NULL;
		if (front > 0)
			memcpy(group->pages, old, front * sizeof *old);
	}
	CHECK(group->pages || !page);
	if (behind > 0)
		memmove(group->pages + front + (page != NULL), old + front + (page == NULL), behind * sizeof *old);
	if (page)
		group->pages[front] = page_word(page);
	if (size != old_size)
		give_memory(trees, old, old_size);
	group->present = present;
}

static void
add_page(struct shard *shard, const struct item *page)
{
	const struct tree_name name = page_key_tree(item_key(page));
	const uint32_t number = page_key_number(item_key(page));
	struct tree_record *record = record_for(shard, &name);
	struct tree_group **link = link_of(&shard->trees, &name, number / TREE_GROUP_PAGES);

	if (!*link) {
		*link = take_memory(&shard->trees, sizeof **link);
		(*link)->record = record;
		(*link)->index = number / TREE_GROUP_PAGES;
		begin_link(&(*link)->link);
	}
	if ((*link)->present == 0)
		tree_link_move(&(*link)->link, &record->groups);
	set_page(&shard->trees, *link, number, page);
	record->asked_ms = 0;
	count_pages(&shard->trees, record, 1, (int64_t)item_bytes(page));
	figure_add(&shard->trees.pages, 1);
	note_addition(shard, record);
}

static void
remove_page(struct shard *shard, const struct item *page)
{
	const struct tree_name name = page_key_tree(item_key(page));
	const uint32_t number = page_key_number(item_key(page));
	struct tree_group **link = link_of(&shard->trees, &name, number / TREE_GROUP_PAGES), *group = *link;
	struct tree_record *record;

	CHECK(place_of(group, number) && page_of(*place_of(group, number)) == page);
	trees_recent(&shard->trees, name.id, number)->rest = 0;
	record = group->record;
	set_page(&shard->trees, group, number, NULL);
	if (group->present == 0)
		remove_link(&group->link);
	if (group->present == 0 && group->index != 0) {
		*link = group->next;
		give_memory(&shard->trees, group, sizeof *group);
	}
	count_pages(&shard->trees, record, -1, -(int64_t)item_bytes(page));
	record->is_wanted &= record->pages > 0 || record->heads > 0;
	record->leaving_ms = shard->trees.now_ms;
	figure_add(&shard->trees.pages, (uint64_t)-1);
	trees_file(shard, record);
}

static void
replace_page(struct shard *shard, const struct item *old, const struct item *page)
{
	const struct tree_name name = page_key_tree(item_key(page));
	const uint32_t number = page_key_number(item_key(page));
	const struct tree_group *group = *link_of(&shard->trees, &name, number / TREE_GROUP_PAGES);
	uint64_t *place = place_of(group, number);

	CHECK(place && page_of(*place) == old);
	*place = page_word(page);
	trees_recent(&shard->trees, name.id, number)->rest = 0;
	count_pages(&shard->trees, group->record, 0, (int64_t)item_bytes(page) - (int64_t)item_bytes(old));
}

/* --- heads ------------------------------------------------------------------------------------ */

static struct tree_record *
record_of_head(const struct shard *shard, const struct item *item)
{
	const struct tree_head head = item_head(item);
	struct tree_record *record = trees_find(&shard->trees, &head.name);

	CHECK(record && record->heads > 0);
	return record;
}

/* `more` is 0 if it replaces a head of the same collection. Returns whether the collection is whole. */
static bool
add_head(struct shard *shard, const struct item *item, uint32_t more)
{
	const struct tree_head head = item_head(item);
	const struct view key = item_key(item);
	struct tree_record *record = record_for(shard, &head.name);
	bool is_whole;

	if (!view_equal(key, view_of(record->key, record->key_len))) {
		give_memory(&shard->trees, record->key, record->key_len);
		record->key = memcpy(take_memory(&shard->trees, key.len), key.data, key.len);
		record->key_len = key.len;
	}
	record->heads += more;
	record->named_pages = head.pages > 0 ? head.pages : UINT32_MAX;
	record->is_evictable = !shard_protects(shard, item);
	record->first_ms = head.first_ms;
	memcpy(record->roots, head.roots, sizeof record->roots);
	record->owes_removal = false;
	trees_set_leaving(&shard->trees, record, false);
	is_whole = tree_is_whole(record);
	note_addition(shard, record);
	return is_whole;
}

static void
remove_head(struct shard *shard, const struct item *item)
{
	struct tree_record *record = record_of_head(shard, item);

	record->heads--;
	record->changed_ms = shard->trees.now_ms; /* a RENAME may be about to store it again */
	if (record->is_wanted) {
		record->is_wanted = false;
		remove_link(&record->victim);
	}
	trees_set_leaving(&shard->trees, record, eviction_is_selective(shard->eviction) && record->heads == 0);
	trees_file(shard, record);
}

void
trees_add(struct shard *shard, const struct item *item, bool is_popular)
{
	shard->trees.queued_heads += shard_queues(shard, item);
	if (item_is_page(item))
		add_page(shard, item);
	else
		add_head(shard, item, 1);
	if (is_popular)
		wanted_add(shard, item);
}

void
trees_remove(struct shard *shard, const struct item *item)
{
	snapshots_keep(shard, item);
	shard->trees.queued_heads -= shard_queues(shard, item);
	if (item_is_page(item))
		remove_page(shard, item);
	else
		remove_head(shard, item);
}

void
trees_replace(struct shard *shard, const struct item *old, const struct item *item)
{
	const bool was_head = item_is_head(old), is_head = item_is_head(item);
	const bool stays = was_head && is_head && item_head(old).name.id == item_head(item).name.id &&
	    item_head(old).name.tag == item_head(item).name.tag;

	shard->trees.queued_heads += is_head && shard_queues(shard, item);
	shard->trees.queued_heads -= was_head && shard_queues(shard, old);
	if (item_is_page(item))
		replace_page(shard, old, item);
	if (was_head && !stays)
		remove_head(shard, old);
	/* A replica may have had no room for a page, and a part can seem whole while a step is being applied. */
	if (is_head && !add_head(shard, item, !stays) && heat_is_popular(item_heat(item)))
		wanted_add(shard, item);
}

void
trees_doom(struct shard *shard, const struct item *head)
{
	struct tree_record *record = record_of_head(shard, head);

	record->is_doomed = true;
	trees_set_dropped(&shard->trees, &record->name, true);
	record->owes_removal = !shard_hides(shard, head, figure_read(&shard->floor));
}
