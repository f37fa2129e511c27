/*
 * tree.h - a B+tree of keys and values in pages (entries.h); private to this folder.
 *
 * Purpose: a change rewrites a number of pages that is logarithmic in the entries, and mostly one.
 * Order: by the keys' bytes, or only by rank if all keys are empty.
 * Counts: the inner pages of a *counted* tree know the entries below each child, which gives ranks. One child's count
 *   is *implicit*: it is what the others leave of the total. That is the child which changed last. So a run of changes
 *   in one place, as at the end of a queue, rewrites no inner page.
 * Sizes: a page is split beyond the page size, and merged with a neighbour below a quarter of it. An entry that is
 *   larger than a page has a leaf to itself.
 * Threads: one worker. Memory: the workspace.
 * Bounds: a page has at most VALUE_LEN_MAX bytes, and a tree TREE_LEVELS_MAX levels. Beyond them: FAULT_TOO_LARGE.
 *   An inner page must hold five separators before it can be split, so long ones are cut (stem.h).
 */
#ifndef COLLECTION_TREE_H
#define COLLECTION_TREE_H

#include "collection/entries.h"

enum { TREE_LEVELS_MAX = 20, TREE_CHILDREN_MIN = 3 /* of an inner page that is split off, or filled */ };

/* Which entries have only the stem of their key (stem.h). */
enum tree_stems : uint8_t {
	STEMS_NONE,
	STEMS_BY_LENGTH,    /* those whose value is long enough for a reference */
	STEMS_BEHIND_VALUE, /* those with two references */
};

struct tree {
	struct pages *pages;
	uint32_t *root; /* 0: the tree is empty */
	uint32_t count;
	bool is_counted;
	bool is_moving; /* an insertion will make up for a removal, so the counts above both should stay as they are */
	enum tree_stems stems;
};

/* A place in front of an entry, or at the end of a leaf. A change of the tree ends all places. */
struct tree_place {
	struct tree *tree;
	uint32_t levels; /* 0: the tree is empty, or there was a fault */
	struct tree_step {
		struct view page;
		uint32_t number, index;
		uint32_t total; /* entries below the page, in a counted tree */
	} path[TREE_LEVELS_MAX]; /* from the leaf upwards */
};

/* A place that lasts between commands, as long as the tree does not change. */
struct tree_mark {
	uint32_t indexes[TREE_LEVELS_MAX];
};

static inline size_t
tree_hint_place(uint64_t front)
{
	return front * 0x9e3779b97f4a7c15ull >> (64 - TREE_HINT_BITS);
}

/* Goes in front of the first key that is not below this one. Returns whether they are equal. */
bool tree_seek(struct tree_place *place, struct tree *tree, const struct entry_key *key);
/* These two need a counted tree, except for rank 0. The rank may be the count. */
void tree_seek_rank(struct tree_place *place, struct tree *tree, uint32_t rank);
uint32_t tree_rank(const struct tree_place *place);
void tree_seek_mark(struct tree_place *place, struct tree *tree, const struct tree_mark *mark);
struct tree_mark tree_mark_of(const struct tree_place *place);

/* These two pass an entry. They return false at the end, and after a fault. */
bool tree_next(struct tree_place *place, struct entry *entry);
bool tree_previous(struct tree_place *place, struct entry *entry);

/* The entry behind a place. That needs a tree_seek() which has found its key, or a rank below the count. */
static inline struct entry
tree_entry(const struct tree_place *place)
{
	return entries_at(place->path[0].page, place->path[0].index);
}

/* How many entries of its leaf are behind a place. */
static inline uint32_t
tree_run_len(const struct tree_place *place)
{
	return entries_count(place->path[0].page) - place->path[0].index;
}

void tree_insert(struct tree_place *place, const struct entry_key *key, struct view value);
/* These two change that entry. `key` is its key, but is not in the tree's memory. */
void tree_replace(struct tree_place *place, const struct entry_key *key, struct view value);
void tree_remove(struct tree_place *place);
/* Removes that entry and the following ones, `count` in all, which are in its leaf. A whole leaf is not copied. */
void tree_remove_run(struct tree_place *place, uint32_t count);

#endif
