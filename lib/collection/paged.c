#include "collection/paged.h"

#include "base/check.h"
#include "base/prng.h"
#include "collection/field_expiry.h"
#include "collection/paged_bulk.h"
#include "collection/paged_keys.h"

enum {
	FLAT_FIELD_OVERHEAD_MAX = 24,
	WORK_PER_STEP = 16,
	SAMPLE_WINDOW = 64,
	/* in pages */
	FLAT_PAGES = 8,
	ORDERED_PAGES = 36,
};

/* --- when ------------------------------------------------------------------------------------- */

uint32_t
paged_len_min(const struct page_source *source)
{
	return source->page_size < PAGE_SIZE_ORDINARY ? 0 : FLAT_PAGES * source->page_size;
}

/*
 * Programs come to rely on the order of small collections, so those stay flat longer. So does a hash of a few large
 * fields that are written together. A collection that shrinks stays flat, because a full node must accept a pop.
 */
bool
paged_is_due(const struct page_source *source, enum value_type type, uint32_t count, uint64_t len, uint64_t written,
    uint64_t old_len)
{
	if (len <= paged_len_min(source) || len < old_len || count == 0)
		return false;
	if (source->stays_flat || (count == 1 && len > PAGED_ELEMENT_MAX / 2))
		return len > VALUE_LEN_MAX;
	return source->page_size < PAGE_SIZE_ORDINARY || len > VALUE_LEN_MAX || count > type_facts(type)->ordered ||
	    len > written + ORDERED_PAGES * source->page_size;
}

void
paged_expect(struct workspace *space, enum value_type type, uint32_t count, uint64_t flat_len)
{
	const uint64_t saved = type_has(type, TRAIT_VALUES) ? (uint64_t)count * FLAT_FIELD_OVERHEAD_MAX : 0;
	const uint64_t bytes = flat_len > saved ? flat_len - saved : 0;

	if (space->fault == FAULT_NONE && space->source->expect &&
	    !space->source->expect(space->source, type_has(type, TRAIT_SCORES) ? 2 * bytes : bytes))
		workspace_fail(space, FAULT_CALLER);
}

/* --- opening ---------------------------------------------------------------------------------- */

static struct paged *
open_head(struct workspace *space, enum value_type type, const struct tree_head *head, bool is_stored)
{
	struct paged *paged = workspace_take(space, 1, sizeof *paged);

	if (!paged)
		return NULL;
	paged->type = type;
	paged->date_ms = paged->hidden = 0;
	paged->sought.len = UINT32_MAX;
	paged->ranked.place.levels = 0;
	pages_open(&paged->pages, space, head, is_stored);
	paged->by_member = (struct tree){ &paged->pages, &paged->pages.head.roots[0], .count = head->count,
		.stems = type_has(type, TRAIT_VALUES) ? STEMS_BEHIND_VALUE : STEMS_BY_LENGTH };
	paged->by_rank = (struct tree){ &paged->pages, &paged->pages.head.roots[1],
		type == TYPE_HASH ? 2 * head->expiring : head->count, .is_counted = true,
		.stems = type_has(type, TRAIT_MEMBERS) ? STEMS_BY_LENGTH : STEMS_NONE };
	return paged;
}

struct paged *
paged_open(struct workspace *space, enum value_type type, const struct tree_head *head)
{
	if (head->count > PAGED_COUNT_MAX || (type != TYPE_STRING && head->stem_len - 1 < TINY_STEM_LEN - 1))
		workspace_fail(space, FAULT_DAMAGED);
	return open_head(space, type, head, true);
}

uint64_t
paged_next_id(const struct workspace *space)
{
	const uint64_t id = prng_first(space->seed_of_ids + 1);

	return space->source && space->source->conceal ? space->source->conceal(space->source, id) : id;
}

