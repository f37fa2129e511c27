/*
 * xstream_trees.h - what the entries and the records of a stream (xstream.h) share; private to this folder.
 *
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_XSTREAM_TREES_H
#define COLLECTION_XSTREAM_TREES_H

#include "collection/xstream.h"

enum { SECTION_LEN = 8, XSTREAM_FLAT_HEADER_LEN = 12, WORK_PER_STREAM_STEP = 16 };

/* Returns false, for use in a condition. */
static inline bool
xstream_is_damaged(const struct xstream *stream)
{
	workspace_fail(stream->space, FAULT_DAMAGED);
	return false;
}

static inline struct entry_key
xstream_record_key(uint8_t room[SECTION_LEN], uint64_t section, struct view rest)
{
	store_be64(room, section);
	return (struct entry_key){ .front = view_of(room, SECTION_LEN), .rest = rest };
}

/* These keep the head's length. The place or tree is one of a stream whose change has begun. */
void xstream_insert(struct tree_place *place, const struct entry_key *key, struct view value);
void xstream_remove_run(struct tree_place *place, uint32_t count);
void xstream_remove_range(struct tree *tree, uint32_t from, uint32_t count);

/* Passes an entry that must be there. Returns false after a fault. */
bool xstream_pass(struct tree_place *place, bool backwards, struct entry *entry);
/* The rank of the first key that is not below this one. */
uint32_t xstream_rank_of_key(struct tree *tree, const struct entry_key *key, bool *is_there);

/* Finds the two leaves of a flat value (xstream_flat.h). One without elements gets no length. False: it is damaged. */
bool xstream_split_flat(struct view value, uint32_t *first, struct view *records, struct view *entries);

#endif
