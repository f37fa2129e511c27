/* What leaders and replicas do in a rehearsal: leaders write, fill their replicas and report them to the cluster, which decides who is in sync. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "rehearse_state.h"

#define WORK_NS (5 * NS_PER_MS)
#define SILENT_NS (250 * NS_PER_MS) /* lib/replication: a replica that does not acknowledge for so long is reported */
#define TOLD_NS (50 * NS_PER_MS)    /* --verbose: a gap that is longer by so much than any before is told */

/* --- a node's own view ------------------------------------------------------------------------ */

static bool
is_marked(const struct rehearse_copies *copies, const struct plan *plan, unsigned i, uint16_t node, unsigned *rank)
{
	for (*rank = 0; *rank < plan->places[i]; ++*rank)
		if (rehearse_owner_at(copies, plan, i, *rank) == node)
			return plan->synced[i] >> *rank & 1;
	return false;
}

static void
slot_adopt(struct rehearse_copies *copies, uint16_t node, const struct plan *before, unsigned i)
{
	struct holder *holder = &copies->holders[node];
	struct held *held = &holder->slots[i];
	const struct cluster *cluster = &copies->sim->nodes[node].cluster;
	unsigned rank;
	bool marked = is_marked(copies, holder->plan, i, node, &rank);
	bool eligible = rank < holder->plan->places[i] && holder->plan->eligible[i] >> rank & 1;

	if (marked && !held->whole)
		*held = (struct held){ .number = copies->emptied[i] << 32 };
	held->kept = !marked && rank < holder->plan->places[i] && before && (held->whole || held->kept);
	held->whole = marked || (eligible && held->whole);
	held->own = marked && rank == 0 && held->own && before;
	if (!held->led || !before) {
		held->ready_ns = sim_now(copies->sim, node).mono_ns + cluster_lease_wait_ns(cluster);
		held->former = before && before->copied && before->synced[i] ? before->owners[i][0] : SIM_NOBODY;
	}
	held->led = marked && rank == 0;
}

/* A node has another table in force. */
static void
adopt(struct rehearse_copies *copies, uint16_t node)
{
	struct holder *holder = &copies->holders[node];
	const struct sim_node *n = &copies->sim->nodes[node];
	const struct plan *before = holder->plan;
	bool lost = false;

	if (holder->boot != n->config.boot) {
		*holder = (struct holder){ .boot = n->config.boot };
		before = NULL;
	}
	if (before && !cluster_follows(&n->cluster, before->epoch))
		before = NULL;
	holder->plan = rehearse_plan_of(copies, &n->cluster);
	memset(holder->missed_ns, 0, sizeof holder->missed_ns);
	memset(holder->claims, 0, sizeof holder->claims);
	holder->unfreezes = false;
	for (unsigned i = 0; i < SLOTS; i++) {
		bool was_whole = holder->slots[i].whole;

		slot_adopt(copies, node, before, i);
		lost |= was_whole && !holder->slots[i].whole;
	}
	if (lost)
		holder->away_ns = copies->sim->now_ns;
}

/* --- writing ------------------------------------------------------------------------------- */

/* Whether a message gets there and back, and is understood there. */
static bool
reaches(const struct rehearse_copies *copies, uint16_t a, uint16_t b)
{
	const struct sim_node *to = &copies->sim->nodes[b];

	return to->up && !to->cluster.left && !sim_pair(copies->sim, a, b)->cut && !sim_pair(copies->sim, b, a)->cut &&
	    copies->holders[b].boot == to->config.boot && copies->holders[b].plan == copies->holders[a].plan;
}

static bool
note_missed(struct rehearse_copies *copies, uint16_t leader, uint16_t replica, bool has)
{
	uint64_t *missed_ns = &copies->holders[leader].missed_ns[replica];

	if (has)
		*missed_ns = 0;
	else if (*missed_ns == 0)
		*missed_ns = copies->sim->now_ns;
	return has;
}

