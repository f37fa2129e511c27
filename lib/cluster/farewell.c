/*
 * farewell.c - a node that is asked to stop tells all members, so that operators can tell its end from a failure.
 *
 * Nothing but the wording depends on this, so the packets are sent once, and older releases may skip them.
 */
#include "cluster/cluster_state.h"

void
farewell_send(struct cluster *c)
{
	for (uint16_t i = 0; i < c->members.count; i++) {
		struct member *member = members_at(&c->members, i);
		struct draft draft;

		if (member == c->self || member->record.state >= PEER_DEAD)
			continue;
		draft_open_member(&draft, c, member);
		if (draft.packet)
			peer_section_end(&draft.out, peer_section_begin(&draft.out, PEER_FAREWELL, 0));
		draft_send(&draft);
	}
}

void
farewell_receive(const struct arrival *arrival)
{
	arrival->member->farewell_boot = arrival->member->record.boot;
}
