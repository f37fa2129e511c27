#include "slipringd/persistence/status.h"

#include <stdio.h>
#include <string.h>
#include <xxhash.h>

enum { NAMES_SIZE = 128 };

static const struct cluster_member_view *
find_member(const struct cluster_view *cluster, uint64_t id)
{
	for (uint16_t i = 0; i < cluster->count; i++)
		if (ring_member_id(cluster->members[i].id, strlen(cluster->members[i].id)) == id)
			return &cluster->members[i];
	return NULL;
}

static bool
is_running(const struct cluster_member_view *member)
{
	return member && member->state != PEER_SUSPECTED && member->state != PEER_DEAD && member->state != PEER_LEFT;
}

bool
persistence_status_is_awaited(const struct core_view *view, const struct ring_topology *topology, uint16_t position)
{
	const struct cluster_member_view *member = find_member(&view->cluster, topology->members[position].id);

	if (view->cluster.awaits_table)
		return topology->members[position].state != RING_LEFT && member && member->has_disk &&
		    !is_running(member);
	return view->census_epoch == topology->epoch && view->census.candidate[position] > 0 && !is_running(member);
}

uint64_t
persistence_status_wait_ms(const struct core_view *view)
{
	if (view->cluster.recovery_ns == UINT64_MAX)
		return 0;
	return view->cluster.recovery_ns > view->mono_ns ? (view->cluster.recovery_ns - view->mono_ns) / NS_PER_MS : 0;
}

bool
persistence_status_has_majority(const struct cluster_view *cluster)
{
	uint32_t running = 0, members = 0;

	for (uint16_t i = 0; i < cluster->count; i++) {
		running += is_running(&cluster->members[i]);
		members += cluster->members[i].state != PEER_LEFT;
	}
	return 2 * running > members;
}

const struct cluster_member_view *
persistence_status_find_diskless(const struct cluster_view *cluster)
{
	for (uint16_t i = 0; i < cluster->count; i++)
		if (is_running(&cluster->members[i]) && !cluster->members[i].witness && !cluster->members[i].has_disk)
			return &cluster->members[i];
	return NULL;
}

/* "n2, n3". A list that does not fit ends with "...". */
static void
name_awaited(const struct core_view *view, const struct ring_topology *topology, char names[NAMES_SIZE])
{
	size_t len = 0;

	names[0] = '\0';
	for (uint16_t i = 0; i < topology->count && len < NAMES_SIZE; i++) {
		const struct cluster_member_view *member;

		if (!persistence_status_is_awaited(view, topology, i))
			continue;
		member = find_member(&view->cluster, topology->members[i].id);
		len += (size_t)snprintf(names + len, NAMES_SIZE - len, "%s%s", len > 0 ? ", " : "",
		    member ? member->id : "a forgotten node");
	}
	if (len >= NAMES_SIZE)
		memcpy(names + NAMES_SIZE - sizeof "...", "...", sizeof "...");
}

static uint64_t
advise_on_dispute(const struct cluster_view *cluster, char text[ADVICE_TEXT_SIZE])
{
	snprintf(text, ADVICE_TEXT_SIZE, "%s has another history of the cluster, as after a start with empty disks. "
	    "%s until you choose one with `slipring recover`. No data is overwritten meanwhile",
	    cluster->rival_count > 0 ? cluster->rivals[0].name : "a node",
	    cluster->is_disputed ? "This node refuses requests" : "It stays outside");
	return XXH3_64bits(text, strlen(text));
}

uint64_t
persistence_status_dormant(const struct core_view *view, const struct ring_topology *topology,
    char text[ADVICE_TEXT_SIZE])
{
	const unsigned long long wait_s = (persistence_status_wait_ms(view) + MS_PER_SEC - 1) / MS_PER_SEC;
	const uint32_t dormant = view->census.dormant;
	char names[NAMES_SIZE] = "";
	uint64_t hash;
	size_t len;

	text[0] = '\0';
	if (view->cluster.is_disputed || view->cluster.rival_count > 0)
		return advise_on_dispute(&view->cluster, text);
	if (!replication_status_awaits_disks(&view->cluster, &view->census))
		return 0;
	if (!persistence_status_has_majority(&view->cluster)) {
		snprintf(text, ADVICE_TEXT_SIZE, "the keys stay on the nodes' disks until a majority of the nodes "
		    "runs. Start the others");
	} else if (view->cluster.awaits_table) {
		name_awaited(view, topology, names);
		snprintf(text, ADVICE_TEXT_SIZE, "the cluster may have gone on without the disks that are here, and "
		    "waits for that of %s. Start what is missing, or run `slipring recover --accept-loss`",
		    names[0] ? names : "a node that now has an empty one");
	} else if (view->cluster.stopped || dormant == 0) {
		snprintf(text, ADVICE_TEXT_SIZE, "the keys are on the nodes' disks while the cluster stops or "
		    "starts. If a node is missing and a witness has restarted, a start waits for cluster.dead_delay");
	} else {
		name_awaited(view, topology, names);
		if (names[0])
			snprintf(text, ADVICE_TEXT_SIZE, "%s are dormant and wait for the disk of %s. Start what "
			    "is missing, or give up its writes with `slipring recover --accept-loss`",
			    replication_status_slots(dormant).text, names);
		else
			snprintf(text, ADVICE_TEXT_SIZE, "%s are dormant while the nodes compare their disks. "
			    "If this lasts, no disk is known to have their last writes, and only `slipring recover "
			    "--accept-loss` wakes them", replication_status_slots(dormant).text);
	}
	len = strlen(text);
	hash = XXH3_64bits(text, len);
	if (names[0] && wait_s > 0)
		snprintf(text + len, ADVICE_TEXT_SIZE - len,
		    ". Slots of which a running node has a recent copy wake in %llu s", wait_s);
	return hash;
}

void
persistence_status_diskless(const struct cluster_view *cluster, enum persistence_mode mode, char text[ADVICE_TEXT_SIZE])
{
	const struct cluster_member_view *diskless = persistence_status_find_diskless(cluster);

	text[0] = '\0';
	if (diskless && cluster->has_disks)
		snprintf(text, ADVICE_TEXT_SIZE, "%s runs without persistence, so its copies do not survive a "
		    "restart. Set the same persistence.mode on all nodes", diskless->id);
	else if (diskless && mode != PERSISTENCE_OFF)
		snprintf(text, ADVICE_TEXT_SIZE, "not in effect, as %s runs without it: a restart of all nodes loses "
		    "the keys. Set the same persistence.mode on all nodes",
		    diskless->id);
}

double
persistence_status_loading(const struct persistence_state *state, char text[LOADING_TEXT_SIZE])
{
	const uint64_t done = state->loaded_bytes, total = state->load_bytes, left_ms = state->load_left_ms;
	const double fraction = total == 0 ? 0 : done < total ? (double)done / (double)total : 1;
	const int len = snprintf(text, LOADING_TEXT_SIZE, "%u %% of %.1f MB", (unsigned)(100 * fraction),
	    (double)total / 1e6);

	if (left_ms != 0)
		snprintf(text + len, LOADING_TEXT_SIZE - (size_t)len, ", about %llu s left",
		    (unsigned long long)((left_ms + MS_PER_SEC - 1) / MS_PER_SEC));
	return fraction;
}
