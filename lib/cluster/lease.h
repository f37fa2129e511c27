/*
 * lease.h - until when a leader may answer, and what it says of its replicas.
 *
 * Purpose: a leader that is cut off cannot know that others have decided on a table in which somebody else leads its slots. So it answers only
 *   while it has a lease from a majority of the voters, and a new leader waits until all leases under older tables are over.
 * How: each owner asks all voters every quarter of a lease. A voter grants only for the table that it has in force itself, and no more after it has voted for a
 *   newer one. The next table needs votes of a majority, so with them the old leases end.
 * Clocks: a lease lasts config.lease_ns from when the question was sent, by the asker's clock. A new leader waits 1.6 times as long by its own. That is enough
 *   while clocks run up to 20 % too fast or too slow: 1 / 0.8 * 1.2 = 1.5.
 * A lease goes on when another table comes: whoever takes slots away waits for it in any case.
 * Who died has asked for no lease since. So for a while after a new table, voters say with their grants to whom they have granted none for long. When a majority says so of a member, the
 * leases that it had are over, and a new leader need not wait for it (cluster_lease_has_expired).
 * Claims ride on the same packets, since voters are those who may propose the next table (claims.h).
 * Threads: none. Memory: by value.
 * Invariants: 1. a grant counts only from the life of a voter that the table names. Another life may have forgotten how it voted.
 *   2. members are called quiet by voters that have not changed for longer than a lease lasts: any lease that may be left has a grant from one of this majority.
 * Bounds: SYNC_VOTERS_MAX packets every quarter of a lease. Without copies there are none.
 */
#ifndef CLUSTER_LEASE_H
#define CLUSTER_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/sync.h"

struct lease {
	uint64_t granted_ns[SYNC_VOTERS_MAX]; /* by voter: when the last question left that it granted under the table in force; 0: none */
	uint64_t until_ns;                    /* 0: there was no lease yet */
	uint64_t next_ns;                     /* voters are asked then */
	uint64_t begun_ns;                    /* the table in force came then */
	uint64_t voters_digest, voters_ns;    /* lives of all voters, and since when they are the same */
	uint8_t expired_by[RING_MEMBERS_MAX];      /* by position in force: bit n, voter n says that it is quiet */
	uint8_t reported[RING_MEMBERS_MAX / 8];   /* what this voter says: a bit for each position */
	uint64_t reported_ns;                     /* and since when it says so */
	uint64_t expired;                     /* how often it ended while this node needed it */
	bool over;                            /* it has ended, and that was counted, or none is needed */
};

struct cluster;
struct arrival;
struct peer_section;

/* A process's position in the current table; RING_NOBODY if the table names another boot id or has no copies. */
uint16_t lease_position(const struct cluster *c, uint64_t id, uint64_t boot);
/* Another table is in force. */
void lease_begin(struct cluster *c);
/* Asks voters when it is time to. */
void lease_tick(struct cluster *c);
/* UINT64_MAX: never, there are no copies. */
uint64_t lease_deadline(const struct cluster *c);
/* PEER_LEASE: a question, or a grant. */
void lease_section(struct arrival *arrival, const struct peer_section *section);
/* lease_expiry.c: members that this voter says are quiet, as bits by position; and what another voter says. */
struct view lease_expired_members(struct cluster *c);
void lease_note_expired(struct cluster *c, uint32_t voter, struct view bits);
/* PEER_CLAIMS */
void lease_claims(struct arrival *arrival, struct view body);

#endif
