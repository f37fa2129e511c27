/*
 * put.h - stores many records at once, for import and restore.
 *
 * How: records are stored in any order, so of several failures the one with the lowest line counts. From that line on
 *   the writes can be repeated, since a set may be repeated. Records whose expiry has passed are only counted.
 * Threads: one. Memory: --window records, and values of about 16 MiB.
 */
#ifndef SLIPRING_PUT_H
#define SLIPRING_PUT_H

#include "detour.h"

struct put {
	struct cli *cli;
	bool skips_refused; /* an item for which the node has no room is counted, and is no failure */
	uint64_t stored, skipped, expired, refused; /* skipped: existed already */
	uint64_t matched; /* of `stored`: they had that value already */
	/* the failure with the lowest line */
	uint64_t failed_line; /* 0: none */
	int code;
	enum slipring_status status; /* SLIPRING_OK if the library has not reported the failure */
	char why[EXPLAIN_SIZE];
	/* private */
	struct put_entry *vacant, *existing;
	size_t bytes; /* of values in flight */
	struct put_entry *batch[DETOUR_BATCH_MAX]; /* of one database; they wait for a detour */
	uint32_t batch_count;
	size_t batch_len;
};

void put_init(struct put *put, struct cli *cli);
/* Waits for room, and returns the record to fill, which has no value. NULL after a failure. */
struct record *put_vacant(struct put *put);
/* Stores that record, and frees its value afterwards. Lines count from 1. */
void put_submit(struct put *put, uint64_t line);
/* Waits until all records are stored, or have failed. */
void put_flush(struct put *put);
/* Notes a failure of the caller's. */
void put_fail(struct put *put, uint64_t line, int code, const char *why);
/* Adds stored, skipped and expired. */
void put_set_counts(const struct put *put, json_t *object);
/* Prints them for people, without a newline. */
void put_print_counts(const struct put *put);
/* Complains if an import has left keys out that its user has not allowed for, and returns what to exit with. */
int put_judge_skipped(const struct cli *cli, uint64_t skipped);

#endif
