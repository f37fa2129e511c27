/*
 * manifest.h - reads and replaces the manifest of a data directory.
 *
 * Purpose: the manifest alone decides which files are the log. It is replaced atomically, so a crash at any point
 *   leaves the old log or the new one.
 * Threads: the disk's user. Memory: none. Pure.
 */
#ifndef LOG_MANIFEST_H
#define LOG_MANIFEST_H

#include "log/disk.h"
#include "log/format.h"

/* STATUS_UNAVAILABLE: the directory has neither a manifest nor segments. STATUS_INVALID: it is damaged. */
enum status log_manifest_read(struct log_disk *disk, struct log_manifest *manifest, struct error *error) MUST_USE;
/* After a failure, the disk may have either manifest. */
enum status log_manifest_write(struct log_disk *disk, const struct log_manifest *manifest,
    struct error *error) MUST_USE;

#endif
