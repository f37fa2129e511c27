#include "collection/merge.h"

#include <stdlib.h>

#include "base/check.h"

enum { REMOVED = UINT16_MAX, WORK_PER_CHANGE = 48 };

struct merge {
	const struct packed *old;
	const uint64_t *removals;
	uint32_t next;               /* the first old rank that is neither copied nor skipped */
	uint8_t *ends, *scores, *by_member, *members;
	uint32_t count, members_len; /* written so far */
	uint16_t *new_ranks;         /* of a sorted set, by old rank */
};

static uint32_t
start_of(const struct packed *packed, uint32_t rank)
{
	return rank > 0 ? load_le32(packed->ends + 4 * (rank - 1)) : 0;
}

/* Whether the tables are safe to copy: the ends ascend, and the index has only ranks, whose sum is right. */
static bool
has_sound_tables(const struct packed *old)
{
	const uint32_t count = old->count;
	uint32_t faults = 0, sum = 0;

	for (size_t i = 1; i < count; i++)
		faults |= load_le32(old->ends + 4 * i) < load_le32(old->ends + 4 * (i - 1));
	if (!old->has_scores)
		return faults == 0;
	for (size_t i = 0; i < count; i++) {
		faults |= load_le16(old->by_member + 2 * i) >= count;
		sum += load_le16(old->by_member + 2 * i);
	}
	return faults == 0 && sum == count * (count - 1) / 2;
}

/* The first removed rank from `from` on, or `end` if none is in front of that. */
static uint32_t
next_removal(const uint64_t *removals, uint32_t from, uint32_t end)
{
	while (from < end && removals[from / 64] >> from % 64 == 0)
		from += 64 - from % 64;
	if (from < end)
		from += (uint32_t)__builtin_ctzll(removals[from / 64] >> from % 64);
	return from < end ? from : end;
}

/* --- the elements, by rank -------------------------------------------------------------------- */

static inline void
copy_ends(uint8_t *restrict to, const uint8_t *restrict from, size_t count, uint32_t shift)
{
	for (size_t i = 0; i < count; i++)
		store_le32(to + 4 * i, load_le32(from + 4 * i) + shift);
}

static void
copy_run(struct merge *merge, uint32_t end)
{
	const struct packed *old = merge->old;
	const uint32_t from = merge->next, count = end - from, first = merge->count;
	const uint32_t start = start_of(old, from), len = start_of(old, end) - start;

	copy_ends(merge->ends + 4 * first, old->ends + 4 * from, count, merge->members_len - start);
	memcpy(merge->members + merge->members_len, old->members.data + start, len);
	if (old->has_scores) {
		uint16_t *new_ranks = merge->new_ranks + from;

		memcpy(merge->scores + 8 * first, old->scores + 8 * from, 8 * (size_t)count);
		for (size_t i = 0; i < count; i++)
			new_ranks[i] = (uint16_t)(first + i);
	}
	merge->count += count;
	merge->members_len += len;
	merge->next = end;
}

/* Copies the old elements in front of rank `end`, without those that are removed. */
static void
copy_until(struct merge *merge, uint32_t end)
{
	while (merge->next < end) {
		uint32_t removal = next_removal(merge->removals, merge->next, end);

		if (removal > merge->next) {
			copy_run(merge, removal);
			continue;
		}
		if (merge->old->has_scores)
			merge->new_ranks[removal] = REMOVED;
		merge->next++;
	}
}

static void
append(struct merge *merge, struct addition *addition)
{
	const struct element *element = &addition->element;

	memcpy(merge->members + merge->members_len, element->member.data, element->member.len);
	merge->members_len += element->member.len;
	store_le32(merge->ends + 4 * merge->count, merge->members_len);
	if (merge->old->has_scores)
		memcpy(merge->scores + 8 * merge->count, &element->score, 8);
	addition->rank = merge->count++;
}

static int
compare_members(const void *a, const void *b)
{
	const struct addition *one = a, *other = b;

	return packed_member_order(one->element.member, other->element.member);
}