/* Sends what the leader has to all who must have it. True: all of them do. */
static bool
spread(struct rehearse_copies *copies, uint16_t node, unsigned i)
{
	const struct holder *holder = &copies->holders[node];
	const struct plan *plan = holder->plan;
	bool all = true;

	for (unsigned rank = 1; rank < plan->places[i]; rank++) {
		uint16_t owner = plan->owners[i][rank];

		if (!(plan->synced[i] >> rank & 1) && holder->claims[owner] != CLUSTER_RESYNCED)
			continue;
		if (note_missed(copies, node, owner, rehearse_owner_at(copies, plan, i, rank) == owner && reaches(copies, node, owner)))
			copies->holders[owner].slots[i].number = holder->slots[i].number;
		else
			all = false;
	}
	return all;
}

/* Nobody else answers for a slot any more: the former leader says so itself, has had no lease for long, or would have lost it by now. */
static bool
is_free(const struct rehearse_copies *copies, uint16_t node, const struct held *held)
{
	struct now now = sim_now(copies->sim, node);

	return now.mono_ns >= held->ready_ns || (held->former != SIM_NOBODY && (reaches(copies, node, held->former) ||
	    cluster_lease_has_expired(&copies->sim->nodes[node].cluster, now, sim_id(copies->sim, held->former))));
}

/* A new leader. All owners get what any of them has. */
static void
take_over(struct rehearse_copies *copies, uint16_t node, unsigned i)
{
	const struct plan *plan = copies->holders[node].plan;
	struct held *held = &copies->holders[node].slots[i];
	bool all = is_free(copies, node, held);

	for (unsigned rank = 1; rank < plan->places[i]; rank++) {
		uint16_t owner = plan->owners[i][rank];

		if (!(plan->synced[i] >> rank & 1))
			continue;
		if (!note_missed(copies, node, owner, rehearse_owner_at(copies, plan, i, rank) == owner && reaches(copies, node, owner)))
			all = false;
		else if (copies->holders[owner].slots[i].number > held->number)
			held->number = copies->holders[owner].slots[i].number;
	}
	if (!all || !spread(copies, node, i))
		return;
	held->committed = held->number;
	held->own = true;
	copies->lost[i] |= copies->counts && held->number < copies->acknowledged[i];
}

static void
acknowledge(struct rehearse_copies *copies, unsigned i, uint64_t number)
{
	uint64_t gap_ns = copies->sim->now_ns - copies->written_ns[i];

	if (copies->counts && gap_ns > copies->gap_ns) {
		if (gap_ns > copies->gap_ns + TOLD_NS)
			rehearse_copies_tell(copies, "slot %u is written again, after %.2f s", rehearse_slot(i), (double)gap_ns / 1e9);
		copies->gap_ns = gap_ns;
	}
	copies->written_ns[i] = copies->sim->now_ns;
	if (number > copies->acknowledged[i])
		copies->acknowledged[i] = number;
}

static void
slot_work(struct rehearse_copies *copies, uint16_t node, unsigned i)
{
	const struct plan *plan = copies->holders[node].plan;
	struct held *held = &copies->holders[node].slots[i];

	if (!held->whole || rehearse_owner_at(copies, plan, i, 0) != node)
		return;
	if (!plan->copied) { /* the only copy: nobody else is asked */
		held->committed = ++held->number;
		acknowledge(copies, i, held->committed);
		return;
	}
	if (!held->own) {
		take_over(copies, node, i);
		return;
	}
	if (plan->eligible[i]) { /* the model's writes have level `one`, so the leader asks to unfreeze the slot */
		copies->holders[node].unfreezes = true;
		return;
	}
	held->number++;
	if (!spread(copies, node, i))
		return;
	held->committed = held->number;
	if (sim_now(copies->sim, node).mono_ns < cluster_lease_ns(&copies->sim->nodes[node].cluster))
		acknowledge(copies, i, held->committed);
}

