#include "slipringd/api/warnings.h"

#include <stdio.h>
#include <time.h>

#include "ring/mapping.h"
#include "slipringd/api/replication.h"
#include "slipringd/client_tls.h"
#include "slipringd/config/compared.h"
#include "slipringd/config/doors.h"
#include "slipringd/users.h"
#include "slipringd/core/replication_status.h"
#include "store/protection.h"

/* Equal nodes differ a little: in their shares of the slots, and in `memory` if it is a percentage of the machine's. */
#define MEMORY_TOLERANCE 0.9

/* The memory in MiB of a member that owns slots and is up; 0 for any other, and if it is not known. */
static uint32_t
memory_mib_at(const struct api_view *view, const uint32_t *slots, uint16_t position)
{
	const struct cluster_member_view *member = api_view_member(view, position);

	return member && member->state == PEER_ALIVE && slots[position] > 0 ? member->memory_mib : 0;
}

/*
 * The peer with the most memory per slot, among those that have clearly more than this member both in total and per
 * slot; RING_NOBODY if there is none. The total matters because a node that is joining has only a few slots yet.
 */
static uint16_t
find_larger_peer(const struct api_view *view, const uint32_t *slots, uint16_t position)
{
	double own_mib = memory_mib_at(view, slots, position), most_per_slot;
	uint16_t found = RING_NOBODY;

	if (own_mib == 0)
		return RING_NOBODY;
	most_per_slot = own_mib / slots[position] / MEMORY_TOLERANCE;
	for (uint16_t i = 0; i < view->snapshot.topology.count; i++) {
		double mib = memory_mib_at(view, slots, i);

		if (mib * MEMORY_TOLERANCE > own_mib && mib / slots[i] > most_per_slot) {
			most_per_slot = mib / slots[i];
			found = i;
		}
	}
	return found;
}

/* Names one member for each setting, so that the list stays short. */
static void
warn_of_settings(const struct cluster_view *cluster, const struct cluster_member_view *self, json_t *warnings)
{
	struct setting_difference found;

	for (uint32_t index = 0; index < self->settings.count; index++)
		for (uint16_t i = 0; i < cluster->count; i++) {
			if (!compared_differ(&self->settings, &cluster->members[i].settings, index, &found))
				continue;
			json_array_append_new(warnings, json_sprintf("%s is %s on %s, but %s on %s. Give all nodes the "
			    "same value.", found.name, found.own, self->id, found.other, cluster->members[i].id));
			break;
		}
}

/* A member's settings come with its first heartbeat. */
static void
warn_of_users(const struct cluster_view *cluster, const struct cluster_member_view *self, json_t *warnings)
{
	const struct cluster_member_view *with = compared_users(&self->settings) != 0 ? self : NULL;
	const struct cluster_member_view *without = with || self->witness ? NULL : self, *other = NULL;

	for (const struct cluster_member_view *at = cluster->members; at < cluster->members + cluster->count; at++) {
		const uint32_t digest = compared_users(&at->settings);

		if (at->witness || at->state != PEER_ALIVE ||
		    (at->settings.count == 0))
			continue;
		if (digest == 0)
			without = without ? without : at;
		else if (!with)
			with = at;
		else if (digest != compared_users(&with->settings))
			other = at;
	}
	if (with && without)
		json_array_append_new(warnings, json_sprintf("%s has users, but %s enforces none, so its clients can "
		    "use all keys. Set auth.users_file on all nodes.",
		    with->id, without->id));
	if (other)
		json_array_append_new(warnings, json_sprintf("%s and %s have different users. Give all nodes the same "
		    "auth.users_file, and reload each.", with->id, other->id));
}

static void
warn_of_users_file(const struct acl *acl, json_t *warnings)
{
	const char *text = users_file_openness(users_lock(acl));

	users_unlock();
	if (text)
		json_array_append_new(warnings, json_string(text));
}

static void
warn_of_fullness(const struct api_config *config, json_t *warnings)
{
	struct store *store = node_store(config->node);
	char text[FULL_TABLE_TEXT_SIZE];
	struct shard_stats stats;

	if (full_table_describe(&config->condition->full_table, &node_config(config->node)->store, text))
		json_array_append_new(warnings, json_string(text));
	store_stats(store, &stats);
	const char *remedy = stats.tables_full > 0 ? "enlarge its hash table" : "raise its memory setting";
	if (store_fullness(store) == FULLNESS_NO_RESYNC)
		json_array_append_new(warnings, json_sprintf("Protected keys fill this node, so it cannot hold all its "
		    "replicas, and writes that add data are refused. Delete keys, change `eviction`, or %s.",
		    remedy));
	else if (store_fullness(store) != FULLNESS_NONE)
		json_array_append_new(warnings, json_sprintf("Protected keys fill this node, or nearly so. It refuses "
		    "writes that add data then. Delete keys, change `eviction`, or %s.", remedy));
}

