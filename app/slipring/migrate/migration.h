/*
 * migration.h - the state of slipring migrate, which copying (migrate.c) and reporting (migration_status.c) share.
 *
 * How: each primary of the source is followed (follower.h). Keys that its commands name, and those that scans find, go
 *   into a backlog, and are read by DUMP and stored from there. So a key's last change is always followed by a read.
 * Threads: one. Memory: that of its parts.
 */
#ifndef SLIPRING_MIGRATE_MIGRATION_H
#define SLIPRING_MIGRATE_MIGRATION_H

#include "slipring/migrate/dumps.h"
#include "slipring/migrate/follower.h"
#include "slipring/migrate/loader.h"
#include "slipring/migrate/scan.h"

enum migration_stage {
	STAGE_CONNECTING,
	STAGE_COPYING,   /* a scan is under way, or its keys are waiting */
	STAGE_FOLLOWING,
	STAGE_SAFE,      /* nobody writes to the source, and the target has all */
};

struct followed {
	struct follower follower;
	/* The primary had this offset at that time. A new goal is set when the follower has reached it. */
	uint64_t goal, goal_ns;
	uint64_t reached_ns; /* all changes before this time are noted */
};

struct migration {
	struct cli *cli;
	struct server source, target;
	struct followed *followed[SERVER_NODES_MAX]; /* by the source's nodes; NULL: it is no primary */
	bool follows;               /* false: PSYNC is forbidden */
	struct changes_to_copy changes;
	struct wanted_scan scanning;
	struct scan scan;
	bool is_scanning, is_polling;
	uint64_t scanned_ns;        /* when the last scan has ended; 0: none has */
	uint64_t target_upsets;     /* that scans were asked for */
	struct dumps dumps;
	struct backlog_key *reading[DUMPS_MAX];
	struct loader loader;
	uint64_t read, scanned;     /* keys */
	/* for the reports */
	enum migration_stage stage;
	uint64_t noted_ns;          /* all changes before this time are in the backlog, or copied */
	uint64_t oldest_ns;         /* of the backlog's marks */
	uint64_t lag_ns, began_ns, shown_ns, total, evicted;
	struct key_set restless;    /* that were named */
};

/* Asks both sides how far they are, and sets the stage and the lag. Returns EXIT_OK, or an error after complaining. */
int migration_take_stock(struct migration *migration);
void migration_name_restless(struct migration *migration, const struct backlog_key *key);
/* Prints the result. */
void migration_report(const struct migration *migration);

#endif
