/*
 * transfer.h - what import, export, backup and restore share: lines of a file, records, a progress bar.
 *
 * Purpose: one JSON object a line,
 *     {"key":"greeting","value":"hello","flags":7,"ttl_ms":60000,"expires_at_ms":1798000060000}
 *   with key_base64 and value_base64 (RFC 4648, padded) in place of what is no UTF-8.
 *   "database" is the key's. Database 0, flags 0 and a TTL of "never" are left out.
 *   expires_at_ms is the date of the expiry, in milliseconds since 1970. Version 2 of the format had no database.
 *   Version 1 of the format had only ttl_ms, the time left at the export, and keys of up to SLIPRING_KEY_MAX bytes.
 * Memory: a line is at most LINE_SIZE_MAX bytes, whatever the file holds.
 */
#ifndef SLIPRING_TRANSFER_H
#define SLIPRING_TRANSFER_H

#include <stdio.h>

#include "base/limits.h"
#include "cli.h"

enum {
	INPUT_SIZE = 1 << 16,
	LINE_SIZE_MAX = 8 << 20, /* a value of 1 MiB takes at most 6 MiB, when each byte is written \u00xx */
	RECORD_KEY_MAX = RESP_KEY_LEN_MAX,
	PROBLEM_SIZE = 200,
	EXPLAIN_SIZE = 700, /* a problem with an example and a command */
};

/* A file read line by line, however it was saved (base/textfile.h). */
struct lines {
	const char *name; /* for people */
	int fd;
	struct slipring *cache; /* has its operations ended before we wait for input, however long */
	void (*before_wait)(void *context); /* is called then too; may be NULL */
	void *context;
	struct textfile file;
	char *bytes;      /* as they were read */
	size_t unread_len; /* of them, that were read before it was opened */
	char *input;      /* text read ahead: begin..end-1 */
	size_t begin, end;
	char *text;       /* the line last read, without its newline; NUL-terminated */
	size_t len;
	uint64_t number;  /* of that line, from 1 */
	uint64_t at, size; /* bytes read and in all; size 0: unknown */
	bool ended;
};

enum line { LINE_READ, LINE_END, LINE_BAD };

/* Opens a file, or standard input for "-". False after complaining. */
bool lines_open(struct cli *cli, struct lines *lines, const char *name);
void lines_close(struct lines *lines);
/* The next line; LINE_BAD tells the problem. An interrupted wait is the end. */
enum line lines_next(struct lines *lines, char problem[PROBLEM_SIZE]);

struct record {
	uint8_t key[RECORD_KEY_MAX];
	size_t key_len;
	uint8_t database;
	uint8_t *value; /* of malloc */
	size_t value_len;
	uint32_t flags;
	bool is_too_large; /* it was not read, because it is a collection of more than one value */
	uint64_t ttl_ms; /* 0: none is given */
	uint64_t expires_at_ms; /* 0: none is given */
};

/* Replaces the value by a copy of these bytes. */
void record_copy_value(struct record *record, const void *value, size_t len);
/* Sets ttl_ms to the time that a node says is left; that may be SLIPRING_TTL_NEVER. */
void record_set_ttl(struct record *record, uint64_t left_ms);
/* Shortens ttl_ms so that an item which is stored now ends by expires_at_ms. False: that date has passed. */
bool record_apply_date(struct record *record, uint64_t date_ms);

/* Fills *record, whose value is then the caller's to free. False: problem says why. */
bool record_parse(const char *line, size_t len, struct record *record, char problem[PROBLEM_SIZE]);
/*
 * What a file is whose first line is no record, and how to make one that is: a CSV, a JSON array,
 * an object over several lines. explain.c.
 */
void explain_format(const struct lines *lines, const char *problem, char text[EXPLAIN_SIZE]);
json_t *base64_json(const uint8_t *data, size_t len);
/* Writes a line; false when the stream failed. */
bool record_write(FILE *to, const struct record *record);
bool record_is_stream(const struct record *record);
bool record_is_dated_hash(const struct record *record);

/* A bar on a terminal's standard error, redrawn ten times a second at most. */
struct progress {
	bool shown;
	const char *done; /* "stored", "exported" */
	uint64_t begin_ns, drawn_ns;
};

void progress_start(struct progress *progress, const char *done, bool wanted);
/* `done` and `total` have any unit; total 0: it is not known. `count` is that of the items. */
void progress_show(struct progress *progress, uint64_t done, uint64_t total, uint64_t count);
/* From 0 to 1; 0 if the total is not known. */
double progress_fraction(uint64_t done, uint64_t total);
/* Makes room for other lines; the bar comes back. */
void progress_clear(struct progress *progress);
void progress_end(struct progress *progress);
double progress_seconds(const struct progress *progress);

#endif
