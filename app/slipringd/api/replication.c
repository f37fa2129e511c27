#include "slipringd/api/replication.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/now.h"
#include "ring/in_sync.h"
#include "slipringd/core/replication_status.h"

bool
api_replication_has_lease(const struct api_view *view)
{
	return view->now.cluster.copied && view->now.mono_ns < view->now.cluster.lease_ns;
}

void
api_replication_node_name(const struct api_view *view, uint64_t id, char name[PEER_ID_MAX + 1])
{
	uint16_t position = ring_find_id(&view->snapshot.topology, id);

	if (position == RING_NOBODY)
		snprintf(name, PEER_ID_MAX + 1, "%016" PRIx64, id);
	else
		api_view_name(view, position, name);
}

bool
api_replication_is_in_sync(const struct api_view *view, uint16_t slot, unsigned n)
{
	return ring_has_all(&view->snapshot.table, slot, n);
}

bool
api_replication_is_leader(const struct api_view *view, uint16_t slot, unsigned n)
{
	return n == 0 && api_replication_is_in_sync(view, slot, n);
}

/* --- status ------------------------------------------------------------------------------ */

static json_t *
resync_json(const struct replication_replica *replica)
{
	if (!replica->resyncing)
		return json_null();
	return json_pack("{s:f, s:o}", "progress", (double)replica->permille / 1000, "remaining_ms",
	    replica->left_ns == UINT64_MAX ? json_null() : json_integer((json_int_t)(replica->left_ns / NS_PER_MS)));
}

static json_t *
last_resync_json(const struct resync_summary *last)
{
	if (last->number == 0)
		return json_null();
	return json_pack("{s:I, s:I, s:I}", "slots", (json_int_t)last->slots, "bytes", (json_int_t)last->bytes,
	    "duration_ms", (json_int_t)(last->took_ns / NS_PER_MS));
}

static json_t *
replica_object(const struct api_view *view, const struct replication_replica *replica)
{
	char name[PEER_ID_MAX + 1];

	api_replication_node_name(view, replica->id, name);
	return json_pack("{s:s, s:I, s:I, s:I, s:I, s:o, s:o}",
	    "node_id", name,
	    "slots_in_sync", (json_int_t)replica->synced,
	    "slots_missing", (json_int_t)replica->missing,
	    "lag_records", (json_int_t)replica->lag,
	    "lag_ms", (json_int_t)(replica->lag_ns / NS_PER_MS),
	    "filling", resync_json(replica),
	    "filled", last_resync_json(&replica->last));
}

json_t *
api_replication_status(const struct api_view *view)
{
	const struct cluster_view *cluster = &view->now.cluster;
	const struct replication_view *copies = &view->now.copies;
	const bool is_in_doubt = copies->doubt.id != 0 && replication_status_of(cluster) == REPLICATION_STATUS_KEPT;
	char advice[ADVICE_TEXT_SIZE];
	json_t *replicas = json_array(), *status;

	replication_status_advice(cluster, &view->now.census, advice);
	if (!advice[0] && is_in_doubt) {
		char name[PEER_ID_MAX + 1];

		api_replication_node_name(view, copies->doubt.id, name);
		replication_status_doubt(&copies->doubt, name, advice);
	}
	for (uint16_t i = 0; i < copies->count; i++)
		json_array_append_new(replicas, replica_object(view, &copies->replicas[i]));
	status = json_pack("{s:s, s:o, s:I, s:I, s:I, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:o}",
	    "state", replication_status_name(replication_status_of(cluster)),
	    "advice", advice[0] ? json_string(advice) : json_null(),
	    "slots_short", (json_int_t)view->now.census.under_replicated,
	    "slots_moving", (json_int_t)view->now.census.moving,
	    "slots_emptied", (json_int_t)cluster->slots_emptied,
	    "paused", copies->paused,
	    "lease_held", api_replication_has_lease(view),
	    "leases_expired", (json_int_t)cluster->leases_expired,
	    "slots_led", (json_int_t)copies->own + copies->pending,
	    "slots_taking_over", (json_int_t)copies->pending,
	    "writes_short", (json_int_t)copies->counters.under_replicated_writes,
	    "takeovers", (json_int_t)copies->counters.takeovers,
	    "replicas", replicas);
	json_object_set_new(status, "table_changing", json_boolean(cluster->changes_version));
	json_object_set_new(status, "reconciling", json_boolean(is_in_doubt));
	return status;
}
