/*
 * merge.h - writes a packed value (packed.h) from an old one and the changes of a command; private to this folder.
 *
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_MERGE_H
#define COLLECTION_MERGE_H

#include "collection/packed.h"

struct addition {
	struct element element;
	uint32_t rank; /* merge_packed() sets it */
};

/* A new score is a removal and an addition. */
struct changes {
	uint64_t *removals;         /* one bit for each rank of the old value */
	struct addition *additions; /* in any order; merge_packed() sorts them */
	uint32_t removal_count, addition_count;
};

/* Returns the new value, which is empty if no element remains, or after a fault. */
struct view merge_packed(const struct packed *old, const struct changes *changes);

#endif
