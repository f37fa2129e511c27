/*
 * farewell.c - a node that is asked to stop tells all members, so that they can tell its end from a failure.
 *
 * With disks they then wait longer before they move its slots (authority_awaits_ns), until the operator *dismisses* it.
 * The packets are not acknowledged. Any voter that does not wait proposes the move, so a
 * lost farewell costs a full resync at worst, and a dismissal needs to reach only one voter.
 */
#include "cluster/cluster_state.h"

void
farewell_send(struct cluster *c)
{
	draft_tell_all(c, PEER_FAREWELL, view_text(""));
}

void
farewell_receive(const struct arrival *arrival)
{
	arrival->member->farewell_boot = arrival->member->record.boot;
}

void
farewell_dismiss(struct cluster *c, struct member *member)
{
	uint8_t body[16];

	member->dismissed_boot = member->record.boot;
	store_le64(body, member->id);
	store_le64(body + 8, member->record.boot);
	draft_tell_all(c, PEER_DISMISSAL, view_of(body, sizeof body));
}

void
farewell_on_dismissal(const struct arrival *arrival, struct view body)
{
	struct reader in = reader_of(body.data, body.len);
	struct member *member = members_find(&arrival->c->members, reader_le64(&in));
	const uint64_t boot = reader_le64(&in);

	if (in.failed)
		arrival->c->counters.malformed++;
	else if (member && member->record.boot == boot)
		member->dismissed_boot = boot;
}
