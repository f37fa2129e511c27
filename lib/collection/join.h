/*
 * join.h - finds the equal members of several large collections, for their union, intersection or difference.
 *
 * Purpose: a search for each member misses the CPU's cache several times. Sorting all of them by a digest does not.
 *   That digest is the one of the command's next new collection, whose pages then need no other sort by member.
 * Threads: one worker. Memory: the workspace; JOIN_ELEMENT_BYTES for each element of each collection.
 */
#ifndef COLLECTION_JOIN_H
#define COLLECTION_JOIN_H

#include "collection/collection.h"
#include "collection/order.h"

enum { JOIN_ELEMENT_BYTES = 64 };

struct joined {
	struct element element;
	uint32_t source; /* the number of join_add() calls before its own */
	bool is_taken;
};

struct join {
	struct workspace *space;
	struct joined *all;
	struct ordered *order;
	uint32_t count, capacity, sources;
	uint32_t first, next; /* in `order`: the present member's first element, and where its next one is sought */
};

/* For so many elements in all. After a fault the join is empty. */
struct join join_begin(struct workspace *space, uint32_t capacity);
void join_add(struct join *join, struct collection *source);
void join_sort(struct join *join);

/* The first element of the next member, or NULL. Then its others in the order of their sources, which must be read. */
const struct joined *join_next_member(struct join *join);
const struct joined *join_next_source(struct join *join);

#endif
