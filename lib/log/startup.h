/*
 * startup.h - what a starting node decides about its data directory, before it loads anything.
 *
 * Time: expiries and versions in the log are by the clock that never steps (base/now.h). So the new process continues
 *   that clock: it starts no earlier than the log's newest stamp plus the downtime. The downtime is the difference of
 *   two dates. If the date has gone back, or forward by over a year, it is unknown, and all expiries count as passed.
 * Threads: the disk's user. Memory: the reader's. Pure.
 */
#ifndef LOG_STARTUP_H
#define LOG_STARTUP_H

#include "log/reader.h"

struct log_startup {
	struct log_reader reader; /* at the log's first block; its manifest is the one to go on with */
	uint64_t least_ms;        /* for the clock; 0 without a log */
	bool was_outdated;        /* there is a log, but the node has served without it since */
	bool downtime_unknown;
	bool damaged;             /* that is why the opening has failed */
};

/* `disk_id` is used if the directory is new. Writes nothing. The reader must be closed in any case. */
enum status log_startup_open(struct log_startup *startup, struct log_disk *disk, uint64_t date_ms, uint64_t disk_id,
    struct error *error) MUST_USE;
/*
 * For a node that starts without persistence: marks its log as outdated, because the node's next writes are missing
 * there. Sets *marked if the log was valid until now.
 */
enum status log_mark_outdated(struct log_disk *disk, bool *marked, struct error *error) MUST_USE;

#endif
