/*
 * collection.h - a set, a sorted set or a list during one command: find, put, remove, rank and iterate.
 *
 * Purpose: commands know only these five operations and the count, so the storage behind them can change.
 * How: put and remove only note the change. Find and the count see such notes at once. Rank and iterate see them after
 *   collection_apply(), which merges all of them in one copy. So a command may remove what it iterates over.
 *   A list has no find and no rank. Its elements are inserted and removed at ranks, which are those of the last merge.
 * Threads: one worker. Memory: the workspace (workspace.h). The value and all members are borrowed for the command.
 * Bounds: COLLECTION_SIZE_MAX. A put that would exceed it is FAULT_TOO_LARGE.
 */
#ifndef COLLECTION_COLLECTION_H
#define COLLECTION_COLLECTION_H

#include "collection/type.h"

/*
 * A collection's size is that of its longest reply, not that of its value, so that one reply can always hold all of
 * it: the members' bytes, and these overheads.
 */
enum {
	COLLECTION_SIZE_MAX = VALUE_LEN_MAX,
	COLLECTION_OVERHEAD = 64,
	SET_MEMBER_OVERHEAD = 12, /* and of a list's element */
	SORTED_SET_MEMBER_OVERHEAD = 44,
};

struct edit;

struct collection {
	struct view value; /* as opened or last applied; empty if there is no element */
	struct packed packed;
	enum value_type type;
	uint32_t count;
	uint32_t size;
	bool has_changed;  /* since it was opened */
	uint32_t last_rank; /* that was found or iterated over */
	struct edit **edits; /* a hash table by member, with linear probing */
	struct edit *newest; /* the same as a list */
	uint32_t edit_count, edit_places;
};

/* `value` has this type, or is empty. */
struct collection collection_open(struct workspace *space, enum value_type type, struct view value);

/* `score` may be NULL. */
bool collection_find(struct collection *collection, struct view member, double *score);
/* Adds a member, or sets its score, which a set ignores. Returns whether it is new. */
bool collection_put(struct collection *collection, struct view member, double score);
/* Returns whether it was there. */
bool collection_remove(struct collection *collection, struct view member);
/* How many elements of a sorted set are in front of a bound. */
uint32_t collection_rank(struct collection *collection, const struct bound *bound);

/* Inserts in front of a list's rank, and behind what was inserted there before. The ranks of calls must not fall. */
void collection_insert(struct collection *list, uint32_t rank, struct view member);
/* Removes a list's element, which must not have been removed yet. */
void collection_remove_at(struct collection *list, uint32_t rank);

/* The ranks from `from` up to, but without, `to`. */
struct ranks {
	uint32_t from, to;
};

struct collection_iterator {
	struct collection *collection;
	struct ranks left;
	bool backwards;
};

static inline int64_t
clamp(int64_t number, int64_t least, int64_t most)
{
	return number < least ? least : number > most ? most : number;
}

/* The ranks from `start` to `stop` among `count`, as commands give them: with `stop`, and from the end if negative. */
struct ranks ranks_between(int64_t start, int64_t stop, uint32_t count);

struct collection_iterator collection_iterate(struct collection *collection, struct ranks ranks, bool backwards);
/* The element's rank is the collection's last_rank then. */
bool collection_next(struct collection_iterator *iterator, struct element *element);

static inline struct collection_iterator
collection_iterate_all(struct collection *collection)
{
	return collection_iterate(collection, (struct ranks){ 0, collection->packed.count }, false);
}

void collection_apply(struct collection *collection);

#endif