struct paged *
paged_create(struct workspace *space, enum value_type type, struct view flat)
{
	const struct tree_head head = { .name.id = space->seed_of_ids = paged_next_id(space),
		.flat_len = type_has(type, TRAIT_PACKED) ? PACKED_HEADER_LEN : 0 };
	const struct packed packed = type_open_packed(space, type, flat);
	struct paged *paged = open_head(space, type, &head, false);
	struct paged_element field = { 0 };

	space->source->has_created = true;
	while (type_has(type, TRAIT_VALUES) && space->fault == FAULT_NONE &&
	    hash_next(&flat, &field.element.member, &field.value))
		paged_put(paged, &field);
	for (uint32_t rank = 0; rank < packed.count && space->fault == FAULT_NONE; rank++)
		if (!type_has(type, TRAIT_MEMBERS))
			paged_insert_at(paged, rank, packed_at(&packed, rank).member);
		else
			paged_put(paged, &(struct paged_element){ .element = packed_at(&packed, rank) });
	return space->fault == FAULT_NONE ? paged : NULL;
}

/* --- by member -------------------------------------------------------------------------------- */

uint32_t
paged_element_len(enum value_type type, const struct paged_element *element)
{
	const struct view member = paged_member(element).member;

	if (type_has(type, TRAIT_VALUES))
		return hash_string_size(member) + hash_string_size(element->value);
	return (uint32_t)packed_tables_end(1, type_has(type, TRAIT_SCORES)) - PACKED_HEADER_LEN + member.len;
}

/* These set paged->sought, and return whether the member is there. */

static inline bool
seek_digest(struct paged *paged, uint32_t digest, struct view member, const struct overflow *whole)
{
	struct entry_key key = digest_key(paged->sought.digest, digest, member);

	key.whole = whole;
	return paged->sought.is_found = tree_seek(&paged->sought.place, &paged->by_member, &key);
}

/* A missing member gets the place at which it would be added. */
static bool
seek_long_member(struct paged *paged, struct view member)
{
	const struct pages *pages = &paged->pages;
	const bool is_at_level_10 = stem_len_for(pages->space->source, &pages->head) == 0;

	if ((is_at_level_10 || pages->head.overflows > 0) &&
	    seek_digest(paged, digest_of(paged, view_of(member.data, LONG_STEM_LEN)), member, NULL))
		return true;
	return !is_at_level_10 && seek_digest(paged, digest_of(paged, member), member, NULL);
}

static bool
seek_member(struct paged *paged, struct view member)
{
	struct sought *sought = &paged->sought;

	if (sought->len == member.len && sought->edits == paged->pages.edits &&
	    paged->pages.space->fault == FAULT_NONE && view_equal(member, view_of(sought->member, sought->len)))
		return sought->is_found;
	sought->edits = paged->pages.edits;
	sought->len = member.len > 0 && member.len <= sizeof sought->member ? member.len : UINT32_MAX;
	if (sought->len == member.len)
		memcpy(sought->member, member.data, member.len);
	else if (member.len >= LONG_STEM_LEN && type_has(paged->type, TRAIT_SCORES))
		return seek_long_member(paged, member);
	return seek_digest(paged, digest_of(paged, member), member, NULL);
}

static bool
seek_read(struct paged *paged, const struct paged_element *element)
{
	if (!element->whole)
		return seek_member(paged, element->element.member);
	paged->sought.len = UINT32_MAX;
	return seek_digest(paged, digest_of_stem(paged, element), element->element.member, element->whole);
}

static inline bool
is_hidden(struct paged *paged, const struct paged_element *field)
{
	return __builtin_expect(paged->hidden > 0, 0) && field_expiry_hides(paged, field);
}

static inline bool
read_sought(struct paged *paged, struct paged_element *found)
{
	return read_entry(paged, &paged->by_member, tree_entry(&paged->sought.place), found);
}

bool
paged_find(struct paged *paged, struct view member, struct paged_element *found)
{
	return seek_member(paged, member) && read_sought(paged, found) && !is_hidden(paged, found);
}

bool
paged_as_stored(struct paged *paged, struct paged_element *element)
{
	struct paged_element stored;

	if (!seek_member(paged, element->element.member) || !read_sought(paged, &stored))
		return false;
	element->element.member.len = stored.element.member.len;
	element->whole = stored.whole;
	return true;
}

/* Adds a sorted set's member to the tree of ranks, or removes it there. */
static void
change_rank(struct paged *paged, const struct paged_element *element, double score, bool adds)
{
	uint8_t room[SCORE_LEN], reference[REFERENCE_LEN];
	struct entry_key key = score_key(room, order_number_of(score), element->element.member);
	struct tree_place place;

	key.whole = element->whole;
	key.has_reference = element->whole != NULL;
	if (tree_seek(&place, &paged->by_rank, &key) == adds)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	else if (adds)
		tree_insert(&place, &key, key.whole ? overflow_reference(key.whole, reference) : view_of(NULL, 0));
	else
		tree_remove(&place);
}

