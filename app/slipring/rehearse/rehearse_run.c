/* One run: the operation, and perhaps the death of another node in one of its phases. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "rehearse.h"

#define RESTART_NS (5 * NS_PER_SEC) /* assumed time from a process's exit until the node is up again */
#define URGENT_TABLE_NS (10 * NS_PER_MS)

struct run {
	const struct rehearse_facts *facts;
	struct rehearse_outcome *outcome;
	struct slot_set lost;
	uint64_t now_ns, begun_ns, blocked_ns; /* blocked_ns: since when some writes wait, or 0 */
	uint32_t fatal_phase;                  /* in which the victim dies; 0: none */
	bool is_begun, is_verbose;
};

static void __attribute__((format(printf, 2, 3)))
trace(const struct run *run, const char *format, ...)
{
	va_list arguments;

	if (!run->is_verbose || !run->is_begun)
		return;
	printf("%8.2f s  ", (double)(run->now_ns - run->begun_ns) / 1e9);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

/* Call this after each change of a member or of the table. */
static void
survey(struct run *run)
{
	const struct rehearse_survey found = tables_survey(&run->lost);

	if (run->blocked_ns != 0 && run->now_ns - run->blocked_ns > run->outcome->gap_ns)
		run->outcome->gap_ns = run->now_ns - run->blocked_ns;
	run->blocked_ns = !found.blocks_writes ? 0 : run->blocked_ns != 0 ? run->blocked_ns : run->now_ns;
	run->outcome->dead_keeps_slots = found.has_dead_owner;
}

/* A failover waits for four missed heartbeats, and for the end of the dead node's lease (cluster/lease.h). */
static void
kill_node(struct run *run, uint16_t node)
{
	tables_set(node, PEER_DEAD, run->now_ns);
	survey(run);
	run->now_ns += MAX(4 * run->facts->gossip_ns, run->facts->lease_ns * 8 / 5);
}

/* Returns false if the victim dies as this phase begins, which is the worst moment of it. */
static bool
begin_phase(struct run *run)
{
	struct rehearse_outcome *outcome = run->outcome;

	if (!run->is_begun || ++outcome->phases != run->fatal_phase || !tables_is_up(outcome->victim))
		return true;
	trace(run, "SECOND FAILURE: %s dies", run->facts->nodes[outcome->victim].id);
	outcome->has_fault = true;
	outcome->fault_ns = run->now_ns - run->begun_ns;
	kill_node(run, outcome->victim);
	return false;
}

/* Lets the cluster work until end_ns, or until it has nothing left to do. */
static void
settle(struct run *run, uint64_t end_ns)
{
	while (run->now_ns < end_ns) {
		bool is_urgent;

		if (tables_decide(run->now_ns, &is_urgent)) {
			run->now_ns += is_urgent ? URGENT_TABLE_NS : run->facts->settle_ns;
			trace(run, "the cluster decides a new table");
			survey(run);
			continue;
		}
		const uint32_t slots = tables_have_majority(run->now_ns) ? tables_resync(false) : 0;
		const double bytes = slots * run->facts->slot_bytes;
		const uint64_t resynced_ns =
		    slots > 0 ? run->now_ns + (uint64_t)(bytes / run->facts->resync_rate * 1e9) : UINT64_MAX;
		const uint64_t next_ns = now_earlier(now_earlier(resynced_ns, tables_removal_ns(run->now_ns)), end_ns);

		if (next_ns == UINT64_MAX)
			return;
		if (!begin_phase(run))
			continue;
		if (slots > 0)
			trace(run, "a resync begins, with up to %.0f MB for one node", bytes / 1e6);
		else if (next_ns < end_ns)
			trace(run, "the cluster waits for cluster.dead_delay");
		run->now_ns = next_ns;
		if (next_ns == resynced_ns)
			tables_resync(true);
	}
}

static void
found(struct run *run)
{
	const struct rehearse_facts *facts = run->facts;

	for (uint16_t node = 0; node < facts->node_count; node++)
		if (facts->nodes[node].state != REHEARSE_ABSENT)
			tables_set(node, PEER_ALIVE, run->now_ns);
	settle(run, UINT64_MAX);
	for (uint16_t node = 0; node < facts->node_count; node++)
		if (facts->nodes[node].state == REHEARSE_DRAINED)
			tables_set(node, PEER_LEAVING, run->now_ns);
	settle(run, UINT64_MAX);
	run->outcome->differ = tables_differ();
	run->lost = (struct slot_set){};
	for (uint16_t node = 0; node < facts->node_count; node++) /* one that is behind counts as restarted */
		if (facts->nodes[node].state == REHEARSE_DEAD || facts->nodes[node].state == REHEARSE_BEHIND)
			tables_set(node, facts->nodes[node].state == REHEARSE_DEAD ? PEER_DEAD : PEER_ALIVE,
			    run->now_ns);
	for (bool is_urgent; tables_decide(run->now_ns, &is_urgent);)
		survey(run);
	run->begun_ns = run->now_ns;
	run->blocked_ns = run->outcome->gap_ns = 0;
	run->is_begun = true;
}

/* Other nodes first take over the leadership of the slots or, with one copy of each key, their data. */
static void
restart(struct run *run, uint16_t node)
{
	bool is_urgent;

	trace(run, "%s is stopped, and starts again", run->facts->nodes[node].id);
	if (tables_hand_over(node)) {
		tables_decide(run->now_ns, &is_urgent);
		tables_set(node, PEER_DEAD, run->now_ns);
	} else {
		tables_set(node, PEER_LEAVING, run->now_ns);
		settle(run, UINT64_MAX);
		tables_set(node, PEER_LEFT, run->now_ns);
	}
	survey(run);
	settle(run, run->now_ns + RESTART_NS);
	tables_set(node, PEER_ALIVE, run->now_ns);
	settle(run, UINT64_MAX);
}

static int
by_name(const void *a, const void *b, void *nodes)
{
	const struct rehearse_node *named = nodes;

	return strverscmp(named[*(const uint16_t *)a].id, named[*(const uint16_t *)b].id);
}

static void
upgrade(struct run *run)
{
	const uint16_t count = run->facts->node_count;
	uint16_t order[REHEARSE_NODES_MAX];

	for (uint16_t i = 0; i < count; i++)
		order[i] = i;
	qsort_r(order, count, sizeof order[0], by_name, (void *)(uintptr_t)run->facts->nodes);
	for (uint16_t i = 0; i < count && tables_have_majority(run->now_ns); i++)
		if (tables_is_up(order[i]))
			restart(run, order[i]);
}

void
rehearse_play(const struct rehearse_facts *facts, const struct rehearse_operation *operation, uint32_t phase,
    bool is_verbose, struct rehearse_outcome *outcome)
{
	struct run run = { .facts = facts, .outcome = outcome, .now_ns = NS_PER_SEC, .fatal_phase = phase,
		.is_verbose = is_verbose };

	tables_open(facts);
	found(&run);
	if (operation->kind == REHEARSE_KILL)
		kill_node(&run, operation->node);
	else if (operation->kind != REHEARSE_UPGRADE)
		tables_set(operation->node, operation->kind == REHEARSE_JOIN ? PEER_ALIVE : PEER_LEAVING, run.now_ns);
	begin_phase(&run);
	if (operation->kind == REHEARSE_UPGRADE)
		upgrade(&run);
	settle(&run, UINT64_MAX);
	survey(&run);
	outcome->ended = run.blocked_ns == 0 && tables_have_majority(run.now_ns);
	outcome->took_ns = run.now_ns - run.begun_ns;
	outcome->lost = slot_set_count(&run.lost);
	tables_close();
}