static int
compare_scores(const void *a, const void *b)
{
	const struct addition *one = a, *other = b;

	return packed_score_order(&one->element, &other->element);
}

/* Additions that come from another collection are mostly in order already. */
static void
sort_additions(const struct changes *changes, int (*compare)(const void *, const void *))
{
	uint32_t sorted = 1;

	while (sorted < changes->addition_count &&
	    compare(&changes->additions[sorted - 1], &changes->additions[sorted]) < 0)
		sorted++;
	if (sorted < changes->addition_count)
		qsort(changes->additions, changes->addition_count, sizeof *changes->additions, compare);
}

static void
merge_elements(struct merge *merge, const struct changes *changes)
{
	const struct packed *old = merge->old;
	struct addition *additions = changes->additions;

	if (!changes->is_list)
		sort_additions(changes, old->has_scores ? compare_scores : compare_members);
	for (uint32_t i = 0; i < changes->addition_count; i++) {
		copy_until(merge, changes->is_list ? additions[i].rank :
		    packed_rank(old, &(struct bound){ .by = BOUND_ELEMENT, .at = additions[i].element }));
		append(merge, &additions[i]);
	}
	copy_until(merge, old->count);
}

/* --- the index of a sorted set, by member ----------------------------------------------------- */

static uint8_t *
copy_index(const struct merge *merge, uint8_t *to, uint32_t from, uint32_t end)
{
	const uint8_t *old_index = merge->old->by_member;
	const uint16_t *new_ranks = merge->new_ranks;

	for (size_t place = from; place < end; place++) {
		uint16_t rank = new_ranks[load_le16(old_index + 2 * place)];

		if (rank == REMOVED)
			continue;
		store_le16(to, rank);
		to += 2;
	}
	return to;
}

static void
merge_index(struct merge *merge, const struct changes *changes)
{
	struct addition *additions = changes->additions;
	uint8_t *to = merge->by_member;
	uint32_t copied = 0;

	sort_additions(changes, compare_members);
	for (uint32_t i = 0; i < changes->addition_count; i++) {
		uint32_t place = packed_member_place(merge->old, additions[i].element.member);

		to = copy_index(merge, to, copied, place);
		copied = place > copied ? place : copied; /* a forged index need not be sorted */
		store_le16(to, (uint16_t)additions[i].rank);
		to += 2;
	}
	/* A forged index may repeat ranks. It then ends too early, or up to one entry for each removal too late. */
	if (copy_index(merge, to, copied, merge->old->count) != merge->members)
		workspace_fail(merge->old->space, FAULT_DAMAGED);
}

/* --- the whole -------------------------------------------------------------------------------- */

static uint32_t
members_len_after(const struct packed *old, const struct changes *changes)
{
	uint32_t len = old->members.len;

	for (uint32_t rank = 0; (rank = next_removal(changes->removals, rank, old->count)) < old->count; rank++)
		len -= start_of(old, rank + 1) - start_of(old, rank);
	for (uint32_t i = 0; i < changes->addition_count; i++)
		len += changes->additions[i].element.member.len;
	return len;
}

struct view
merge_packed(const struct packed *old, const struct changes *changes)
{
	const uint32_t count = old->count - changes->removal_count + changes->addition_count;
	const uint32_t tables_end = (uint32_t)packed_tables_end(count, old->has_scores);
	const uint64_t work = packed_tables_end(old->count, old->has_scores) + old->members.len +
	    (uint64_t)(changes->removal_count + changes->addition_count) * WORK_PER_CHANGE;
	struct merge merge = { .old = old, .removals = changes->removals,
		.new_ranks = workspace_take(old->space, old->has_scores ? old->count : 0, sizeof(uint16_t)) };
	uint32_t len;
	uint8_t *value;

	if (count == 0 || !workspace_charge(old->space, work))
		return view_of(NULL, 0);
	if (!has_sound_tables(old))
		workspace_fail(old->space, FAULT_DAMAGED);
	len = tables_end + members_len_after(old, changes);
	value = workspace_take(old->space, len + 2 * changes->removal_count, 1); /* see merge_index() */
	if (!value)
		return view_of(NULL, 0);
	CHECK(!old->has_scores || count <= REMOVED);
	store_le32(value, PACKED_MAGIC);
	store_le32(value + 4, count);
	merge.ends = value + PACKED_HEADER_LEN;
	merge.scores = merge.ends + 4 * count;
	merge.members = value + tables_end;
	merge_elements(&merge, changes);
	CHECK(merge.count == count && tables_end + merge.members_len == len);
	if (old->has_scores) {
		merge.by_member = merge.scores + 8 * count;
		merge_index(&merge, changes);
	}
	return view_of(value, old->space->fault == FAULT_NONE ? len : 0);
}

