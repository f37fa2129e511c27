/*
 * The replication model of a rehearsal. Leaders write, resync their replicas and report on them to the cluster, which
 * decides the in-sync sets.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "rehearse_state.h"

#define WORK_NS (5 * NS_PER_MS)
#define SILENT_NS (250 * NS_PER_MS) /* as in lib/replication: acknowledgement timeout of a replica */
#define TRACE_GAP_NS (50 * NS_PER_MS)    /* --verbose prints a write gap that beats the longest by this much */

/* --- a node's own view ------------------------------------------------------------------------ */

static bool
is_in_sync(const struct rehearse_model *model, const struct plan *plan, unsigned i, uint16_t node, unsigned *rank)
{
	for (*rank = 0; *rank < plan->places[i]; ++*rank)
		if (rehearse_owner_at(model, plan, i, *rank) == node)
			return plan->synced[i] >> *rank & 1;
	return false;
}

static void
slot_adopt(struct rehearse_model *model, uint16_t node, const struct plan *before, unsigned i)
{
	struct node_state *node_state = &model->node_states[node];
	struct rehearse_slot_state *slot_state = &node_state->slots[i];
	const struct cluster *cluster = &model->sim->nodes[node].cluster;
	unsigned rank;
	bool in_sync = is_in_sync(model, node_state->plan, i, node, &rank);
	bool eligible = rank < node_state->plan->places[i] && node_state->plan->eligible[i] >> rank & 1;

	if (in_sync && !slot_state->complete)
		*slot_state = (struct rehearse_slot_state){ .number = model->emptied[i] << 32 };
	slot_state->resumable =
	    !in_sync && rank < node_state->plan->places[i] && before && (slot_state->complete || slot_state->resumable);
	slot_state->complete = in_sync || (eligible && slot_state->complete);
	slot_state->serving = in_sync && rank == 0 && slot_state->serving && before;
	if (!slot_state->leads || !before) {
		slot_state->ready_ns = sim_now(model->sim, node).mono_ns + cluster_lease_wait_ns(cluster);
		slot_state->former = before && before->copied && before->synced[i] ? before->owners[i][0] : SIM_NOBODY;
	}
	slot_state->leads = in_sync && rank == 0;
}

/* Called when a node switches to a new topology. */
static void
adopt_topology(struct rehearse_model *model, uint16_t node)
{
	struct node_state *node_state = &model->node_states[node];
	const struct sim_node *n = &model->sim->nodes[node];
	const struct plan *before = node_state->plan;
	bool lost = false;

	if (node_state->boot != n->config.boot) {
		*node_state = (struct node_state){ .boot = n->config.boot };
		before = NULL;
	}
	if (before && !cluster_follows(&n->cluster, before->epoch))
		before = NULL;
	node_state->plan = rehearse_plan_of(model, &n->cluster);
	memset(node_state->missed_ns, 0, sizeof node_state->missed_ns);
	memset(node_state->claims, 0, sizeof node_state->claims);
	node_state->unfreezes = false;
	for (unsigned i = 0; i < SLOTS; i++) {
		bool was_complete = node_state->slots[i].complete;

		slot_adopt(model, node, before, i);
		lost |= was_complete && !node_state->slots[i].complete;
	}
	if (lost)
		node_state->away_ns = model->sim->now_ns;
}

/* --- writing ------------------------------------------------------------------------------- */

/* Whether a and b can exchange messages and have the same topology. */
static bool
reaches(const struct rehearse_model *model, uint16_t a, uint16_t b)
{
	const struct sim_node *to = &model->sim->nodes[b];

	return to->up && !to->cluster.left && !sim_pair(model->sim, a, b)->cut && !sim_pair(model->sim, b, a)->cut &&
	    model->node_states[b].boot == to->config.boot && model->node_states[b].plan == model->node_states[a].plan;
}

static bool
note_missed(struct rehearse_model *model, uint16_t leader, uint16_t replica, bool has)
{
	uint64_t *missed_ns = &model->node_states[leader].missed_ns[replica];

	if (has)
		*missed_ns = 0;
	else if (*missed_ns == 0)
		*missed_ns = model->sim->now_ns;
	return has;
}

