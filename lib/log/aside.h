/*
 * aside.h - keeps a log that a node cannot use in a folder of its data directory (leaf: system calls).
 *
 * Purpose: such a log may be the last copy of its keys, so a start never deletes it. The folder is a data directory of
 *   its own for `slipring data`. It lies inside the node's, because that one may be a mount point.
 * Crashes: a folder's name follows from the manifest. So a move that was interrupted is finished by the next one.
 * Threads: the disk's user. The disks are those of files.h, opened for writing.
 */
#ifndef LOG_ASIDE_H
#define LOG_ASIDE_H

#include <limits.h>

#include "log/disk.h"

enum log_aside_kind {
	LOG_ASIDE_OUTDATED, /* the directory is empty afterwards */
	LOG_ASIDE_DAMAGED,  /* the manifest and the votes also stay, so the disk keeps its id */
	LOG_ASIDE_UNREADABLE, /* the manifest is damaged or missing; the directory is empty afterwards */
};

/* Sets `folder` to the path of the log's new place. */
enum status log_aside_move(struct log_disk *disk, enum log_aside_kind kind, char folder[PATH_MAX],
    struct error *error) MUST_USE;
/* The same if the log is marked as outdated. Otherwise `folder` becomes empty. */
enum status log_aside_move_outdated(struct log_disk *disk, char folder[PATH_MAX], struct error *error) MUST_USE;
/*
 * Makes an outdated log the one that its node loads. If the log was set aside, the node's present one takes its turn,
 * and `displaced` says where that is. Otherwise `displaced` becomes empty.
 */
enum status log_aside_bring_back(struct log_disk *outdated, char displaced[PATH_MAX], struct error *error) MUST_USE;
enum status log_aside_remove(const char *folder, struct error *error) MUST_USE;
/* Whether an entry of a data directory is such a folder. */
bool log_aside_is_folder(const char *name);

#endif
