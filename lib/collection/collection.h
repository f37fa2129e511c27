/*
 * collection.h - a hash, set, sorted set or list during one command: find, put, remove, rank and iterate.
 *
 * Purpose: commands know only these five operations and the count, so the storage behind them can change.
 * How: put and remove only note the change. Find and the count see such notes at once. Rank and iterate see them after
 *   collection_apply(). So a command may remove what it iterates over. A flat value (hash.h, packed.h) gets all changes
 *   in one copy. When it has grown enough it gets pages (paged.h), for good.
 *   A short flat hash that was opened without its count needs no notes: each change is made at once (splice.h).
 *   A list has no find and no rank. Its elements are inserted and removed at ranks, which are those of the last merge.
 *   A field's value or a list's element that is read may lack its bytes. element_bytes() (overflow.h) loads them.
 * Threads: one worker. Memory: the workspace (workspace.h). The value and all members are borrowed for the command.
 * Bounds: those of paged.h.
 */
#ifndef COLLECTION_COLLECTION_H
#define COLLECTION_COLLECTION_H

#include "collection/paged.h"

/*
 * A collection's size is that of its longest reply, not that of its value, so that one reply can always hold all of a
 * flat one: the members' bytes, and the overheads of base/value_type.def. A hash's value is its reply.
 */
enum { COLLECTION_SIZE_MAX = VALUE_LEN_MAX, COLLECTION_OVERHEAD = 64 };
enum { WORK_PER_SEARCH = 64 }; /* and the length of the member */

struct edit;

struct collection {
	struct view value; /* flat, as opened or last applied; empty if there is no element, or there are pages */
	struct workspace *space;
	struct packed packed;
	struct hash_index fields; /* of a flat hash; built when it is needed */
	struct paged *paged;     /* NULL: it is flat. With a count of 0, the freed pages are still to be stored */
	struct paged_walk *walk; /* of iterators over pages; it stands in front of walk_rank */
	uint32_t walk_rank;
	enum value_type type;
	uint32_t count;          /* while is_uncounted, only 0 or 1 */
	uint32_t applied_count;  /* without the changes that are only noted */
	uint64_t flat_len;       /* that its value would have */
	uint64_t written_len;    /* of the fields that were put */
	bool has_changed;        /* since it was opened */
	bool is_temporary;       /* it is never stored, so it stays flat as long as it can */
	bool is_uncounted;       /* a flat hash whose fields have no index yet */
	bool has_last_rank;
	uint32_t last_rank;      /* that was found or iterated over */
	uint32_t last_place;     /* in member order, of the last search in a packed value */
	uint32_t scanned_len;    /* by the searches and splices while is_uncounted */
	struct edit *newest;     /* the list of edits */
	struct edit **edits;     /* a table of them by member, with linear probing; NULL while they are few */
	uint32_t edit_count, edit_places;
};

static inline uint64_t
collection_size(enum value_type type, uint32_t count, uint64_t flat_len)
{
	if (!type_has(type, TRAIT_PACKED))
		return flat_len;
	return COLLECTION_OVERHEAD + flat_len - packed_tables_end(count, type_has(type, TRAIT_SCORES)) +
	    (uint64_t)count * type_facts(type)->overhead;
}

/* `value` is a flat one of this type, or is empty. */
struct collection collection_open(struct workspace *space, enum value_type type, struct view value);
/* The same in place. Without `counts`, the caller only finds, puts, removes and applies. */
void collection_init(struct collection *collection, struct workspace *space, enum value_type type, struct view value,
    bool counts);
void collection_init_paged(struct collection *collection, struct workspace *space, enum value_type type,
    const struct tree_head *head);

/* `score` may be NULL. */
bool collection_find(struct collection *collection, struct view member, double *score);
/* Adds a member, or sets its score, which a set ignores. Returns whether it is new. */
bool collection_put(struct collection *collection, struct view member, double score);
/* The same two for a hash. A put is a change even if the field has that value, as in Redis. */
bool collection_find_field(struct collection *hash, struct view name, struct element *value);
bool collection_put_field(struct collection *hash, struct view name, struct view value);
/*
 * Puts or appends an element at once, for a collection with pages and without noted changes. Borrows the element only
 * if paged_overflows().
 */
void collection_put_in_pages(struct collection *collection, const struct paged_element *element);
/* Returns whether it was there. */
bool collection_remove(struct collection *collection, struct view member);
/* How many elements of a sorted set are in front of a bound. */
uint32_t collection_rank(struct collection *collection, const struct bound *bound);

/* The date at which a field that exists expires, or 0. A put keeps it. Fields that have expired are not seen. */
uint64_t collection_expiry(struct collection *hash, struct view name);
/* The slow path of collection_set_expiry(). */
void collection_change_expiry(struct collection *hash, struct view name, uint64_t date_ms);

/* The date is a future one, and then the hash gets pages; or 0. */
static inline void
collection_set_expiry(struct collection *hash, struct view name, uint64_t date_ms)
{
	if (date_ms != 0 || (hash->paged && hash->paged->pages.head.expiring > 0))
		collection_change_expiry(hash, name, date_ms);
}

/* Inserts in front of a list's rank, and behind what was inserted there before. The ranks of calls must not fall. */
void collection_insert(struct collection *list, uint32_t rank, struct view member);
/* Removes a list's element, which must not have been removed yet. */
void collection_remove_at(struct collection *list, uint32_t rank);

/*
 * Adds an element to a collection that was empty, without a search: the caller knows that its member is new, or it
 * goes to the end of a list. Not for hashes. No find, put or removal may come before collection_apply().
 */
void collection_add(struct collection *collection, struct element element);
/* Takes the members of a temporary collection that was empty, newest first, without applying them. */
bool collection_next_added(struct collection *collection, struct element *element);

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

/* A hash or a set with pages has no ranks. It can only be iterated from its start, by one iterator at a time. */
struct collection_iterator collection_iterate(struct collection *collection, struct ranks ranks, bool backwards);
/* The element's rank is the collection's last_rank then. */
bool collection_next(struct collection_iterator *iterator, struct element *element);

static inline struct collection_iterator
collection_iterate_all(struct collection *collection)
{
	return collection_iterate(collection, (struct ranks){ 0, collection->applied_count }, false);
}

/* Removes two ranges, of which the second may be empty, from a list or a sorted set without noted changes. */
void collection_remove_ranges(struct collection *collection, struct ranks first, struct ranks second);
/* Asks about each member of a set with pages and without noted changes, and removes the others. */
void collection_filter(struct collection *set, bool (*stays)(void *context, const struct paged_element *element),
    void *context);

void collection_apply(struct collection *collection);

#endif
