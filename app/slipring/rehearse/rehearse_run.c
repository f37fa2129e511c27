/* One run: a simulated cluster like the live one, the operation, and a second failure at some moment of it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rehearse.h"

#define STEP_NS (5 * NS_PER_MS)
#define RESTART_NS (5 * NS_PER_SEC)  /* assumed time from a process's exit until the node is up again */

struct fault {
	enum rehearse_fault kind;
	uint64_t at_ns, end_ns; /* since the operation began; end_ns is 0 until the fault starts */
	uint16_t a, b;
};

struct run {
	const struct rehearse_operation *operation;
	struct rehearse_outcome *outcome;
	struct fault fault;
	struct prng prng;
	uint64_t deadline_ns; /* in simulated time */
	uint16_t busy;              /* the node being restarted, or the target of the operation */
	bool last;                  /* this is the last step, so the run must wait for the second failure */
};

static struct sim sim;
static struct rehearse_model *model;
static const struct rehearse_facts *facts;

/* The cluster detects a failure within this time. */
static uint64_t
notice_ns(void)
{
	return NS_PER_SEC + 10 * facts->gossip_ns;
}

/* A dead node that is going to lose its slots does so within this time. A suspicion lasts 24 heartbeats at most. */
static uint64_t
removal_ns(void)
{
	return notice_ns() + (facts->removes_dead ? facts->dead_delay_ns + 2 * NS_PER_SEC + 40 * facts->gossip_ns : 0);
}

/* A cluster that has not recovered within this time counts as stuck. */
static uint64_t
recovery_timeout_ns(void)
{
	return 30 * NS_PER_SEC + 100 * facts->gossip_ns + 2 * facts->dead_delay_ns;
}

/* --- a cluster like the live one ------------------------------------------------------------ */

static void
compose_config(struct cluster_config *config)
{
	cluster_config_default(config);
	cluster_config_interval(config, facts->gossip_ns);
	config->members_max = 2 * REHEARSE_NODES_MAX;
	config->insecure = true; /* simulated packets need no encryption */
	snprintf(config->name, sizeof config->name, "rehearsal");
	config->link_bytes = 1 << 20;
	config->replication = facts->replication;
	config->copies = true;
	config->declines_runs = !facts->runs;
	config->lease_ns = facts->lease_ns;
	config->phi_threshold = facts->phi_threshold;
	config->dead_delay_ns = facts->dead_delay_ns;
	config->dead_node_removal_enabled = facts->removes_dead;
}

/* The existing nodes are the seeds and founders. A joining node uses the same seeds. */
static void
compose_node(uint16_t node)
{
	struct cluster_config *config = &sim.nodes[node].config;

	sim_name(&sim, node, facts->nodes[node].id);
	config->weight = facts->nodes[node].weight;
	config->rack = facts->nodes[node].rack;
	config->witness = facts->nodes[node].witness;
	config->copies |= config->witness;
	config->seed_count = 0;
	for (uint16_t i = 0; i < facts->node_count && config->seed_count < 5; i++)
		if (facts->nodes[i].state != REHEARSE_ABSENT)
			config->seeds[config->seed_count++] = sim_address(i);
}

/* Runs until the cluster is stable. Returns NULL, or what it was still waiting for at the timeout. */
static const char *
run_until_stable(void)
{
	const char *pending = "";

	for (uint64_t end_ns = sim.now_ns + recovery_timeout_ns(); pending && sim.now_ns < end_ns && !sim.failure[0];) {
		sim_run(&sim, sim.now_ns + 50 * NS_PER_MS);
		rehearse_model_skip(model, UINT64_MAX);
		pending = rehearse_model_pending(model);
	}
	return sim.failure[0] ? sim.failure : pending;
}

