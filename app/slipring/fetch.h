/*
 * fetch.h - reads the values, flags and expiries of many keys at once, for export and backup.
 *
 * How: a key is asked for twice, value and metadata, since only the latter has the TTL. If the versions differ, it was
 *   written in between and is asked for again. Results come out in the order of the keys: an early answer waits in
 *   its place of a ring. A key that the native protocol cannot name (detour.h) is read when it is first in the
 *   ring, together with those like it that follow.
 *   A value that changes during each try is read through the control plane too.
 *   The date of an expiry is counted from the time of the request, so it is never too late.
 * Threads: one. Memory: FETCH_WINDOW values of up to 1 MiB.
 */
#ifndef SLIPRING_FETCH_H
#define SLIPRING_FETCH_H

#include "transfer.h"

enum { FETCH_WINDOW = 64 };

struct fetch_place {
	struct record record;
	uint64_t line;               /* the caller's */
	char why[EXPLAIN_SIZE];      /* of a failure */
	/* private */
	const struct cli *cli;
	enum slipring_status status; /* the first failure of the two requests */
	uint64_t value_version, meta_version;
	uint64_t asked_ms, answered_ms; /* dates of the request for the TTL, and of its answer */
	unsigned waiting;               /* requests in flight */
	int batch_code;                 /* with is_asked: what the batch of a detour has come to */
	bool is_asked;                  /* fetch_await() has not seen the answers to the last requests */
};

struct fetch {
	struct cli *cli;
	uint64_t first, next; /* places in use: first..next-1, modulo FETCH_WINDOW */
	struct fetch_place places[FETCH_WINDOW];
};

/* The place whose record takes the next key, or NULL if all are in use. */
struct fetch_place *fetch_vacant(struct fetch *fetch);
/* Asks for the key of that place. */
void fetch_submit(struct fetch *fetch);
/* The oldest place in use, or NULL. */
struct fetch_place *fetch_first(struct fetch *fetch);
/*
 * Waits for the oldest place. Returns EXIT_OK if its record is complete, EXIT_NO if the key is missing, or else what to
 * exit with. After a failure, the next call asks again.
 */
int fetch_await(struct fetch *fetch);
/* Frees the oldest place. */
void fetch_release(struct fetch *fetch);
/* Waits for all requests in flight, and frees all places. */
void fetch_clear(struct fetch *fetch);

#endif
