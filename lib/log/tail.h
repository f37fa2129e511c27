/*
 * tail.h - makes sure that the end of a log which has been loaded is on the disk.
 *
 * Purpose: a process may leave blocks that are readable but not synced, and the next one serves them. Another sync is
 *   not enough: after a failed one, Linux keeps the pages in memory and counts them as written.
 * How: the last segment is copied, and the copy replaces it. So no page that had been synced is written again, unless
 *   the disk has no room for the copy.
 * Threads: the disk's user. Memory: a reader's, during the call. Pure.
 */
#ifndef LOG_TAIL_H
#define LOG_TAIL_H

#include "log/disk.h"
#include "log/format.h"

/* Also cuts off what follows `end`, which is that of log_find_end(). The caller must sync the names afterwards. */
enum status log_tail_secure(struct log_disk *disk, struct log_place end, struct error *error) MUST_USE;

#endif
