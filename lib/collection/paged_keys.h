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

static inline struct entry_key
member_key(uint8_t room[DIGEST_LEN], const struct paged *paged, struct view member)
{
	return digest_key(room, digest_of(paged, member), member);
}

static inline struct entry_key
score_key(uint8_t room[SCORE_LEN], uint64_t ordered, struct view member)
{
	store_be64(room, ordered);
	return (struct entry_key){ .front = view_of(room, SCORE_LEN), .rest = member };
}

/* Whether the trees have only the stem of such a member. */
static inline bool
needs_stem(const struct paged *paged, struct view member)
{
	return __builtin_expect(member.len >= PAGED_STEM_LEN, 0) && type_has(paged->type, TRAIT_SCORES);
}

/* What the keys have of a member. */
static inline struct view
keyed_part(const struct paged *paged, struct view member)
{
	return needs_stem(paged, member) ? view_of(member.data, PAGED_STEM_LEN) : member;
}

/* The entry at `place` has the stem of `member`. Whether the entry has this member; how `member` compares with its. */
bool completes_stem(struct paged *paged, const struct tree_place *place, struct view member);
int compare_with_stem(struct paged *paged, const struct tree_place *place, struct view member);

/* The slow paths of read_entry() and entry_value(). */
void read_stem(struct paged *paged, uint32_t score_len, struct paged_element *read);
bool read_reference(struct paged *paged, struct view reference, struct paged_element *read);
struct view write_large_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN]);

/* The value for a new entry of a hash or a list. If that is a reference, `room` has it and `key` says so. */
static inline struct view
entry_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN])
{
	if (__builtin_expect(element->element.member.len + element->value.len > PAGED_ELEMENT_MAX / 2 ||
	    paged->pages.space->source->page_size < PAGE_SIZE_ORDINARY, 0))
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
		entry.value };
	if (!is_scored)
		return !entry_has_reference(entry) || read_reference(paged, entry.value, read);
	if (__builtin_expect(entry.value.len != score_len, 0))
		read_stem(paged, score_len, read);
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
	if (++head->count > PAGED_COUNT_MAX || (len > PAGED_ELEMENT_MAX && !paged_admits(paged->type, element)))
		workspace_fail(paged->pages.space, FAULT_TOO_LARGE);
}

/* An element that was read is removed, with its overflow pages. */
static inline void
discard_element(struct paged *paged, const struct paged_element *element)
{
	const struct element content = paged_is_stem(paged->type, element) ? paged_open_content(paged, element) :
	    paged_content(paged->type, element);
	struct tree_head *head = &paged->pages.head;

	head->flat_len -= paged_element_len(paged->type, element);
	if (element_overflow(&content))
		overflow_free(content.overflow);
	if (--head->count > PAGED_COUNT_MAX || head->overflows > head->count)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
}

#endif
