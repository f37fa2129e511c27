/*
 * audit.h - compares the target with a quiet source before a migration is called safe, to find what following missed.
 *
 * How: the clients are down meanwhile, so the audit compares only the numbers of keys and a sample of values. If expiry
 *   and the keys that were left out do not explain the numbers, or the source is small, it compares all names.
 *   Deletions go on in a quiet source. So a key must differ several times, while no command names it.
 * Threads: one. Memory: that of a comparison.
 */
#ifndef SLIPRING_MIGRATE_AUDIT_H
#define SLIPRING_MIGRATE_AUDIT_H

#include "slipring/migrate/backlog.h"
#include "slipring/migrate/comparison.h"
#include "slipring/migrate/key_set.h"

enum audit_result { AUDIT_OPEN, AUDIT_PASSED, AUDIT_FAILED };

/* All zero at first, but for the first four. */
struct audit {
	struct server *source, *target;
	const struct backlog *backlog;
	const struct key_set *left_out;
	struct key_set large;        /* keys whose values would take too long to compare; the caller adds them */
	enum audit_result result;
	uint64_t began_ns, tried_ns; /* of the first try, and the end of the last one; 0: there was none */
	uint64_t sampled;            /* keys */
	bool was_denied;
	struct comparison comparison;
	/* private */
	uint32_t tries;
};

/*
 * Makes the next try, or sets the result. The source must be quiet, and all changes before `tried_ns` must be noted.
 * Returns EXIT_OK, or what to exit with after complaining.
 */
int audit_step(struct audit *audit);
/* After a write, which outdates the result. */
void audit_reset(struct audit *audit);
void audit_free(struct audit *audit);

#endif