const char *
rehearse_prepare(const struct rehearse_facts *given)
{
	struct cluster_config config;
	const char *pending;

	facts = given;
	compose_config(&config);
	sim_create(&sim, 1, facts->node_count, &config, &rehearse_watch);
	model = rehearse_model_open(&sim, facts);
	for (uint16_t node = 0; node < facts->node_count; node++)
		compose_node(node);
	for (uint16_t node = 0; node < facts->node_count; node++)
		if (facts->nodes[node].state != REHEARSE_ABSENT)
			sim_start(&sim, node);
	pending = run_until_stable();
	for (uint16_t node = 0; node < facts->node_count && !pending; node++)
		if (facts->nodes[node].state == REHEARSE_DRAINED && !facts->nodes[node].witness) {
			sim_command(&sim, node, CLUSTER_DRAIN);
			pending = run_until_stable();
		}
	return pending;
}

uint32_t
rehearse_differs(void)
{
	return rehearse_model_differ(model);
}

void
rehearse_close(void)
{
	sim_close(&sim);
}

/* Crashes the nodes that are dead in the live cluster, and restarts those that are resyncing there. */
static void
reproduce_failures(void)
{
	for (uint16_t node = 0; node < facts->node_count; node++)
		if (facts->nodes[node].state == REHEARSE_DEAD || facts->nodes[node].state == REHEARSE_BEHIND)
			sim_crash(&sim, node);
	sim_run(&sim, sim.now_ns + 300 * NS_PER_MS);
	for (uint16_t node = 0; node < facts->node_count; node++)
		if (facts->nodes[node].state == REHEARSE_BEHIND)
			sim_start(&sim, node);
	sim_run(&sim, sim.now_ns + 700 * NS_PER_MS);
}

/* --- the second failure ----------------------------------------------------------------------- */

/* Picks a random live node other than run->busy and `other`. Returns SIM_NOBODY if there is none. */
static uint16_t
draw_node(struct run *run, uint16_t other)
{
	uint16_t found = SIM_NOBODY, count = 0;

	for (uint16_t node = 0; node < sim.node_count; node++)
		if (sim.nodes[node].up && node != run->busy && node != other && prng_below(&run->prng, ++count) == 0)
			found = node;
	return found;
}

static void
set_link_cut(uint16_t a, uint16_t b, bool is_cut)
{
	sim_pair(&sim, a, b)->cut = sim_pair(&sim, b, a)->cut = is_cut;
}

static void
fault_begin(struct run *run)
{
	struct fault *fault = &run->fault;
	uint64_t lasts_ns = NS_PER_SEC + prng_below(&run->prng, 9 * NS_PER_SEC);

	fault->end_ns = rehearse_model_ns(model) + lasts_ns;
	fault->a = draw_node(run, SIM_NOBODY);
	fault->b = fault->kind == FAULT_LINK ? draw_node(run, fault->a) : SIM_NOBODY;
	if (fault->kind == FAULT_LINK && fault->b == SIM_NOBODY && run->busy != SIM_NOBODY && sim.nodes[run->busy].up)
		fault->b = run->busy;
	if (fault->a == SIM_NOBODY || (fault->kind == FAULT_LINK && fault->b == SIM_NOBODY))
		fault->kind = FAULT_LOSS; /* too few nodes are left for another fault */
	if (fault->kind == FAULT_LOSS) {
		sim.network.loss = 0.05 + 0.25 * prng_unit(&run->prng);
		rehearse_model_trace(model, "SECOND FAILURE: %.0f %% of all packets are lost for %.1f s",
		    100 * sim.network.loss, (double)lasts_ns / 1e9);
	} else if (fault->kind == FAULT_LINK) {
		set_link_cut(fault->a, fault->b, true);
		rehearse_model_trace(model, "SECOND FAILURE: the link between %s and %s is cut for %.1f s",
		    facts->nodes[fault->a].id, facts->nodes[fault->b].id, (double)lasts_ns / 1e9);
	} else {
		sim_crash(&sim, fault->a);
		rehearse_model_trace(model, "SECOND FAILURE: %s dies", facts->nodes[fault->a].id);
	}
	run->outcome->fault = fault->kind;
	run->outcome->fault_ns = rehearse_model_ns(model);
	run->outcome->fault_a = fault->a;
	run->outcome->fault_b = fault->b;
	run->deadline_ns += fault->kind == FAULT_DEATH ? facts->dead_delay_ns : lasts_ns;
}

