/* Pub/sub across nodes (forward/broadcast.h) in the core's round. */
#include "node/state.h"

bool
broadcasting_on_action(struct node_logic *logic, const struct cluster_action *action)
{
	struct broadcast_record record;

	if (action->kind == CLUSTER_NEWS && action->news == CLUSTER_RESTARTED)
		broadcast_restarted(&logic->broadcast, action->id);
	if (action->kind != CLUSTER_MESSAGE || !broadcast_parse(action->message, &record))
		return false;
	broadcast_message(&logic->broadcast, logic->now, action->id, &record);
	return true;
}

void
broadcasting_on_table(struct node_logic *logic, const struct ring_topology *topology)
{
	const struct cluster *cluster = logic->config.cluster;
	uint64_t ids[RING_MEMBERS_MAX];
	uint32_t count = 0;

	for (const struct ring_member *at = topology->members; at < topology->members + topology->count; at++) {
		const struct member *member = members_find(&cluster->members, at->id);

		if (at->id != cluster->self->id && at->state != RING_LEFT && !(member && member_is_witness(member)))
			ids[count++] = at->id;
	}
	broadcast_members(&logic->broadcast, ids, count);
}

void
broadcasting_step(struct node_logic *logic)
{
	struct broadcast_post post;

	broadcast_tick(&logic->broadcast, logic->now);
	for (; broadcast_post(&logic->broadcast, logic->now, &post); logic->busy = true)
		if (cluster_post(logic->config.cluster, logic->now, post.member, post.head, post.body, BROADCAST_TAG) ==
		    CLUSTER_POST_UNREACHABLE)
			broadcast_unreachable(&logic->broadcast);
}
