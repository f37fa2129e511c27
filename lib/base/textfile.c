#include "base/textfile.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

static const char damaged[] = "damaged: it begins as UTF-16, but is not valid UTF-16";

/* Appends the text at *to. Returns how many bytes are left, because they are the beginning of a character. */
static size_t
convert(struct textfile *file, const uint8_t *bytes, size_t len, char **to)
{
	char *from = (char *)(uintptr_t)bytes;
	size_t room = TEXTFILE_ROOM(len);

	if (file->code == TEXTFILE_BYTES) {
		*to = mempcpy(*to, bytes, len);
		return 0;
	}
	iconv_t decoder = iconv_open("UTF-8", file->code == TEXTFILE_UTF16_LE ? "UTF-16LE" : "UTF-16BE");
	if ((intptr_t)decoder == -1) {
		file->problem = "in UTF-16, which this machine's iconv cannot read; save it as UTF-8";
		return 0;
	}
	if (iconv(decoder, &from, &len, to, &room) == (size_t)-1 && errno != EINVAL)
		file->problem = damaged;
	iconv_close(decoder);
	return file->problem ? 0 : len;
}

/* Sets the encoding by the BOM, and returns its length. The encoding stays unknown while more bytes are needed. */
static uint8_t
read_mark(struct textfile *file, bool last)
{
	static const char *const marks[] = { [TEXTFILE_BYTES] = "\xef\xbb\xbf", [TEXTFILE_UTF16_LE] = "\xff\xfe",
		[TEXTFILE_UTF16_BE] = "\xfe\xff" };

	for (enum textfile_code code = TEXTFILE_BYTES; code <= TEXTFILE_UTF16_BE; code++) {
		if (file->held_len > strlen(marks[code]) || memcmp(file->held, marks[code], file->held_len) != 0)
			continue;
		if (file->held_len == strlen(marks[code])) {
			file->code = code;
			return file->held_len;
		}
		if (!last)
			return 0;
	}
	file->code = TEXTFILE_BYTES;
	return 0;
}

static void
convert_and_hold(struct textfile *file, const uint8_t *bytes, size_t len, char **to)
{
	file->held_len = (uint8_t)convert(file, bytes, len, to);
	memmove(file->held, bytes + len - file->held_len, file->held_len);
}

static void
convert_held(struct textfile *file, bool last, char **to)
{
	const uint8_t mark = file->code == TEXTFILE_UNKNOWN ? read_mark(file, last) : 0;

	if (file->code != TEXTFILE_UNKNOWN)
		convert_and_hold(file, file->held + mark, file->held_len - mark, to);
}

/* Replaces CR LF by LF, and a lone CR too unless the text is raw. A CR at the end waits for the next part. */
static size_t
end_lines(struct textfile *file, char *text, size_t len, bool last)
{
	char *to = memchr(text, '\r', len);

	if (!to)
		return len;
	for (const char *from = to, *end = text + len; from < end; from++) {
		if (*from != '\r')
			*to++ = *from;
		else if (from + 1 == end && !last)
			file->cr = true;
		else if (from + 1 == end || from[1] != '\n')
			*to++ = file->raw ? '\r' : '\n';
	}
	return (size_t)(to - text);
}

size_t
textfile_decode(struct textfile *file, const void *bytes, size_t len, bool last, char *to)
{
	const uint8_t *from = bytes, *end = from + len;
	char *at = to;

	if (file->cr)
		*at++ = '\r';
	file->cr = false;
	while (from < end && !file->problem && (file->code == TEXTFILE_UNKNOWN || file->held_len > 0)) {
		file->held[file->held_len++] = *from++;
		convert_held(file, false, &at);
	}
	if (from < end && !file->problem)
		convert_and_hold(file, from, (size_t)(end - from), &at);
	if (last && file->code == TEXTFILE_UNKNOWN)
		convert_held(file, true, &at);
	if (last && file->held_len > 0)
		file->problem = damaged;
	if (!file->raw && !file->problem && memchr(to, '\0', (size_t)(at - to)))
		file->problem = "not text, because it has NUL bytes. If it is in UTF-16, save it as UTF-8";
	return end_lines(file, to, (size_t)(at - to), last);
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
	return foreign ? foreign : file.problem;
}
