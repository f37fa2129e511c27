/* Prints the results of a rehearsal, as text or JSON. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "rehearse.h"

/* Statistics over some runs. */
struct summary {
	uint32_t runs, lost, stuck;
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
	return outcome->lost > 0 || !outcome->ended;
}

static void
set_times(uint64_t *times, uint32_t count, uint64_t *median_ns, uint64_t *worst_ns)
{
	qsort(times, count, sizeof *times, by_value);
	*median_ns = count ? times[count / 2] : 0;
	*worst_ns = count ? times[count - 1] : 0;
}

static struct summary
summarize(const struct rehearse_outcome *outcomes, uint32_t count)
{
	uint64_t *took = calloc(2 * (size_t)count + 1, sizeof *took), *gaps = took + count;
	struct summary summary = { 0 };
	uint32_t ended = 0;

	if (!took)
		abort();
	for (const struct rehearse_outcome *outcome = outcomes; outcome < outcomes + count; outcome++) {
		gaps[summary.runs++] = outcome->gap_ns;
		summary.lost += outcome->lost > 0;
		summary.stuck += !outcome->ended;
		if (outcome->ended)
			took[ended++] = outcome->took_ns;
	}
	summary.any_ended = ended > 0;
	set_times(took, ended, &summary.took_median_ns, &summary.took_worst_ns);
	set_times(gaps, summary.runs, &summary.gap_median_ns, &summary.gap_worst_ns);
	free(took);
	return summary;
}

/* From worst to least bad: lost keys, no recovery, a long write gap. */
static bool
is_worse(const struct rehearse_outcome *a, const struct rehearse_outcome *b)
{
	if (a->lost != b->lost)
		return a->lost > b->lost;
	if (a->ended != b->ended)
		return !a->ended;
	return a->gap_ns != b->gap_ns ? a->gap_ns > b->gap_ns : a->took_ns > b->took_ns;
}

static const struct rehearse_outcome *
worst_of(const struct rehearsal *rehearsal)
{
	const struct rehearse_outcome *worst = rehearsal->baseline;

	for (uint32_t i = 0; i < rehearsal->count; i++)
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

	for (unsigned rank = 0; rank < RING_OWNERS_MAX && owners[rank] != REHEARSE_NOBODY; rank++)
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
	uint32_t differ = rehearsal->baseline->differ;

	printf("%s%s%s, calculated for the cluster at epoch %" PRIu64 ":\n", rehearsal->name,
	    node == REHEARSE_NOBODY ? "" : " ", node == REHEARSE_NOBODY ? "" : facts->nodes[node].id, facts->epoch);
	if (mapping_has_one_slot())
		print_roles(facts);
	if (differ > 0 && mapping_has_one_slot())
		printf("             the calculated cluster has other replicas or another leader\n");
	else if (differ > 0)
		printf("             of %d sampled slots, %u have different owners or a different leader in the live "
		       "cluster\n",
		    REHEARSE_SLOTS, differ);
	printf("  measured   %.0f keys with %.0f MB in the whole cluster, %s %s\n",
	    facts->slot_items * SLOT_COUNT, facts->slot_bytes * SLOT_COUNT / 1e6,
	    mapping_has_one_slot() ? "at" : "if all nodes are like", facts->asked);
	if (facts->copied)
		printf("  %s   a node resyncs at %.3g MB a second%s\n",
		    facts->resync_measured ? "measured" : "assumed ", facts->resync_rate / 1e6,
		    facts->resync_measured ? "" : " (links of 1 Gbit/s; no recent resync to measure)");
	if (rehearsal->operation->kind == REHEARSE_UPGRADE)
		printf("  assumed    a node that was stopped is up again after 5 s, and gets a full resync\n");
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

static const char *
written_name(void)
{
	return mapping_has_one_slot() ? "the keys" : "some slot";
}

static void
print_table(const struct rehearsal *rehearsal)
{
	const struct summary none = summarize(rehearsal->baseline, 1);
	const struct summary deaths = summarize(rehearsal->outcomes, rehearsal->count);

	printf("\n%-22s %6s %19s %21s %10s %9s\n%-22s %6s %9s %9s %11s %9s %10s %9s\n", "", "", "takes, seconds",
	    "no writes, seconds", "runs that", "runs with", "SECOND FAILURE", "RUNS", "MEDIAN", "WORST", "MEDIAN",
	    "WORST", "LOST KEYS", "NO END");
	print_row("none", &none);
	print_row("another node dies", &deaths);
	printf("\n\"No writes\" is the longest time in which %s could not be written.\n", written_name());
	if (rehearsal->baseline->dead_keeps_slots && !rehearsal->baseline->lost)
		printf("Too few nodes are left to take a dead node's %s: they are under-replicated until it is "
		       "back.\n", mapping_has_one_slot() ? "keys" : "slots");
}

void
rehearse_print_one(const struct rehearse_facts *facts, const struct rehearse_outcome *outcome)
{
	printf("\nseed %" PRIu64 ": ", outcome->seed);
	if (outcome->has_fault)
		printf("%s dies after %.1f s", facts->nodes[outcome->victim].id, seconds(outcome->fault_ns));
	else
		printf("no second failure");
	if (outcome->ended)
		printf("; recovered after %.1f s", seconds(outcome->took_ns));
	else
		printf("; too few nodes are left to recover");
	printf("; %s could not be written for %s%.2f s; ", written_name(), outcome->ended ? "" : "more than ",
	    seconds(outcome->gap_ns));
	if (outcome->lost > 0 && mapping_has_one_slot())
		printf("all keys were lost\n");
	else if (outcome->lost > 0)
		printf("%.0f %% of the slots lost their keys\n", 100.0 * outcome->lost / SLOT_COUNT);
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
	    node == REHEARSE_NOBODY ? "" : " ", node == REHEARSE_NOBODY ? "" : rehearsal->facts->nodes[node].id,
	    rehearsal->saved ? " --cluster " : "", rehearsal->saved ? rehearsal->saved : "", worst->seed);
}

