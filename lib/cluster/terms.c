/*
 * Keeps a new node out of a cluster whose promises it would weaken, such as one without persistence.
 *
 * Every HELLO comes with the sender's settings. The new node compares them, and does not introduce itself if its own
 * are weaker. A node that has been a member may have any settings, so that they can be changed node by node.
 */
#include "cluster/cluster_state.h"

#define WEAKER_PAUSE_NS (10 * NS_PER_SEC)

/* A witness has no such settings, and passes on those of a member. */
static const struct peer_settings *
find_terms(const struct cluster *c)
{
	for (uint16_t i = 0; c->config.witness && i < c->members.count; i++) {
		const struct member *member = members_at(&c->members, i);

		if (member->record.state == PEER_ALIVE && member->settings.count > 0)
			return &member->settings;
	}
	return &c->config.settings;
}

void
terms_compose(const struct cluster *c, struct writer *out, uint64_t id)
{
	const struct ring_topology *ring = cluster_topology(c);

	peer_terms_compose(out, find_terms(c), (ring->epoch != 0 ? PEER_HAS_TABLE : 0) |
	    (ring_find_id(ring, id) != RING_NOBODY ? PEER_LISTS_YOU : 0));
}

/* A cluster of one may be joining another cluster, but a node that joins it is not compared in its place. */
static bool
is_new_to(const struct cluster *c, uint8_t flags)
{
	if (c->config.memo.floor != 0 || (flags & PEER_LISTS_YOU))
		return false;
	return c->standing == PEER_JOINING || (c->members.count == 1 && (flags & PEER_HAS_TABLE));
}

/* A node that serves by itself goes on with that. */
static void
stay_out(struct arrival *arrival, const struct peer_settings *stricter)
{
	struct cluster *c = arrival->c;

	if (c->now_ns < c->weaker_ns)
		return;
	c->weaker_ns = c->now_ns + WEAKER_PAUSE_NS;
	c->stricter = *stricter;
	c->refused |= c->standing == PEER_JOINING;
	news_conflict(c, CLUSTER_WEAKER, c->self, &arrival->from);
}

bool
terms_admit(struct arrival *arrival, struct reader in)
{
	struct cluster *c = arrival->c;
	struct peer_section section = {};
	struct peer_settings settings;
	struct reader body;

	if (!c->config.is_weaker || !is_new_to(c, PEER_HAS_TABLE))
		return true;
	while (section.type != PEER_TERMS)
		if (!peer_section_next(&in, &section))
			return true;
	body = reader_of(section.body.data, section.body.len);
	if (!is_new_to(c, section.flags) || !peer_settings_parse(&body, &settings) ||
	    !c->config.is_weaker(&c->config.settings, &settings))
		return true;
	/* Only an answer says whether the table lists this node. A HELLO without the sender's boot does not join. */
	if (!arrival->for_us && (section.flags & PEER_HAS_TABLE) && c->standing == PEER_JOINING)
		join_send(c, &arrival->from, 0);
	else
		stay_out(arrival, &settings);
	return false;
}
