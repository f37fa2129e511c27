/*
 * greetings.h - what the Sentinels' greetings in a source's replication stream say about that source.
 *
 * Purpose: after a failover the former primary calls itself the primary for up to 20 s more, and nobody writes to it.
 *   But each Sentinel greets it every 2 s, and names the current primary.
 * Anyone who may publish can forge a greeting. So greetings only raise doubts, and no address in them is contacted.
 * Threads: one. Memory: by value.
 */
#ifndef SLIPRING_MIGRATE_GREETINGS_H
#define SLIPRING_MIGRATE_GREETINGS_H

#include "slipring/migrate/standing.h"

enum { GREETED_MAX = 8 };

/* All zero: none has come. */
struct greetings {
	struct greeted {
		struct place primary;
		uint64_t first_ns, last_ns; /* of a series of greetings that have named it */
	} named[GREETED_MAX];
	uint64_t listening_ns; /* since when no greeting was missed; the caller sets this */
	uint64_t confirmed_ns;
	struct place alias;    /* by which the Sentinels know the source's primary */
};

void greetings_note(struct greetings *greetings, struct view message, uint64_t now_ns);
/*
 * Returns when a greeting has last confirmed the source's primary, UINT64_MAX if no Sentinel watches it, or 0 if that
 * is not known yet. Writes a doubt if there is one. The stream was read until `now_ns`.
 */
uint64_t greetings_judge(struct greetings *greetings, const struct standing *standing, uint64_t now_ns,
    char doubt[DOUBT_SIZE]);

#endif