/* Sends the leader's writes to every replica that must have them. Returns whether all have them now. */
static bool
replicate_write(struct rehearse_model *model, uint16_t node, unsigned i)
{
	const struct node_state *node_state = &model->node_states[node];
	const struct plan *plan = node_state->plan;
	bool all = true;

	for (unsigned rank = 1; rank < plan->places[i]; rank++) {
		uint16_t owner = plan->owners[i][rank];

		if (!(plan->synced[i] >> rank & 1) && node_state->claims[owner] != CLUSTER_RESYNCED)
			continue;
		if (note_missed(model, node, owner,
			rehearse_owner_at(model, plan, i, rank) == owner && reaches(model, node, owner)))
			model->node_states[owner].slots[i].number = node_state->slots[i].number;
		else
			all = false;
	}
	return all;
}

/*
 * The previous leader has stopped if it confirms that itself, if it is known to have had no lease for a long time, or
 * if its lease must have expired by now.
 */
static bool
old_leader_has_stopped(const struct rehearse_model *model, uint16_t node, const struct rehearse_slot_state *slot_state)
{
	struct now now = sim_now(model->sim, node);

	return now.mono_ns >= slot_state->ready_ns ||
	    (slot_state->former != SIM_NOBODY && (reaches(model, node, slot_state->former) ||
	    cluster_lease_has_expired(&model->sim->nodes[node].cluster, now, sim_id(model->sim, slot_state->former))));
}

/* The takeover of a new leader: all in-sync owners get the newest write that any of them has. */
static void
take_over(struct rehearse_model *model, uint16_t node, unsigned i)
{
	const struct plan *plan = model->node_states[node].plan;
	struct rehearse_slot_state *slot_state = &model->node_states[node].slots[i];
	bool all = old_leader_has_stopped(model, node, slot_state);

	for (unsigned rank = 1; rank < plan->places[i]; rank++) {
		uint16_t owner = plan->owners[i][rank];

		if (!(plan->synced[i] >> rank & 1))
			continue;
		if (!note_missed(model, node, owner,
			rehearse_owner_at(model, plan, i, rank) == owner && reaches(model, node, owner)))
			all = false;
		else if (model->node_states[owner].slots[i].number > slot_state->number)
			slot_state->number = model->node_states[owner].slots[i].number;
	}
	if (!all || !replicate_write(model, node, i))
		return;
	slot_state->committed = slot_state->number;
	slot_state->serving = true;
	model->lost[i] |= model->measuring && slot_state->number < model->acknowledged[i];
}

static void
acknowledge(struct rehearse_model *model, unsigned i, uint64_t number)
{
	uint64_t gap_ns = model->sim->now_ns - model->written_ns[i];

	if (model->measuring && gap_ns > model->gap_ns) {
		if (gap_ns > model->gap_ns + TRACE_GAP_NS && mapping_has_one_slot())
			rehearse_model_trace(model, "writes are accepted again after %.2f s", (double)gap_ns / 1e9);
		else if (gap_ns > model->gap_ns + TRACE_GAP_NS)
			rehearse_model_trace(
			    model, "slot %u accepts writes again after %.2f s", rehearse_slot(i), (double)gap_ns / 1e9);
		model->gap_ns = gap_ns;
	}
	model->written_ns[i] = model->sim->now_ns;
	if (number > model->acknowledged[i])
		model->acknowledged[i] = number;
}

static void
slot_work(struct rehearse_model *model, uint16_t node, unsigned i)
{
	const struct plan *plan = model->node_states[node].plan;
	struct rehearse_slot_state *slot_state = &model->node_states[node].slots[i];

	if (!slot_state->complete || rehearse_owner_at(model, plan, i, 0) != node)
		return;
	if (!plan->copied) { /* no replicas to wait for */
		slot_state->committed = ++slot_state->number;
		acknowledge(model, i, slot_state->committed);
		return;
	}
	if (!slot_state->serving) {
		take_over(model, node, i);
		return;
	}
	if (plan->eligible[i]) { /* the model's writes have level `one`, so the leader asks to unfreeze the slot */
		model->node_states[node].unfreezes = true;
		return;
	}
	slot_state->number++;
	if (!replicate_write(model, node, i))
		return;
	slot_state->committed = slot_state->number;
	if (sim_now(model->sim, node).mono_ns < cluster_lease_ns(&model->sim->nodes[node].cluster))
		acknowledge(model, i, slot_state->committed);
}

