/*
 * files.h - a data directory in the file system, as a struct log_disk (leaf: system calls, and a thread for syncs).
 *
 * Lock: it is exclusive for LOG_FILES_CREATE and LOG_FILES_WRITE, and ends with the process (directory.h).
 * Threads: one user at a time. The first background sync starts a thread.
 */
#ifndef LOG_FILES_H
#define LOG_FILES_H

#include "log/disk.h"

enum log_files_access { LOG_FILES_READ, LOG_FILES_WRITE, LOG_FILES_CREATE /* also creates the directory */ };

/* Returns NULL with *error, also if another process holds the lock. */
struct log_disk *log_files_open(const char *path, enum log_files_access access, struct error *error) MUST_USE;
void log_files_close(struct log_disk *disk);
/* For a node: lets the disk keep a reserve (reserve.h). */
void log_files_use_reserve(struct log_disk *disk);
/* Whether files that this process writes will belong to the owner of the log. */
bool log_files_keep_owner(struct log_disk *disk);
/* Moves a file to another directory of the same file system, if it exists. */
enum status log_files_move(struct log_disk *from, struct log_disk *to, const char *name, struct error *error) MUST_USE;
/* The sync thread calls wake(context) when a background sync is done. Call this before the first one. */
void log_files_on_sync(struct log_disk *disk, void (*wake)(void *context), void *context);

#endif
