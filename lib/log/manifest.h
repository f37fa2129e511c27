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

/* The same for any small file. Reads its first *len bytes at most, and sets *len. */
enum status log_small_file_read(struct log_disk *disk, const char *name, uint8_t *bytes, uint32_t *len,
    struct error *error) MUST_USE;
enum status log_small_file_replace(struct log_disk *disk, const char *name, struct view bytes,
    struct error *error) MUST_USE;
/* False also if the disk cannot tell. */
bool log_file_is_missing(struct log_disk *disk, const char *name);

#endif