/* The sought member gets a new version. It keeps its stem and its overflow pages. Returns false after a fault. */
static bool
succeed_sought(struct paged *paged, struct paged_element *element, double *old_score)
{
	struct paged_element old;

	if (!read_sought(paged, &old))
		return false;
	discard_element(paged, &old, true);
	*old_score = old.element.score;
	element->element.member.len = old.element.member.len;
	element->whole = old.whole;
	return paged->pages.space->fault == FAULT_NONE;
}

/* Here and below, no place is kept across a change of the other tree, because damaged trees may share pages. */
bool
paged_put(struct paged *paged, const struct paged_element *given)
{
	struct paged_element element = { given->element, given->value, NULL };
	struct entry_key key = { .front = view_of(paged->sought.digest, DIGEST_LEN) };
	uint8_t room[2 * REFERENCE_LEN];
	struct view value = { 0 };
	double old_score = 0;
	bool is_new;

	if (is_hidden(paged, &element))
		paged_remove(paged, element.element.member);
	is_new = !seek_member(paged, element.element.member);
	if (!is_new && !succeed_sought(paged, &element, &old_score))
		return false;
	count_element(paged, &element);
	if (is_new && may_be_large(paged, &element) && needs_stem(paged, &element) && !write_stem(paged, &element))
		return false;
	key.rest = element.element.member;
	if (type_has(paged->type, TRAIT_SCORES))
		value = view_of(memcpy(room, &element.element.score, SCORE_LEN), SCORE_LEN);
	if (element.whole)
		value = write_stem_value(paged, &element, &key, room);
	else if (type_has(paged->type, TRAIT_VALUES))
		value = entry_value(paged, &element, &key, room);
	(is_new ? tree_insert : tree_replace)(&paged->sought.place, &key, value);
	if (!type_has(paged->type, TRAIT_SCORES))
		return is_new;
	paged->by_rank.is_moving = !is_new;
	if (!is_new)
		change_rank(paged, &element, old_score, false);
	change_rank(paged, &element, element.element.score, true);
	paged->by_rank.is_moving = false;
	return is_new;
}

/* The overflow pages go last, because the searches in the other tree may read them. */
static bool
remove_sought(struct paged *paged, struct view member)
{
	struct paged_element old;

	if (!read_sought(paged, &old))
		return false;
	if (old.element.member.len > member.len) {
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
		return false;
	}
	old.element.member.data = member.data; /* the bytes of the leaf are about to move */
	tree_remove(&paged->sought.place);
	if (type_has(paged->type, TRAIT_SCORES))
		change_rank(paged, &old, old.element.score, false);
	else if (paged->pages.head.expiring > 0)
		field_expiry_change(paged, &old, 0);
	discard_element(paged, &old, false);
	if (paged->pages.head.expiring > paged->pages.head.count)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	return paged->pages.space->fault == FAULT_NONE;
}

bool
paged_remove(struct paged *paged, struct view member)
{
	return seek_member(paged, member) && remove_sought(paged, member);
}

bool
paged_remove_read(struct paged *paged, const struct paged_element *element)
{
	return seek_read(paged, element) && remove_sought(paged, element->element.member);
}

/* The gaps between digests differ widely, so this goes on for a random number of members, as if they were a ring. */
bool
paged_sample(struct paged *paged, uint64_t random, struct paged_element *found)
{
	const uint32_t window = paged_count(paged) < SAMPLE_WINDOW ? paged_count(paged) : SAMPLE_WINDOW;
	uint8_t room[DIGEST_LEN];
	const struct entry_key key = digest_key(room, (uint32_t)random, view_text(""));
	struct tree_place place;
	struct entry entry;

	workspace_charge(paged->pages.space, SAMPLE_WINDOW * WORK_PER_STEP / 4);
	tree_seek(&place, &paged->by_member, &key);
	for (uint32_t left = 1 + (uint32_t)(random >> 32) % window; left > 0;) {
		if (!tree_next(&place, &entry)) {
			tree_seek_rank(&place, &paged->by_member, 0);
			if (!tree_next(&place, &entry))
				return false;
		}
		if (paged->hidden > 0 && !read_entry(paged, &paged->by_member, entry, found))
			return false;
		left -= !is_hidden(paged, found);
	}
	return read_entry(paged, &paged->by_member, entry, found);
}

