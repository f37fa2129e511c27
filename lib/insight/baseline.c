#include "insight/baseline.h"

void
baseline_reset(struct baseline *baseline, const struct command_stats *workers, uint32_t count)
{
	spin_lock(&baseline->lock);
	for (uint32_t verb = 0; verb < COMMAND_VERBS_MAX; verb++)
		baseline->commands[verb] = command_stats_sum(workers, count, verb);
	baseline->error_count = command_stats_errors(workers, count, baseline->errors);
	spin_unlock(&baseline->lock);
}

struct command_figures
baseline_command(struct baseline *baseline, uint32_t verb, struct command_figures sum)
{
	const struct command_figures *base = &baseline->commands[verb];

	spin_lock(&baseline->lock);
	for (uint32_t i = 0; i <= DURATIONS_BOUNDS; i++)
		sum.durations.buckets[i] = baseline_since(sum.durations.buckets[i], base->durations.buckets[i]);
	sum.durations.sum_ns = baseline_since(sum.durations.sum_ns, base->durations.sum_ns);
	sum.rejected = baseline_since(sum.rejected, base->rejected);
	sum.failed = baseline_since(sum.failed, base->failed);
	spin_unlock(&baseline->lock);
	return sum;
}

uint64_t
baseline_error(struct baseline *baseline, const struct error_figure *sum)
{
	uint64_t at_reset = 0;

	spin_lock(&baseline->lock);
	for (uint32_t i = 0; i < baseline->error_count; i++)
		if (memcmp(baseline->errors[i].name, sum->name, ERROR_NAME_SIZE) == 0)
			at_reset = baseline->errors[i].count;
	spin_unlock(&baseline->lock);
	return baseline_since(sum->count, at_reset);
}
