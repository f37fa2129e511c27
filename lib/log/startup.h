/*
 * startup.h - what a starting node decides about its data directory, before it loads anything.
 *
 * Time: expiries and versions in the log are by the clock that never steps (base/now.h). So the new process continues
 *   that clock: it starts no earlier than the log's newest stamp plus the downtime. The downtime is the difference of
 *   two dates. If the date has gone back, or forward by over a year, it is unknown, and all expiries count as passed.
 * In a cluster: damage does not stop the start. The node begins a new log, and is resynced. A directory of the other
 *   mapping (ring/mapping.h) does stop it, because the load would skip all its keys.
 * Use: log_startup_open(), the replay (replay.h), and in a cluster log_startup_grade().
 * Threads: the disk's user. Memory: the reader's. Pure.
 */
#ifndef LOG_STARTUP_H
#define LOG_STARTUP_H

#include "log/reader.h"
#include "log/slots.h"

struct log_startup {
	struct log_reader reader; /* at the log's first block; its manifest is the one to go on with */
	uint64_t least_ms;        /* for the clock; 0 without a log */
	bool was_outdated;        /* there is a log, but the node has served without it since */
	bool downtime_unknown;
	bool damaged;             /* a single node cannot start; *error says why */
	struct log_slots *slots;  /* NULL: the node is not in a cluster */
	struct slot_set cleared;  /* by the last block, before its changes */
	bool has_cleared;
};

/*
 * `disk_id` is used if the directory is new. `slots` is zeroed memory for a node of a cluster, else NULL. Writes
 * nothing. The reader must be closed in any case.
 */
enum status log_startup_open(struct log_startup *startup, struct log_disk *disk, uint64_t date_ms, uint64_t disk_id,
    struct log_slots *slots, uint32_t mutation, struct error *error) MUST_USE;
/* Like log_next(). In a cluster, damage ends the log with `damaged` set. */
enum log_read log_startup_next(struct log_startup *startup, struct log_block *block, struct error *error) MUST_USE;
/* In a cluster: treats the log as damaged. The caller may set its files aside until the recorder is created. */
void log_startup_discard(struct log_startup *startup);
/*
 * Lowers the grades unless the log is known to have its tail. `written` is what the last process has stored in
 * recorder_config.written, or UINT64_MAX if that has not survived.
 */
void log_startup_grade(struct log_startup *startup, uint64_t written, uint32_t mutation);
/*
 * For a node that starts without persistence: marks its log as outdated, because the node's next writes are missing
 * there. Sets *marked if the log was valid until now.
 */
enum status log_mark_outdated(struct log_disk *disk, bool *marked, struct error *error) MUST_USE;

#endif
