/*
 * sentinel.h - asks the Sentinels that the user has named for their primary.
 *
 * Only replies count. Greetings on the primary's channel come from anyone who may publish (greetings.h).
 * Threads: one. Memory: one connection.
 */
#ifndef SLIPRING_MIGRATE_SENTINEL_H
#define SLIPRING_MIGRATE_SENTINEL_H

#include "slipring/migrate/conn.h"

enum { MASTER_NAME_SIZE = 200, DOUBT_SIZE = 900 };

struct sentinel {
	struct place primary;   /* as it was last named */
	char doubt[DOUBT_SIZE]; /* why another may be the primary by now, or "" */
	/* private */
	struct address address;
	struct conn conn;
	uint32_t seed;
	bool has_warned;
	char master[MASTER_NAME_SIZE];
};

/*
 * *found stays NULL unless a Sentinel answers at the address. Returns EXIT_OK, or what to exit with after complaining.
 */
int sentinel_find(struct cli *cli, const struct address *address, struct sentinel **found);
/* Sets the primary and the doubt. */
void sentinel_ask(struct sentinel *sentinel, const struct chore *chore);

#endif
