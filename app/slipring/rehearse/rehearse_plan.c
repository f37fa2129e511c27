/* Converts each topology of the simulated cluster for the replication model, and detects data loss between two. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "rehearse_state.h"

/* Without replication only the first owner counts. */
static unsigned
places_of(const struct rehearse_model *model, const struct plan *plan, uint32_t slot)
{
	return plan->copied ? ring_places(&model->table, slot) : plan->owner_count;
}

static void
count_slots(const struct rehearse_model *model, struct plan *plan, const uint16_t nodes[RING_MEMBERS_MAX])
{
	const struct ring_table *table = &model->table;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned rank = 0; rank < places_of(model, plan, slot); rank++) {
			uint16_t owner = table->owners[rank][slot], leader = table->owners[0][slot];

			if (owner == RING_NOBODY)
				continue;
			plan->owned[nodes[owner]]++;
			plan->lacking[nodes[leader]][nodes[owner]] +=
			    plan->copied && !ring_is_synced(table, (uint16_t)slot, rank);
		}
}

static void
copy_slots(const struct rehearse_model *model, struct plan *plan, const uint16_t nodes[RING_MEMBERS_MAX])
{
	const struct ring_table *table = &model->table;

	for (unsigned i = 0; i < SLOTS; i++) {
		plan->places[i] = (uint8_t)places_of(model, plan, rehearse_slot(i));
		plan->synced[i] = plan->copied ? table->synced[rehearse_slot(i)] : plan->owner_count > 0;
		plan->eligible[i] = table->eligible[rehearse_slot(i)];
		for (unsigned rank = 0; rank < plan->places[i]; rank++) {
			uint16_t owner = table->owners[rank][rehearse_slot(i)];

			plan->owners[i][rank] = owner == RING_NOBODY ? SIM_NOBODY : nodes[owner];
		}
	}
}

uint32_t
rehearse_slots_missing(const struct plan *plan, uint16_t node)
{
	uint32_t sum = 0;

	for (int leader = 0; leader < NODES; leader++)
		sum += plan->lacking[leader][node];
	return sum;
}

/* Whether some owner in the new topology still has the slot's data. */
static bool
has_data(const struct plan *plan, const struct plan *former, unsigned i)
{
	for (unsigned rank = 0; rank < plan->places[i]; rank++) {
		uint16_t node = plan->owners[i][rank];

		if (!(plan->synced[i] >> rank & 1) || node == SIM_NOBODY)
			continue;
		if (plan->copied && former->copied)
			return true; /* only a node with the data enters the in-sync set */
		for (unsigned n = 0; n < former->places[i]; n++)
			if (former->owners[i][n] == node && former->synced[i] >> n & 1 &&
			    former->boots[node] == plan->boots[node])
				return true;
	}
	return false;
}

static void
note_losses(struct rehearse_model *model, const struct plan *plan, const struct plan *former)
{
	uint32_t before = rehearse_model_lost(model);

	for (unsigned i = 0; i < SLOTS; i++)
		if (model->emptied[i] < plan->epoch && (!former || !has_data(plan, former, i))) {
			model->lost[i] |= model->measuring && former && former->synced[i];
			model->emptied[i] = plan->epoch;
			model->acknowledged[i] = 0;
		}
	if (rehearse_model_lost(model) > before && mapping_has_one_slot())
		rehearse_model_trace(model, "KEYS ARE LOST: no replica is left");
	else if (rehearse_model_lost(model) > before)
		rehearse_model_trace(model, "KEYS ARE LOST: %.0f %% of the slots have no replica left",
		    100.0 * rehearse_model_lost(model) / SLOTS);
}

static void
trace_roles(const struct rehearse_model *model, const struct plan *plan)
{
	char text[400] = "";
	size_t used = 0;

	for (unsigned rank = 0; rank < plan->places[0] && used < sizeof text; rank++)
		used += (size_t)snprintf(text + used, sizeof text - used, "%s %s %s", used ? "," : "",
		    model->facts->nodes[plan->owners[0][rank]].id, plan->copied && !(plan->synced[0] >> rank & 1) ?
		    "is out of sync" : rank == 0 ? "leads" : "is in sync");
	rehearse_model_trace(model, "epoch %" PRIu64 ":%s", plan->epoch, text);
}

/* Prints which nodes are out of sync in a new topology. */
static void
trace_plan(const struct rehearse_model *model, const struct plan *plan)
{
	char text[400] = "";
	size_t used = 0;

	for (uint16_t node = 0; node < model->facts->node_count && used < sizeof text; node++) {
		uint32_t missing = rehearse_slots_missing(plan, node);

		if (missing > 0)
			used += (size_t)snprintf(text + used, sizeof text - used, "%s %s in %u", used ? "," : "",
			    model->facts->nodes[node].id, missing);
	}
	rehearse_model_trace(model, "epoch %" PRIu64 ": %s%s%s", plan->epoch,
	    used           ? "out of sync:"
	    : plan->copied ? "all owners are in sync"
			   : "each slot has one owner",
	    text, used ? " slots" : "");
}

const struct plan *
rehearse_plan_of(struct rehearse_model *model, const struct cluster *cluster)
{
	const struct authority_table *table = &cluster->authority.committed;
	uint16_t nodes[RING_MEMBERS_MAX] = { 0 };
	struct plan *plan;

	for (plan = model->plans; plan; plan = plan->older)
		if (plan->epoch == table->ring.epoch && plan->digest == table->digest)
			return plan;
	plan = calloc(1, sizeof *plan);
	CHECK(plan);
	ring_build(&table->ring, model->scratch, &model->table);
	if (table->copied)
		ring_lead(&model->table, table->marks);
	plan->epoch = table->ring.epoch;
	plan->digest = table->digest;
	plan->copied = table->copied;
	plan->owner_count = table->copied ? model->table.owner_count : model->table.owner_count > 0;
	for (uint16_t i = 0; i < table->ring.count; i++) {
		nodes[i] = sim_find(model->sim, table->ring.members[i].id);
		plan->boots[nodes[i]] = table->boots[i];
	}
	count_slots(model, plan, nodes);
	copy_slots(model, plan, nodes);
	plan->older = model->plans;
	model->plans = plan;
	if (!model->newest || model->newest->epoch < plan->epoch) {
		note_losses(model, plan, model->newest);
		model->newest = plan;
		(mapping_has_one_slot() ? trace_roles : trace_plan)(model, plan);
	}
	return plan;
}

uint16_t
rehearse_owner_at(const struct rehearse_model *model, const struct plan *plan, unsigned i, unsigned rank)
{
	uint16_t node = rank < plan->places[i] ? plan->owners[i][rank] : SIM_NOBODY;
	const struct sim_node *n = node == SIM_NOBODY ? NULL : &model->sim->nodes[node];

	return n && n->up && n->config.boot == plan->boots[node] ? node : SIM_NOBODY;
}
