/*
 * Fuzzes the decoder of text files (base/textfile.h). For any input, decoding at once and in parts gives the same text,
 * and the output stays within its buffer.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/textfile.h"

/* Decodes `part` bytes at a time. Each output buffer has the exact size, so the sanitizer catches any overrun. */
static size_t
decode_in_parts(const uint8_t *data, size_t size, bool raw, uint32_t part, char *text)
{
	struct textfile file = { .raw = raw };
	size_t len = 0;

	for (size_t at = 0; at < size; at += part) {
		size_t count = size - at < part ? size - at : part;
		char *room = malloc(TEXTFILE_ROOM(count));
		size_t got;

		CHECK(room);
		got = textfile_decode(&file, data + at, count, at + count == size, room);
		CHECK(got <= TEXTFILE_ROOM(count));
		memcpy(text + len, room, got);
		len += got;
		free(room);
	}
	return len;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t room = TEXTFILE_ROOM(size) + 16, len, whole_len;
	char *whole = malloc(room), *parts = malloc(room);
	uint8_t key[2];

	CHECK(whole && parts);
	if (size > 1) {
		bool raw = data[0] & 1;
		struct textfile file = { .raw = raw };

		len = decode_in_parts(data + 1, size - 1, raw, 1 + data[0] / 2 % 7, parts);
		whole_len = textfile_decode(&file, data + 1, size - 1, true, whole);
		CHECK(file.problem || (len == whole_len && memcmp(whole, parts, len) == 0));
	}
	textfile_whole(data, size, whole, &whole_len);
	CHECK(whole_len < room && whole[whole_len] == '\0' && !memchr(whole, '\r', whole_len));
	textfile_key(whole, key, sizeof key);
	CHECK(textfile_keys(whole, key, sizeof key / 2, 2) <= 2);
	free(whole);
	free(parts);
	return 0;
}
