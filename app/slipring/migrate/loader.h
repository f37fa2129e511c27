/*
 * loader.h - stores values of the RDB format in a Slipring, for import and migrate.
 *
 * How: a string is a SET, and a short collection a RESTORE of its bytes as they are. These wait in a batch. A longer
 *   one goes in pieces (pieces.h), one after the other, and is deleted again if it cannot be finished.
 * Errors: functions return EXIT_OK, or what to exit with after complaining. The caller reports a fault of the input.
 * Threads: one. Memory: two batches of about 1 MiB, and the longest string.
 */
#ifndef SLIPRING_MIGRATE_LOADER_H
#define SLIPRING_MIGRATE_LOADER_H

#include "slipring/migrate/dumps.h"
#include "slipring/migrate/judge.h"
#include "slipring/migrate/key_set.h"
#include "slipring/migrate/pieces.h"

struct loaded_key {
	uint64_t database;
	struct view name;
	uint64_t name_len;  /* also if the input has passed over it */
	uint64_t expiry_ms; /* a date; 0: never */
	uint32_t form, version;
};

/* All zero at first, but for the first four. */
struct loader {
	struct cli *cli;
	struct batch batch;   /* without a server, keys are only counted */
	struct chore chore;   /* between pieces */
	bool follows;         /* the target follows a source, so a key that is not stored is deleted */
	uint64_t stored, existed, expired, unsupported;
	uint64_t memory;      /* that the counted keys would take */
	struct key_set left_out, libraries; /* that were named as unsupported; keys only if the target follows */
	/* private */
	struct batch sent;    /* the target works on it while the next batch is filled */
	struct rdb_value value;
	struct judgement judgement;
	struct pieces pieces;
	struct buffer payload;
};

/* Reads the key's value to its end, unless that fails. */
int loader_store(struct loader *loader, const struct loaded_key *key, struct rdb_input *input);
/* For a key that exists. A payload that cannot be read counts as unsupported. */
int loader_store_dumped(struct loader *loader, const struct dumped *dumped);
int loader_delete(struct loader *loader, uint64_t database, struct view key);
/* Returns when all is stored. */
int loader_flush(struct loader *loader);
/* Frees the buffers that belong to an input, before that ends. */
void loader_leave_input(struct loader *loader);
void loader_free(struct loader *loader);

/* Reports a library of functions to the loader in `context`, once. It fails unless the options say to go on. */
int loader_refuse_functions(void *context, const char *what);
/* With which a migration accepts the target that it has partly filled. */
const char *loader_option_to_repeat(const struct cli *cli);
/* Prints the counts of an import or a dry run, and returns what to exit with. */
int loader_report(const struct loader *loader, uint64_t began_ns);

#endif