static void
fault_end(struct run *run)
{
	struct fault *fault = &run->fault;

	if (fault->kind == FAULT_LOSS) {
		sim.network.loss = 0;
		rehearse_model_trace(model, "no packets are lost any more");
	} else if (fault->kind == FAULT_LINK) {
		set_link_cut(fault->a, fault->b, false);
		rehearse_model_trace(model, "the link is restored");
	}
	fault->kind = FAULT_NONE;
}

/* --- advancing time ------------------------------------------------------------------------------ */

static bool
has_time_left(const struct run *run)
{
	return sim.now_ns < run->deadline_ns && !sim.failure[0];
}

/* Advances one step, or starts or ends the second failure. Resyncs are fast-forwarded while nothing else happens. */
static void
advance(struct run *run)
{
	struct fault *fault = &run->fault;
	uint64_t now_ns = rehearse_model_ns(model);
	uint64_t next_ns = fault->kind == FAULT_NONE ? UINT64_MAX : fault->end_ns ? fault->end_ns : fault->at_ns;

	if (now_ns >= next_ns) {
		if (fault->end_ns)
			fault_end(run);
		else
			fault_begin(run);
		return;
	}
	if ((!fault->end_ns || fault->kind == FAULT_NONE || fault->kind == FAULT_DEATH) &&
	    !rehearse_model_awaits_removal(model, removal_ns()))
		next_ns -= rehearse_model_skip(model, next_ns - now_ns);
	sim_run(&sim, sim.now_ns + (next_ns - now_ns < STEP_NS ? next_ns - now_ns : STEP_NS));
}

static void
run_for(struct run *run, uint64_t ns)
{
	for (uint64_t end_ns = rehearse_model_ns(model) + ns; rehearse_model_ns(model) < end_ns && has_time_left(run);)
		advance(run);
}

/* Whether the second failure has had its full effect, or may still wait for a later step of the operation. */
static bool
is_over(const struct run *run)
{
	const struct fault *fault = &run->fault;

	if (fault->kind == FAULT_NONE || !fault->end_ns)
		return fault->kind == FAULT_NONE || !run->last;
	return rehearse_model_ns(model) >= run->outcome->fault_ns + notice_ns();
}

/* Runs until every live node is in sync. Returns false on a timeout. */
static bool
settle(struct run *run)
{
	uint64_t settled_ns = 0;

	while (has_time_left(run)) {
		const char *pending = rehearse_model_pending(model);

		if (pending)
			settled_ns = 0;
		else if (settled_ns == 0)
			settled_ns = rehearse_model_ns(model);
		if (settled_ns && !rehearse_model_awaits_removal(model, removal_ns()) && is_over(run)) {
			run->outcome->took_ns = settled_ns;
			return true;
		}
		advance(run);
	}
	return false;
}

/* --- operations ------------------------------------------------------------------------------------ */

/* A graceful stop. Other nodes first take over the leadership of the slots or, without replication, their data. */
static void
stop_node(struct run *run, uint16_t node)
{
	const struct cluster *cluster = &sim.nodes[node].cluster;
	uint64_t bound_ns = cluster->config.leave_ns + NS_PER_SEC, end_ns = rehearse_model_ns(model) + bound_ns;
	/* With a replication factor of 1, in-sync sets exist only while slots move. */
	bool copied = cluster_marks(cluster) != NULL && cluster_topology(cluster)->replication > 1;

	rehearse_model_trace(model, "%s is asked to stop", facts->nodes[node].id);
	if (facts->nodes[node].witness)
		return; /* a witness has no slots to hand over */
	if (copied)
		rehearse_model_halt(model, node);
	else
		sim_command(&sim, node, CLUSTER_LEAVE);
	while (rehearse_model_ns(model) < end_ns && has_time_left(run) &&
	       !(copied ? rehearse_model_is_idle(model, node) : cluster->left)) {
		advance(run);
		if (cluster_keeps(cluster)) /* other nodes are resyncing data that only this node has */
			end_ns = rehearse_model_ns(model) + bound_ns;
	}
}

