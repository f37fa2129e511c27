/*
 * comparison.h - compares keys of two servers, by a digest of their elements and by their expiries.
 *
 * A key that differs is a *suspect*, because a migration that is running may not have copied it yet.
 * Redis does not replicate when a stream's consumers were seen, nor repeated deliveries, nor a consumer that has read
 *   nothing. So of consumers only the pending ids count.
 * Errors: functions return EXIT_OK, or what batch_run() does.
 * Threads: one. Memory: that of two readers (dumps.h), and 64 MiB of suspects.
 */
#ifndef SLIPRING_MIGRATE_COMPARISON_H
#define SLIPRING_MIGRATE_COMPARISON_H

#include "rdb/value.h"
#include "slipring/migrate/dumps.h"

struct comparison {
	/* By so much the clocks of the two sides may differ. What expires within this time need not be on both. */
	uint64_t clock_slack_ms;
	uint64_t suspect_count;
	uint64_t unlisted; /* suspects that found no room, and so are never compared again */
	/* private */
	struct dumps dumps[2];
	struct summary {
		bool exists;
		uint64_t digest, expiry_ms;
	} summaries[2][DUMPS_MAX], *filling;
	struct rdb_value value;
	struct buffer waiting, suspects; /* keys */
	uint64_t date_ms;
};

/* The comparison is all zero. */
void comparison_init(struct comparison *comparison, struct server *source, struct server *target);
/* Makes it all zero again. */
void comparison_free(struct comparison *comparison);

/* The key may wait for comparison_flush(). */
int comparison_add(struct comparison *comparison, uint64_t database, struct view key);
int comparison_flush(struct comparison *comparison);
/* Makes a suspect of a key without reading it. */
void comparison_suspect(struct comparison *comparison, uint64_t database, struct view key, const char *how);

/* Compares the suspects again. */
int comparison_repeat(struct comparison *comparison);
/* Drops the suspects that the function excuses. */
void comparison_excuse(struct comparison *comparison, bool excuses(void *context, uint64_t database, struct view key),
    void *context);
/* Names the first suspects on standard error. */
void comparison_name_suspects(const struct comparison *comparison);

#endif
