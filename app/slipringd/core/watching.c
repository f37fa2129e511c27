/* Keys that clients cache of other nodes, and those of other nodes' clients (forward/watch.h), inside the control core's loop. */
#include "slipringd/core/state.h"

bool
core_watching_init(struct core *core)
{
	return watch_init(&core->watch, core->cluster.self->id, core->config.cluster.boot, core->config.relays);
}

bool
core_watching_action(struct core *core, const struct cluster_action *action)
{
	struct watch_record record;

	if (action->kind == CLUSTER_LOST)
		watch_lost(&core->watch, action->tag);
	if (action->kind != CLUSTER_MESSAGE || !watch_parse(action->message, &record))
		return false;
	watch_message(&core->watch, core->now, action->id, &record);
	return true;
}

bool
core_watching_round(struct core *core)
{
	struct watch_post post;
	bool any = false;

	watch_tick(&core->watch, core->now);
	for (; watch_post(&core->watch, &post); any = true)
		watch_posted(&core->watch, cluster_post(&core->cluster, core->now, post.member, post.head, post.body, post.tag) == CLUSTER_POST_OK);
	return any;
}
