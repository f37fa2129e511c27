/*
 * scan.h - lists all keys of a server (server.h), in the chosen databases and on all primaries.
 *
 * A key that exists throughout is listed at least once. So the scan begins again if slots have moved or a node has
 *   restarted meanwhile.
 * Threads: one. Memory: one page of names.
 */
#ifndef SLIPRING_MIGRATE_SCAN_H
#define SLIPRING_MIGRATE_SCAN_H

#include "slipring/migrate/server.h"

struct scan {
	struct server *server;
	bool has_ended;
	uint64_t database; /* of the page */
	/* private */
	struct buffer page;
	size_t page_at;
	uint32_t node;
	bool has_begun_node;
	char cursor[32];   /* "": the database has ended */
	uint64_t layout, upsets;
};

/* The scan is all zero, or was used before. */
void scan_begin(struct scan *scan, struct server *server);
/* Asks for the next page, which may be empty. Returns EXIT_OK, or what to exit with after complaining. */
int scan_next_page(struct scan *scan);
bool scan_next_key(struct scan *scan, struct view *key);
/* Omits the further pages of this database on this node. */
void scan_leave_database(struct scan *scan);
void scan_free(struct scan *scan);

struct key_counts {
	uint64_t of_database[DATABASE_COUNT + 1]; /* the last is the sum of all higher databases */
	uint64_t total;
	uint64_t stale_max; /* so many may have expired, and are still counted */
};

/* Returns false unless all primaries have answered. */
bool scan_count(struct server *server, struct key_counts *counts);
/* The total, for showing progress. */
uint64_t scan_estimate(struct server *server);

#endif