/* --- resyncs and claims ------------------------------------------------------------------------ */

/* Whether the node has finished the takeover of every slot that it leads. */
static bool
is_ready(const struct rehearse_model *model, uint16_t node)
{
	const struct rehearse_slot_state *slots = model->node_states[node].slots;

	for (unsigned i = 0; i < SLOTS; i++)
		if (slots[i].leads && !slots[i].serving)
			return false;
	return true;
}

/* Size of a resync in bytes. After a short absence a partial resync sends only the writes that the replica missed. */
static double
bytes_missing(const struct rehearse_model *model, uint16_t other, uint32_t slots)
{
	const struct rehearse_facts *facts = model->facts;
	const struct node_state *node_state = &model->node_states[other];
	double all = slots * facts->slot_bytes, written;
	double item = facts->slot_items > 0 ? facts->slot_bytes / facts->slot_items : 0;

	for (unsigned i = 0; i < SLOTS; i++)
		for (unsigned rank = 0; rank < node_state->plan->places[i]; rank++)
			if (node_state->plan->owners[i][rank] == other && !node_state->slots[i].complete &&
			    !node_state->slots[i].resumable)
				return all;
	written = facts->writes * slots / SLOT_COUNT * (double)(model->sim->now_ns - node_state->away_ns) /
		  (double)NS_PER_SEC * item;
	return written < all ? written : all;
}

double
rehearse_rate(const struct rehearse_model *model, uint16_t leader, uint16_t replica)
{
	uint32_t sent = 0, received = 0;

	for (uint16_t i = 0; i < model->sim->node_count; i++) {
		sent += model->node_states[leader].resyncs[i].runs;
		received += model->sim->nodes[i].up && model->node_states[i].resyncs[replica].runs;
	}
	return model->facts->resync_rate / (sent > received ? sent : received ? received : 1);
}

static void
resync_begin(struct rehearse_model *model, uint16_t node, uint16_t other)
{
	struct resync *resync = &model->node_states[node].resyncs[other];
	uint32_t slots = model->node_states[node].plan->lacking[node][other];
	uint64_t boot = model->sim->nodes[other].config.boot;

	/* Keep the progress if the replica has not restarted and needs no additional slots. */
	if (!resync->begun || resync->boot != boot || slots > resync->slots)
		resync->left = bytes_missing(model, other, slots);
	resync->boot = boot;
	resync->slots = slots;
	resync->begun = resync->runs = true;
}

static void
resync_end(struct rehearse_model *model, uint16_t node, uint16_t other)
{
	struct node_state *node_state = &model->node_states[node];

	for (unsigned i = 0; i < SLOTS; i++)
		for (unsigned rank = 1; node_state->slots[i].serving && rank < node_state->plan->places[i]; rank++)
			if (rehearse_owner_at(model, node_state->plan, i, rank) == other) {
				model->node_states[other].slots[i].number = node_state->slots[i].number;
				model->node_states[other].slots[i].complete = true;
			}
	node_state->resyncs[other].runs = false;
	node_state->claims[other] = CLUSTER_RESYNCED;
}

/* Advances a leader's work for one replica. Returns whether its claim about the replica has changed. */
static bool
peer_work(struct rehearse_model *model, uint16_t node, uint16_t other, uint64_t passed_ns)
{
	struct node_state *node_state = &model->node_states[node];
	struct resync *resync = &node_state->resyncs[other];
	uint8_t before = node_state->claims[other];

	if (node_state->missed_ns[other] && model->sim->now_ns > node_state->missed_ns[other] + SILENT_NS) {
		node_state->claims[other] = CLUSTER_SILENT;
	} else if (node_state->claims[other]) {
		resync->runs = false;
	} else if (!node_state->plan->lacking[node][other] || !reaches(model, node, other) ||
	    node_state->plan->boots[other] != model->sim->nodes[other].config.boot) {
		*resync = (struct resync){ 0 };
	} else if (is_ready(model, node)) {
		if (!resync->runs)
			resync_begin(model, node, other);
		else
			resync->left -= rehearse_rate(model, node, other) * (double)passed_ns / 1e9;
		if (resync->left <= 0)
			resync_end(model, node, other);
	}
	return node_state->claims[other] != before;
}