struct view
merge_one(const struct packed *old, uint32_t rank, const struct view *member)
{
	const uint32_t count = member ? old->count + 1 : old->count - 1, behind = member ? rank : rank + 1;
	const uint32_t added = member ? member->len : 0, start = start_of(old, rank), end = start_of(old, behind);
	const uint32_t tables_end = (uint32_t)packed_tables_end(count, false);
	const uint32_t len = tables_end + old->members.len - (end - start) + added;
	uint8_t *value, *ends;

	CHECK(!old->has_scores && old->count > 0 && count > 0 && behind <= old->count);
	if (workspace_charge(old->space, tables_end + old->members.len + WORK_PER_CHANGE) && !has_sound_tables(old))
		workspace_fail(old->space, FAULT_DAMAGED);
	if (!(value = workspace_take(old->space, len, 1)))
		return view_of(NULL, 0);
	store_le32(value, PACKED_MAGIC);
	store_le32(value + 4, count);
	ends = value + PACKED_HEADER_LEN;
	copy_ends(ends, old->ends, rank, 0);
	if (member)
		store_le32(ends + 4 * rank, start + added);
	copy_ends(ends + 4 * (member ? rank + 1 : rank), old->ends + 4 * behind, old->count - behind,
	    start + added - end);
	memcpy(value + tables_end, old->members.data, start);
	if (added > 0)
		memcpy(value + tables_end + start, member->data, added);
	memcpy(value + tables_end + start + added, old->members.data + end, old->members.len - end);
	return view_of(value, len);
}

/* --- hashes ----------------------------------------------------------------------------------- */

static int
compare_ranks(const void *a, const void *b)
{
	const struct addition *one = a, *other = b;

	return one->rank < other->rank ? -1 : one->rank > other->rank;
}

/* Copies the fields from *rank up to `end`, without those that are removed. */
static void
copy_fields(struct writer *out, const struct hash_index *old, const uint64_t *removals, uint32_t *rank, uint32_t end)
{
	for (end = end < old->count ? end : old->count; *rank < end; ++*rank) {
		const uint32_t removal = next_removal(removals, *rank, end);
		struct hash_span run = old->fields[*rank];

		if (removal == *rank)
			continue;
		/* A forged value has gaps where it repeats a name. */
		while (*rank + 1 < removal && old->fields[*rank + 1].from == run.to)
			run.to = old->fields[++*rank].to;
		writer_bytes(out, old->hash.data + run.from, run.to - run.from);
	}
}

struct view
merge_fields(struct workspace *space, const struct hash_index *old, const struct changes *changes, uint32_t len)
{
	uint8_t *value = workspace_take(space, len, 1);
	struct writer out;
	uint32_t rank = 0;

	if (!value)
		return view_of(NULL, 0);
	out = writer_of(value, len);
	sort_additions(changes, compare_ranks);
	for (uint32_t i = 0; i < changes->addition_count; i++) {
		const struct view name = changes->additions[i].element.member, field = *changes->additions[i].value;
		uint8_t *at;

		copy_fields(&out, old, changes->removals, &rank, changes->additions[i].rank);
		at = writer_take(&out, hash_string_size(name) + hash_string_size(field));
		CHECK(at);
		hash_put_string(hash_put_string(at, name), field);
	}
	copy_fields(&out, old, changes->removals, &rank, old->count);
	CHECK(!out.failed);
	return view_of(value, (uint32_t)(out.at - value));
}
