/* What has come of a rehearsal so far, and the time that can be left out. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "rehearse_state.h"

#define STALE_NS (100 * NS_PER_MS) /* a slot that was not written for so long is not served */
#define SKIP_MARGIN_NS (2 * NS_PER_SEC)

void
rehearse_copies_tell(const struct rehearse_copies *copies, const char *format, ...)
{
	va_list arguments;

	if (!copies->sim->verbose)
		return;
	printf("%9.3f s  ", (double)(rehearse_copies_ns(copies)) / 1e9);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

uint64_t
rehearse_copies_ns(const struct rehearse_copies *copies)
{
	return copies->sim->now_ns + copies->skipped_ns - copies->begun_ns;
}

void
rehearse_copies_begin(struct rehearse_copies *copies)
{
	copies->counts = true;
	copies->begun_ns = copies->sim->now_ns;
	copies->skipped_ns = copies->gap_ns = 0;
}

uint64_t
rehearse_copies_gap_ns(const struct rehearse_copies *copies)
{
	uint64_t longest = copies->gap_ns;

	for (unsigned i = 0; i < SLOTS; i++)
		if (copies->sim->now_ns - copies->written_ns[i] > longest)
			longest = copies->sim->now_ns - copies->written_ns[i];
	return longest;
}

uint32_t
rehearse_copies_lost(const struct rehearse_copies *copies)
{
	uint32_t count = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		count += copies->lost[i];
	return count;
}

void
rehearse_copies_end(struct rehearse_copies *copies)
{
	for (unsigned i = 0; i < SLOTS; i++) {
		bool there = false;

		for (uint16_t node = 0; node < copies->sim->node_count; node++)
			there |= copies->sim->nodes[node].up && copies->holders[node].boot == copies->sim->nodes[node].config.boot &&
			    copies->holders[node].slots[i].whole;
		copies->lost[i] |= !there;
	}
}

void
rehearse_copies_halt(struct rehearse_copies *copies, uint16_t node)
{
	copies->holders[node].halts = true;
	rehearse_report(copies, node);
}

bool
rehearse_copies_is_idle(const struct rehearse_copies *copies, uint16_t node)
{
	const struct plan *plan = copies->holders[node].plan;

	for (unsigned i = 0; plan && i < SLOTS; i++) {
		uint16_t leader = plan->owners[i][0];

		if (leader == node || (leader != SIM_NOBODY && plan->synced[i] && copies->sim->nodes[leader].up && !copies->holders[leader].slots[i].own))
			return false;
	}
	return true;
}

uint32_t
rehearse_copies_owned(const struct rehearse_copies *copies, uint16_t node)
{
	return copies->newest ? copies->newest->owned[node] : 0;
}

static const char *
lack_of(const struct rehearse_copies *copies, uint16_t node, const char *what, uint32_t slots)
{
	static char text[120];
	int used = snprintf(text, sizeof text, "%s %s", copies->facts->nodes[node].id, what);

	if (slots > 0)
		snprintf(text + used, sizeof text - (size_t)used, " in %u slots", slots);
	return text;
}

/* What one node lacks, or NULL. */
static const char *
node_lack(const struct rehearse_copies *copies, uint16_t node)
{
	const struct sim_node *n = &copies->sim->nodes[node];
	const struct plan *newest = copies->newest;

	if (!n->up || n->cluster.left)
		return NULL;
	if (copies->holders[node].plan != newest)
		return lack_of(copies, node, "does not know the newest table", 0);
	if (n->leaving)
		return newest->owned[node] ? lack_of(copies, node, "still has keys to give away", newest->owned[node]) : NULL;
	if (newest->boots[node] != n->config.boot)
		return lack_of(copies, node, "is no member yet", 0);
	return rehearse_slots_missing(newest, node) ? lack_of(copies, node, "lacks keys", rehearse_slots_missing(newest, node)) : NULL;
}

const char *
rehearse_copies_lack(struct rehearse_copies *copies)
{
	if (!copies->newest)
		return "there is no table yet";
	for (unsigned i = 0; i < SLOTS; i++)
		if (copies->sim->now_ns - copies->written_ns[i] > STALE_NS)
			return "some slots cannot be written";
	for (uint16_t node = 0; node < copies->sim->node_count; node++) {
		const char *lack = node_lack(copies, node);

		if (lack)
			return lack;
	}
	return NULL;
}

bool
rehearse_copies_waits(const struct rehearse_copies *copies, uint64_t delay_ns)
{
	const struct sim *sim = copies->sim;

	for (uint16_t node = 0; node < sim->node_count; node++)
		if (!sim->nodes[node].up && rehearse_copies_owned(copies, node) > 0 && sim->now_ns < sim->nodes[node].disturbed_ns + delay_ns)
			return true;
	return false;
}

uint32_t
rehearse_copies_differ(const struct rehearse_copies *copies)
{
	uint32_t count = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		count += memcmp(copies->newest->owners[i], copies->facts->owners[i], copies->newest->owner_count * sizeof copies->facts->owners[i][0]) != 0;
	return count;
}

/* --- time that can be left out -------------------------------------------------------------------- */

/* How long the shortest fill still takes; 0: something else than filling is going on. */
static uint64_t
calm_ns(const struct rehearse_copies *copies)
{
	double shortest = 1e9;

	for (uint16_t a = 0; a < copies->sim->node_count; a++)
		for (uint16_t b = 0; b < copies->sim->node_count; b++) {
			const struct fill *fill = &copies->holders[a].fills[b];

			if (!copies->sim->nodes[a].up || !copies->newest->lacking[a][b])
				continue;
			if (!fill->runs || copies->holders[a].plan != copies->newest)
				return 0;
			if (fill->left / rehearse_rate(copies, a, b) < shortest)
				shortest = fill->left / rehearse_rate(copies, a, b);
		}
	return shortest < 1e9 ? (uint64_t)(shortest * 1e9) : 0;
}

uint64_t
rehearse_copies_skip(struct rehearse_copies *copies, uint64_t most)
{
	uint64_t ns = copies->newest ? calm_ns(copies) : 0;

	ns = ns > SKIP_MARGIN_NS ? ns - SKIP_MARGIN_NS : 0;
	ns = ns < most ? ns : most;
	for (uint16_t a = 0; ns > 0 && a < copies->sim->node_count; a++)
		for (uint16_t b = 0; copies->sim->nodes[a].up && b < copies->sim->node_count; b++)
			if (copies->holders[a].fills[b].runs)
				copies->holders[a].fills[b].left -= rehearse_rate(copies, a, b) * (double)ns / 1e9;
	copies->skipped_ns += ns;
	return ns;
}
