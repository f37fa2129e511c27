/*
 * merge.h - writes a flat value from an old one and the changes of a command; private to this folder.
 *
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_MERGE_H
#define COLLECTION_MERGE_H

#include "collection/hash.h"
#include "collection/packed.h"

struct addition {
	struct element element;
	const struct view *value; /* in a hash */
	uint32_t rank; /* in a list or a hash, the old rank that it goes in front of; merge_packed() sets the new one */
};

/* A new score is a removal and an addition. */
struct changes {
	uint64_t *removals;         /* one bit for each rank of the old value */
	struct addition *additions; /* of a list in their order; merge_packed() sorts the others */
	uint32_t removal_count, addition_count;
	bool is_list;
};

/* Returns the new value, which is empty if no element remains, or after a fault. */
struct view merge_packed(const struct packed *old, const struct changes *changes);
/* The same for one change of a set or list that keeps an element: inserts in front of a rank, or with NULL removes. */
struct view merge_one(const struct packed *old, uint32_t rank, const struct view *member);
/* The same for a hash. Additions have distinct ranks, which may be beyond the end. `len` bounds the new value. */
struct view merge_fields(struct workspace *space, const struct hash_index *old, const struct changes *changes,
    uint32_t len);

#endif
