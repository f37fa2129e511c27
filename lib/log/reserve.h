/*
 * reserve.h - a file that only holds space, for the writes that find the disk full (leaf: system calls).
 *
 * Purpose: a node on a full disk must finish the writes that are under way, vote, take a flush, stop and start again.
 * How: such a write shrinks the file, and is repeated. Segments leave a part for the small files and the next start.
 * Threads: any. Memory: from log_reserve_create() on.
 * Bounds: a file system that does not preallocate, such as ZFS, gains no space from it.
 */
#ifndef LOG_RESERVE_H
#define LOG_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_RESERVE_NAME "reserve"

struct log_reserve;

/* It has no file yet. NULL: there is no memory. */
struct log_reserve *log_reserve_create(void);
void log_reserve_destroy(struct log_reserve *reserve);
/* Takes over an open file, and closes the one before. -1: there is no reserve any more. */
void log_reserve_set_file(struct log_reserve *reserve, int fd);
/* Makes it whole if the disk has room for that and some more. Returns whether it is whole. */
bool log_reserve_refill(struct log_reserve *reserve);
/* Frees space for `len` bytes if errno says that the disk is full. Returns whether it has, and keeps errno. */
bool log_reserve_release(struct log_reserve *reserve, uint64_t len, bool is_for_segment);
/* What segments may take of it. */
uint64_t log_reserve_available(struct log_reserve *reserve);

#endif
