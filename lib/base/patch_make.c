#include "base/patch_make.h"

#include "base/tree_format.h"

enum {
	MATCH_MIN = 8,    /* shorter matches cost about as much as their instructions */
	RUN_WORDS_MIN = 3,
	ANCHOR_LEN = 24,  /* long enough to cover a member, so that similar members do not match */
	SEARCH_COST = 64, /* counted like so many bytes */
	STEP_LEN = 32,
};

/* --- layouts ---------------------------------------------------------------------------------- */

enum flat_flags {
#define VALUE_TYPE(suffix, number, name, flat_flags, ...) FLAGS_OF_##suffix = (flat_flags),
#include "base/value_type.def"
#undef VALUE_TYPE
};

bool
patch_knows_flags(uint32_t client_flags)
{
	return client_flags != FLAGS_OF_STRING && tree_has_flags(client_flags + 1);
}

/* collection/entries.h and collection/packed.h have these formats. Both have their count at byte 4. */
struct patch_source
patch_source_of(struct view value, bool is_page, uint32_t client_flags)
{
	const bool is_sorted = !is_page && client_flags == FLAGS_OF_SORTED_SET;
	const bool has_table = is_page || is_sorted || client_flags == FLAGS_OF_SET || client_flags == FLAGS_OF_LIST;
	const uint64_t table_at = is_page ? 12 : 8, count = value.len >= table_at ? load_le32(value.data + 4) : 0;
	const uint64_t table_end = table_at + 4 * count, scores_end = table_end + (is_sorted ? 8 * count : 0);
	const uint64_t ranks_end = scores_end + (is_sorted ? 2 * count : 0);

	if (!has_table || ranks_end > value.len)
		return (struct patch_source){ value, { [PATCH_COLUMNS - 1] = value.len } };
	return (struct patch_source){ value,
		{ (uint32_t)table_at, (uint32_t)table_end, (uint32_t)scores_end, (uint32_t)ranks_end, value.len } };
}

/* --- matches ---------------------------------------------------------------------------------- */

/* Matches are reported in the order of the result. The last one stays open, because the next may continue it. */
struct maker {
	struct patch_recipe *recipe;
	const uint8_t *base, *result;
	struct patch_instruction open;
	uint32_t open_at;  /* in the result */
	uint32_t covered;  /* the recipe's instructions produce so many bytes */
	int64_t work_left; /* bytes that searches may still read */
};

/* A match that is not added stays among the literals. */
static void
close_match(struct maker *maker)
{
	maker->open.gap = maker->open_at - maker->covered;
	if (maker->open.len >= MATCH_MIN && patch_recipe_add(maker->recipe, &maker->open))
		maker->covered = maker->open_at + maker->open.len;
}

static inline void
note_match(struct maker *maker, uint32_t offset, uint32_t at, uint32_t len, uint32_t addend)
{
	struct patch_instruction *open = &maker->open;

	if (len == 0)
		return;
	if (at == maker->open_at + open->len && offset == open->offset + open->len && addend == open->addend) {
		open->len += len;
		return;
	}
	close_match(maker);
	*open = (struct patch_instruction){ .len = len, .offset = offset, .addend = addend };
	maker->open_at = at;
}

/* --- columns of bytes ------------------------------------------------------------------------- */

/* A part of the base, and the part of the result that is compared with it. */
struct ranges {
	uint32_t base_at, base_end, at, end;
};

static inline bool
steps_differ(const uint8_t *a, const uint8_t *b)
{
	uint64_t bits = 0;

	for (uint32_t i = 0; i < STEP_LEN; i += 8)
		bits |= load_le64(a + i) ^ load_le64(b + i);
	return bits != 0;
}

static uint32_t
common_prefix(const uint8_t *a, const uint8_t *b, uint32_t most)
{
	size_t len = 0;

	while (len + STEP_LEN <= most && !steps_differ(a + len, b + len))
		len += STEP_LEN;
	for (; len + 8 <= most; len += 8) {
		const uint64_t bits = load_le64(a + len) ^ load_le64(b + len);

		if (bits != 0)
			return (uint32_t)len + (uint32_t)__builtin_ctzll(bits) / 8;
	}
	while (len < most && a[len] == b[len])
		len++;
	return (uint32_t)len;
}

/* `a` and `b` point behind the bytes. */
static uint32_t
common_suffix(const uint8_t *a, const uint8_t *b, uint32_t most)
{
	size_t len = 0;

	while (len + STEP_LEN <= most && !steps_differ(a - len - STEP_LEN, b - len - STEP_LEN))
		len += STEP_LEN;
	for (; len + 8 <= most; len += 8) {
		const uint64_t bits = load_le64(a - len - 8) ^ load_le64(b - len - 8);

		if (bits != 0)
			return (uint32_t)len + (uint32_t)__builtin_clzll(bits) / 8;
	}
	while (len < most && *(a - len - 1) == *(b - len - 1))
		len++;
	return (uint32_t)len;
}

