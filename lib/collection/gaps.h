/*
 * gaps.h - finds the pages that a large collection lacks, as far as the pages that it has name them.
 *
 * Purpose: page numbers are sparse, so only the trees know them. The children of a missing page are found by a later
 *   walk, when that page has come.
 * A walk may pause between any two steps. If the collection changes meanwhile, the walk may miss gaps, or name a page
 *   that has been freed.
 * Threads: one worker. Memory: the caller's.
 */
#ifndef COLLECTION_GAPS_H
#define COLLECTION_GAPS_H

#include "collection/tree.h"

struct gap_walk {
	struct tree_name name;
	uint32_t roots[2];   /* that it has not entered yet */
	uint32_t unseen;     /* pages of a string or of a large element, */
	uint32_t first;      /* from this number on */
	uint32_t second;     /* 1: the innermost entry has had the first of its two references */
	uint32_t depth;
	struct gap_step {
		uint32_t number, level; /* of a page */
		uint32_t index;         /* of its next child, or in a leaf of its next entry */
	} path[TREE_LEVELS_MAX]; /* from the root downwards */
};

/* A string has no roots, and its pages have the numbers up to `pages`. */
void gaps_begin(struct gap_walk *walk, const struct tree_name *name, const uint32_t roots[2], uint32_t pages);
/* Looks at one more page. Returns its number if `source` lacks it, and otherwise 0. */
uint32_t gaps_step(struct gap_walk *walk, struct page_source *source);

static inline bool
gaps_have_ended(const struct gap_walk *walk)
{
	return walk->depth == 0 && walk->roots[0] == 0 && walk->roots[1] == 0 && walk->unseen == 0;
}

#endif
