/* Prints the results of a rehearsal, as text or JSON. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "rehearse.h"

static const char *const faults[FAULT_COUNT] = { "none", "another node dies", "a link is cut", "packets are lost" };

/* Statistics over the runs with one kind of second failure, or over all runs. */
struct summary {
	uint32_t runs, lost, stuck, broken;
	bool any_ended;
	uint64_t took_median_ns, took_worst_ns, gap_median_ns, gap_worst_ns;
};

static int
by_value(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

bool
rehearse_is_bad(const struct rehearse_outcome *outcome)
{
	return outcome->lost > 0 || outcome->broken || !outcome->ended;
}

static void
set_times(uint64_t *times, uint32_t count, uint64_t *median_ns, uint64_t *worst_ns)
{
	qsort(times, count, sizeof *times, by_value);
	*median_ns = count ? times[count / 2] : 0;
	*worst_ns = count ? times[count - 1] : 0;
}

/* Pass FAULT_COUNT to include all runs. */
static struct summary
summarize(const struct rehearsal *rehearsal, uint32_t fault)
{
	uint64_t *took = calloc(2 * rehearsal->count + 1, sizeof *took), *gaps = took + rehearsal->count;
	struct summary summary = { 0 };
	uint32_t ended = 0;

	if (!took)
		abort();
	for (uint32_t i = 0; i < rehearsal->count; i++) {
		const struct rehearse_outcome *outcome = &rehearsal->outcomes[i];

		if (fault != FAULT_COUNT && outcome->fault != fault)
			continue;
		gaps[summary.runs++] = outcome->gap_ns;
		summary.lost += outcome->lost > 0;
		summary.broken += outcome->broken;
		summary.stuck += !outcome->ended && !outcome->broken;
		if (outcome->ended)
			took[ended++] = outcome->took_ns;
	}
	summary.any_ended = ended > 0;
	set_times(took, ended, &summary.took_median_ns, &summary.took_worst_ns);
	set_times(gaps, summary.runs, &summary.gap_median_ns, &summary.gap_worst_ns);
	free(took);
	return summary;
}

/* From worst to least bad: an inconsistent run, lost keys, a timeout, a long write gap. */
static bool
is_worse(const struct rehearse_outcome *a, const struct rehearse_outcome *b)
{
	if (a->broken != b->broken)
		return a->broken;
	if (a->lost != b->lost)
		return a->lost > b->lost;
	if (a->ended != b->ended)
		return !a->ended;
	return a->gap_ns != b->gap_ns ? a->gap_ns > b->gap_ns : a->took_ns > b->took_ns;
}

static const struct rehearse_outcome *
worst_of(const struct rehearsal *rehearsal)
{
	const struct rehearse_outcome *worst = rehearsal->outcomes;

	for (uint32_t i = 1; i < rehearsal->count; i++)
		if (is_worse(&rehearsal->outcomes[i], worst))
			worst = &rehearsal->outcomes[i];
	return worst;
}

static double
seconds(uint64_t ns)
{
	return (double)ns / 1e9;
}

/* --- text --------------------------------------------------------------------------------------- */

/* Every node that has no place among the owners is a spare, unless it is a witness or takes no keys. */
static void
print_roles(const struct rehearse_facts *facts)
{
	const uint16_t *owners = facts->owners[0];

	for (unsigned rank = 0; rank < RING_OWNERS_MAX && owners[rank] != SIM_NOBODY; rank++)
		printf(rank == 0 ? "  roles      %s leads all keys" : ", %s is a replica",
		    facts->nodes[owners[rank]].id);
	for (uint16_t node = 0; node < facts->node_count; node++) {
		bool is_spare = !facts->nodes[node].witness && facts->nodes[node].state == REHEARSE_UP;

		for (unsigned rank = 0; rank < RING_OWNERS_MAX; rank++)
			is_spare &= owners[rank] != node;
		if (is_spare)
			printf(", %s is a spare", facts->nodes[node].id);
	}
	putchar('\n');
}

static void
print_basis(const struct rehearsal *rehearsal)
{
	const struct rehearse_facts *facts = rehearsal->facts;
	uint16_t node = rehearsal->operation->node;
	uint32_t differ = rehearse_differs();

	printf("%s%s%s, in simulated clusters like the live one at epoch %" PRIu64 ":\n", rehearsal->name,
	    node == SIM_NOBODY ? "" : " ", node == SIM_NOBODY ? "" : facts->nodes[node].id, facts->epoch);
	printf("  simulated  %u nodes that agree on members, owners and leaders as real ones do%s\n", facts->node_count,
	    facts->settings_known ? ", with the settings of the cluster"
				  : "; the node does not report all settings, so some are defaults");
	if (mapping_has_one_slot())
		print_roles(facts);
	if (facts->owners_known && differ > 0 && mapping_has_one_slot())
		printf("             the simulated cluster has other replicas or another leader\n");
	else if (facts->owners_known && differ > 0)
		printf("             of %d sampled slots, %u have different owners or a different leader in the live "
		       "cluster\n",
		    REHEARSE_SLOTS, differ);
	printf("  measured   %.0f keys with %.0f MB in the whole cluster, and %.0f writes a second, %s %s\n",
	    facts->slot_items * SLOT_COUNT, facts->slot_bytes * SLOT_COUNT / 1e6, facts->writes,
	    mapping_has_one_slot() ? "at" : "if all nodes are like", facts->asked);
	if (facts->copied)
		printf("  %s   a node resyncs at %.3g MB a second%s\n",
		    facts->resync_measured ? "measured" : "assumed ", facts->resync_rate / 1e6,
		    facts->resync_measured ? "" : " (links of 1 Gbit/s; no recent resync to measure)");
	printf("  assumed    packets take 0.1 to 0.5 ms%s\n",
	    rehearsal->operation->kind == REHEARSE_UPGRADE ? "; a node that was stopped is up again after 5 s" : "");
	if (facts->left_out_ns > 0)
		printf("  left out   %.0f s of cluster.dead_delay: a node that dies keeps its %s that much longer\n",
		    seconds(facts->left_out_ns), mapping_has_one_slot() ? "place" : "slots");
	if (facts->unstable)
		printf("The live cluster is not stable: its epoch changed or a lease expired within a second. Nodes "
		       "short of CPU, or a bad network, make everything below\n"
		       "take longer than this rehearsal predicts.\n");
	if (!facts->copied)
		printf("Each key has one copy: a planned change moves the keys, but the keys of a node that dies are "
		       "lost.\n");
}

static void
print_row(const char *name, const struct summary *summary)
{
	printf("%-22s %6u", name, summary->runs);
	if (summary->any_ended)
		printf(" %9.1f %9.1f", seconds(summary->took_median_ns), seconds(summary->took_worst_ns));
	else
		printf(" %9s %9s", "-", "-");
	printf(" %11.2f %9.2f %10u %9u\n", seconds(summary->gap_median_ns), seconds(summary->gap_worst_ns),
	    summary->lost, summary->stuck);
}

/* The summary of the single run without a second failure. */
static struct summary
summary_of(const struct rehearse_outcome *baseline)
{
	return (struct summary){ 1, baseline->lost > 0, !baseline->ended && !baseline->broken, baseline->broken,
		baseline->ended, baseline->took_ns, baseline->took_ns, baseline->gap_ns, baseline->gap_ns };
}

static const char *
written_name(void)
{
	return mapping_has_one_slot() ? "the keys" : "some slot";
}

static void
print_table(const struct rehearsal *rehearsal)
{
	struct summary summary = summary_of(rehearsal->baseline);

	printf("\n%-22s %6s %19s %21s %10s %9s\n%-22s %6s %9s %9s %11s %9s %10s %9s\n", "", "", "takes, seconds",
	    "no writes, seconds", "runs that", "runs with", "SECOND FAILURE", "RUNS", "MEDIAN", "WORST", "MEDIAN",
	    "WORST", "LOST KEYS", "NO END");
	print_row(faults[FAULT_NONE], &summary);
	for (uint32_t fault = FAULT_NONE + 1; fault < FAULT_COUNT; fault++) {
		summary = summarize(rehearsal, fault);
		if (summary.runs > 0)
			print_row(faults[fault], &summary);
	}
	summary = summarize(rehearsal, FAULT_COUNT);
	print_row("all with a failure", &summary);
	printf("\n\"No writes\" is the longest time in which %s could not be written.\n", written_name());
	if (rehearsal->baseline->dead_keeps_slots && !rehearsal->baseline->lost)
		printf("Too few nodes are left to take a dead node's %s: they are under-replicated until it is "
		       "back.\n", mapping_has_one_slot() ? "keys" : "slots");
	if (summary.broken > 0)
		printf(
		    "In %u runs the simulated nodes became inconsistent. This should not happen: please report it.\n",
		    summary.broken);
}

static void
print_fault(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome)
{
	const char *a = outcome->fault_a == SIM_NOBODY ? "" : facts->nodes[outcome->fault_a].id;
	const char *b = outcome->fault_b == SIM_NOBODY ? "" : facts->nodes[outcome->fault_b].id;

	if (outcome->fault == FAULT_DEATH)
		printf("%s dies after %.1f s", a, seconds(outcome->fault_ns));
	else if (outcome->fault == FAULT_LINK)
		printf("the link between %s and %s is cut after %.1f s", a, b, seconds(outcome->fault_ns));
	else if (outcome->fault == FAULT_LOSS)
		printf("packets are lost after %.1f s", seconds(outcome->fault_ns));
	else
		printf("the operation finished before a second failure");
}

void
rehearse_print_one(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome)
{
	printf("\nseed %" PRIu64 ": ", outcome->seed);
	print_fault(facts, outcome);
	printf(outcome->ended ? "; recovered after %.1f s" : "; timed out after %.1f s", seconds(outcome->took_ns));
	if (!outcome->ended)
		printf(": %s", outcome->pending);
	printf("; %s could not be written for %.2f s; ", written_name(), seconds(outcome->gap_ns));
	if (outcome->lost > 0 && mapping_has_one_slot())
		printf("all keys were lost\n");
	else if (outcome->lost > 0)
		printf("%.0f %% of the slots lost their keys\n", 100.0 * outcome->lost / REHEARSE_SLOTS);
	else
		printf("no acknowledged write was lost\n");
}

void
rehearse_print(const struct rehearsal *rehearsal)
{
	const struct rehearse_outcome *worst = worst_of(rehearsal);
	uint16_t node = rehearsal->operation->node;

	print_basis(rehearsal);
	print_table(rehearsal);
	printf("\nThe worst run:");
	rehearse_print_one(rehearsal->facts, worst);
	printf("Step by step:  slipring rehearse %s%s%s%s%s --seed %" PRIu64 " --verbose\n", rehearsal->name,
	    node == SIM_NOBODY ? "" : " ", node == SIM_NOBODY ? "" : rehearsal->facts->nodes[node].id,
	    rehearsal->saved ? " --cluster " : "", rehearsal->saved ? rehearsal->saved : "", worst->seed);
}

/* --- JSON ----------------------------------------------------------------------------------------- */

static json_t *
summary_json(const char *fault, const struct summary *summary)
{
	return json_pack("{s:s, s:I, s:{s:f, s:f}, s:{s:f, s:f}, s:I, s:I, s:I}",
	    "second_failure", fault,
	    "runs", (json_int_t)summary->runs,
	    "seconds", "median", seconds(summary->took_median_ns),
	    "worst", seconds(summary->took_worst_ns),
	    "seconds_without_writes", "median", seconds(summary->gap_median_ns),
	    "worst", seconds(summary->gap_worst_ns),
	    "runs_with_lost_keys", (json_int_t)summary->lost,
	    "runs_without_end", (json_int_t)summary->stuck,
	    "runs_broken", (json_int_t)summary->broken);
}

json_t *
rehearse_json(const struct rehearsal *rehearsal)
{
	const struct rehearse_facts *facts = rehearsal->facts;
	struct summary summary = summary_of(rehearsal->baseline);
	json_t *list = json_array();

	json_array_append_new(list, summary_json("none", &summary));
	for (uint32_t fault = FAULT_NONE + 1; fault <= FAULT_COUNT; fault++) {
		summary = summarize(rehearsal, fault);
		if (summary.runs > 0)
			json_array_append_new(
			    list, summary_json(fault == FAULT_COUNT ? "any" : faults[fault], &summary));
	}
	return json_pack("{s:s, s:s?, s:I, s:o, s:I, s:b, s:{s:I, s:b, s:f, s:f, s:f, s:b, s:b, s:I}}",
	    "operation", rehearsal->name,
	    "node_id", rehearsal->operation->node == SIM_NOBODY ? NULL : facts->nodes[rehearsal->operation->node].id,
	    "epoch", (json_int_t)facts->epoch,
	    "results", list,
	    "worst_seed", (json_int_t)worst_of(rehearsal)->seed,
	    "dead_keep_slots", rehearsal->baseline->dead_keeps_slots,
	    "based_on", "nodes", (json_int_t)facts->node_count,
	    "copied", facts->copied,
	    "slot_bytes", facts->slot_bytes,
	    "writes_per_second", facts->writes,
	    "fill_bytes_per_second", facts->resync_rate,
	    "fill_measured", facts->resync_measured,
	    "at_rest", !facts->unstable,
	    "slots_that_differ", (json_int_t)rehearse_differs());
}