/* --- by rank ---------------------------------------------------------------------------------- */

/* A bound by member has a meaning only if all scores are equal, so it gets the first one. */
uint32_t
paged_rank(struct paged *paged, const struct bound *bound)
{
	struct paged_element first = { .element = bound->at };
	struct paged_walk walk;
	uint8_t room[SCORE_LEN];
	struct entry_key key;

	if (bound->by == BOUND_FIRST || bound->by == BOUND_LAST)
		return bound->by == BOUND_FIRST ? 0 : paged_count(paged);
	if (bound->by == BOUND_MEMBER) {
		paged_walk(&walk, paged, 0);
		paged_next(&walk, false, &first);
	}
	key = bound->by == BOUND_SCORE ?
	    score_key(room, order_number_of(bound->at.score) + bound->is_behind, view_text("")) :
	    score_key(room, order_number_of(first.element.score), bound->at.member);
	if (tree_seek(&walk.place, &paged->by_rank, &key) && bound->by != BOUND_SCORE)
		walk.place.path[0].index += bound->is_behind;
	return tree_rank(&walk.place);
}

/* As tree_seek_rank(). The place lasts until the next call. */
static struct tree_place *
seek_rank(struct paged *paged, uint32_t rank)
{
	struct ranked *last = &paged->ranked;
	struct tree_step *leaf = last->place.path;

	if (last->place.levels > 0 && last->edits == paged->pages.edits && paged->pages.space->fault == FAULT_NONE &&
	    rank - last->first < (uint64_t)entries_count(leaf->page) + (rank == paged->by_rank.count)) {
		leaf->index = rank - last->first;
		return &last->place;
	}
	last->edits = paged->pages.edits;
	tree_seek_rank(&last->place, &paged->by_rank, rank);
	last->first = last->place.levels > 0 ? rank - leaf->index : 0;
	return &last->place;
}

void
paged_insert_at(struct paged *paged, uint32_t rank, struct view member)
{
	const struct paged_element element = { .element.member = member };
	uint8_t reference[REFERENCE_LEN];
	struct entry_key key = { 0 };
	struct tree_place *place;

	if (paged->pages.space->fault != FAULT_NONE)
		return;
	place = seek_rank(paged, rank);
	count_element(paged, &element);
	member = entry_value(paged, &element, &key, reference);
	tree_insert(place, &key, member);
}

void
paged_remove_at(struct paged *paged, uint32_t rank)
{
	struct tree_place *place = paged->pages.space->fault == FAULT_NONE ? seek_rank(paged, rank) : NULL;
	struct paged_element old;

	if (!place || place->levels == 0 || !read_entry(paged, &paged->by_rank, tree_entry(place), &old))
		return;
	discard_element(paged, &old, false);
	tree_remove(place);
}

/* Takes the member of a rank out of a sorted set's other tree. */
static void
remove_member_at(struct paged *paged, uint32_t rank)
{
	struct paged_element old;
	struct tree_place place;

	tree_seek_rank(&place, &paged->by_rank, rank);
	if (place.levels == 0 || !read_entry(paged, &paged->by_rank, tree_entry(&place), &old))
		return;
	if (seek_read(paged, &old))
		tree_remove(&paged->sought.place);
	else
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
}

void
paged_remove_range(struct paged *paged, uint32_t rank, uint32_t count)
{
	struct workspace *space = paged->pages.space;
	struct paged_element old;
	struct tree_place place;

	CHECK(space->fault != FAULT_NONE || rank + count <= paged_count(paged));
	/* The filter compares members, so it needs them whole. */
	if (type_has(paged->type, TRAIT_MEMBERS) && paged_prefers_filter(paged, count) && !space->fault &&
	    paged->pages.head.overflows == 0)
		paged_filter_members(paged, rank, count);
	else
		for (uint32_t i = 0; type_has(paged->type, TRAIT_MEMBERS) && i < count && !space->fault; i++)
			remove_member_at(paged, rank + i);
	for (uint32_t run; count > 0 && space->fault == FAULT_NONE; count -= run) {
		tree_seek_rank(&place, &paged->by_rank, rank);
		if (place.levels == 0)
			return;
		run = tree_run_len(&place) < count ? tree_run_len(&place) : count;
		workspace_charge(space, (uint64_t)run * WORK_PER_STEP);
		for (uint32_t i = place.path[0].index; i < place.path[0].index + run; i++)
			if (read_entry(paged, &paged->by_rank, entries_at(place.path[0].page, i), &old))
				discard_element(paged, &old, false);
		tree_remove_run(&place, run);
	}
}

