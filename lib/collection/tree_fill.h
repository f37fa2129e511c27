/*
 * tree_fill.h - makes a tree (tree.h) of entries that come in their order; private to this folder.
 *
 * Purpose: each page is written once, and is full. That is several times faster than inserting or removing one by one.
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_TREE_FILL_H
#define COLLECTION_TREE_FILL_H

#include "collection/tree.h"

struct tree_filler {
	struct tree *tree;
	struct view last_key;    /* of the last leaf that has a parent */
	struct page_copy *freed; /* pages whose numbers are used again */
	uint32_t *ends;          /* of the open leaf's entries */
	uint32_t count;
	struct open_page {
		struct page_copy *page; /* NULL: the level's next entry begins one */
		struct view separator;  /* of an inner page, for its parent */
		uint32_t total;
	} levels[TREE_LEVELS_MAX + 1];
};

/* What the tree has is replaced, but not freed. */
void tree_fill_begin(struct tree_filler *filler, struct tree *tree);
void tree_fill_add(struct tree_filler *filler, const struct entry_key *key, struct view value);
void tree_fill_end(struct tree_filler *filler);

/* Asks about each entry once, in their order, and removes the others. A leaf that loses none mostly stays as it is. */
void tree_filter(struct tree *tree, bool (*stays)(void *context, struct entry entry), void *context);

#endif
