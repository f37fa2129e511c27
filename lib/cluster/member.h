/*
 * member.h - the table of members: what is believed of each, and which news holds.
 *
 * Purpose: one order of news about a member, the same everywhere: first the incarnation,
 *   then the boot nonce, then the state's rank (Joining < Alive < Leaving < Suspected < Dead < Left, proto/peer/peer.h).
 *   Only a member raises its own incarnation; a restarted one raises it over its former life.
 *   No clock decides anything. A digest over all of it tells in one comparison
 *   whether two nodes believe the same.
 * Threads: none. Memory: at init, for `max` members; a member keeps its place.
 * Invariants: 1. order lists the used places by ascending id. 2. digest is the xor over
 *   all members. 3. hot_count members are hot.
 * Bounds: max members, MEMBER_ACCUSERS_MAX accusers of one.
 */
#ifndef CLUSTER_MEMBER_H
#define CLUSTER_MEMBER_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/phi.h"
#include "proto/peer/peer.h"

enum { MEMBER_ACCUSERS_MAX = 8 };

struct member {
	struct peer_record record;
	uint64_t id;           /* ring_member_id() of record.id */
	uint64_t since_ns;     /* in this state, by our clock */
	uint64_t heard_ns;     /* last packet from its present life that was meant for ours */
	uint64_t stopped_ns;   /* how long this process has been stopped since then */
	uint64_t vouched_ns;   /* until then somebody's word counts: it answered a probe */
	uint64_t told_ns;      /* last told what it is accused of */
	uint64_t tried_ns;     /* Dead: last tried to reach */
	uint64_t unmarked_ns;  /* with copies: an epoch took its marks last, as it was Suspected */
	uint64_t leased_ns;    /* by then all leases that this node has granted it have expired */
	uint64_t named_boot;   /* its last process that a table named and whose record this node had; 0: none */
	uint32_t named_lease_us; /* from that record */
	uint64_t named_epoch;  /* in which this node has first seen that process named */
	uint64_t table_digest; /* what it last said it believes */
	uint64_t epoch;        /* of its table, as of its last packet that was not data */
	uint64_t interval_ns;  /* of its heartbeats */
	uint64_t sequence_in;  /* of its heartbeats */
	uint64_t probe_nonce;  /* of the probe in flight; 0: none */
	uint64_t probe_ns;     /* when it left */
	uint64_t rival_boot;   /* of the last process that claimed its id and host name from another address */
	uint64_t rival_ns;     /* when that process did so first */
	uint64_t related_boot; /* this process of it was last heard with a history that is related to ours */
	uint64_t farewell_boot; /* this process of it has said that it was asked to stop */
	uint64_t dismissed_boot; /* the operator has said that no process follows this one */
	uint64_t accusers[MEMBER_ACCUSERS_MAX];
	uint32_t memory_mib;   /* as in its last heartbeat */
	struct peer_settings settings; /* likewise */
	uint8_t history_flags; /* enum peer_history_flag, as in that packet */
	uint8_t minimum_level; /* likewise the cluster's minimum feature level */
	uint8_t accuser_count;
	uint8_t hot;           /* how often its record is still to be passed on */
	bool used;
	bool watched;          /* we judge its heartbeats */
	bool watching;         /* it judges ours: we send it heartbeats */
	bool doubted;          /* our own detector suspects it */
	uint8_t probe_tries;   /* a probe that was ordered: pings left; 0: nobody waits for an answer */
	bool probe_nacked;     /* somebody who was asked to ping it answered */
	struct phi phi;
};

struct members {
	struct member *places;
	uint16_t *order;
	uint64_t digest;
	uint16_t count, max, hot_count;
	uint32_t mutation;
};

/* Whether it is silent because it was asked to stop. */
static inline bool
member_was_stopped(const struct member *member)
{
	return (member->record.state == PEER_SUSPECTED || member->record.state == PEER_DEAD) &&
	    member->farewell_boot == member->record.boot;
}

/* It votes, and owns nothing. */
static inline bool
member_is_witness(const struct member *member)
{
	return member->record.abilities & PEER_WITNESS;
}

/* It is up and is to stay. Such members are asked about others, and confirm what is said of them. */
static inline bool
member_stays(const struct member *member)
{
	return member->record.state == PEER_ALIVE || (member->record.state == PEER_LEAVING && member_is_witness(member));
}

/* When its silence began, not counting the time in which this process was stopped. */
static inline uint64_t
member_silent_since_ns(const struct member *member)
{
	return member->heard_ns + member->stopped_ns;
}

/* False: no memory. */
bool members_init(struct members *members, uint16_t max);
void members_deinit(struct members *members);

/* Which of two records about one member holds: < 0, 0, > 0 as a is older, the same, newer than b. */
int member_compare(const struct peer_record *a, const struct peer_record *b);

/* A member by id, or NULL. */
struct member *members_find(const struct members *members, uint64_t id);

/* The lowest feature level of the members that run. */
uint8_t members_lowest_level(const struct members *members);

/* Position in the order of the first member whose id is at least `id`; count when there is none. */
uint16_t members_position(const struct members *members, uint64_t id);

static inline struct member *
members_at(const struct members *members, uint16_t position)
{
	return &members->places[members->order[position]];
}

/* Takes in a new member; NULL: full. The id must not be there. */
struct member *members_add(struct members *members, const struct peer_record *record, uint64_t now_ns);
void members_remove(struct members *members, struct member *member);

/* Replaces what is believed of a member. Accusers of an older incarnation are forgotten. */
void members_set(struct members *members, struct member *member, const struct peer_record *record, uint64_t now_ns);

/* Passes its record on `times` times more. */
void members_heat(struct members *members, struct member *member, uint8_t times);
void members_cool(struct members *members, struct member *member);

/* Notes who suspects it; true when nobody knew of this accuser. 0 is nobody. */
bool member_accuse(struct member *member, uint64_t accuser);

/* Up or expected back: part of the watch, and to be gossiped with. */
static inline bool
member_live(const struct member *member)
{
	return member->record.state >= PEER_JOINING && member->record.state <= PEER_SUSPECTED;
}

const char *member_state_name(uint8_t state);

void members_check(const struct members *members);

#endif