/* --- JSON ----------------------------------------------------------------------------------------- */

static json_t *
summary_json(const char *fault, const struct summary *summary)
{
	return json_pack("{s:s, s:I, s:{s:f, s:f}, s:{s:f, s:f}, s:I, s:I}",
	    "second_failure", fault,
	    "runs", (json_int_t)summary->runs,
	    "seconds", "median", seconds(summary->took_median_ns),
	    "worst", seconds(summary->took_worst_ns),
	    "seconds_without_writes", "median", seconds(summary->gap_median_ns),
	    "worst", seconds(summary->gap_worst_ns),
	    "runs_with_lost_keys", (json_int_t)summary->lost,
	    "runs_without_end", (json_int_t)summary->stuck);
}

json_t *
rehearse_json(const struct rehearsal *rehearsal)
{
	const struct rehearse_facts *facts = rehearsal->facts;
	const struct summary none = summarize(rehearsal->baseline, 1);
	const struct summary deaths = summarize(rehearsal->outcomes, rehearsal->count);
	json_t *list = json_pack("[o, o, o]", summary_json("none", &none), summary_json("another node dies", &deaths),
	    summary_json("any", &deaths));

	return json_pack("{s:s, s:s?, s:I, s:o, s:I, s:b, s:{s:I, s:b, s:f, s:f, s:b, s:I}}",
	    "operation", rehearsal->name,
	    "node_id", rehearsal->operation->node == REHEARSE_NOBODY ? NULL :
		facts->nodes[rehearsal->operation->node].id,
	    "epoch", (json_int_t)facts->epoch,
	    "results", list,
	    "worst_seed", (json_int_t)worst_of(rehearsal)->seed,
	    "dead_keep_slots", rehearsal->baseline->dead_keeps_slots,
	    "based_on", "nodes", (json_int_t)facts->node_count,
	    "copied", facts->copied,
	    "slot_bytes", facts->slot_bytes,
	    "fill_bytes_per_second", facts->resync_rate,
	    "fill_measured", facts->resync_measured,
	    "slots_that_differ", (json_int_t)rehearsal->baseline->differ);
}
