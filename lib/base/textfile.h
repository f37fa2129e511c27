/*
 * textfile.h - decodes a text file, however an editor or a spreadsheet saved it (leaf: iconv).
 *
 * Purpose: all files that people write (settings, secrets, lists to import) are decoded here, so that every reader
 *   accepts the same input: UTF-8 with or without a byte-order mark (BOM), UTF-16 with one, and lines that
 *   end with LF, CR LF or CR. The output is UTF-8 with LF. Bytes of other encodings pass through unchanged.
 * How: a file may be passed in parts of any size.
 * Threads: any, on the caller's objects. Memory: the caller's.
 * Bounds: `len` bytes of input produce at most TEXTFILE_ROOM(len) bytes.
 */
#ifndef BASE_TEXTFILE_H
#define BASE_TEXTFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Two input bytes become at most three. The constant covers bytes held back from the previous part. */
#define TEXTFILE_ROOM(len) ((len) / 2 * 3 + 16)

enum textfile_code { TEXTFILE_UNKNOWN, TEXTFILE_BYTES, TEXTFILE_UTF16_LE, TEXTFILE_UTF16_BE };

/* Initialise to zero, except for `raw`. */
struct textfile {
	bool raw;        /* lines may hold any bytes: a NUL is no problem, and a CR inside one stays */
	bool cr;         /* a CR is held back until the next byte is known */
	uint8_t held_len;
	uint8_t held[4]; /* bytes of the BOM or of an incomplete character */
	enum textfile_code code;
	const char *problem; /* why the text is unusable, to print after the file's name; or NULL */
};

/* Decodes the next part into `to`; `last` when no other follows. Returns the bytes written. */
size_t textfile_decode(struct textfile *file, const void *bytes, size_t len, bool last, char *to);

/*
 * Decodes a whole text into `to`, which has TEXTFILE_ROOM(len) bytes, and ends it with a NUL.
 * Returns NULL, or a description of the problem to print after the file's name: "compressed with gzip; ...".
 */
const char *textfile_whole(const void *bytes, size_t len, char *to, size_t *to_len);

/* Describes a file whose first bytes show that it is not a usable text. Otherwise returns NULL. */
const char *textfile_foreign(const void *bytes, size_t len);

/* Parses a key of key_len bytes from hexadecimal digits. Only white space may surround them. */
bool textfile_key(const char *text, uint8_t *key, size_t key_len);
/* Parses up to `max` such keys, each on a line of its own, and cuts the text into lines. Returns 0 for other text. */
uint32_t textfile_keys(char *text, uint8_t *keys, size_t key_len, uint32_t max);

#endif
