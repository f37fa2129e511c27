/*
 * slow_log.h - the newest commands of a node that took long.
 *
 * How: a ring of encoded records (record.h). Each stands between two copies of its length, so that writers can drop the
 *   oldest record and readers can go from the newest one backwards. A *position* counts the bytes ever appended.
 * Threads: any; a spin lock, which a reader holds for one record. Memory: by value; all zero is empty.
 * Invariants: `count` whole records stand between `begin` and `end`.
 * Bounds: SLOW_LOG_SIZE holds 190 records of the greatest length, and about 10 000 usual ones.
 */
#ifndef INSIGHT_SLOW_LOG_H
#define INSIGHT_SLOW_LOG_H

#include "base/spin.h"
#include "insight/record.h"

enum { SLOW_LOG_SIZE = 1 << 20 };

#define SLOW_LOG_NEWEST UINT64_MAX

struct slow_log {
	struct spin lock;
	uint64_t begin, end, count;
	uint64_t next_id;
	uint8_t bytes[SLOW_LOG_SIZE];
};

/* Gives the record the next id, and keeps at most `count_max` records. */
void slow_log_add(struct slow_log *log, struct command_record *record, uint64_t count_max);
/* Drops the oldest records beyond `count_max`, and returns how many are left. */
uint64_t slow_log_trim(struct slow_log *log, uint64_t count_max);
/* Reads the record before *position, which begins as SLOW_LOG_NEWEST. Returns false if there is none any more. */
bool slow_log_previous(struct slow_log *log, uint64_t *position, struct command_record *record);

#endif
