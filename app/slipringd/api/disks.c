#include "slipringd/api/disks.h"

#include <stdio.h>
#include <stdlib.h>

#include "ring/in_sync.h"
#include "slipringd/api/cluster.h"
#include "slipringd/persistence/status.h"

enum { RANGES_MAX = 16 };

static enum persistence_mode
mode_of(const struct api_view *view)
{
	return (enum persistence_mode)view->config->config->persistence_mode;
}

/* --- status ----------------------------------------------------------------------------------- */

static json_t *
dormant_ranges(const struct api_view *view)
{
	const struct ring_table *table = &view->snapshot.table;
	json_t *ranges = json_array();

	for (uint16_t slot = 0; !view->now.cluster.awaits_table && view->now.census.dormant > 0 &&
	    slot < SLOT_COUNT; slot++) {
		uint16_t first = slot;

		while (slot < SLOT_COUNT && ring_is_dormant(table, slot))
			slot++;
		if (slot > first && json_array_size(ranges) < RANGES_MAX)
			json_array_append_new(ranges, json_pack("[i, i]", first, slot - 1));
	}
	if (view->now.cluster.awaits_table)
		json_array_append_new(ranges, json_pack("[i, i]", 0, SLOT_COUNT - 1));
	return ranges;
}

static json_t *
awaited_list(const struct api_view *view)
{
	json_t *list = json_array();

	for (uint16_t i = 0; i < view->snapshot.topology.count; i++) {
		char name[PEER_ID_MAX + 1];

		if (!persistence_status_is_awaited(&view->now, &view->snapshot.topology, i))
			continue;
		api_view_name(view, i, name);
		json_array_append_new(list,
		    json_pack("{s:s, s:i}", "node_id", name, "slots",
		    view->now.cluster.awaits_table ? SLOT_COUNT : view->now.census.candidate[i]));
	}
	return list;
}

static json_t *
describe_history(const struct peer_history *history, uint64_t epoch, const char *node_id)
{
	return json_pack("{s:o, s:s, s:I, s:i}", "history", json_sprintf("%08x", history->id), "node_id", node_id,
	    "epoch", (json_int_t)epoch, "nodes_running", history->running);
}

static json_t *
history_list(const struct api_view *view)
{
	const struct cluster_view *cluster = &view->now.cluster;
	json_t *list = json_array();

	if (cluster->rival_count > 0)
		json_array_append_new(list,
		    describe_history(&cluster->history, cluster->epoch, view->config->config->node_id));
	for (const struct dispute_rival *at = cluster->rivals; at < cluster->rivals + cluster->rival_count; at++)
		json_array_append_new(list, describe_history(&at->history, at->epoch, at->name));
	return list;
}

json_t *
api_disks_status(const struct api_view *view)
{
	static const char *const modes[] = { "off", "snapshot", "batch", "always" };
	const struct cluster_view *cluster = &view->now.cluster;
	json_t *awaited = awaited_list(view);
	bool counts_down = json_array_size(awaited) > 0 && persistence_status_has_majority(cluster) &&
	    cluster->recovery_ns != UINT64_MAX;
	char advice[ADVICE_TEXT_SIZE] = "";

	if (view->core && persistence_status_dormant(&view->now, &view->snapshot.topology, advice) == 0)
		persistence_status_diskless(cluster, mode_of(view), advice);
	return json_pack("{s:s, s:b, s:s?, s:b, s:I, s:I, s:o, s:o, s:o, s:o, s:b, s:o}", "mode", modes[mode_of(view)],
	    "in_effect", view->core ? cluster->has_disks : mode_of(view) != PERSISTENCE_OFF,
	    "advice", advice[0] ? advice : NULL, "stopped", cluster->stopped,
	    "slots_rolled_back", (json_int_t)cluster->rollbacks, "slots_dormant", (json_int_t)view->now.census.dormant,
	    "dormant_ranges", dormant_ranges(view), "waiting_for", awaited,
	    "wait_ms", counts_down ? json_integer((json_int_t)persistence_status_wait_ms(&view->now)) : json_null(),
	    "history", cluster->epoch > 0 ? json_sprintf("%08x", cluster->history.id) : json_null(),
	    "disputed", cluster->is_disputed, "histories", history_list(view));
}

/* --- orders ----------------------------------------------------------------------------------- */

static bool
may_order(const struct api_view *view, struct http_reply *reply)
{
	if (mode_of(view) == PERSISTENCE_OFF)
		http_refuse(reply, REFUSAL_NO_PERSISTENCE, "this node runs with persistence.mode off");
	else if (view->now.cluster.is_disputed)
		http_refuse(reply, REFUSAL_NO_TOPOLOGY, api_cluster_refusal(view));
	else if (!view->now.cluster.has_disks)
		http_refuse(reply, REFUSAL_NO_PERSISTENCE,
		    "persistence is not in effect for this cluster, so its keys are not kept; see /cluster/status");
	else if (!persistence_status_has_majority(&view->now.cluster))
		http_refuse(reply, REFUSAL_NO_TOPOLOGY,
		    "this node cannot reach a majority of its cluster, which must agree; start the other nodes");
	else
		return true;
	return false;
}

bool
api_disks_may_stop(const struct api_view *view, struct http_reply *reply)
{
	const struct cluster_member_view *diskless = persistence_status_find_diskless(&view->now.cluster);
	char text[ADVICE_TEXT_SIZE];

	if (!diskless || diskless->self)
		return may_order(view, reply);
	snprintf(text, sizeof text, "%s runs without persistence, so keys would be lost; set persistence.mode there",
	    diskless->id);
	http_refuse(reply, REFUSAL_NO_PERSISTENCE, text);
	return false;
}

bool
api_disks_may_recover(const struct api_view *view, struct http_reply *reply)
{
	if (!may_order(view, reply))
		return false;
	if (view->now.census.dormant == 0)
		http_refuse(reply, REFUSAL_NOT_DORMANT, "no slot is dormant, so there is nothing to recover");
	return view->now.census.dormant > 0;
}

bool
api_disks_may_keep(const struct api_view *view, const char *history, uint64_t *id, struct http_reply *reply)
{
	const struct cluster_view *cluster = &view->now.cluster;
	char *end;

	*id = strtoull(history, &end, 16);
	for (uint32_t i = 0; end == history + 8 && *end == '\0' && i < cluster->rival_count; i++)
		if (*id == cluster->history.id || *id == cluster->rivals[i].history.id)
			return true;
	http_refuse(reply, REFUSAL_UNKNOWN_HISTORY, cluster->rival_count == 0 ?
	    "this node hears no node of another history, so there is nothing to choose" :
	    "no node has this history; `slipring recover` lists them");
	return false;
}
