#include "slipringd/api/parts.h"

#include <stdlib.h>

#include "ring/leaders.h"

struct api_part *
api_parts_take(const struct api_view *view, enum api_parts_of which, uint32_t *count)
{
	const struct ring_topology *topology = &view->snapshot.topology;
	struct api_part *parts = calloc(topology->count + 1u, sizeof *parts);
	bool leads[RING_MEMBERS_MAX];

	ring_leaders(&view->snapshot.table, leads);
	*count = 0;
	for (uint16_t i = 0; parts && i < topology->count; i++) {
		const struct cluster_member_view *member = api_view_member(view, i);
		struct api_part *part = &parts[*count];
		bool dead = !member || member->state == PEER_DEAD || member->state == PEER_LEFT;
		bool holds = which == API_PARTS_HOLDERS && ring_state_owns(topology->members[i].state) && !dead;
		bool serves = which == API_PARTS_SERVERS && member && !member->witness && member->state != PEER_LEFT;

		if (!leads[i] && !holds && !serves)
			continue;
		part->id = topology->members[i].id;
		part->target = view->core ? part->id : 0;
		part->position = i;
		part->dead = dead;
		api_view_name(view, i, part->name);
		++*count;
	}
	return parts;
}
