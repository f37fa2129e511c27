/*
 * field_expiry.h - the dates at which fields of a hash with pages (paged.h) expire.
 *
 * Format: the hash's second tree has two entries for each such field, so its first tree is that of any hash.
 *     u64 date, name                   These come first, so a rank is a number of fields that have expired.
 *     u64 2^63 + digest, name -> u64 date
 *   For a name with a stem (stem.h), both values end with its reference.
 *   The head has the number of these fields, and the first and the last date (base/tree_format.h).
 * Dates are milliseconds since 1970 by the wall clock. Pages are copied between nodes as they are, so they cannot have
 *   times of a node's own clock.
 * Hiding: an expired field stays in the pages until the leader purges it (serve/redis/pages/purge.h). After
 *   field_expiry_hide(), the operations of paged.h behave as if it were gone.
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_FIELD_EXPIRY_H
#define COLLECTION_FIELD_EXPIRY_H

#include "collection/paged.h"

/* The slow path of field_expiry_hide(). */
uint32_t field_expiry_count_due(struct paged *hash, uint64_t date_ms);

/* For a collection that was just opened. */
static inline void
field_expiry_hide(struct paged *paged, uint64_t date_ms)
{
	paged->date_ms = date_ms;
	if (tree_has_due_fields(&paged->pages.head, date_ms))
		paged->hidden = field_expiry_count_due(paged, date_ms);
}

/* Of a field that was read, or that has just a name. 0: it is missing, or never expires. */
uint64_t field_expiry_of(struct paged *hash, const struct paged_element *field);
bool field_expiry_hides(struct paged *hash, const struct paged_element *field);
/* Of a field that exists. 0 removes its date. Returns the former one. */
uint64_t field_expiry_set(struct paged *hash, struct view name, uint64_t date_ms);
/* The same for a field as it is stored, but whose name is not in a page. It may have just been removed. */
uint64_t field_expiry_change(struct paged *hash, const struct paged_element *field, uint64_t date_ms);
/* Gives a copy of a hash the dates of its original. Neither has stems. */
void field_expiry_copy(struct paged *to, struct paged *from);
/* Removes fields that have expired by a date, up to `most`, and fewer if they are large. Returns how many. */
uint32_t field_expiry_purge(struct paged *hash, uint64_t date_ms, uint32_t most);

#endif
