/* After a step of the cluster, the daemon stores the epoch floor, sends packets and logs events. */
#include "slipringd/core/floor.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"

/* Must run before the step's packets are sent, because they may carry a vote for this epoch. */
static void
persist_floor(struct core *core)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	const struct cluster_memo memo = cluster_memo(&core->cluster);
	struct error error;

	if (cluster_memo_equal(&memo, &core->memo))
		return;
	core->memo = memo;
	if (floor_write(core->config.floor_file, &memo, &error) == STATUS_OK)
		return;
	/* Continue anyway: this epoch could only be reused if all nodes restarted at once. */
	counter_add(core->counters, COUNTER_CLUSTER_FLOOR_FAILURES, 1);
	log_limited(&limit, LOG_LEVEL_ERROR, "epoch %llu is not on disk: %s", (unsigned long long)memo.floor,
	    error.text);
}

void
core_apply_actions(struct core *core)
{
	if (!core->config.persistence) /* else it is saved with the votes, which wait for that */
		persist_floor(core);
	core_net_send(core);
	for (uint32_t i = 0; i < core->actions.count; i++)
		if (core->actions.list[i].kind == CLUSTER_NEWS)
			core_view_add_event(core, &core->actions.list[i]);
}
