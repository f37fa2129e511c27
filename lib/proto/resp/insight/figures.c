#include "proto/resp/insight/figures.h"

void
resp_put_command_stats(struct resp_out *out, struct insight *insight)
{
	for (uint32_t verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++) {
		const struct command_figures figures = insight_command(insight, verb);
		const unsigned long long calls = durations_count(&figures.durations);
		const double us = (double)figures.durations.sum_ns / NS_PER_US;

		if (calls + figures.rejected > 0)
			resp_format(out,
			    "cmdstat_%s:calls=%llu,usec=%.0f,usec_per_call=%.2f,"
			    "rejected_calls=%llu,failed_calls=%llu\r\n",
			    resp_command(verb)->name, calls, us, calls > 0 ? us / (double)calls : 0,
			    (unsigned long long)figures.rejected, (unsigned long long)figures.failed);
	}
}

void
resp_put_error_stats(struct resp_out *out, struct insight *insight)
{
	struct error_figure errors[ERROR_NAMES_MAX];
	const uint32_t count = command_stats_errors(insight->stats, insight->worker_count, errors);

	for (uint32_t i = 0; i < count; i++) {
		const unsigned long long replies = baseline_error(&insight->baseline, &errors[i]);

		if (replies > 0)
			resp_format(out, "errorstat_%s:count=%llu\r\n", errors[i].name, replies);
	}
}

static double
percentile_us(const struct command_figures *figures, double percent)
{
	return (double)durations_percentile_ns(&figures->durations, percent) / NS_PER_US;
}

void
resp_put_latency_stats(struct resp_out *out, struct insight *insight)
{
	for (uint32_t verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++) {
		const struct command_figures figures = insight_command(insight, verb);

		if (durations_count(&figures.durations) > 0)
			resp_format(out, "latency_percentiles_usec_%s:p50=%.3f,p99=%.3f,p99.9=%.3f\r\n",
			    resp_command(verb)->name, percentile_us(&figures, 50), percentile_us(&figures, 99),
			    percentile_us(&figures, 99.9));
	}
}
