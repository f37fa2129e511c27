/*
 * flatten.h - writes elements of a large collection as a flat value (hash.h, packed.h, xstream_flat.h).
 *
 * Purpose: other protocols, export files and backups know only flat values.
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_FLATTEN_H
#define COLLECTION_FLATTEN_H

#include "collection/paged.h"

/* Whether all elements fit into one flat value, as earlier releases limit it. */
bool flatten_fits(enum value_type type, const struct tree_head *head);
/*
 * Takes up to *count elements of a walk, and sets *count to their number. It takes one, and more only within `len`
 * bytes, which is at most VALUE_LEN_MAX. The value is empty after a fault.
 */
struct view flatten_walk(struct paged_walk *walk, uint32_t *count, uint32_t len);
/* All elements of a collection that fits. */
struct view flatten_all(struct paged *paged);

#endif
