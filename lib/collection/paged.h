/*
 * paged.h - a large hash, set, sorted set or list as trees (tree.h), during one command.
 *
 * Format: a head (base/tree_format.h) has up to two trees. Numbers in keys are big-endian, so that they ascend.
 *   type        roots[0], by member             roots[1], counted
 *   hash        u32 digest, name -> value       the dates of fields that expire (field_expiry.h)
 *   set         u32 digest, member
 *   sorted set  u32 digest, member -> f64       u64 score in an order-preserving form, member
 *   list                                        -> element
 *   A digest is the low half of XXH3, seeded with the head's id. It spreads members evenly whatever they are, keeps
 *   inner pages short, and is the cursor of a scan.
 *   A member that is too large for a leaf has overflow pages (overflow.h). Its keys have only its stem (stem.h), and
 *   its values end with the reference. In a hash, a reference to the field's value comes first, or zeros for none.
 *   A member whose stem has LONG_STEM_LEN bytes has the digest of that stem.
 * Threads: one worker. Memory: the workspace. Views of elements last until the collection changes.
 * Bounds: PAGED_COUNT_MAX elements, each of PAGED_ELEMENT_MAX bytes beside what it has in overflow pages (overflow.h).
 *   Beyond them: FAULT_TOO_MANY and FAULT_TOO_LARGE.
 */
#ifndef COLLECTION_PAGED_H
#define COLLECTION_PAGED_H

#include "collection/stem.h"
#include "collection/type.h"

enum {
	PAGED_COUNT_MAX = INT32_MAX,
	PAGED_ELEMENT_MAX = VALUE_LEN_MAX - 1024, /* so that it fits into a part of a reply, and a step of a restore */
	PAGED_SCAN_LEN = 128 << 10, /* of the elements of one call, whatever its count is */
	PAGED_SOUGHT_MAX = 128,
};

struct paged {
	enum value_type type;
	struct tree by_member, by_rank;
	struct pages pages; /* with the head */
	uint64_t date_ms;   /* fields that have expired by then are hidden; 0: none is */
	uint32_t hidden;
	/* The last search by member. A command mostly finds a member first, and then changes it. */
	struct sought {
		uint32_t len; /* UINT32_MAX: none is known */
		bool is_found;
		uint8_t digest[4], member[PAGED_SOUGHT_MAX];
		uint64_t edits; /* of the pages, at that time */
		struct tree_place place;
	} sought;
	/* Likewise by rank, for any rank in the same leaf. */
	struct ranked {
		uint32_t first; /* rank of the leaf */
		uint64_t edits;
		struct tree_place place;
	} ranked;
};

/* An element of any type. Only a hash has values. An element that was read may lack bytes; see paged_load(). */
struct paged_element {
	struct element element;
	struct view value;
	const struct overflow *whole; /* NULL, unless it has only the stem of its member */
};

/* The member of an element, which may be in overflow pages. It has no score then. */
static inline struct element
paged_member(const struct paged_element *element)
{
	if (__builtin_expect(element->whole != NULL, 0))
		return (struct element){ view_of(NULL, element->whole->len), .overflow = element->whole };
	return element->element;
}

/* Likewise a field's value, or else the member. */
static inline struct element
paged_content(enum value_type type, const struct paged_element *element)
{
	if (type_has(type, TRAIT_VALUES))
		return (struct element){ element->value, .overflow = element->element.overflow };
	return paged_member(element);
}

struct paged_walk {
	struct paged *paged;
	uint32_t digest; /* of the last element, in a walk by member */
	struct tree_place place;
};

/*
 * Whether a flat collection gets pages by a write that gives it `count` elements in `len` bytes. The write has brought
 * `written` of these bytes, and the collection had `old_len`.
 */
bool paged_is_due(const struct page_source *source, enum value_type type, uint32_t count, uint64_t len,
    uint64_t written, uint64_t old_len);
/* Below this length, paged_is_due() is false. */
uint32_t paged_len_min(const struct page_source *source);

/* Such a collection is about to be made and stored. Fails at once if its pages cannot be. */
void paged_expect(struct workspace *space, enum value_type type, uint32_t count, uint64_t flat_len);

/* These return NULL after a fault. A new collection gets the elements of `flat`, and its name when it is stored. */
struct paged *paged_open(struct workspace *space, enum value_type type, const struct tree_head *head);
struct paged *paged_create(struct workspace *space, enum value_type type, struct view flat);
/* The id that the next one will have. */
uint64_t paged_next_id(const struct workspace *space);

static inline uint32_t
paged_count(const struct paged *paged)
{
	return paged->pages.head.count - paged->hidden;
}

/*
 * By member; not for lists. paged_put() returns whether the member is new, and paged_remove() whether it was there.
 * A field that is put keeps its date.
 */
bool paged_find(struct paged *paged, struct view member, struct paged_element *found);
bool paged_put(struct paged *paged, const struct paged_element *given);
bool paged_remove(struct paged *paged, struct view member);
/* The same for an element that was read, and whose member is no longer in the memory of a page. */
bool paged_remove_read(struct paged *paged, const struct paged_element *element);
/* Any member, each with about the same chance; not for lists. Returns false after a fault. */
bool paged_sample(struct paged *paged, uint64_t random, struct paged_element *found);
/* How many elements of a sorted set are in front of a bound. */
uint32_t paged_rank(struct paged *paged, const struct bound *bound);
/* For lists. */
void paged_insert_at(struct paged *paged, uint32_t rank, struct view member);
void paged_remove_at(struct paged *paged, uint32_t rank);
/* Removes `count` elements from a rank on, of a list or a sorted set. */
void paged_remove_range(struct paged *paged, uint32_t rank, uint32_t count);

/* Begins in front of a rank. Hashes and sets have only rank 0, and are walked by member. */
void paged_walk(struct paged_walk *walk, struct paged *paged, uint32_t rank);
/* The same at the place of an earlier such walk. */
void paged_walk_on(struct paged_walk *walk, struct paged *paged, const struct tree_mark *mark);
bool paged_next(struct paged_walk *walk, bool backwards, struct paged_element *element);

/* Passes the hidden fields in front of the next element. Returns false if that has used up *most. */
bool paged_pass_hidden(struct paged_walk *walk, uint32_t *most);

/* A scan returns each member that stays from its first call to its last exactly once. Not for lists. */
struct paged_scan {
	struct paged_walk walk;
	uint64_t left, len_left; /* that it should still return */
	uint64_t cursor;         /* at its end: where to go on, or 0 */
};

void paged_scan(struct paged_scan *scan, struct paged *paged, uint64_t cursor, uint64_t count);
bool paged_scan_next(struct paged_scan *scan, struct paged_element *element);

/* Gives an element that was read all its bytes. Returns false after a fault. */
bool paged_load(struct paged *paged, struct paged_element *element);
/* Whether a new element would get overflow pages. These borrow its bytes until the command ends. */
bool paged_overflows(const struct page_source *source, enum value_type type, const struct paged_element *element);
/* Whether an element is within the limits of its type, at the latest feature level. */
bool paged_admits(enum value_type type, const struct paged_element *element);

/* What an element adds to a flat value. */
uint32_t paged_element_len(enum value_type type, const struct paged_element *element);

/* The slow path of paged_load_member(). */
bool paged_load_stem(struct paged *paged, struct paged_element *element);

/* Like paged_load(), but not for the value of a field or the element of a list. */
static inline bool
paged_load_member(struct paged *paged, struct paged_element *element)
{
	return __builtin_expect(!element->whole, 1) || paged_load_stem(paged, element);
}

#endif
