/*
 * listing.h - walks through the cluster's keys with /v1/cache/keys, a page at a time.
 *
 * Use: set `cli` and the other options. Then call listing_next() until `ended`, and listing_close().
 * Threads: one. Memory: one page of at most 1000 keys.
 */
#ifndef SLIPRING_LISTING_H
#define SLIPRING_LISTING_H

#include "control.h"
#include "transfer.h"

enum { LISTING_CURSOR_SIZE = 128 };

struct listing {
	struct cli *cli;
	struct bytes prefix;   /* a node compares only its first KEY_LEN_MAX bytes */
	bool goes_on;          /* to the higher databases, when one has ended */
	/* the last page */
	uint8_t database;      /* the caller sets the first one */
	json_t *keys;          /* entries for listing_key() */
	json_t *absent;        /* names of the nodes whose keys it lacks */
	bool restarted;        /* leaders have changed, so it is the first page of a new walk */
	bool ended;
	bool is_impatient;   /* set by a caller that repeats failed pages for a time of its own */
	/* private */
	bool has_ended_database;
	struct control_answer page;
	uint64_t stalled_ns; /* since when the cursor has not moved; 0: it has */
	char cursor[LISTING_CURSOR_SIZE], previous_cursor[LISTING_CURSOR_SIZE];
};

/* EXIT_OK, or what to exit with after complaining. After a failure the next call asks for the same page. */
int listing_next(struct listing *listing);
/* Complains if the last page lacks the keys of a node. The next call then asks for that page again. */
int listing_require_all(struct listing *listing);
/* Decodes an entry into the record's key and database. EXIT_OK, or what to exit with after complaining. */
int listing_key(const struct listing *listing, const json_t *entry, struct record *record);
void listing_close(struct listing *listing);

#endif
