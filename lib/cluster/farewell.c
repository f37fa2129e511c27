/*
 * farewell.c - a node that is asked to stop tells all members, so that they can tell its end from a failure.
 *
 * With disks they then wait longer before they move its slots (authority_awaits_ns), until the operator *dismisses* it.
 * The packets are not acknowledged. Any voter that does not wait proposes the move, so a
 * lost farewell costs a full resync at worst, and a dismissal needs to reach only one voter.
 */
#include "cluster/cluster_state.h"

static void
tell_all(struct cluster *c, uint8_t section_type, struct view body)
{
	for (uint16_t i = 0; i < c->members.count; i++) {
		struct member *member = members_at(&c->members, i);
		struct draft draft;

		if (member == c->self || member->record.state >= PEER_DEAD)
			continue;
		draft_open_member(&draft, c, member);
		if (draft.packet) {
			uint8_t *section = peer_section_begin(&draft.out, section_type, 0);

			writer_bytes(&draft.out, body.data, body.len);
			peer_section_end(&draft.out, section);
		}
		draft_send(&draft);
	}
}

void
farewell_send(struct cluster *c)
{
	tell_all(c, PEER_FAREWELL, view_text(""));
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
	tell_all(c, PEER_DISMISSAL, view_of(body, sizeof body));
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
