/*
 * changes.h - what migrate has yet to copy, and how a command that a primary replicates adds to it.
 *
 * Purpose: no command is replayed. It only names keys, and those are read again, which is safe to repeat and needs no
 *   order. A flush names the keys that the target has in the primary's slots.
 * Threads: one. Memory: that of the backlog.
 */
#ifndef SLIPRING_MIGRATE_CHANGES_H
#define SLIPRING_MIGRATE_CHANGES_H

#include "proto/resp/resp.h"
#include "ring/slot.h"
#include "slipring/migrate/backlog.h"
#include "slipring/migrate/greetings.h"

/* Keys that a scan has to find. */
struct wanted_scan {
	bool of_source;            /* all of them */
	uint32_t target_databases; /* a bit for each; */
	struct slot_set slots;     /* only the keys in these */
};

struct changes_to_copy {
	struct backlog backlog;
	struct wanted_scan wanted;
	const char *removal;    /* why keys that only the target has may have to go */
	uint64_t written_ns;    /* when the last command came that does more than delete, or may have been missed */
	uint64_t deleted_ns;    /* when the last one came that only deletes, as expiry does */
	bool has_script;        /* that was replicated as text, since the last scan was wanted */
	struct greetings greetings;
};

/* After a gap in what is known of the source. */
void changes_want_all(struct changes_to_copy *changes, const char *removal);

/*
 * Notes a command. *database is the one that the stream has selected. Returns false if the primary must be asked for
 * the keys, and that has failed or is not allowed now.
 */
bool changes_note(struct changes_to_copy *changes, struct server *source, struct server_node *primary,
    const struct resp_args *args, uint64_t *database, bool may_ask);

#endif
