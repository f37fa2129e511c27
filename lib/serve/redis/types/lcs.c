/*
 * lcs.c - LCS, the longest common subsequence of two strings.
 *
 * How: the usual table has a row for each byte of the first string, and along a row its lengths rise by 0 or 1. So a
 *   row is one bit for each byte of the second string, and follows from the one before by an addition (H. Hyyrö,
 *   "Bit-parallel LCS-length computation revisited", 2004).
 */
#include "serve/redis/pages/string.h"
#include "serve/redis/run/reply.h"

enum { CELLS_MAX = 1 << 30, WORK_PER_WORD = 2, WORK_PER_BYTE = 4 };

struct table {
	struct view first, second;
	uint32_t words;  /* of a row */
	uint64_t *rows;  /* a bit is 0 where the length rises */
	uint32_t len;    /* of the subsequence */
};

/* Bytes that follow each other in both strings, and in the subsequence. */
struct match {
	uint32_t first, second, len;
};

struct lcs_options {
	bool wants_len, wants_matches, with_lens;
	int64_t len_min;
};

static ON_WORKER struct view
read_whole(struct call *call, const struct string *string)
{
	uint8_t *copy = string->flat ? NULL : workspace_take(&call->space, string->len, 1);

	if (copy)
		string_read(string, 0, string->len, copy);
	return call_has_failed(call) ? view_text("") : view_of(copy ? copy : string->flat, string->len);
}

/* --- the table -------------------------------------------------------------------------------- */

static uint64_t *
take_row(struct workspace *space, uint32_t words, int fill)
{
	uint64_t *row = workspace_charge(space, words) ? workspace_take(space, words, sizeof *row) : NULL;

	return row ? memset(row, fill, words * sizeof *row) : NULL;
}

/* For each byte of the first string, where the second has it. */
static void
find_places(struct workspace *space, const struct table *table, uint64_t *places[256])
{
	for (uint32_t i = 0; i < table->first.len && workspace_charge(space, 1); i++)
		if (!places[table->first.data[i]])
			places[table->first.data[i]] = take_row(space, table->words, 0);
	for (uint32_t i = 0; i < table->second.len && workspace_charge(space, 2); i++)
		if (places[table->second.data[i]])
			places[table->second.data[i]][i / 64] |= 1ull << i % 64;
}

static void
advance_row(uint64_t *to, const uint64_t *from, const uint64_t *places, uint32_t words)
{
	uint64_t carry = 0;

	for (uint32_t i = 0; i < words; i++) {
		const unsigned __int128 sum = (unsigned __int128)from[i] + (from[i] & places[i]) + carry;

		carry = (uint64_t)(sum >> 64);
		to[i] = (uint64_t)sum | (from[i] & ~places[i]);
	}
}

/* Without `keeps_rows`, only the length is known afterwards. */
static void
fill_table(struct workspace *space, struct table *table, bool keeps_rows)
{
	const uint32_t words = table->words = (table->second.len + 63) / 64;
	uint64_t *places[256] = { 0 }, *row = take_row(space, words, 0xff);

	find_places(space, table, places);
	table->rows = keeps_rows ? workspace_take(space, table->first.len, words * (uint32_t)sizeof *row) : NULL;
	for (uint32_t i = 0; i < table->first.len &&
	    workspace_charge(space, WORK_PER_BYTE + words * WORK_PER_WORD); i++) {
		uint64_t *next = keeps_rows ? table->rows + (size_t)i * words : row;

		advance_row(next, row, places[table->first.data[i]], words);
		row = next;
	}
	for (uint32_t i = 0; row && i < words && space->fault == FAULT_NONE; i++)
		table->len += (uint32_t)__builtin_popcountll(~row[i]); /* the bits behind the end stay 1 */
}

static struct match
behind_matches(const struct table *table)
{
	return (struct match){ table->first.len, table->second.len, 0 };
}

