/*
 * overflow.h - the bytes of a member, a field's value, a list's element or a stream's entry that a leaf cannot hold.
 *
 * Format: the leaf has a reference, little-endian: u32 length, u32 first page, u32 bytes per page. The pages have
 *   consecutive numbers, and are plain bytes. All but the last are full. Logs contain this, so it never changes.
 * Invariants: an overflow page never changes. It counts in its collection's head, and is freed with its element.
 *   The caller counts that element in the head's `overflows`.
 * Threads: one worker. Memory: the workspace. New pages borrow their bytes until the command ends.
 * Bounds: OVERFLOW_LEN_MAX bytes.
 */
#ifndef COLLECTION_OVERFLOW_H
#define COLLECTION_OVERFLOW_H

#include "collection/entries.h"
#include "collection/packed.h"

enum {
	OVERFLOW_PAGE_LEN = 8154,                              /* its item fills a size class */
	OVERFLOW_LEN_MAX = STRING_LEN_MAX + VALUE_LEN_MAX / 2, /* an entry with the longest value, and short ones */
};

struct overflow {
	struct pages *pages;
	uint32_t len, first, page_len;
	uint32_t digest; /* of a member (paged.h), */
	bool has_digest; /* if its entry has shown it */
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
struct overflow *overflow_open(struct pages *pages, struct view reference);
/* These two return the reference, which is in `room`. */
struct view overflow_reference(const struct overflow *overflow, uint8_t room[REFERENCE_LEN]);
struct view overflow_write(struct pages *pages, struct view bytes, uint8_t room[REFERENCE_LEN]);
void overflow_free(const struct overflow *overflow);

/* Appends some of the bytes. Fails at once if they do not fit, or the command may not work so long. */
void overflow_read(const struct overflow *overflow, uint32_t offset, uint32_t len, struct writer *out);
/* Up to `len` bytes from `offset` on that lie together, which are paid for. Empty after a fault. */
struct view overflow_bytes_at(const struct overflow *overflow, uint32_t offset, uint32_t len);
bool overflow_equals(const struct overflow *overflow, struct view bytes);
/* The slow path of element_bytes(). */
struct view overflow_load(const struct overflow *overflow);

/* Those of overflow pages are copied into the workspace. Empty after a fault. */
static inline struct view
element_bytes(const struct element *element)
{
	return element_overflow(element) ? overflow_load(element->overflow) : element->member;
}

/* XXH3 of all bytes. */
uint64_t overflow_hash(const struct overflow *overflow, uint64_t seed);

#endif
