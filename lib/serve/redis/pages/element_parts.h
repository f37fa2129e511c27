/*
 * element_parts.h - writes one part of a long reply (long_reply.h) with the elements of a collection.
 *
 * How: a part ends between two elements, or within one that has overflow pages (collection/overflow.h).
 * Threads: the owner. Memory: the workspace. A cursor is plain data, and lasts from one part to the next.
 * Bounds: a part has about PART_LEN bytes, or one element of a leaf. So it fits into one response.
 */
#ifndef SERVE_REDIS_PAGES_ELEMENT_PARTS_H
#define SERVE_REDIS_PAGES_ELEMENT_PARTS_H

#include "collection/paged.h"

enum { PART_LEN = 256 << 10 };

struct long_range;

struct element_cursor {
	uint32_t left;    /* elements, or bytes of the range's names */
	uint32_t written; /* bytes of the next element's overflow pages that earlier parts have */
	bool has_mark;    /* a part may have passed only hidden fields */
	struct tree_mark mark;
};

/* Advances the cursor. A flat part has at most `most` elements, unless that is 0. The caller checks for a fault. */
struct view element_part_write(struct paged *paged, const struct long_range *range, struct element_cursor *cursor,
    uint32_t most);

#endif