void
rehearse_report(struct rehearse_model *model, uint16_t node)
{
	const struct node_state *node_state = &model->node_states[node];
	struct sim *sim = model->sim;
	struct cluster_report reports[NODES + 1];
	uint64_t epoch = cluster_topology(&sim->nodes[node].cluster)->epoch; /* the model adopts tables at once */
	uint32_t count = 0;

	for (uint16_t i = 0; i < sim->node_count; i++)
		if (i != node && node_state->claims[i])
			reports[count++] = (struct cluster_report){ sim_id(sim, i), sim->nodes[i].config.boot,
				node_state->claims[i], epoch, NULL };
	if (node_state->halts)
		reports[count++] = (struct cluster_report){ sim_id(sim, node), 0, CLUSTER_SILENT, epoch, NULL };
	if (node_state->unfreezes)
		reports[count++] = (struct cluster_report){ sim_id(sim, node), 0, CLUSTER_UNFREEZE, epoch, NULL };
	cluster_report(&sim->nodes[node].cluster, sim_now(sim, node), reports, count);
}

/* --- callbacks of the simulation ---------------------------------------------------------------- */

/* Prints a member's new state when the first node reports it. */
static void
trace_member_state(struct rehearse_model *model, uint16_t node, const struct cluster_action *action)
{
	uint16_t about = sim_find(model->sim, action->id);

	if (action->news != CLUSTER_STATE || about == SIM_NOBODY || model->traced_states[about] == action->state)
		return;
	model->traced_states[about] = action->state;
	rehearse_model_trace(model, "%s is %s, says %s", model->facts->nodes[about].id,
	    member_state_name(action->state), model->facts->nodes[node].id);
}

static void
on_action(struct sim *sim, uint16_t node, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_TOPOLOGY)
		adopt_topology(sim->watcher, node);
	else if (action->kind == CLUSTER_NEWS)
		trace_member_state(sim->watcher, node, action);
}

static void
on_step(struct sim *sim, uint16_t node)
{
	struct rehearse_model *model = sim->watcher;
	struct node_state *node_state = &model->node_states[node];
	uint64_t passed_ns = sim->now_ns - node_state->worked_ns;
	bool changed = node_state->reported != node_state->plan;

	if (passed_ns < WORK_NS || !node_state->plan || node_state->boot != sim->nodes[node].config.boot ||
	    sim->nodes[node].cluster.left)
		return;
	node_state->worked_ns = sim->now_ns;
	for (unsigned i = 0; i < SLOTS; i++)
		slot_work(model, node, i);
	for (uint16_t other = 0; node_state->plan->copied && other < sim->node_count; other++)
		changed |= other != node && peer_work(model, node, other, passed_ns);
	if ((changed || node_state->unfreezes) && node_state->plan->copied)
		rehearse_report(model, node);
	node_state->reported = node_state->plan;
}

static void
on_close(struct sim *sim)
{
	struct rehearse_model *model = sim->watcher;

	while (model->plans) {
		struct plan *older = model->plans->older;

		free(model->plans);
		model->plans = older;
	}
	free(model->scratch);
	free(model);
}

const struct sim_watch rehearse_watch = { .acted = on_action, .stepped = on_step, .closing = on_close };

struct rehearse_model *
rehearse_model_open(struct sim *sim, const struct rehearse_facts *facts)
{
	struct rehearse_model *model = calloc(1, sizeof *model);

	CHECK(model);
	model->sim = sim;
	model->facts = facts;
	model->scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	CHECK(model->scratch);
	sim->watcher = model;
	return model;
}
