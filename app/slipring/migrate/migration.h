/*
 * migration.h - the state of slipring migrate, which copying (migrate.c), judging (migration_safety.c) and reporting
 *   (migration_status.c) share.
 *
 * How: each primary of the source is followed (follower.h). Keys that its commands name, and those that scans find, go
 *   into a backlog, and are read by DUMP and stored from there. So a key's last change is always followed by a read.
 * Threads: one. Memory: that of its parts.
 */
#ifndef SLIPRING_MIGRATE_MIGRATION_H
#define SLIPRING_MIGRATE_MIGRATION_H

#include "slipring/migrate/audit.h"
#include "slipring/migrate/follower.h"
#include "slipring/migrate/loader.h"
#include "slipring/migrate/scan.h"

#define QUIET_NS (2 * NS_PER_SEC)

enum migration_stage {
	STAGE_CONNECTING,
	STAGE_COPYING,   /* a scan is under way, or its keys are waiting */
	STAGE_DOUBTING,  /* clients may write elsewhere */
	STAGE_FOLLOWING,
	STAGE_CHECKING,  /* the source is quiet */
	STAGE_SAFE,      /* nobody writes to the source, and the target has all */
};

struct followed {
	struct follower follower;
	struct standing standing;
	/* Copies from the standing. A new goal is set when the follower has reached the former one. */
	struct milestone {
		uint64_t offset, asked_ns, current_ns;
	} goal, reached;
	uint64_t deletions, deletions_ns; /* the clients' calls of DEL and its like, and when that count last changed */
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
	struct audit audit;
	/* as of the last stocktaking */
	enum migration_stage stage;
	char doubt[DOUBT_SIZE];     /* or "" */
	uint64_t doubted_ns;        /* when there last was one */
	uint64_t current_ns;        /* until this time, the clients' writes are known to have reached the source */
	uint64_t noted_ns;          /* all changes before this time are in the backlog, or copied */
	uint64_t oldest_ns;         /* of the backlog's marks */
	uint64_t lag_ns;
	/* for the reports */
	uint64_t began_ns, shown_ns, total;
	enum migration_stage shown_stage;
	char shown_doubt[DOUBT_SIZE];
	bool has_named_scripts;
	struct key_set restless;    /* that were named */
};

/* Asks both sides how far they are, and sets the stage and the lag. Returns EXIT_OK, or an error after complaining. */
int migration_take_stock(struct migration *migration);
/* Prints the stage and the progress. */
void migration_show(struct migration *migration);
void migration_name_restless(struct migration *migration, const struct backlog_key *key);
/* Prints the result. */
void migration_report(const struct migration *migration);

#endif
