/* Client-side caching across nodes (forward/watch.h) in the core's round: sends and receives invalidations. */
#include "node/state.h"

bool
tracking_on_action(struct node_logic *logic, const struct cluster_action *action)
{
	struct watch_record record;

	if (action->kind == CLUSTER_LOST)
		watch_lost(&logic->watch, action->tag);
	if (action->kind != CLUSTER_MESSAGE || !watch_parse(action->message, &record))
		return false;
	watch_message(&logic->watch, logic->now, action->id, &record);
	return true;
}

void
tracking_step(struct node_logic *logic)
{
	struct watch_post post;

	watch_tick(&logic->watch, logic->now);
	while (watch_post(&logic->watch, &post)) {
		enum cluster_post posted =
		    cluster_post(logic->config.cluster, logic->now, post.member, post.head, post.body, post.tag);

		watch_posted(&logic->watch, posted == CLUSTER_POST_OK);
		logic->busy = true;
	}
}