static uint32_t
shorter_len(struct ranges ranges)
{
	const uint32_t base_len = ranges.base_end - ranges.base_at, len = ranges.end - ranges.at;

	return base_len < len ? base_len : len;
}

/* Where the base has the ANCHOR_LEN bytes of the result from `at` on, or UINT32_MAX. */
static uint32_t
find_anchor(struct maker *maker, struct ranges ranges, uint32_t at)
{
	const uint32_t len = ranges.base_end - ranges.base_at, ahead = at - ranges.at;
	const uint8_t *from = maker->base + ranges.base_at, *found;

	maker->work_left -= SEARCH_COST;
	if (ahead + ANCHOR_LEN <= len && memcmp(from + ahead, maker->result + at, ANCHOR_LEN) == 0)
		return ranges.base_at + ahead;
	found = memmem(from, len, maker->result + at, ANCHOR_LEN);
	maker->work_left -= found ? found - from : len;
	return found ? (uint32_t)(found - maker->base) : UINT32_MAX;
}

/* Each call halves the part of the result, which bounds the depth. */
static void
compare_bytes(struct maker *maker, struct ranges ranges) // NOLINT(misc-no-recursion)
{
	const uint32_t prefix = common_prefix(maker->base + ranges.base_at, maker->result + ranges.at,
	    shorter_len(ranges));
	uint32_t suffix;

	note_match(maker, ranges.base_at, ranges.at, prefix, 0);
	ranges.base_at += prefix;
	ranges.at += prefix;
	suffix = common_suffix(maker->base + ranges.base_end, maker->result + ranges.end, shorter_len(ranges));
	ranges.base_end -= suffix;
	ranges.end -= suffix;
	if (shorter_len(ranges) >= 2 * ANCHOR_LEN && maker->work_left > 0) {
		const uint32_t middle = ranges.at + (ranges.end - ranges.at) / 2;
		const uint32_t anchor = find_anchor(maker, ranges, middle);
		struct ranges left = ranges, right = ranges;

		left.end = right.at = middle;
		if (anchor != UINT32_MAX)
			left.base_end = right.base_at = anchor;
		compare_bytes(maker, left);
		compare_bytes(maker, right);
	}
	note_match(maker, ranges.base_end, ranges.end, suffix, 0);
}

/* --- tables ----------------------------------------------------------------------------------- */

/* The length of the run of words that begins these ranges and differs by one constant. */
static uint32_t
run_len(const struct maker *maker, struct ranges ranges)
{
	const uint8_t *base = maker->base + ranges.base_at, *result = maker->result + ranges.at;
	const uint32_t most = shorter_len(ranges), addend = load_le32(result) - load_le32(base);
	uint32_t len = 4;

	if (addend == 0)
		return common_prefix(base, result, most) / 4 * 4;
	while (len < most && load_le32(result + len) - load_le32(base + len) == addend)
		len += 4;
	return len;
}

/* An entry is where it was, or has moved with the table's end, or by one for an element that has passed it. */
static void
compare_tables(struct maker *maker, struct ranges table)
{
	const int64_t same = (int64_t)table.base_at - table.at;
	const int64_t shifts[] = { same, (int64_t)table.base_end - table.end, same + 4, same - 4 };

	for (uint32_t at = table.at, best; at < table.end; at += best) {
		uint32_t best_offset = 0;

		best = 0;
		for (uint32_t i = 0; i < sizeof shifts / sizeof *shifts && at + best + 4 < table.end; i++) {
			const int64_t offset = at + shifts[i];
			uint32_t len;

			if (offset < table.base_at || offset >= table.base_end || (i > 0 && shifts[i] == same))
				continue;
			len = run_len(maker, (struct ranges){ (uint32_t)offset, table.base_end, at, table.end });
			best_offset = len > best ? (uint32_t)offset : best_offset;
			best = len > best ? len : best;
		}
		if (best >= 4 * RUN_WORDS_MIN)
			note_match(maker, best_offset, at, best,
			    load_le32(maker->result + at) - load_le32(maker->base + best_offset));
		else
			best = 4;
	}
}

bool
patch_make(struct patch_recipe *recipe, const struct patch_source *base, const struct patch_source *result)
{
	struct maker maker = { .recipe = recipe, .base = base->value.data, .result = result->value.data,
		.work_left = 2 * (int64_t)base->value.len };
	struct ranges ranges = { 0 };

	patch_recipe_begin(recipe, result->value.len);
	for (uint32_t column = 0; column < PATCH_COLUMNS; column++) {
		ranges = (struct ranges){ ranges.base_end, base->ends[column], ranges.end, result->ends[column] };
		if (shorter_len(ranges) == 0)
			continue;
		if (column == PATCH_COLUMN_TABLE)
			compare_tables(&maker, ranges);
		else
			compare_bytes(&maker, ranges);
	}
	close_match(&maker);
	if (recipe->len > result->value.len - result->value.len / 4)
		return false;
	patch_recipe_end(recipe, base->value);
	return true;
}
