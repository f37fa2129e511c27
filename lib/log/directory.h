/*
 * directory.h - opens and locks a data directory, and creates files in it (leaf: system calls). Private to lib/log.
 *
 * Locks: flock(2) on the file LOG_LOCK_NAME, which NFS shares between machines. Also on the directory, which is all
 *   that earlier releases lock, and all that a reader can lock if the file is missing.
 * Owner: what root creates belongs to the owner of the log, so that the node can still open it.
 * Threads: any. Memory: by value.
 */
#ifndef LOG_DIRECTORY_H
#define LOG_DIRECTORY_H

#include "log/files.h"

#define LOG_LOCK_NAME "lock"

struct log_directory {
	int fd, lock; /* -1: closed */
	uint32_t user, group;
};

/* The directory must be closed in any case. */
enum status log_directory_open(struct log_directory *directory, const char *path, enum log_files_access access,
    struct error *error) MUST_USE;
/* Creates a directory again that another program has removed. */
enum status log_directory_replace(const struct log_directory *directory, const char *path,
    struct error *error) MUST_USE;
void log_directory_close(struct log_directory *directory);
/* As openat(2). */
int log_directory_open_file(const struct log_directory *directory, const char *name, int flags);

#endif
