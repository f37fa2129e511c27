/* read.c - bytes to arguments: multibulk and inline commands, as Redis' networking.c takes them. */
#include <ctype.h>

#include "proto/resp/resp.h"
#include "proto/resp/writing.h"

/* The first are those of Redis. A client of the Sentinel port may subscribe to many events in one command. */
static const struct {
	int64_t count, len;
} stranger_limits[RESP_FROM_CLIENT] = { [RESP_FROM_STRANGER] = { 10, 16384 }, [RESP_FROM_SENTINEL] = { 64, 2048 } };

bool
resp_number(struct view text, int64_t *number)
{
	bool negative = text.len > 0 && text.data[0] == '-';
	uint32_t i = negative;
	uint64_t n = 0;

	if (text.len == 1 && text.data[0] >= '0' && text.data[0] <= '9') {
		*number = text.data[0] - '0';
		return true;
	}
	if (text.len == i || text.len > 20)
		return false;
	if (text.data[i] == '0' && (negative || text.len > 1))
		return false;
	for (; i < text.len; i++) {
		if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(n, 10, &n) ||
		    __builtin_add_overflow(n, text.data[i] - '0', &n))
			return false;
	}
	if (n > (uint64_t)INT64_MAX + negative)
		return false;
	*number = negative ? (int64_t)(0 - n) : (int64_t)n;
	return true;
}

/* --- inline commands ---------------------------------------------------------------- */

/* The byte that a backslash in double quotes stands for; *i moves to its last one. */
static uint8_t
unescape(struct view line, uint32_t *i)
{
	uint32_t left = line.len - *i;
	const uint8_t *at = line.data + *i;

	if (left >= 4 && at[1] == 'x' && isxdigit(at[2]) && isxdigit(at[3])) {
		*i += 3;
		return (uint8_t)(resp_hex_digit(at[2]) << 4 | resp_hex_digit(at[3]));
	}
	++*i;
	switch (at[1]) {
	case 'n':
		return '\n';
	case 'r':
		return '\r';
	case 't':
		return '\t';
	case 'b':
		return '\b';
	case 'a':
		return '\a';
	default:
		return at[1];
	}
}

