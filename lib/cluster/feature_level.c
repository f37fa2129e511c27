/* The cluster's feature level and its minimum (proto/peer/feature.h). */
#include "cluster/cluster_state.h"

#include "base/check.h"

#define TOO_OLD_PAUSE_NS (10 * NS_PER_SEC)

/* A dead member counts while it owns slots, because it may return and lead them without a change of table. */
static uint8_t
lowest_level(const struct cluster *c, uint8_t if_unknown)
{
	const struct ring_topology *ring = cluster_topology(c);
	uint8_t level = c->self->record.feature_level;

	for (uint16_t i = 0; i < c->members.count; i++) {
		const struct peer_record *record = &members_at(&c->members, i)->record;

		if (record->state < PEER_DEAD && record->feature_level < level)
			level = record->feature_level;
	}
	for (uint16_t i = 0; i < ring->count; i++) {
		const struct member *member = members_find(&c->members, ring->members[i].id);
		uint8_t announced = member ? member->record.feature_level : if_unknown;

		if (ring_state_owns(ring->members[i].state) && announced < level)
			level = announced;
	}
	return level;
}

uint8_t
cluster_feature_level(const struct cluster *c)
{
	return lowest_level(c, FEATURE_NONE);
}

uint8_t
cluster_known_feature_level(const struct cluster *c)
{
	return lowest_level(c, UINT8_MAX);
}

/* --- the minimum ------------------------------------------------------------------------------ */

bool
cluster_may_store(const struct cluster *c, uint8_t level)
{
	const struct peer_levels *levels = &c->authority.levels;

	return levels->minimum >= level || (levels->founder >= level && cluster_known_feature_level(c) >= level);
}

/* A node that acts as an earlier release knows neither level. */
void
levels_adopt(struct cluster *c, const struct peer_levels *told)
{
	struct peer_levels *levels = &c->authority.levels;

	if (levels->own == FEATURE_NONE || (told->minimum <= levels->minimum && told->founder <= levels->founder))
		return;
	levels->minimum = told->minimum > levels->minimum ? told->minimum : levels->minimum;
	levels->founder = told->founder > levels->founder ? told->founder : levels->founder;
	c->authority.changes += c->config.disk != 0;
	c->clients_learned++;
}

void
cluster_require_level(struct cluster *c, uint8_t level)
{
	levels_adopt(c, &(struct peer_levels){ .minimum = level });
}

/* So the setting may come with the upgrade: it does not cut off the nodes that still wait for theirs. */
void
levels_tick(struct cluster *c)
{
	const uint8_t wanted = c->config.min_feature_level;

	CHECK(wanted == FEATURE_NONE || wanted >= FEATURE_DATABASES);
	if (wanted > c->authority.levels.minimum && cluster_topology(c)->epoch != 0 &&
	    cluster_feature_level(c) >= wanted)
		cluster_require_level(c, wanted);
}

/* The sender gets no answer, because older releases would report any refusal as a duplicate node id. */
bool
levels_admit(struct arrival *arrival, struct reader in)
{
	struct cluster *c = arrival->c;
	struct peer_section first;
	struct cluster_action *news;

	if (peer_section_next(&in, &first) && first.type == PEER_LINK) /* such a header has no levels */
		return !arrival->member || arrival->member->record.feature_level >= c->authority.levels.minimum;
	if (arrival->header.levels.own >= c->authority.levels.minimum)
		return true;
	/* A full packet has no room for the whole level. */
	if (arrival->header.levels.own == PEER_HEADER_LEVEL_MAX && arrival->member &&
	    arrival->member->record.feature_level >= c->authority.levels.minimum)
		return true;
	if (c->now_ns >= c->too_old_ns && (news = action_add(c, CLUSTER_NEWS)) != NULL) {
		news->news = CLUSTER_TOO_OLD;
		news->id = arrival->header.sender;
		news->to = arrival->from;
		c->too_old_ns = c->now_ns + TOO_OLD_PAUSE_NS;
	}
	return false;
}
