/* latency.c - the subcommands of LATENCY: the node's spikes (insight/spikes.h), and the durations of each command. */
#include "proto/resp/resp.h"

static struct spikes *
spikes_of(const struct resp_compose *c)
{
	return &c->reply->facts->meter.node->spikes;
}

/* Whether an argument behind the subcommand is this name, or there is none. */
static bool
is_named(const struct resp_args *args, const char *name)
{
	bool is_found = args->count == 2;

	for (uint32_t i = 2; i < args->held; i++)
		is_found |= resp_is(args->at[i], name);
	return is_found;
}

void
resp_compose_latency_latest(struct resp_compose *c, const struct resp_run *run)
{
	struct spike_history histories[SPIKE_EVENTS];
	uint32_t count = 0;

	(void)run;
	for (uint32_t event = 0; event < SPIKE_EVENTS; event++) {
		spikes_copy(spikes_of(c), event, &histories[event]);
		count += histories[event].count > 0;
	}
	resp_array(&c->out, count);
	for (uint32_t event = 0; event < SPIKE_EVENTS; event++) {
		const struct spike_history *history = &histories[event];

		if (history->count == 0)
			continue;
		resp_array(&c->out, 4);
		resp_bulk_text(&c->out, spike_event_name(event));
		resp_integer(&c->out, (int64_t)history->spikes[history->count - 1].date_s);
		resp_integer(&c->out, (int64_t)history->spikes[history->count - 1].ms);
		resp_integer(&c->out, (int64_t)history->worst_ms);
	}
}

void
resp_compose_latency_history(struct resp_compose *c, const struct resp_run *run)
{
	struct spike_history history = { .count = 0 };
	struct resp_args args;

	resp_args_of(c, run, &args);
	for (uint32_t event = 0; event < SPIKE_EVENTS; event++)
		if (is_named(&args, spike_event_name(event)))
			spikes_copy(spikes_of(c), event, &history);
	resp_array(&c->out, history.count);
	for (uint32_t i = 0; i < history.count; i++) {
		resp_array(&c->out, 2);
		resp_integer(&c->out, (int64_t)history.spikes[i].date_s);
		resp_integer(&c->out, (int64_t)history.spikes[i].ms);
	}
}

void
resp_compose_latency_reset(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	uint32_t count = 0;

	resp_args_of(c, run, &args);
	for (uint32_t event = 0; event < SPIKE_EVENTS; event++)
		count += is_named(&args, spike_event_name(event)) && spikes_reset(spikes_of(c), event);
	resp_integer(&c->out, count);
}

void
resp_compose_latency_doctor(struct resp_compose *c, const struct resp_run *run)
{
	static const char *const advice[SPIKE_EVENTS] = {
		[SPIKE_COMMAND] = "SLOWLOG GET names the commands and their clients.",
		[SPIKE_FAST_COMMAND] = "Such commands do little work, so a worker has probably lacked CPU; "
		    "run `slipring doctor`.",
		[SPIKE_WAIT] = "Clients have waited behind a long command (`slipring slow`), or for another node "
		    "or a disk (`slipring status`).",
	};
	const long long threshold_ms = insight_setting(c->reply->facts->meter.node, LIVE_SPIKE_MS);
	struct spike_history history;
	struct outq queue = { 0 };
	struct resp_out text;
	bool has_any = false;

	(void)run;
	resp_out_begin(&text, c->reply->blocks, &queue);
	for (uint32_t event = 0; event < SPIKE_EVENTS; event++) {
		spikes_copy(spikes_of(c), event, &history);
		has_any |= history.count > 0;
		if (history.count > 0)
			resp_format(&text, "%s: spikes in %u different seconds, the worst of %llu ms. %s\n",
			    spike_event_name(event), history.count, (unsigned long long)history.worst_ms,
			    advice[event]);
	}
	if (threshold_ms == 0)
		resp_text(&text, "No spike is recorded now, because latency-monitor-threshold is 0.\n");
	else if (!has_any)
		resp_format(&text, "No command on this node has taken or waited %lld ms.\n", threshold_ms);
	resp_verbatim(c, &text);
}

/* --- LATENCY HISTOGRAM ------------------------------------------------------------------------ */

/* A container's name stands for all its subcommands. */
static bool
is_command_named(const struct resp_args *args, const char *name)
{
	char container[RESP_VERB_NAME_SIZE] = "";

	memcpy(container, name, strcspn(name, "|"));
	return is_named(args, name) || is_named(args, container);
}

/* Each bound has the calls up to it, in microseconds. */
static void
put_histogram(struct resp_compose *c, const struct durations *durations)
{
	uint64_t calls = 0;
	uint32_t used = 0;

	for (uint32_t i = 0; i <= DURATIONS_BOUNDS; i++)
		used += durations->buckets[i] > 0;
	resp_map(c, 2);
	resp_bulk_text(&c->out, "calls");
	resp_integer(&c->out, (int64_t)durations_count(durations));
	resp_bulk_text(&c->out, "histogram_usec");
	resp_map(c, used);
	for (uint32_t i = 0; i <= DURATIONS_BOUNDS; i++) {
		if (durations->buckets[i] == 0)
			continue;
		calls += durations->buckets[i];
		resp_integer(&c->out, (int64_t)(durations_bound_ns(i) / NS_PER_US));
		resp_integer(&c->out, (int64_t)calls);
	}
}

void
resp_compose_latency_histogram(struct resp_compose *c, const struct resp_run *run)
{
	struct insight *insight = c->reply->facts->meter.node;
	uint16_t verbs[RESP_VERB_COUNT];
	struct command_figures figures;
	struct resp_args args;
	uint32_t count = 0;

	resp_args_of(c, run, &args);
	for (uint32_t verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++) {
		if (!is_command_named(&args, resp_command(verb)->name))
			continue;
		figures = insight_command(insight, verb);
		if (durations_count(&figures.durations) > 0)
			verbs[count++] = (uint16_t)verb;
	}
	resp_map(c, count);
	for (uint32_t i = 0; i < count; i++) {
		figures = insight_command(insight, verbs[i]);
		resp_bulk_text(&c->out, resp_command(verbs[i])->name);
		put_histogram(c, &figures.durations);
	}
}