/* Goes to the match in front of this one. Among subsequences of the same length, it takes the one that Redis does. */
static bool
previous_match(struct workspace *space, const struct table *table, struct match *match)
{
	for (match->len = 0; match->first > 0 && match->second > 0 && workspace_charge(space, WORK_PER_BYTE);) {
		const uint32_t row = match->first - 1, column = match->second - 1;

		if (table->first.data[row] == table->second.data[column])
			*match = (struct match){ row, column, match->len + 1 };
		else if (match->len > 0)
			break;
		else if (table->rows[(size_t)row * table->words + column / 64] >> column % 64 & 1)
			match->second--;
		else
			match->first--;
	}
	return match->len > 0 && space->fault == FAULT_NONE;
}

/* --- the command ------------------------------------------------------------------------------ */

static void
reply_subsequence(struct call *call, const struct table *table)
{
	uint8_t *text = workspace_take(&call->space, table->len, 1);
	uint32_t left = table->len;

	for (struct match match = behind_matches(table); text && previous_match(&call->space, table, &match);) {
		CHECK(match.len <= left);
		memcpy(text + (left -= match.len), table->first.data + match.first, match.len);
	}
	reply_bulk(call, view_of(text, text ? table->len : 0));
}

static void
reply_ends(struct call *call, uint32_t from, uint32_t len)
{
	reply_array(call, 2);
	reply_integer(call, from);
	reply_integer(call, from + len - 1);
}

static void
reply_matches(struct call *call, const struct table *table, const struct lcs_options *options)
{
	uint32_t count = 0;

	for (struct match match = behind_matches(table); previous_match(&call->space, table, &match);)
		count += match.len >= options->len_min;
	reply_map(call, 2);
	reply_bulk(call, view_text("matches"));
	reply_array(call, count);
	for (struct match match = behind_matches(table); previous_match(&call->space, table, &match);) {
		if (match.len < options->len_min)
			continue;
		reply_array(call, 2 + options->with_lens);
		reply_ends(call, match.first, match.len);
		reply_ends(call, match.second, match.len);
		if (options->with_lens)
			reply_integer(call, match.len);
	}
	reply_bulk(call, view_text("len"));
	reply_integer(call, table->len);
}

static struct lcs_options
parse_options(struct call *call)
{
	struct lcs_options options = { 0 };

	for (uint32_t arg = 3; arg < call->count && workspace_charge(&call->space, 16); arg++) {
		if (call_is(call, arg, "idx"))
			options.wants_matches = true;
		else if (call_is(call, arg, "len"))
			options.wants_len = true;
		else if (call_is(call, arg, "withmatchlen"))
			options.with_lens = true;
		else if (call_is(call, arg, "minmatchlen") && arg + 1 < call->count)
			options.len_min = call_integer(call, ++arg);
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
	}
	if (options.wants_len && options.wants_matches)
		call_fail(call, "-ERR If you want both the length and indexes, please just use IDX.");
	return options;
}

/* LCS key key [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN] */
void
handle_lcs(struct call *call)
{
	const struct found one = call_find(call, 1), other = call_find(call, 2);
	struct string first, second;
	struct lcs_options options;
	struct table table = { 0 };

	if (one.type != TYPE_STRING || other.type != TYPE_STRING)
		call_fail(call, "-ERR The specified keys must contain string values");
	options = parse_options(call);
	if (call_has_failed(call))
		return;
	first = call_string(call, &one);
	second = call_string(call, &other);
	if ((uint64_t)first.len * second.len > CELLS_MAX)
		call_refuse(call, RESP_REPLY_LCS_TOO_LONG);
	table.first = read_whole(call, &first);
	table.second = read_whole(call, &second);
	fill_table(&call->space, &table, !options.wants_len);
	if (options.wants_len)
		reply_integer(call, table.len);
	else if (options.wants_matches)
		reply_matches(call, &table, &options);
	else
		reply_subsequence(call, &table);
}
