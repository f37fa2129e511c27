/*
 * restore_parts.h - stores the large collections of an archive, part by part, through the control plane.
 *
 * Purpose: each appears whole or not at all, and counts as one item of `put`.
 * Threads: one. Memory: one part.
 */
#ifndef SLIPRING_RESTORE_PARTS_H
#define SLIPRING_RESTORE_PARTS_H

#include "slipring/backup/archive.h"
#include "slipring/put.h"

struct restore_parts {
	uint64_t upload;   /* of the collection at hand; 0: none has begun */
	uint64_t elements; /* that the target has of it */
	bool has_begun;    /* the target may have elements or pieces of it */
	bool is_skipped;   /* it has been counted already */
	struct record record;
};

/* `number` is the collection's among the items. */
void restore_part(struct restore_parts *parts, struct put *put, const struct archive_item *item, uint64_t number);

#endif
