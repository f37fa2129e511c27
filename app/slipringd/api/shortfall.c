#include "slipringd/api/shortfall.h"

#include "slipringd/config/compared.h"

static bool
holds_keys(const struct cluster_member_view *member)
{
	return !member->witness && member->state == PEER_ALIVE;
}

/* Returns null if the other members keep what this one promises. */
static json_t *
find_weaker(const struct cluster_view *cluster, const struct cluster_member_view *strict)
{
	const struct cluster_member_view *end = cluster->members + cluster->count;
	struct setting_difference found;

	if (strict->replication > cluster->replication_factor)
		return json_sprintf("cluster.replication_factor is %u on %s, but the cluster keeps %u. Give all nodes "
		    "the same value", strict->replication, strict->id, cluster->replication_factor);
	for (const struct cluster_member_view *at = cluster->members; strict->settings.count > 0 && at < end; at++)
		if (holds_keys(at) && compared_find_weakness(&at->settings, &strict->settings, &found))
			return json_sprintf("%s is %s on %s, but %s on %s. Give all nodes the same value", found.name,
			    found.other, strict->id, found.own, at->id);
	return nullptr;
}

json_t *
api_shortfall(const struct api_view *view)
{
	const struct cluster_view *cluster = &view->now.cluster;
	const struct cluster_member_view *with_disk = nullptr;

	for (uint16_t i = 0; view->core && i < cluster->count; i++) {
		const struct cluster_member_view *member = &cluster->members[i];
		json_t *text = holds_keys(member) ? find_weaker(cluster, member) : nullptr;

		if (text)
			return text;
		if (holds_keys(member) && member->has_disk)
			with_disk = member;
	}
	if (with_disk && !cluster->has_disks)
		return json_sprintf("%s has a persistence.mode, but persistence is not in effect in the cluster. Give "
		    "all nodes the same value", with_disk->id);
	return json_null();
}
