/*
 * clock_file.h - keeps the node's version clock across restarts.
 *
 * Purpose: clients and other nodes hold versions, so versions must keep growing even if the wall clock was set back
 *   before a restart.
 * How: the file stores the version clock, the machine's uptime and the kernel's boot id. A later process in the same
 *   boot continues exactly where the old one would be now. After a reboot, if the wall clock is behind the stored time,
 *   the clock starts one hour after the stored time.
 * Threads: main. Memory: none.
 * Bounds: after a power failure the file may be up to an hour old. A wall clock that was set back by less than that is
 *   trusted.
 */
#ifndef SLIPRINGD_CLOCK_FILE_H
#define SLIPRINGD_CLOCK_FILE_H

#include <stdint.h>

#include "base/status.h"

enum { CLOCK_FILE_PERIOD_MS = 3600 * 1000 }; /* between two writes */

/*
 * Sets *least_ms to the lowest start value for now->wall_ms, or to 0 if there is no file. Fails if the file is corrupt.
 */
enum status clock_file_read(const char *path, uint64_t *least_ms, struct error *error) MUST_USE;
/* boot_ms is clock_file_boot_ms(), read before wall_ms. Does not sync the file to disk. */
enum status clock_file_write(const char *path, uint64_t boot_ms, uint64_t wall_ms, struct error *error) MUST_USE;
/* The machine's uptime, including suspend. */
uint64_t clock_file_boot_ms(void);

enum { CLOCK_FILE_BOOT_SIZE = 40 };

/* Reads the kernel's boot id, or "" if it is unavailable. */
void clock_file_boot_id(char boot[CLOCK_FILE_BOOT_SIZE]);

#endif