/* --- walks ------------------------------------------------------------------------------------ */

static struct tree *
walked_tree(struct paged *paged)
{
	return type_has(paged->type, TRAIT_RANKS) ? &paged->by_rank : &paged->by_member;
}

void
paged_walk(struct paged_walk *walk, struct paged *paged, uint32_t rank)
{
	const struct tree_place *place;

	walk->paged = paged;
	if (!type_has(paged->type, TRAIT_RANKS)) {
		tree_seek_rank(&walk->place, &paged->by_member, rank);
		return;
	}
	place = seek_rank(paged, rank);
	memcpy(&walk->place, place, offsetof(struct tree_place, path) + place->levels * sizeof *place->path);
}

void
paged_walk_on(struct paged_walk *walk, struct paged *paged, const struct tree_mark *mark)
{
	walk->paged = paged;
	tree_seek_mark(&walk->place, walked_tree(paged), mark);
}

/* Passes a hidden field too. */
static inline bool
pass_element(struct paged_walk *walk, bool backwards, struct paged_element *element)
{
	struct paged *paged = walk->paged;
	struct entry entry;

	if (!workspace_charge(paged->pages.space, WORK_PER_STEP) ||
	    !(backwards ? tree_previous : tree_next)(&walk->place, &entry) ||
	    !read_entry(paged, walk->place.tree, entry, element))
		return false;
	if (walk->place.tree == &paged->by_member)
		walk->digest = load_be32(entry.key.data);
	return true;
}

bool
paged_next(struct paged_walk *walk, bool backwards, struct paged_element *element)
{
	while (pass_element(walk, backwards, element))
		if (!is_hidden(walk->paged, element))
			return true;
	return false;
}

bool
paged_pass_hidden(struct paged_walk *walk, uint32_t *most)
{
	struct paged_element field;

	for (; walk->paged->hidden > 0 && *most > 0 && pass_element(walk, false, &field); --*most)
		if (!is_hidden(walk->paged, &field))
			return pass_element(walk, true, &field);
	return *most > 0;
}

void
paged_scan(struct paged_scan *scan, struct paged *paged, uint64_t cursor, uint64_t count)
{
	uint8_t room[DIGEST_LEN];
	const struct entry_key key = digest_key(room, (uint32_t)cursor, view_text(""));

	scan->walk.paged = paged;
	scan->walk.digest = 0;
	scan->left = count > 0 ? count : 1;
	scan->len_left = PAGED_SCAN_LEN;
	scan->cursor = 0;
	tree_seek(&scan->walk.place, &paged->by_member, &key);
}

/* Members of one digest are never parted, because a cursor cannot point between them. */
static bool
scan_element(struct paged_scan *scan, struct paged_element *element)
{
	const uint32_t digest = scan->walk.digest;
	const bool is_first = scan->len_left == PAGED_SCAN_LEN;
	uint32_t len;

	if (scan->cursor != 0 || !pass_element(&scan->walk, false, element))
		return false;
	len = paged_element_len(scan->walk.paged->type, element);
	if (!is_first && scan->walk.digest > digest && (scan->left == 0 || len > scan->len_left)) {
		scan->cursor = scan->walk.digest;
		return false;
	}
	scan->left -= scan->left > 0;
	scan->len_left -= len < scan->len_left ? len : scan->len_left;
	return true;
}

/* Hidden fields count against the limits of a call, so that its work stays bounded. */
bool
paged_scan_next(struct paged_scan *scan, struct paged_element *element)
{
	while (scan_element(scan, element))
		if (!is_hidden(scan->walk.paged, element))
			return true;
	return false;
}
