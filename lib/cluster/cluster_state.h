/*
 * cluster_state.h - what the parts of the cluster share within a step.
 *
 * Purpose: prototypes between cluster.c (dispatch), draft.c (packets out), gossip.c,
 *   probe.c, join.c and messages.c. Nobody else includes this.
 * Threads: none. Memory: the cluster's; c->actions and c->now_ns are set during a step.
 */
#ifndef CLUSTER_CLUSTER_STATE_H
#define CLUSTER_CLUSTER_STATE_H

#include "base/mutation.h"
#include "cluster/cluster.h"

/* A packet being written. */
struct draft {
	struct cluster *c;
	struct member *member; /* whom it is for, or NULL for an address only */
	struct peer_address to;
	uint8_t *packet;       /* NULL: the step has no packet left */
	uint8_t *start;        /* behind the header */
	struct writer out;
	bool accusation_told;  /* the receiver's own record is in it */
};

/* The packet that was received, and the answer being written to it. */
struct arrival {
	struct cluster *c;
	struct peer_header header;
	struct peer_address from;
	uint64_t boot;
	struct member *member; /* the sender, when its life is the one in the table */
	bool for_us;           /* names our life */
	struct draft answer;
};

/* members_find(), for who is asked for again and again. */
static inline struct member *
member_of(struct cluster *c, uint64_t id)
{
	struct member *member = &c->members.places[c->recent];

	if (member->used && member->id == id)
		return member;
	member = members_find(&c->members, id);
	if (member)
		c->recent = (uint16_t)(member - c->members.places);
	return member;
}

/* NULL: the step has no room for it. */
static inline struct cluster_action *
action_add(struct cluster *c, enum cluster_action_kind kind)
{
	struct cluster_action *action = &c->actions->list[c->actions->count];

	if (c->actions->count == CLUSTER_ACTIONS_MAX) {
		c->counters.cut++;
		return NULL;
	}
	c->actions->count++;
	*action = (struct cluster_action){ .kind = kind };
	return action;
}

/* draft.c */
void draft_open(struct draft *draft, struct cluster *c, const struct peer_address *to, uint64_t to_boot,
    struct member *member);
void draft_open_member(struct draft *draft, struct cluster *c, struct member *member);
/* Fills the room left with news, seals and sends; gives the packet back when nothing was written. */
void draft_send(struct draft *draft);
/* Sends one section to every member that may be running. */
void draft_tell_all(struct cluster *c, uint8_t section_type, struct view body);
void draft_record(struct draft *draft, struct member *member);
/* Fills in an action of kind CLUSTER_SEND. */
void action_send(struct cluster *c, struct cluster_action *action, const struct peer_address *to, struct view packet);
/* What every packet of this node says first. */
void header_fill(struct peer_header *header, const struct cluster *c, uint64_t to_boot);
/* Of DUPLICATE and REFUSED: where the other process lives. */
void news_conflict(struct cluster *c, enum cluster_news news, const struct member *member, const struct peer_address *other);
void news_add(struct cluster *c, enum cluster_news news, const struct member *member, uint8_t state_before, uint64_t ns);

/* Whoever lives and is within reach has been heard after so long, though packets are lost. */
static inline uint64_t
patience_ns(const struct cluster *c)
{
	return 4 * c->config.heartbeat_ns;
}

/* gossip.c */
/* This node's own record goes out in a millisecond, and other news with it, not with the next heartbeat. */
void gossip_hurry(struct cluster *c);
void gossip_learn(struct arrival *arrival, const struct peer_record *record);
void gossip_records(struct arrival *arrival, struct view body);
void gossip_digest(struct arrival *arrival, struct view body);
void gossip_want(struct arrival *arrival, struct view body);
void gossip_tick(struct cluster *c);
/* Changes a member's state in our table, tells the caller, and spreads it. */
void gossip_state(struct cluster *c, struct member *member, const struct peer_record *record);
/* This node says something new of itself: at a higher incarnation than `above`. */
void gossip_self(struct cluster *c, uint8_t state, uint32_t above);
void gossip_sweep(struct cluster *c);
/* It may not be forgotten: it lives, or still owns slots, which only its record takes from it. */
bool gossip_needed(const struct cluster *c, const struct member *member);
void gossip_urgent_tick(struct cluster *c);
/* Tells a member what it is accused of. */
void gossip_tell(struct cluster *c, struct member *member);

/* messages.c */
/* Reads a PEER_LINK section from a member, meant for this life. */
void messages_receive(struct cluster *c, const struct member *sender, struct view section);
/* The step ends: sends what the link has to send. */
void messages_send(struct cluster *c);

/* probe.c */
void probe_tick(struct cluster *c);
void probe_section(struct arrival *arrival, const struct peer_section *section);
void probe_heartbeat(struct arrival *arrival, const struct peer_heartbeat *heartbeat);
/* Somebody wants to know: its answer is news, whatever else is heard from the member meanwhile. */
void probe_order(struct cluster *c, struct member *member);
void probe_pause(struct cluster *c, uint64_t late_ns);
/* A packet of a member's. After silence from all of them it was we who were cut off: nobody is to blame until they have been heard. */
void probe_heard(struct cluster *c, struct member *member);
void probe_watch(struct cluster *c);
uint64_t probe_deadline(const struct cluster *c);
/* Our own detector finds nothing wrong with it, or it spoke to us a moment ago. */
bool probe_fresh(const struct cluster *c, const struct member *member);
struct phi_config probe_phi(const struct cluster *c, const struct member *member);

/* feature_level.c */
/* Whether a packet's sender has the cluster's minimum level. `in` is at its first section. */
bool levels_admit(struct arrival *arrival, struct reader in);
/* Raises the minimum level and the founder's to these. */
void levels_adopt(struct cluster *c, const struct peer_levels *told);
void levels_tick(struct cluster *c);

/* pause.c */
/* This process was stopped. Timeouts that wait for other nodes do not count that time. */
void pause_postpone_timers(struct cluster *c, uint64_t stopped_ns);

/* join.c */
void join_hello(struct arrival *arrival, const struct peer_section *section);
void join_refused(struct arrival *arrival, const struct peer_section *section);
void join_send(struct cluster *c, const struct peer_address *to, uint64_t to_boot);
void join_tick(struct cluster *c);
/* A packet of another process with this node's id, meant for this life: both live. */
void join_duplicate(struct arrival *arrival);

/* terms.c */
enum { TERMS_LEN_MAX = PEER_SECTION_LEN + 1 + 4 * PEER_SETTINGS_MAX };
/*
 * Writes this node's terms after a HELLO, which a node of another history looks for only in the first section.
 * `id` is that of the receiver, or 0 if it is not known.
 */
void terms_compose(const struct cluster *c, struct writer *out, uint64_t id);
/* Whether this node may get to know a packet's sender. `in` is at its first section. */
bool terms_admit(struct arrival *arrival, struct reader in);

/* farewell.c */
void farewell_send(struct cluster *c);
void farewell_receive(const struct arrival *arrival);
void farewell_dismiss(struct cluster *c, struct member *member);
void farewell_on_dismissal(const struct arrival *arrival, struct view body);

#endif