/* --- filling, and reports ---------------------------------------------------------------------- */

/* Whether this node answers for all slots that it leads. */
static bool
is_ready(const struct rehearse_copies *copies, uint16_t node)
{
	const struct held *slots = copies->holders[node].slots;

	for (unsigned i = 0; i < SLOTS; i++)
		if (slots[i].led && !slots[i].own)
			return false;
	return true;
}

/* Bytes to send. Who was away for a moment gets only what was written meanwhile (lib/replication/partial_resync.c). */
static double
bytes_missing(const struct rehearse_copies *copies, uint16_t other, uint32_t slots)
{
	const struct rehearse_facts *facts = copies->facts;
	const struct holder *holder = &copies->holders[other];
	double all = slots * facts->slot_bytes, written;
	double item = facts->slot_items > 0 ? facts->slot_bytes / facts->slot_items : 0;

	for (unsigned i = 0; i < SLOTS; i++)
		for (unsigned rank = 0; rank < holder->plan->places[i]; rank++)
			if (holder->plan->owners[i][rank] == other && !holder->slots[i].whole && !holder->slots[i].kept)
				return all;
	written = facts->writes * slots / SLOT_COUNT * (double)(copies->sim->now_ns - holder->away_ns) / (double)NS_PER_SEC * item;
	return written < all ? written : all;
}

double
rehearse_rate(const struct rehearse_copies *copies, uint16_t leader, uint16_t replica)
{
	uint32_t sent = 0, received = 0;

	for (uint16_t i = 0; i < copies->sim->node_count; i++) {
		sent += copies->holders[leader].fills[i].runs;
		received += copies->sim->nodes[i].up && copies->holders[i].fills[replica].runs;
	}
	return copies->facts->fill_rate / (sent > received ? sent : received ? received : 1);
}

static void
fill_begin(struct rehearse_copies *copies, uint16_t node, uint16_t other)
{
	struct fill *fill = &copies->holders[node].fills[other];
	uint32_t slots = copies->holders[node].plan->lacking[node][other];
	uint64_t boot = copies->sim->nodes[other].config.boot;

	/* The same life, and no other slots: what is there already counts. */
	if (!fill->begun || fill->boot != boot || slots > fill->slots)
		fill->left = bytes_missing(copies, other, slots);
	fill->boot = boot;
	fill->slots = slots;
	fill->begun = fill->runs = true;
}

static void
fill_end(struct rehearse_copies *copies, uint16_t node, uint16_t other)
{
	struct holder *holder = &copies->holders[node];

	for (unsigned i = 0; i < SLOTS; i++)
		for (unsigned rank = 1; holder->slots[i].own && rank < holder->plan->places[i]; rank++)
			if (rehearse_owner_at(copies, holder->plan, i, rank) == other) {
				copies->holders[other].slots[i].number = holder->slots[i].number;
				copies->holders[other].slots[i].whole = true;
			}
	holder->fills[other].runs = false;
	holder->claims[other] = CLUSTER_RESYNCED;
}

/* What a leader does about one other node; true: it has something new to report. */
static bool
peer_work(struct rehearse_copies *copies, uint16_t node, uint16_t other, uint64_t passed_ns)
{
	struct holder *holder = &copies->holders[node];
	struct fill *fill = &holder->fills[other];
	uint8_t before = holder->claims[other];

	if (holder->missed_ns[other] && copies->sim->now_ns > holder->missed_ns[other] + SILENT_NS) {
		holder->claims[other] = CLUSTER_SILENT;
	} else if (holder->claims[other]) {
		fill->runs = false;
	} else if (!holder->plan->lacking[node][other] || !reaches(copies, node, other) ||
	    holder->plan->boots[other] != copies->sim->nodes[other].config.boot) {
		*fill = (struct fill){ 0 };
	} else if (is_ready(copies, node)) {
		if (!fill->runs)
			fill_begin(copies, node, other);
		else
			fill->left -= rehearse_rate(copies, node, other) * (double)passed_ns / 1e9;
		if (fill->left <= 0)
			fill_end(copies, node, other);
	}
	return holder->claims[other] != before;
}

