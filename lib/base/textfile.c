#include "base/textfile.h"

#include <string.h>

enum { HIGH_FIRST = 0xd800, LOW_FIRST = 0xdc00, LOW_LAST = 0xdfff, NO_CHARACTER = 0xfffd };

/* --- out: line ends, and UTF-8 ------------------------------------------------------------- */

static char *
put_held_cr(struct textfile *file, char *to)
{
	if (file->cr)
		*to++ = file->raw ? '\r' : '\n';
	file->cr = false;
	return to;
}

static char *
put_byte(struct textfile *file, uint8_t byte, char *to)
{
	if (byte == '\n')
		file->cr = false; /* CR LF is a single line end */
	to = put_held_cr(file, to);
	if (byte == '\r')
		file->cr = true;
	else
		*to++ = (char)byte;
	return to;
}

static char *
put_character(struct textfile *file, uint32_t c, char *to)
{
	if (c < 0x80)
		return put_byte(file, (uint8_t)c, to);
	to = put_held_cr(file, to);
	if (c < 0x800) {
		*to++ = (char)(0xc0 | c >> 6);
	} else if (c < 0x10000) {
		*to++ = (char)(0xe0 | c >> 12);
		*to++ = (char)(0x80 | (c >> 6 & 0x3f));
	} else {
		*to++ = (char)(0xf0 | c >> 18);
		*to++ = (char)(0x80 | (c >> 12 & 0x3f));
		*to++ = (char)(0x80 | (c >> 6 & 0x3f));
	}
	*to++ = (char)(0x80 | (c & 0x3f));
	return to;
}

/* --- in: two bytes at a time, or one ---------------------------------------------------------- */

static char *
put_broken(struct textfile *file, char *to)
{
	file->broken = true;
	file->high = 0;
	return put_character(file, NO_CHARACTER, to);
}

/* RFC 2781 2.2. */
static char *
put_unit(struct textfile *file, uint16_t unit, char *to)
{
	bool low = unit >= LOW_FIRST && unit <= LOW_LAST;
	uint32_t high = file->high;

	if (low && high) {
		file->high = 0;
		return put_character(file, 0x10000 + ((high - HIGH_FIRST) << 10) + (unit - (uint32_t)LOW_FIRST), to);
	}
	if (low || high)
		to = put_broken(file, to);
	if (low)
		return to;
	if (unit >= HIGH_FIRST && unit < LOW_FIRST) {
		file->high = unit;
		return to;
	}
	return put_character(file, unit, to);
}

static char *
put_utf16(struct textfile *file, const uint8_t *bytes, size_t len, char *to)
{
	int first = file->code == TEXTFILE_UTF16_BE ? 8 : 0;

	for (size_t i = 0; i < len; i++) {
		if (file->held_len == 0) {
			file->held[file->held_len++] = bytes[i];
			continue;
		}
		file->held_len = 0;
		to = put_unit(file, (uint16_t)(file->held[0] << first | bytes[i] << (8 - first)), to);
	}
	return to;
}

static char *
put_bytes(struct textfile *file, const uint8_t *bytes, size_t len, char *to)
{
	if (len > 0 && !file->cr && !memchr(bytes, '\r', len)) {
		memcpy(to, bytes, len);
		return to + len;
	}
	for (size_t i = 0; i < len; i++)
		to = put_byte(file, bytes[i], to);
	return to;
}

static char *
put_decoded(struct textfile *file, const uint8_t *bytes, size_t len, char *to)
{
	return file->code == TEXTFILE_BYTES ? put_bytes(file, bytes, len, to) : put_utf16(file, bytes, len, to);
}

/* --- detecting the encoding ---------------------------------------------------------------------- */

/* Decides from the first bytes, and sets *mark to the length of the BOM. TEXTFILE_UNKNOWN: more bytes are needed. */
static enum textfile_code
detect_encoding(const struct textfile *file, bool last, uint32_t *mark)
{
	static const uint8_t utf8[3] = { 0xef, 0xbb, 0xbf };
	const uint8_t *b = file->held;
	uint32_t len = file->held_len;

	*mark = 0;
	if (len >= 2 && ((b[0] == 0xff && b[1] == 0xfe) || (b[0] == 0xfe && b[1] == 0xff))) {
		*mark = 2;
		return b[0] == 0xff ? TEXTFILE_UTF16_LE : TEXTFILE_UTF16_BE;
	}
	if (len >= 2 && !file->raw && !b[0] != !b[1])
		return b[0] ? TEXTFILE_UTF16_LE : TEXTFILE_UTF16_BE;
	if (len == 3 && memcmp(b, utf8, 3) == 0)
		*mark = 3;
	else if (!last && (len < 2 || (len == 2 && memcmp(b, utf8, 2) == 0)))
		return TEXTFILE_UNKNOWN;
	return TEXTFILE_BYTES;
}

