/*
 * dated_hash.h - a hash whose fields expire (field_expiry.h), or a part of it, as one value.
 *
 * Purpose: exports, backups, other protocols and a RENAME to another slot carry such a hash in this form. A node never
 *   stores it, because only a head has a place in the calendar (store/calendar.h). It makes pages of it instead.
 * Format: DATED_HASH_FLAGS (base/tree_format.h). The value is DATED_HASH_MAGIC, and for each field three strings as in
 *   hash.h: its name, its value, and its date as 15 digits, or nothing. Archives contain it, so it never changes.
 * Threads: any. Memory: borrowed. Pure.
 */
#ifndef COLLECTION_DATED_HASH_H
#define COLLECTION_DATED_HASH_H

#include "collection/paged.h"

enum { DATED_MAGIC_LEN = sizeof DATED_HASH_MAGIC - 1, DATED_DIGITS = 15 };

struct dated_field {
	struct paged_element field;
	uint64_t date_ms; /* 0: never */
};

/* What a date adds to its field. */
static inline uint32_t
dated_date_len(bool expires)
{
	return expires ? sizeof "$15\r\n\r\n" - 1 + DATED_DIGITS : sizeof "$0\r\n\r\n" - 1;
}

/* Of the value that would hold all fields. */
static inline uint64_t
dated_hash_len(const struct tree_head *head)
{
	return DATED_MAGIC_LEN + head->flat_len + (uint64_t)head->expiring * dated_date_len(true) +
	    (uint64_t)(head->count - head->expiring) * dated_date_len(false);
}

/* Returns the position behind the field. */
uint8_t *dated_hash_put(uint8_t *at, const struct dated_field *dated);
/* How many fields a value has; 0 if it is malformed. */
uint32_t dated_hash_count(struct view value);
/* Takes the first field from *rest, which is behind the magic. False: there is none. */
bool dated_hash_next(struct view *rest, struct dated_field *dated);
/* A new hash with the fields of a well-formed value, including those that have expired. NULL after a fault. */
struct paged *dated_hash_load(struct workspace *space, struct view value);

#endif
