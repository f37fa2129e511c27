/*
 * repair.h - makes a damaged log loadable again, by giving up a part of it.
 *
 * Purpose: a lost block may have held any write or delete. So there are two choices, and both are the operator's:
 *   LOG_KEEP_LATER    keeps what follows the last damage. Keys that were only written before it are missing, but no key
 *                     has an old value.
 *   LOG_KEEP_EARLIER  keeps what precedes the first damage. That is a rollback: old values return.
 * How: the manifest gets another beginning or end. The node removes the segments outside these when it starts.
 * Threads: the disk's user, while no node runs. Memory: a reader's. Pure.
 */
#ifndef LOG_REPAIR_H
#define LOG_REPAIR_H

#include "log/reader.h"

enum log_keep { LOG_KEEP_LATER, LOG_KEEP_EARLIER };

struct log_repair {
	struct log_manifest manifest; /* that the repair writes */
	struct log_place end;         /* behind the last block that stays */
	uint64_t blocks, kept;        /* intact ones, and those of them that stay */
	bool damaged;                 /* otherwise there is nothing to do */
};

/* Reads the whole log from a reader that has just been opened, and changes nothing. */
enum status log_repair_plan(struct log_reader *reader, enum log_keep keep, struct log_repair *repair,
    struct error *error) MUST_USE;
enum status log_repair_apply(struct log_disk *disk, const struct log_repair *repair, struct error *error) MUST_USE;

#endif
