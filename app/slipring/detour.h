/*
 * detour.h - reads and stores the records that the native protocol cannot name, through the node's control plane.
 *
 * Purpose: only Redis clients have the empty key, keys of more than SLIPRING_KEY_MAX bytes, databases other than 0, and
 *   collections of more than one value. All records go this way if this machine's node has no native port in reach.
 * How: one request at a time, for one record or for a batch of one database. A batch only says what has succeeded. The
 *   caller repeats the rest record by record, which tells the reasons. The control plane is opened for the first.
 * Threads: one. Memory: a request and its answer.
 */
#ifndef SLIPRING_DETOUR_H
#define SLIPRING_DETOUR_H

#include "transfer.h"

enum { DETOUR_BATCH_MAX = 256, DETOUR_BATCH_BYTES = 1 << 20 }; /* the limits of the batch routes */

static inline bool
detour_is_needed(const struct cli *cli, const struct record *record)
{
	return cli->lacks_native || record->key_len == 0 || record->key_len > SLIPRING_KEY_MAX || record->database != 0;
}

/* The native protocol can read a hash with fields that expire, but not store it. */
static inline bool
detour_is_needed_to_store(const struct cli *cli, const struct record *record)
{
	return detour_is_needed(cli, record) || record_is_dated_hash(record);
}

/* At least the bytes that a record adds to a batch of writes. */
static inline size_t
detour_batch_len(const struct record *record)
{
	return (record->key_len + record->value_len) / 3 * 4 + 160;
}

/*
 * These return EXIT_OK; EXIT_NO if the key is missing, or is there in spite of --add; or what to exit with, and then
 * `why` has the reason.
 */
int detour_get(struct cli *cli, struct record *record, char why[EXPLAIN_SIZE]);
int detour_set(struct cli *cli, const struct record *record, bool *has_no_room, char why[EXPLAIN_SIZE]);

/* A large value is read in parts. `cursor` is "first" at first, and empty after the last part. */
enum { DETOUR_CURSOR_SIZE = 48 };
int detour_get_part(struct cli *cli, struct record *record, char cursor[DETOUR_CURSOR_SIZE], char why[EXPLAIN_SIZE]);

/* One step of storing such a collection; doc/reference/HTTP.md has the steps. */
struct detour_upload {
	uint64_t id;
	const char *step;
	uint64_t before, after; /* afterwards: the elements that the target had and has, if a part was added */
	bool has_no_room;
};
int detour_upload(struct cli *cli, const struct record *record, struct detour_upload *upload, char why[EXPLAIN_SIZE]);

/* These set codes[i] to EXIT_OK, to EXIT_NO as for one record, or else to EXIT_REFUSED. */
void detour_get_batch(struct cli *cli, struct record *const *records, uint32_t count, int *codes);
void detour_set_batch(struct cli *cli, struct record *const *records, uint32_t count, int *codes);

#endif
