/*
 * flatten.h - writes elements of a large collection as a flat value (hash.h, packed.h, xstream_flat.h).
 * A hash with fields that expire is written with their dates (dated_hash.h), unless it hides the expired ones.
 *
 * Purpose: other protocols, export files and backups know only flat values.
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_FLATTEN_H
#define COLLECTION_FLATTEN_H

#include "collection/paged.h"

/* Of the values that the functions below make. `date_ms` is that of struct paged. */
uint32_t flatten_flags(enum value_type type, const struct tree_head *head, uint64_t date_ms);
/* Whether all elements fit into one flat value, as earlier releases limit it. */
bool flatten_fits(enum value_type type, const struct tree_head *head);
/*
 * Takes up to *count elements of a walk, and sets *count to their number. It takes one, and more only within `len`
 * bytes, which is at most VALUE_LEN_MAX. The value is empty after a fault. Many hidden fields end it early,
 * even before the first element.
 */
struct view flatten_walk(struct paged_walk *walk, uint32_t *count, uint32_t len);
/* All elements of a collection that fits. */
struct view flatten_all(struct paged *paged);

#endif
