/*
 * paged_bulk.h - makes or changes a large collection (paged.h) as a whole, by filling its pages in order.
 *
 * Threads: one worker. Memory: the workspace; 32 bytes for each element of a new collection, beside its pages.
 */
#ifndef COLLECTION_PAGED_BULK_H
#define COLLECTION_PAGED_BULK_H

#include "collection/order.h"
#include "collection/paged.h"

/* Whether removing so many of a collection's elements is faster by a pass through all of them. */
static inline bool
paged_prefers_filter(const struct paged *paged, uint32_t removed)
{
	return removed >= 16 && removed >= paged_count(paged) / 16;
}

/*
 * Gives a new, empty collection its elements, which are distinct or those of a list. Their numbers need not be set.
 * Each element of a hash is the beginning of a struct paged_element.
 */
void paged_fill(struct paged *paged, struct ordered *elements, uint32_t count);
/* A new collection with the same elements. NULL after a fault. */
struct paged *paged_copy(struct paged *from);

/* Asks about each element of a list, a set or a hash once, in the order of a walk, and removes the others. */
void paged_filter(struct paged *paged, bool (*stays)(void *context, const struct paged_element *element),
    void *context);
/* Takes the members of a range of ranks out of a sorted set's tree by member. */
void paged_filter_members(struct paged *paged, uint32_t rank, uint32_t count);

#endif
