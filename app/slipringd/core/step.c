/* One event into the cluster, and what the core does with each action that comes out. */
#include "slipringd/core/floor.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

/* Before the step's packets leave: they may carry a vote for this epoch. */
static void
floor_keep(struct core *core)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	uint64_t floor = cluster_epoch_floor(&core->cluster);
	struct error error;

	if (floor <= core->floor)
		return;
	core->floor = floor;
	if (floor_write(core->config.floor_file, floor, &error) == STATUS_OK)
		return;
	/* The cluster goes on: only if all its nodes restart at once could this number be given twice. */
	counter_add(core->counters, COUNTER_CLUSTER_FLOOR_FAILURES, 1);
	log_limited(&limit, LOG_LEVEL_ERROR, "epoch %llu is not on disk: %s", (unsigned long long)floor, error.text);
}

void
core_outcome(struct core *core)
{
	floor_keep(core);
	for (uint32_t i = 0; i < core->actions.count; i++) {
		const struct cluster_action *action = &core->actions.list[i];

		switch (action->kind) {
		case CLUSTER_SEND:
			core_net_send(core, action);
			break;
		case CLUSTER_NEWS:
			core_view_news(core, action);
			core->ring_dirty = true;
			core->over |= action->news == CLUSTER_REFUSED || action->news == CLUSTER_LEFT;
			break;
		case CLUSTER_TOPOLOGY:
			core->ring_dirty = true;
			break;
		case CLUSTER_MESSAGE:
		case CLUSTER_LOST:
			break;
		}
		if (!core_watching_action(core, action) && !core_copying_action(core, action))
			calls_action(core->calls, core->now, action);
	}
}

void
core_step(struct core *core, const struct cluster_event *event)
{
	cluster_step(&core->cluster, core->now, event, &core->actions);
	core_outcome(core);
}