void
rehearse_report(struct rehearse_copies *copies, uint16_t node)
{
	const struct holder *holder = &copies->holders[node];
	struct sim *sim = copies->sim;
	struct cluster_report reports[NODES + 1];
	uint64_t epoch = cluster_topology(&sim->nodes[node].cluster)->epoch; /* the model adopts tables at once */
	uint32_t count = 0;

	for (uint16_t i = 0; i < sim->node_count; i++)
		if (i != node && holder->claims[i])
			reports[count++] = (struct cluster_report){ sim_id(sim, i), sim->nodes[i].config.boot,
				holder->claims[i], epoch, NULL };
	if (holder->halts)
		reports[count++] = (struct cluster_report){ sim_id(sim, node), 0, CLUSTER_SILENT, epoch, NULL };
	if (holder->unfreezes)
		reports[count++] = (struct cluster_report){ sim_id(sim, node), 0, CLUSTER_UNFREEZE, epoch, NULL };
	cluster_report(&sim->nodes[node].cluster, sim_now(sim, node), reports, count);
}

/* --- what the simulation tells ------------------------------------------------------------------ */

/* Of what nodes think of a member, what is new. */
static void
tell_news(struct rehearse_copies *copies, uint16_t node, const struct cluster_action *action)
{
	uint16_t about = sim_find(copies->sim, action->id);

	if (action->news != CLUSTER_STATE || about == SIM_NOBODY || copies->told[about] == action->state)
		return;
	copies->told[about] = action->state;
	rehearse_copies_tell(copies, "%s is %s, says %s", copies->facts->nodes[about].id, member_state_name(action->state), copies->facts->nodes[node].id);
}

static void
on_action(struct sim *sim, uint16_t node, const struct cluster_action *action)
{
	if (action->kind == CLUSTER_TOPOLOGY)
		adopt(sim->watcher, node);
	else if (action->kind == CLUSTER_NEWS)
		tell_news(sim->watcher, node, action);
}

static void
on_step(struct sim *sim, uint16_t node)
{
	struct rehearse_copies *copies = sim->watcher;
	struct holder *holder = &copies->holders[node];
	uint64_t passed_ns = sim->now_ns - holder->worked_ns;
	bool changed = holder->reported != holder->plan;

	if (passed_ns < WORK_NS || !holder->plan || holder->boot != sim->nodes[node].config.boot || sim->nodes[node].cluster.left)
		return;
	holder->worked_ns = sim->now_ns;
	for (unsigned i = 0; i < SLOTS; i++)
		slot_work(copies, node, i);
	for (uint16_t other = 0; holder->plan->copied && other < sim->node_count; other++)
		changed |= other != node && peer_work(copies, node, other, passed_ns);
	if ((changed || holder->unfreezes) && holder->plan->copied)
		rehearse_report(copies, node);
	holder->reported = holder->plan;
}

static void
on_close(struct sim *sim)
{
	struct rehearse_copies *copies = sim->watcher;

	while (copies->plans) {
		struct plan *older = copies->plans->older;

		free(copies->plans);
		copies->plans = older;
	}
	free(copies->scratch);
	free(copies);
}

const struct sim_watch rehearse_watch = { .acted = on_action, .stepped = on_step, .closing = on_close };

struct rehearse_copies *
rehearse_copies_open(struct sim *sim, const struct rehearse_facts *facts)
{
	struct rehearse_copies *copies = calloc(1, sizeof *copies);

	CHECK(copies);
	copies->sim = sim;
	copies->facts = facts;
	copies->scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	CHECK(copies->scratch);
	sim->watcher = copies;
	return copies;
}
