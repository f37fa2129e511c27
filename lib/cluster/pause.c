/*
 * Timers after this process was stopped (SIGSTOP, a frozen virtual machine, a long stall).
 *
 * A timeout that waits for other nodes must count only the time in which this node could have heard them. So the start
 * of each such timeout moves forward by the length of the stop. Example: a member has been Dead for 2 s of a dead_delay
 * of 10 s when this node stops for a minute. Afterwards 8 s remain, in which the member can show that it is back.
 *
 * Leases are not moved, because they are promises about real time. Neither are periodic timers and retransmissions:
 * they only fire once, immediately.
 */
#include "cluster/cluster_state.h"

/* Moves the start of a timeout. Zero means that the timeout is not running. */
static void
postpone_start(const struct cluster *c, uint64_t *start_ns, uint64_t stopped_ns)
{
	if (*start_ns != 0)
		*start_ns = *start_ns + stopped_ns < c->now_ns ? *start_ns + stopped_ns : c->now_ns;
}

static void
postpone_member(const struct cluster *c, struct member *member, uint64_t stopped_ns)
{
	postpone_start(c, &member->since_ns, stopped_ns);
	postpone_start(c, &member->unmarked_ns, stopped_ns);
	if (member->vouched_ns != 0)
		member->vouched_ns += stopped_ns;
	member->stopped_ns += stopped_ns;
}

static void
postpone_authority(struct cluster *c, uint64_t stopped_ns)
{
	struct authority *authority = &c->authority;

	postpone_start(c, &authority->start_ns, stopped_ns);    /* listening for a cluster before founding one */
	postpone_start(c, &authority->alone_ns, stopped_ns);    /* dead_delay after a majority came back into view */
	postpone_start(c, &authority->voted_ns, stopped_ns);    /* another proposer's round */
	postpone_start(c, &authority->accepted_ns, stopped_ns); /* the outcome of this node's vote */
	postpone_start(c, &authority->round_ns, stopped_ns);    /* votes in this node's own round */
	postpone_start(c, &authority->differs_ns, stopped_ns);  /* the turns of proposers with lower ids */
	postpone_start(c, &authority->changed_ns, stopped_ns);  /* membership settling down */
	if (c->sync)
		postpone_start(c, &c->sync->dormant.since_ns, stopped_ns); /* missing candidates */
}

void
pause_postpone_timers(struct cluster *c, uint64_t stopped_ns)
{
	for (uint16_t i = 0; i < c->members.count; i++) {
		struct member *member = members_at(&c->members, i);

		if (member != c->self && member->record.state != PEER_LEFT)
			postpone_member(c, member, stopped_ns);
	}
	postpone_authority(c, stopped_ns);
	if (c->leave_at_ns != 0)
		c->leave_at_ns += stopped_ns;
}
