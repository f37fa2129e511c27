/*
 * baseline.h - what the statistics were at the last CONFIG RESETSTAT.
 *
 * Purpose: Redis clients see the figures since then. The counters themselves go on, for Prometheus and other protocols.
 * Threads: any, under a spin lock. A figure that was read before a concurrent reset counts as 0.
 * Memory: by value; all zero before the first reset.
 */
#ifndef INSIGHT_BASELINE_H
#define INSIGHT_BASELINE_H

#include "base/spin.h"
#include "insight/command_stats.h"

enum { BASELINE_TOTALS_MAX = 32 };

struct baseline {
	_Atomic uint64_t totals[BASELINE_TOTALS_MAX]; /* of INFO, which numbers and sets them without the lock */
	struct spin lock;
	uint32_t error_count;
	struct error_figure errors[ERROR_NAMES_MAX];
	struct command_figures commands[COMMAND_VERBS_MAX];
};

static inline uint64_t
baseline_since(uint64_t figure, uint64_t at_reset)
{
	return figure > at_reset ? figure - at_reset : 0;
}

void baseline_reset(struct baseline *baseline, const struct command_stats *workers, uint32_t count);
/* These take a sum over all workers, and return what was added since the reset. */
struct command_figures baseline_command(struct baseline *baseline, uint32_t verb, struct command_figures sum);
uint64_t baseline_error(struct baseline *baseline, const struct error_figure *sum);

#endif