size_t
textfile_decode(struct textfile *file, const void *bytes, size_t len, bool last, char *to)
{
	const uint8_t *from = bytes, *end = from + len;
	char *at = to;
	uint32_t mark;

	while (file->code == TEXTFILE_UNKNOWN && (from < end || last)) {
		uint8_t first[sizeof file->held];
		uint32_t count;

		if (from < end)
			file->held[file->held_len++] = *from++;
		file->code = detect_encoding(file, last && from == end, &mark);
		if (file->code == TEXTFILE_UNKNOWN)
			continue;
		count = file->held_len;
		memcpy(first, file->held, sizeof first);
		file->held_len = 0;
		at = put_decoded(file, first + mark, count - mark, at);
	}
	if (from < end)
		at = put_decoded(file, from, (size_t)(end - from), at);
	if (last && (file->held_len > 0 || file->high))
		at = put_broken(file, at);
	return (size_t)((last ? put_held_cr(file, at) : at) - to);
}

/* --- files that are not text ------------------------------------------------------------------------ */

const char *
textfile_foreign(const void *bytes, size_t len)
{
	static const struct {
		uint8_t len;
		char begin[11];
		const char *what;
	} kinds[] = {
		{ 2, "\x1f\x8b", "compressed with gzip; unpack it first (gunzip)" },
		{ 4, "\x28\xb5\x2f\xfd", "compressed with zstd; unpack it first (unzstd)" },
		{ 6, "\xfd" "7zXZ", "compressed with xz; unpack it first (unxz)" },
		{ 10, "BZh91AY&SY", "compressed with bzip2; unpack it first (bunzip2)" },
		{ 4, "PK\3\4", "a ZIP archive, such as a spreadsheet (.xlsx), not text" },
		{ 8, "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "an older Office document (.xls, .doc), not text" },
		{ 4, "\xff\xfe\0", "in UTF-32; save it as UTF-8" },
		{ 4, "\0\0\xfe\xff", "in UTF-32; save it as UTF-8" },
	};

	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
		if (len >= kinds[i].len && memcmp(bytes, kinds[i].begin, kinds[i].len) == 0)
			return kinds[i].what;
	return NULL;
}

const char *
textfile_whole(const void *bytes, size_t len, char *to, size_t *to_len)
{
	const char *foreign = textfile_foreign(bytes, len);
	struct textfile file = { .raw = false };

	*to_len = foreign ? 0 : textfile_decode(&file, bytes, len, true, to);
	to[*to_len] = '\0';
	if (foreign)
		return foreign;
	if (file.broken)
		return "damaged: it begins as UTF-16, but is not valid UTF-16";
	return NULL;
}

static int
digit_of(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	if (c >= 'a' && c <= 'f')
		return c - 'a' + 10;
	return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

bool
textfile_key(const char *text, uint8_t *key, size_t key_len)
{
	static const char blanks[] = " \t\r\n";

	text += strspn(text, blanks);
	for (size_t i = 0; i < key_len; i++, text += 2) {
		int high = digit_of(text[0]), low = high < 0 ? -1 : digit_of(text[1]);

		if (low < 0)
			return false;
		key[i] = (uint8_t)(high << 4 | low);
	}
	return text[strspn(text, blanks)] == '\0';
}

uint32_t
textfile_keys(char *text, uint8_t *keys, size_t key_len, uint32_t max)
{
	uint32_t count = 0;

	for (char *line = text, *end; line; line = end ? end + 1 : NULL) {
		end = strchr(line, '\n');
		if (end)
			*end = '\0';
		if (line[strspn(line, " \t\r\v\f")] == '\0')
			continue;
		if (count == max || !textfile_key(line, keys + count++ * key_len, key_len))
			return 0;
	}
	return count;
}
