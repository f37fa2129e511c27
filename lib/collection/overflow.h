/*
 * overflow.h - the bytes of a hash's value, a list's element or a sorted set's member that is too large for a leaf.
 *
 * Format: the leaf has a reference, little-endian: u32 length, u32 first page, u32 bytes per page. The pages have
 *   consecutive numbers, and are plain bytes. All but the last are full. Logs contain this, so it never changes.
 * Invariants: an overflow page never changes. It counts in its collection's head, and is freed with its element.
 * Threads: one worker. Memory: the workspace. New pages borrow their bytes until the command ends.
 * Bounds: STRING_LEN_MAX bytes.
 */
#ifndef COLLECTION_OVERFLOW_H
#define COLLECTION_OVERFLOW_H

#include "collection/entries.h"
#include "collection/packed.h"

enum { OVERFLOW_PAGE_LEN = 8154 }; /* its item fills a size class */

struct overflow {
	struct pages *pages;
	uint32_t len, first, page_len;
};

/* NULL if the element has its bytes. Otherwise `member` has only their length. */
static inline const struct overflow *
element_overflow(const struct element *element)
{
	return __builtin_expect(!element->member.data && element->member.len > 0, 0) ? element->overflow : NULL;
}

static inline uint32_t
overflow_page_count(const struct overflow *overflow)
{
	return (overflow->len - 1) / overflow->page_len + 1;
}

/* Sets all but `pages`. Returns false if the reference is damaged. */
bool overflow_parse(struct view reference, struct overflow *overflow);
/* NULL after a fault. */
const struct overflow *overflow_open(struct pages *pages, struct view reference);
/* Returns the reference, which is in `room`. */
struct view overflow_write(struct pages *pages, struct view bytes, uint8_t room[REFERENCE_LEN]);
void overflow_free(const struct overflow *overflow);

/* Appends some of the bytes. Fails at once if they do not fit, or the command may not work so long. */
void overflow_read(const struct overflow *overflow, uint32_t offset, uint32_t len, struct writer *out);
bool overflow_equals(const struct overflow *overflow, struct view bytes);
/* The slow path of element_bytes(). */
struct view overflow_load(const struct overflow *overflow);

/* Those of overflow pages are copied into the workspace. Empty after a fault. */
static inline struct view
element_bytes(const struct element *element)
{
	return element_overflow(element) ? overflow_load(element->overflow) : element->member;
}

#endif
