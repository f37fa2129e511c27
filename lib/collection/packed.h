/*
 * packed.h - how a small set, sorted set or list is stored in an item's value. Commands use collection.h instead.
 *
 * Format, little-endian and without padding. Logs, backups and export files contain it, so it never changes; a new
 * format would get other flags.
 *   u32 magic
 *   u32 count             at least 1
 *   u32 ends[count]       by rank, where each member ends in `members`
 *   f64 scores[count]     sorted sets only; by rank
 *   u16 by_member[count]  sorted sets only; the ranks in member order
 *   members
 * Member order is by length and then by bytes, so that numbers ascend. A set is ranked in member order, a sorted
 * set by score and then by bytes, and a list from its left end.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: any protocol can store any bytes under these flags, and packed_is_valid() looks only at the ends of the
 *   value. Readers never leave the value, and report FAULT_DAMAGED if a table points outside it.
 * Bounds: a search takes logarithmic time. A merge copies the value once, however many members change.
 */
#ifndef COLLECTION_PACKED_H
#define COLLECTION_PACKED_H

#include "collection/workspace.h"

#define PACKED_MAGIC 0x4b4350f5u /* 0xf5, which no UTF-8 text has, and "PCK" */

enum { PACKED_HEADER_LEN = 8, PACKED_NO_RANK = UINT32_MAX };

struct overflow;

/* The members of a set have the score 1. */
struct element {
	struct view member;
	union {
		double score;
		const struct overflow *overflow; /* see element_overflow() in overflow.h */
	};
};

/* A place between elements. */
struct bound {
	enum { BOUND_SCORE, BOUND_MEMBER, BOUND_ELEMENT, BOUND_FIRST, BOUND_LAST } by;
	bool is_behind; /* the elements that equal `at`, and not in front of them */
	struct element at;
};

struct packed {
	struct workspace *space;
	const uint8_t *ends, *scores, *by_member;
	struct view members;
	uint32_t count;
	bool has_scores;
};

/* Where `members` begins. */
static inline uint64_t
packed_tables_end(uint32_t count, bool has_scores)
{
	return PACKED_HEADER_LEN + (uint64_t)count * (has_scores ? 4 + 8 + 2 : 4);
}

/* Takes constant time. */
bool packed_is_valid(struct view value, bool has_scores);
/* `value` is valid, or empty. */
struct packed packed_open(struct workspace *space, struct view value, bool has_scores);

struct element packed_at(const struct packed *packed, uint32_t rank);
/* How many elements are in front of a bound. Of a set, only BOUND_ELEMENT may be asked. */
uint32_t packed_rank(const struct packed *packed, const struct bound *bound);
/* How many members are in front of this one in member order. */
uint32_t packed_member_place(const struct packed *packed, struct view member);
/* The member's rank, or PACKED_NO_RANK. `place` is its packed_member_place(). */
uint32_t packed_find(const struct packed *packed, struct view member, uint32_t place);

/* Comparisons, with results as memcmp()'s. */
int packed_score_order(const struct element *a, const struct element *b);

static inline int
packed_byte_order(struct view a, struct view b)
{
	int order = a.len > 0 && b.len > 0 ? memcmp(a.data, b.data, a.len < b.len ? a.len : b.len) : 0;

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* For the usual short members, a call of memcmp() would be most of a search or a sort. */
static inline int
packed_member_order(struct view a, struct view b)
{
	const size_t len = a.len;
	size_t at = 0;

	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	if (len > 64)
		return memcmp(a.data, b.data, len);
	if (len < 8) {
		while (at < len && a.data[at] == b.data[at])
			at++;
		return at < len ? a.data[at] - b.data[at] : 0;
	}
	while (at < len - 8 && load_le64(a.data + at) == load_le64(b.data + at))
		at += 8;
	at = at < len - 8 ? at : len - 8; /* the last word overlaps bytes that are equal */
	return (load_be64(a.data + at) > load_be64(b.data + at)) - (load_be64(a.data + at) < load_be64(b.data + at));
}

#endif
