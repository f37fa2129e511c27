/* Queries on the replication model, and fast-forwarding of resyncs. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "rehearse_state.h"

#define STALE_NS (100 * NS_PER_MS) /* a slot without a write for this long counts as unavailable */
#define SKIP_MARGIN_NS (2 * NS_PER_SEC)

void
rehearse_model_trace(const struct rehearse_model *model, const char *format, ...)
{
	va_list arguments;

	if (!model->sim->verbose)
		return;
	printf("%9.3f s  ", (double)(rehearse_model_ns(model)) / 1e9);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

uint64_t
rehearse_model_ns(const struct rehearse_model *model)
{
	return model->sim->now_ns + model->skipped_ns - model->begun_ns;
}

void
rehearse_model_begin(struct rehearse_model *model)
{
	model->measuring = true;
	model->begun_ns = model->sim->now_ns;
	model->skipped_ns = model->gap_ns = 0;
}

uint64_t
rehearse_model_gap_ns(const struct rehearse_model *model)
{
	uint64_t longest = model->gap_ns;

	for (unsigned i = 0; i < SLOTS; i++)
		if (model->sim->now_ns - model->written_ns[i] > longest)
			longest = model->sim->now_ns - model->written_ns[i];
	return longest;
}

uint32_t
rehearse_model_lost(const struct rehearse_model *model)
{
	uint32_t count = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		count += model->lost[i];
	return count;
}

void
rehearse_model_end(struct rehearse_model *model)
{
	for (unsigned i = 0; i < SLOTS; i++) {
		bool there = false;

		for (uint16_t node = 0; node < model->sim->node_count; node++)
			there |= model->sim->nodes[node].up &&
				 model->node_states[node].boot == model->sim->nodes[node].config.boot &&
				 model->node_states[node].slots[i].complete;
		model->lost[i] |= !there;
	}
}

void
rehearse_model_halt(struct rehearse_model *model, uint16_t node)
{
	model->node_states[node].halts = true;
	rehearse_report(model, node);
}

bool
rehearse_model_is_idle(const struct rehearse_model *model, uint16_t node)
{
	const struct plan *plan = model->node_states[node].plan;

	for (unsigned i = 0; plan && i < SLOTS; i++) {
		uint16_t leader = plan->owners[i][0];

		if (leader == node || (leader != SIM_NOBODY && plan->synced[i] && model->sim->nodes[leader].up &&
					  !model->node_states[leader].slots[i].serving))
			return false;
	}
	return true;
}

uint32_t
rehearse_model_owned(const struct rehearse_model *model, uint16_t node)
{
	return model->newest ? model->newest->owned[node] : 0;
}

static const char *
describe_pending(const struct rehearse_model *model, uint16_t node, const char *what, uint32_t slots)
{
	static char text[120];
	int used = snprintf(text, sizeof text, "%s %s", model->facts->nodes[node].id, what);

	if (slots > 0 && !mapping_has_one_slot())
		snprintf(text + used, sizeof text - (size_t)used, " in %u slots", slots);
	return text;
}

/* Describes what one node still waits for, or returns NULL. */
static const char *
node_pending(const struct rehearse_model *model, uint16_t node)
{
	const struct sim_node *n = &model->sim->nodes[node];
	const struct plan *newest = model->newest;

	if (!n->up || n->cluster.left)
		return NULL;
	if (model->node_states[node].plan != newest)
		return describe_pending(model, node, "does not have the newest topology", 0);
	if (n->leaving)
		return newest->owned[node]
			   ? describe_pending(model, node, "still has keys to hand over", newest->owned[node])
			   : NULL;
	if (newest->boots[node] != n->config.boot)
		return describe_pending(model, node, "is not a member yet", 0);
	return rehearse_slots_missing(newest, node)
		   ? describe_pending(model, node, "lacks keys", rehearse_slots_missing(newest, node))
		   : NULL;
}

const char *
rehearse_model_pending(struct rehearse_model *model)
{
	if (!model->newest)
		return "there is no topology yet";
	for (unsigned i = 0; i < SLOTS; i++)
		if (model->sim->now_ns - model->written_ns[i] > STALE_NS)
			return mapping_has_one_slot() ? "the keys cannot be written" : "some slots cannot be written";
	for (uint16_t node = 0; node < model->sim->node_count; node++) {
		const char *pending = node_pending(model, node);

		if (pending)
			return pending;
	}
	return NULL;
}

bool
rehearse_model_awaits_removal(const struct rehearse_model *model, uint64_t delay_ns)
{
	const struct sim *sim = model->sim;

	for (uint16_t node = 0; node < sim->node_count; node++)
		if (!sim->nodes[node].up && rehearse_model_owned(model, node) > 0 &&
		    sim->now_ns < sim->nodes[node].disturbed_ns + delay_ns)
			return true;
	return false;
}

uint32_t
rehearse_model_differ(const struct rehearse_model *model)
{
	uint32_t count = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		count += memcmp(model->newest->owners[i], model->facts->owners[i],
			     model->newest->owner_count * sizeof model->facts->owners[i][0]) != 0;
	return count;
}

/* --- fast-forwarding ------------------------------------------------------------------------------ */

/* The remaining time of the shortest resync, or 0 if anything other than resyncs is in progress. */
static uint64_t
shortest_resync_ns(const struct rehearse_model *model)
{
	double shortest = 1e9;

	for (uint16_t a = 0; a < model->sim->node_count; a++)
		for (uint16_t b = 0; b < model->sim->node_count; b++) {
			const struct resync *resync = &model->node_states[a].resyncs[b];

			if (!model->sim->nodes[a].up || !model->newest->lacking[a][b])
				continue;
			if (!resync->runs || model->node_states[a].plan != model->newest)
				return 0;
			if (resync->left / rehearse_rate(model, a, b) < shortest)
				shortest = resync->left / rehearse_rate(model, a, b);
		}
	return shortest < 1e9 ? (uint64_t)(shortest * 1e9) : 0;
}

uint64_t
rehearse_model_skip(struct rehearse_model *model, uint64_t most)
{
	uint64_t ns = model->newest ? shortest_resync_ns(model) : 0;

	ns = ns > SKIP_MARGIN_NS ? ns - SKIP_MARGIN_NS : 0;
	ns = ns < most ? ns : most;
	for (uint16_t a = 0; ns > 0 && a < model->sim->node_count; a++)
		for (uint16_t b = 0; model->sim->nodes[a].up && b < model->sim->node_count; b++)
			if (model->node_states[a].resyncs[b].runs)
				model->node_states[a].resyncs[b].left -= rehearse_rate(model, a, b) * (double)ns / 1e9;
	model->skipped_ns += ns;
	return ns;
}