static void
warn_of_refused_resyncs(const struct api_view *view, json_t *warnings)
{
	const struct replication_view *copies = &view->now.copies;
	char name[PEER_ID_MAX + 1];

	for (uint16_t i = 0; i < copies->count; i++) {
		if (!copies->replicas[i].has_no_room)
			continue;
		api_replication_node_name(view, copies->replicas[i].id, name);
		json_array_append_new(warnings, json_sprintf(REPLICATION_STATUS_NO_ROOM, name));
	}
}

static void
warn_of_tls(const struct api_view *view, json_t *warnings)
{
	const struct node_config *node = node_config(view->config->node);
	struct tls_handshakers *handshakers = node->tls.filter.handshakers;
	char text[CLIENT_TLS_TEXT_SIZE];

	if (!handshakers)
		return;
	if (client_tls_judge(tls_handshakers_validity(handshakers), time(NULL), text) != CERTIFICATE_VALID)
		json_array_append_new(warnings, json_string(text));
	for (uint16_t i = 0; node->serve.resp_tls_port != 0 && i < view->now.cluster.count; i++) {
		const struct cluster_member_view *member = &view->now.cluster.members[i];

		if (!member->self && member->state == PEER_ALIVE && member->clients.resp_tls_port == 0) {
			json_array_append_new(warnings, json_sprintf("%s has no TLS port, so its slots are missing "
			    "from the slot map of TLS clients. Set tls.cert on all nodes.", member->id));
			break;
		}
	}
}

static void
warn_of_spare(const struct api_config *config, json_t *warnings)
{
	struct links_report links;

	node_links(config->node, &links);
	for (uint32_t i = 0; i < links.count; i++)
		if (!links.list[i].is_active && !links.list[i].is_up)
			json_array_append_new(warnings, json_sprintf("Interface %s has no link, so this node has no "
			    "spare port. Check the cable, the switch's port and the log.", links.list[i].interface));
}

static void
warn_of_doors(const struct config *config, json_t *warnings)
{
	struct problems open = { .count = 0 };

	doors_warn(config, &open);
	for (uint32_t i = 0; i < open.count; i++)
		json_array_append_new(warnings, json_string(open.list[i].text));
}

json_t *
api_warnings(const struct api_view *view)
{
	const struct persistence_state *persistence = node_config(view->config->node)->serve.persistence;
	struct store *store = node_store(view->config->node);
	json_t *warnings = json_array();
	uint32_t slots[RING_MEMBERS_MAX], owners = 0;

	if (persistence && persistence->hung)
		json_array_append_new(warnings, json_string("The disk does not answer, so this node cannot log writes. "
		    "It recovers by itself when the disk does."));
	else if (persistence && persistence->full && !persistence->failed)
		json_array_append_new(warnings, json_string("The disk is full, so writes are refused. Free disk space, "
		    "enlarge the volume or flush the cache; the node then recovers by itself."));
	else if (persistence && persistence->failed)
		json_array_append_new(warnings, json_string("The log cannot be written, so writes are refused. "
		    "Free disk space or repair the disk; the node then recovers by itself."));
	else if (persistence && persistence->checkpoint_failed)
		json_array_append_new(warnings, json_string("The last snapshot or checkpoint has failed. "
		    "Free disk space or repair the disk, and run SAVE."));
	warn_of_fullness(view->config, warnings);
	warn_of_refused_resyncs(view, warnings);
	warn_of_spare(view->config, warnings);
	warn_of_tls(view, warnings);
	warn_of_doors(view->config->config, warnings);
	if (node_config(view->config->node)->serve.acl)
		warn_of_users_file(node_config(view->config->node)->serve.acl, warnings);
	for (uint16_t i = 0; i < view->now.cluster.count; i++) {
		if (!view->now.cluster.members[i].self)
			continue;
		warn_of_settings(&view->now.cluster, &view->now.cluster.members[i], warnings);
		warn_of_users(&view->now.cluster, &view->now.cluster.members[i], warnings);
	}
	if (!view->placed)
		return warnings;
	ring_shares(&view->snapshot.table, slots, NULL);
	for (uint16_t i = 0; i < view->snapshot.topology.count; i++)
		owners += slots[i] > 0;
	for (uint16_t i = 0; i < view->snapshot.topology.count; i++) {
		uint16_t larger = find_larger_peer(view, slots, i);
		const struct cluster_member_view *member = api_view_member(view, i), *peer;
		bool weight_helps = owners > view->snapshot.table.owner_count;
		char sizes[96];

		if (larger == RING_NOBODY)
			continue;
		peer = api_view_member(view, larger);
		if (mapping_has_one_slot())
			snprintf(sizes, sizeof sizes, "%u MiB against %u", member->memory_mib, peer->memory_mib);
		else
			snprintf(sizes, sizeof sizes, "%u MiB for %u slots, against %u MiB for %u", member->memory_mib,
			    slots[i], peer->memory_mib, slots[larger]);
		json_array_append_new(warnings, json_sprintf("%s has less memory than %s (%s), so it %s earlier. Raise "
		    "its memory setting%s.", member->id, peer->id, sizes,
		    eviction_takes_strings(store_eviction(store)) ? "evicts keys" : "is full",
		    weight_helps ? ", or lower its cluster.virtual_nodes" : ""));
	}
	return warnings;
}
