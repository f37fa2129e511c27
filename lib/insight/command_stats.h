/*
 * command_stats.h - one worker's figures by Redis command, and its error replies by their first word.
 *
 * Threads: the worker writes. Any thread reads, relaxed. Memory: by value; all zero is empty.
 * Invariants: the names of the first `error_count` errors never change.
 * Bounds: scripts can make up any error, so only ERROR_NAMES_MAX names are kept. `error_replies` counts all.
 */
#ifndef INSIGHT_COMMAND_STATS_H
#define INSIGHT_COMMAND_STATS_H

#include "base/counters.h"
#include "base/view.h"

enum { COMMAND_VERBS_MAX = 512, ERROR_NAMES_MAX = 128, ERROR_NAME_SIZE = 32 };

struct command_figures {
	struct durations durations; /* of all calls */
	uint64_t rejected;          /* before they were executed, so they are no calls */
	uint64_t failed;            /* calls that have replied with an error */
};

struct command_stats {
	uint64_t watching; /* connections that watch keys now */
	uint64_t error_replies;
	_Atomic uint32_t error_count;
	struct error_figure {
		char name[ERROR_NAME_SIZE];
		uint64_t count;
	} errors[ERROR_NAMES_MAX];
	struct command_figures commands[COMMAND_VERBS_MAX];
};

/* `error` is a reply, or its beginning, without the '-'. */
void command_stats_add_error(struct command_stats *stats, struct view error);

/* Sums over `count` workers. */
struct command_figures command_stats_sum(const struct command_stats *workers, uint32_t count, uint32_t verb);
uint64_t command_stats_watching(const struct command_stats *workers, uint32_t count);
uint64_t command_stats_error_replies(const struct command_stats *workers, uint32_t count);
/* Returns how many errors have a name. */
uint32_t command_stats_errors(const struct command_stats *workers, uint32_t count,
    struct error_figure sums[ERROR_NAMES_MAX]);

#endif
