/* What a handle knows of its nodes, told to the application. */
#include "client/handle.h"

void
slipring_cluster(const struct slipring *handle, struct slipring_cluster *cluster)
{
	*cluster = (struct slipring_cluster){ .epoch = handle->epoch, .member_count = handle->member_count,
		.owner_count = handle->rank_count, .lanes = handle->lane_count, .topologies = handle->refresh.adopted,
		.failovers = handle->failovers, .hedges = handle->hedges, .hedge_wins = handle->hedge_wins };
}

size_t
slipring_nodes(const struct slipring *handle, struct slipring_node *nodes, size_t size)
{
	size_t count = 0;

	for (uint32_t i = 0; i < handle->node_count; i++) {
		if (!handle->nodes[i]->known)
			continue;
		if (count < size)
			node_describe(handle->nodes[i], &nodes[count]);
		count++;
	}
	return count;
}
