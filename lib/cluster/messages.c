/* Connects the caller's messages to the link: checks their destination, and turns link actions into cluster actions. */
#include "cluster/cluster_state.h"

#include "base/check.h"

_Static_assert((int)CLUSTER_ACTIONS_MAX <= (int)LINK_ACTIONS_MAX, "the link can fill a step");

/* The link numbers its peers as `members` does. */
static struct link_peer *
peer_of(struct cluster *c, const struct member *member)
{
	return link_peer_of(&c->link, (uint32_t)(member - c->members.places), member->id, member->record.boot);
}

enum cluster_post
cluster_post(struct cluster *c, struct now now, uint64_t id, struct view head, struct view body, uint64_t tag)
{
	struct member *member = member_of(c, id);

	CHECK(!c->actions);
	if (!member || member == c->self || !member_live(member) || c->left)
		return CLUSTER_POST_UNREACHABLE;
	return link_post(&c->link, now.mono_ns, peer_of(c, member), head, body, tag) ? CLUSTER_POST_OK :
	    CLUSTER_POST_BUSY;
}

uint64_t
cluster_bulk_ns(const struct cluster *c, uint64_t id)
{
	const struct member *member = members_find(&c->members, id);
	const struct link_peer *peer = member ? &c->link.peers[member - c->members.places] : NULL;

	return peer && peer->id == id ? peer->bulk_ns : 0;
}

bool
cluster_set_route(struct cluster *c, const struct member *member, uint16_t packet_max)
{
	CHECK(!c->actions && member != c->self);
	return link_set_route(&c->link, peer_of(c, member), packet_max);
}

/* Appends the link's actions to those of this step. */
static void
copy_link_actions(struct cluster *c)
{
	for (uint32_t i = 0; i < c->link.step.action_count; i++) {
		const struct link_action *done = &c->link.step.actions[i];

		if (done->kind == LINK_ARRIVED) {
			struct cluster_action *action = action_add(c, CLUSTER_MESSAGE);

			action->id = done->id;
			action->boot = done->boot;
			/* Copy field by field: one wide load after two narrow stores defeats store forwarding. */
			action->message.data = done->data.data;
			action->message.len = done->data.len;
		} else if (done->kind == LINK_SEND) {
			struct cluster_action *action = action_add(c, CLUSTER_SEND);

			action_send(c, action, &c->members.places[done->peer].record.address, done->data);
			action->peer = (uint16_t)done->peer;
			action->part_len = done->part_len;
			action->accepts_runs = c->link.peers[done->peer].accepts_runs;
		} else {
			struct cluster_action *action = action_add(c, CLUSTER_LOST);

			action->id = done->id;
			action->tag = done->tag;
		}
	}
	c->link.step.action_count = 0;
}

void
messages_receive(struct cluster *c, const struct member *sender, struct view section)
{
	c->link.step.actions_max = CLUSTER_ACTIONS_MAX - c->actions->count;
	link_receive(&c->link, peer_of(c, sender), section);
	copy_link_actions(c);
}

/* After a membership change, updates which of the link's peers are gone or unreachable. */
static void
peers_update(struct cluster *c)
{
	struct link *link = &c->link;

	for (uint32_t i = link->attached_count; i-- > 0;) {
		struct link_peer *peer = &link->peers[link->attached[i]];
		const struct member *member = &c->members.places[link->attached[i]];

		if (!member->used || member->id != peer->id || member->record.boot != peer->boot)
			link_forget(link, peer);
		else
			link_away(link, peer, !member_live(member));
	}
	c->peers_digest = c->members.digest;
}

void
messages_send(struct cluster *c)
{
	struct link_step *step = &c->link.step;

	if (c->peers_digest != c->members.digest)
		peers_update(c);
	if (link_deadline(&c->link) > c->now_ns)
		return;
	step->actions_max = CLUSTER_ACTIONS_MAX - c->actions->count;
	step->packets = c->actions->packets + c->actions->packet_count;
	step->packets_left = CLUSTER_PACKETS_MAX - c->actions->packet_count;
	step->envelope = &c->envelope;
	header_fill(&step->header, c, 0);
	link_send(&c->link);
	c->actions->packet_count = CLUSTER_PACKETS_MAX - step->packets_left;
	copy_link_actions(c);
}
