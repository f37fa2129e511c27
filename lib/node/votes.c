/* Hands unsaved votes to the thread that writes them, and tells the cluster when they are on the disk. */
#include "base/check.h"
#include "node/state.h"

void
votes_step(struct node_logic *logic, struct node_action *action)
{
	struct node_votes *votes = logic->config.votes;
	const struct cluster *cluster = logic->config.cluster;
	const uint64_t saved = votes->saved;
	struct writer out = writer_of(votes->bytes, CLUSTER_VOTES_LEN_MAX);
	uint64_t id;

	if (saved != votes->wanted || !cluster_has_unsaved_votes(cluster) || logic->over)
		return;
	if (saved != cluster->authority.saved) {
		if (node_logic_event(logic, &(struct cluster_event){ .kind = CLUSTER_SAVED, .id = saved }))
			action->kind = NODE_STEPPED;
		return;
	}
	id = cluster_votes_compose(cluster, &out);
	CHECK(!out.failed);
	votes->len = (uint32_t)(out.at - votes->bytes);
	votes->memo = cluster_memo(cluster);
	votes->wanted = id;
	action->kind = NODE_SAVE_VOTES;
}