static bool
restart(struct run *run, uint16_t node)
{
	run->busy = node;
	if (sim.nodes[node].up) {
		stop_node(run, node);
		sim_crash(&sim, node);
		rehearse_model_trace(
		    model, "%s is down, and restarts after %.0f s", facts->nodes[node].id, (double)RESTART_NS / 1e9);
		run_for(run, RESTART_NS);
	}
	sim_start(&sim, node);
	return settle(run);
}

static int
by_name(const void *a, const void *b)
{
	return strverscmp(facts->nodes[*(const uint16_t *)a].id, facts->nodes[*(const uint16_t *)b].id);
}

static bool
upgrade(struct run *run)
{
	uint16_t nodes[REHEARSE_NODES_MAX];

	for (uint16_t i = 0; i < sim.node_count; i++)
		nodes[i] = i;
	qsort(nodes, sim.node_count, sizeof nodes[0], by_name);
	for (uint16_t i = 0; i < sim.node_count; i++) {
		uint16_t node = nodes[i];

		run->last = i + 1 == sim.node_count;
		run->deadline_ns = sim.now_ns + RESTART_NS + recovery_timeout_ns();
		if (facts->nodes[node].state != REHEARSE_DEAD && !restart(run, node))
			return false;
	}
	return true;
}

static bool
execute_operation(struct run *run)
{
	uint16_t node = run->operation->node;

	switch (run->operation->kind) {
	case REHEARSE_DRAIN: sim_command(&sim, node, CLUSTER_DRAIN); break;
	case REHEARSE_KILL: sim_crash(&sim, node); break;
	case REHEARSE_JOIN: sim_start(&sim, node); break;
	default: return upgrade(run);
	}
	return settle(run);
}

/* Derives all randomness of a run from its seed. */
static void
seed_run(struct run *run, uint64_t seed, uint64_t baseline_ns)
{
	run->prng.state = prng_first(seed);
	sim.prng.state = prng_next(&run->prng);
	for (uint16_t node = 0; node < sim.node_count; node++)
		if (sim.nodes[node].up)
			sim.nodes[node].cluster.prng.state = prng_next(&run->prng);
	run->fault.kind = baseline_ns
			      ? (enum rehearse_fault)(FAULT_DEATH + prng_below(&run->prng, FAULT_COUNT - FAULT_DEATH))
			      : FAULT_NONE;
	run->fault.at_ns = baseline_ns ? prng_below(&run->prng, baseline_ns) : 0;
	sim_run(&sim, sim.now_ns + prng_below(&run->prng, NS_PER_SEC));
}

void
rehearse_play(const struct rehearse_operation *operation, uint64_t seed, uint64_t baseline_ns, bool verbose,
    struct rehearse_outcome *outcome)
{
	struct run run = { .operation = operation, .outcome = outcome, .busy = operation->node, .last = true };

	*outcome = (struct rehearse_outcome){ .seed = seed, .fault_a = SIM_NOBODY, .fault_b = SIM_NOBODY };
	reproduce_failures();
	seed_run(&run, seed, baseline_ns);
	rehearse_model_begin(model);
	sim.verbose = verbose;
	run.deadline_ns = sim.now_ns + recovery_timeout_ns();
	outcome->ended = execute_operation(&run);
	rehearse_model_end(model);
	outcome->gap_ns = rehearse_model_gap_ns(model);
	outcome->lost = rehearse_model_lost(model);
	outcome->broken = sim.failure[0] != '\0';
	outcome->dead_keeps_slots = rehearse_model_awaits_removal(model, UINT64_MAX / 2);
	if (!outcome->ended) {
		const char *pending = outcome->broken ? sim.failure : rehearse_model_pending(model);

		outcome->took_ns = rehearse_model_ns(model);
		snprintf(outcome->pending, sizeof outcome->pending, "%.79s",
		    pending ? pending : "a dead node still owns slots");
	}
	sim.verbose = false;
}