/* What ends a word, as in Redis' sdssplitargs; other white space is only left out before one. */
static bool
ends_word(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* A word with quotes in it, unquoted to the piece. False: a quote is open, or text follows it. */
static bool
quoted_word(struct view line, uint32_t *i, struct resp_piece *words, struct view *word)
{
	uint8_t quote = 0;

	*word = view_of(words->bytes + words->len, 0);
	for (; *i < line.len; ++*i) {
		uint8_t c = line.data[*i];

		if (quote == 0 && ends_word(c))
			break;
		if (quote == 0 && (c == '"' || c == '\'')) {
			quote = c;
			continue;
		}
		if (c == quote && quote != 0) {
			if (*i + 1 < line.len && !isspace(line.data[*i + 1]))
				return false;
			quote = 0;
			++*i;
			break;
		}
		if (c == '\\' && quote == '"' && *i + 1 < line.len)
			c = unescape(line, i);
		else if (c == '\\' && quote == '\'' && *i + 1 < line.len && line.data[*i + 1] == '\'')
			c = line.data[++*i];
		words->bytes[words->len++] = c;
		word->len++;
	}
	return quote == 0;
}

/* Takes the word at *i. It has no data at the end of the line. */
static enum resp_found
read_word(struct view line, uint32_t *i, struct resp_piece *words, struct resp_args *args, struct view *word)
{
	uint32_t start;

	while (*i < line.len && isspace(line.data[*i]))
		++*i;
	for (start = *i; *i < line.len && !ends_word(line.data[*i]); ++*i)
		if (line.data[*i] == '"' || line.data[*i] == '\'')
			break;
	*word = view_of(start < line.len ? line.data + start : NULL, *i - start);
	if (*i == line.len || ends_word(line.data[*i]))
		return RESP_WHOLE;
	if (!words || words->size < line.len)
		return RESP_NEEDS_WORDS;
	if (!args->quoted)
		words->len = 0;
	args->quoted = true;
	*i = start;
	return quoted_word(line, i, words, word) ? RESP_WHOLE : RESP_BROKEN;
}

static enum resp_found
read_words(struct view line, struct resp_piece *words, struct resp_args *args, struct resp_hole *hole)
{
	enum resp_found found;
	struct view word;

	args->is_inline = true;
	for (uint32_t i = 0; (found = read_word(line, &i, words, args, &word)) == RESP_WHOLE &&
	    word.data; args->count++)
		if (args->held < RESP_ARGS_HELD)
			args->at[args->held++] = word;
	if (found != RESP_WHOLE) {
		hole->wanted = line.len;
		hole->error = RESP_REPLY_BROKEN_QUOTES;
		return found;
	}
	if (args->count == args->held)
		return RESP_WHOLE;
	*hole = (struct resp_hole){ .error = RESP_REPLY_MANY_WORDS, .consumed = args->text.len };
	return LIMIT_REFUSALS;
}

static struct view
line_of(struct view text)
{
	return view_of(text.data, text.len - 1 - (text.len > 1 && text.data[text.len - 2] == '\r'));
}

void
resp_write_words(struct writer *out, const struct resp_args *args, struct resp_piece *words)
{
	struct resp_args again = { 0 };
	struct view word;

	resp_write_head(out, '*', args->count);
	for (uint32_t i = 0; read_word(line_of(args->text), &i, words, &again, &word) == RESP_WHOLE && word.data;)
		resp_write_bulk(out, word);
}

static enum resp_found
read_inline(struct view bytes, struct resp_piece *words, struct resp_args *args, struct resp_hole *hole)
{
	const uint8_t *end = memchr(bytes.data, '\n', bytes.len);

	if (!end || end - bytes.data > VALUE_LEN_MAX) {
		hole->error = RESP_REPLY_BROKEN_INLINE;
		hole->wanted = bytes.len + 1;
		return bytes.len > RESP_LINE_MAX ? RESP_BROKEN : RESP_CUT;
	}
	args->text.len = (uint32_t)(end - bytes.data) + 1;
	return read_words(line_of(args->text), words, args, hole);
}

/* --- multibulk commands ------------------------------------------------------------- */

enum { SHORT_HEAD_LEN_MAX = 5 };

/* Most lengths are from 1 to 99. Returns the end of such a line, or NULL. `line` has SHORT_HEAD_LEN_MAX bytes. */
static inline const uint8_t *
read_short_length(const uint8_t *line, size_t *number)
{
	const size_t first = line[1] - (size_t)'0', second = line[2] - (size_t)'0';

	*number = first;
	if (first - 1 > 8)
		return NULL;
	if (line[2] == '\r')
		return line + 4;
	*number = first * 10 + second;
	return second <= 9 && line[3] == '\r' ? line + 5 : NULL;
}

/* The number behind the byte at `*at`, which is no CR, up to CR and one byte more. */
static inline enum resp_found
read_length(struct view bytes, uint32_t *at, int64_t *number, uint16_t too_big, uint16_t bad, struct resp_hole *hole)
{
	const uint32_t left = bytes.len - *at;
	size_t short_length;
	const uint8_t *start = bytes.data + *at;
	const uint8_t *end = left >= SHORT_HEAD_LEN_MAX ? read_short_length(start, &short_length) : NULL;

	hole->wanted = bytes.len + 1;
	if (end) {
		*number = (int64_t)short_length;
		*at = (uint32_t)(end - bytes.data);
		return RESP_WHOLE;
	}
	end = left > 0 ? memchr(start, '\r', left) : NULL;
	if (!end) {
		hole->error = too_big;
		return left > RESP_LINE_MAX ? RESP_BROKEN : RESP_CUT;
	}
	if (end + 2 > bytes.data + bytes.len)
		return RESP_CUT;
	if (!resp_number(view_of(start + 1, (uint32_t)(end - start) - 1), number)) {
		hole->error = bad;
		return RESP_BROKEN;
	}
	*at = (uint32_t)(end + 2 - bytes.data);
	return RESP_WHOLE;
}

enum resp_found
resp_read_length(struct view bytes, uint32_t *at, enum resp_source source, struct resp_hole *hole)
{
	enum resp_found found;
	int64_t len;

	hole->arg_len = 0;
	if (*at < bytes.len && bytes.data[*at] != '$' && memchr(bytes.data + *at, '\r', bytes.len - *at)) {
		hole->error = RESP_REPLY_NOT_DOLLAR;
		hole->byte = bytes.data[*at];
		return RESP_BROKEN;
	}
	found = read_length(bytes, at, &len, RESP_REPLY_BROKEN_BULK_COUNT, RESP_REPLY_BROKEN_BULK, hole);
	if (found != RESP_WHOLE)
		return found;
	if (len < 0 || len > RESP_BULK_MAX || (source < RESP_FROM_CLIENT && len > stranger_limits[source].len)) {
		hole->error = len >= 0 && len <= RESP_BULK_MAX ? RESP_REPLY_BROKEN_STRANGER_BULK : RESP_REPLY_BROKEN_BULK;
		return RESP_BROKEN;
	}
	hole->arg_at = *at;
	hole->arg_len = (uint32_t)len;
	return RESP_WHOLE;
}

enum resp_found
resp_read_bulk(struct view bytes, uint32_t *at, uint32_t i, enum resp_source source, struct resp_args *args,
    struct resp_hole *hole)
{
	const enum resp_found found = resp_read_length(bytes, at, source, hole);
	const uint32_t left = args->count - i, len = hole->arg_len;

	hole->arg = i;
	if (found != RESP_WHOLE)
		return found;
	/* Each argument to come takes six bytes at least: "$0", and CRLF twice. The name is read in any case. */
	if (source != RESP_FROM_TEXT &&
	    (len > VALUE_LEN_MAX || *at + (uint64_t)len + 2 + (i > 0 ? left - 1 : 0) * 6ull > RESP_COMMAND_MAX)) {
		hole->error = len > VALUE_LEN_MAX ? RESP_REPLY_TOO_LARGE : RESP_REPLY_TOO_LONG;
		hole->consumed = *at;
		hole->skip_bytes = len + 2;
		hole->skip_args = left - 1;
		return LIMIT_REFUSALS;
	}
	if (bytes.len - *at < (uint64_t)len + 2) {
		hole->wanted = *at + len + 2;
		return RESP_CUT;
	}
	args->longest = len > args->longest ? len : args->longest;
	if (i < RESP_ARGS_HELD)
		args->at[args->held++] = view_of(bytes.data + *at, len);
	*at += len + 2;
	return RESP_WHOLE;
}

/*
 * Holds the leading arguments that are complete and have 1 to 99 bytes, and returns the position behind them. Most
 * commands have no others, and these cannot exceed any of the limits that resp_read_bulk() checks.
 */
static inline uint32_t
hold_short_bulks(struct view bytes, uint32_t at, struct resp_args *args)
{
	const uint8_t *next = bytes.data + at, *const end = bytes.data + bytes.len;
	struct view *held = args->at, *const last = held + (args->count <= RESP_ARGS_HELD ? args->count : 0);

	for (; held < last && end - next >= SHORT_HEAD_LEN_MAX && next[0] == '$'; held++) {
		size_t len;
		const uint8_t *data = read_short_length(next, &len);

		if (!data || (size_t)(end - data) < len + 2)
			break;
		*held = view_of(data, (uint32_t)len);
		next = data + len + 2;
	}
	args->held = (uint32_t)(held - args->at);
	return (uint32_t)(next - bytes.data);
}

/* Reads a whole command of up to nine such arguments. Returns false for anything else. */
static inline bool
read_short(struct view bytes, struct resp_args *args)
{
	const uint8_t *next = bytes.data + 4, *const end = bytes.data + bytes.len;
	size_t count, len;

	if (bytes.len < 4 + SHORT_HEAD_LEN_MAX || bytes.data[0] != '*' || bytes.data[2] != '\r' ||
	    (count = bytes.data[1] - (size_t)'0') - 1 > 8)
		return false;
	for (struct view *held = args->at; held < args->at + count; held++) {
		if (end - next < SHORT_HEAD_LEN_MAX || next[0] != '$' || !(next = read_short_length(next, &len)) ||
		    (size_t)(end - next) < len + 2)
			return false;
		held->data = next;
		held->len = (uint32_t)len;
		next += len + 2;
	}
	args->text = view_of(bytes.data, (uint32_t)(next - bytes.data));
	args->count = args->held = (uint32_t)count;
	args->longest = 0;
	args->quoted = args->is_inline = false;
	return true;
}

static enum resp_found __attribute__((noinline))
read_any(struct view bytes, enum resp_source source, struct resp_piece *words, struct resp_args *args,
    struct resp_hole *hole, struct resp_mark *mark)
{
	enum resp_found found;
	uint32_t at = 0;
	int64_t count;

	args->text = view_of(bytes.data, 0);
	args->count = args->held = args->longest = 0;
	args->quoted = args->is_inline = false;
	hole->arg = hole->arg_len = 0;
	if (bytes.len == 0) {
		hole->wanted = 1;
		return RESP_CUT;
	}
	if (bytes.data[0] != '*')
		return read_inline(bytes, words, args, hole);
	found = read_length(bytes, &at, &count, RESP_REPLY_BROKEN_COUNT, RESP_REPLY_BROKEN_MULTIBULK, hole);
	if (found != RESP_WHOLE)
		return found;
	if (count > INT32_MAX || (source < RESP_FROM_CLIENT && count > stranger_limits[source].count)) {
		hole->error = count > INT32_MAX ? RESP_REPLY_BROKEN_MULTIBULK : RESP_REPLY_BROKEN_STRANGER;
		return RESP_BROKEN;
	}
	args->count = count > 0 ? (uint32_t)count : 0;
	at = hold_short_bulks(bytes, at, args);
	for (uint32_t i = args->held; i < args->count; i++) {
		uint32_t begin;

		if (i == RESP_ARGS_HELD && mark->arg > i) {
			i = mark->arg;
			at = mark->at;
			if (i == args->count)
				break;
		}
		begin = at;
		found = resp_read_bulk(bytes, &at, i, source, args, hole);
		if (found == RESP_CUT)
			*mark = (struct resp_mark){ i, begin };
		if (found != RESP_WHOLE)
			return found;
	}
	args->text.len = at;
	return RESP_WHOLE;
}

enum resp_found
resp_read(struct view bytes, struct resp_piece *words, struct resp_args *args, struct resp_hole *hole)
{
	return read_short(bytes, args) ? RESP_WHOLE :
	    read_any(bytes, RESP_FROM_TEXT, words, args, hole, &(struct resp_mark){ 0, 0 });
}

enum resp_found
resp_read_on(struct view bytes, enum resp_source source, struct resp_piece *words, struct resp_args *args,
    struct resp_hole *hole, struct resp_mark *mark)
{
	return read_short(bytes, args) ? RESP_WHOLE : read_any(bytes, source, words, args, hole, mark);
}

struct resp_walk
resp_walk_from(const struct resp_args *args, uint32_t first)
{
	struct resp_walk walk = { args, first, 0 };

	if (!args->is_inline && first > 0 && first < args->held)
		/* In front of a held argument stands its length. */
		walk.at = (uint32_t)(args->at[first - 1].data + args->at[first - 1].len + 2 - args->text.data);
	else if (!args->is_inline)
		walk.at = (uint32_t)((const uint8_t *)memchr(args->text.data, '\r', args->text.len) + 2 - args->text.data);
	return walk;
}

bool
resp_walk_next(struct resp_walk *walk, struct view *arg)
{
	const uint8_t *at = walk->args->text.data + walk->at;
	uint32_t len = 0;

	if (walk->index >= walk->args->count)
		return false;
	if (walk->args->is_inline) {
		*arg = (walk->index < RESP_ARGS_HELD ? walk->args->at : walk->args->all)[walk->index];
		walk->index++;
		return true;
	}
	for (at++; *at != '\r'; at++)
		len = len * 10 + (*at - '0');
	*arg = view_of(at + 2, len);
	walk->at = (uint32_t)(at + 2 + len + 2 - walk->args->text.data);
	walk->index++;
	return true;
}
