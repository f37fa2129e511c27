/*
 * paged_keys.h - how elements become the entries of a collection's trees (paged.h); private to this folder.
 *
 * Threads: one worker. Memory: borrowed.
 */
#ifndef COLLECTION_PAGED_KEYS_H
#define COLLECTION_PAGED_KEYS_H

#include <math.h>
#include <xxhash.h>

#include "collection/order.h"
#include "collection/paged.h"

enum { DIGEST_LEN = 4, SCORE_LEN = 8 };

static inline struct entry_key
digest_key(uint8_t room[DIGEST_LEN], uint32_t digest, struct view member)
{
	store_be32(room, digest);
	return (struct entry_key){ .front = view_of(room, DIGEST_LEN), .rest = member };
}

static inline uint32_t
digest_in(uint64_t id, struct view member)
{
	return (uint32_t)XXH3_64bits_withSeed(member.data, member.len, id);
}

static inline uint32_t
digest_of(const struct paged *paged, struct view member)
{
	workspace_charge(paged->pages.space, member.len / 4);
	return digest_in(paged->pages.head.name.id, member);
}

/* The slow path of digest_of_read(). */
uint32_t digest_of_stem(const struct paged *paged, const struct paged_element *element);

static inline uint32_t
digest_of_read(const struct paged *paged, const struct paged_element *element)
{
	return element->whole ? digest_of_stem(paged, element) : digest_of(paged, element->element.member);
}

static inline struct entry_key
score_key(uint8_t room[SCORE_LEN], uint64_t ordered, struct view member)
{
	store_be64(room, ordered);
	return (struct entry_key){ .front = view_of(room, SCORE_LEN), .rest = member };
}

/* Whether an element is long enough for the functions of paged_large.c to matter. */
static inline bool
may_be_large(const struct paged *paged, const struct paged_element *element)
{
	return __builtin_expect(element->element.member.len + element->value.len > PAGED_ELEMENT_MAX / 2 ||
	    paged->pages.space->source->page_size < PAGE_SIZE_ORDINARY, 0);
}

/* Leaves an element that the collection has with the stem that it has there, if any. Returns false if it is missing. */
bool paged_as_stored(struct paged *paged, struct paged_element *element);
/* Whether a new member would get a stem. */
bool needs_stem(const struct paged *paged, const struct paged_element *element);
/* Gives such a member overflow pages, and leaves the element with its stem. Returns false after a fault. */
bool write_stem(struct paged *paged, struct paged_element *element);
/* The value for an entry by member of an element with a stem. `room` begins with the score, if there is one. */
struct view write_stem_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[2 * REFERENCE_LEN]);
/* Frees the overflow pages of an element that was read. */
void free_overflows(struct paged *paged, const struct paged_element *element, bool keeps_member);

/* The slow paths of read_entry() and entry_value(). */
bool read_stem(struct paged *paged, struct view reference, struct paged_element *read);
bool read_references(struct paged *paged, const struct tree *tree, struct entry entry, struct paged_element *read);
struct view write_large_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN]);

/* The value for a new entry of a hash or a list. If that is a reference, `room` has it and `key` says so. */
static inline struct view
entry_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN])
{
	if (may_be_large(paged, element))
		return write_large_value(paged, element, key, room);
	return paged_content(paged->type, element).member;
}

/* Returns false, with a fault, if the entry does not suit its tree. */
static inline bool
read_entry(struct paged *paged, const struct tree *tree, struct entry entry, struct paged_element *read)
{
	const bool is_scored = type_has(paged->type, TRAIT_SCORES);
	const uint32_t front_len = tree == &paged->by_member ? DIGEST_LEN : is_scored ? SCORE_LEN : 0;
	const uint32_t score_len = is_scored && tree == &paged->by_member ? SCORE_LEN : 0;
	uint64_t bits;

	if (entry.key.len < front_len || entry.value.len < score_len) {
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
		return false;
	}
	*read = (struct paged_element){ { front_len > 0 ? view_after(entry.key, front_len) : entry.value, .score = 1 },
		entry.value, NULL };
	if (!is_scored)
		return !entry_has_reference(entry) || read_references(paged, tree, entry, read);
	if (__builtin_expect(entry.value.len != score_len, 0) && !read_references(paged, tree, entry, read))
		return false;
	bits = tree == &paged->by_member ? load_le64(entry.value.data) : load_be64(entry.key.data);
	if (tree == &paged->by_rank)
		bits = bits >> 63 ? bits ^ 1ull << 63 : ~bits;
	memcpy(&read->element.score, &bits, sizeof bits);
	if (isnan(read->element.score))
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	return paged->pages.space->fault == FAULT_NONE;
}

/* An element is added. */
static inline void
count_element(struct paged *paged, const struct paged_element *element)
{
	struct tree_head *head = &paged->pages.head;
	const uint32_t len = paged_element_len(paged->type, element);

	head->flat_len += len;
	if (++head->count > PAGED_COUNT_MAX)
		workspace_fail(paged->pages.space, FAULT_TOO_MANY);
	if (len > PAGED_ELEMENT_MAX && !paged_admits(paged->type, element))
		workspace_fail(paged->pages.space, FAULT_TOO_LARGE);
}

static inline bool
has_overflows(const struct paged *paged, const struct paged_element *element)
{
	const struct element content = paged_content(paged->type, element);

	return __builtin_expect(element->whole || element_overflow(&content), 0);
}

/* An element that was read is removed, with its overflow pages. Those of its member may stay for its next version. */
static inline void
discard_element(struct paged *paged, const struct paged_element *element, bool keeps_member)
{
	struct tree_head *head = &paged->pages.head;

	head->flat_len -= paged_element_len(paged->type, element);
	if (has_overflows(paged, element))
		free_overflows(paged, element, keeps_member);
	if (--head->count > PAGED_COUNT_MAX || head->overflows > head->count + keeps_member)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
}

#endif
