/*
 * lease.h - leader leases: why an old leader cannot answer once a new one does.
 *
 * Purpose: a slot's leader answers reads from its own memory. If it is cut off, the other nodes give the slot to a new
 *   leader, and cannot notify the old one. The old leader would then return values that the new one has overwritten. A
 *   lease prevents that: it is a permission to answer that expires unless a majority keeps renewing it.
 *
 * Terms: a table says which nodes own and lead each slot, and its number is the epoch. The voters are the members, at
 *   most SYNC_VOTERS_MAX, that decide the next table by Paxos (authority.h). A node has one lease for all its slots.
 *
 * Rules:
 *   1. A leader answers only while it has a lease. Every quarter of config.lease_ns it sends a request to all voters.
 *      Once a majority has granted it, the lease lasts config.lease_ns from the moment the request was sent. So a
 *      grant that is delayed in the network cannot prolong the lease.
 *   2. A voter grants a request only if both nodes have the same current table, and the voter has not yet voted for a
 *      newer one (may_grant).
 *   3. A new leader waits 1.6 times the longest lease time of the members, from the moment it learns of the table that
 *      names it (cluster_lease_wait_ns).
 *
 * Why this is safe: suppose that epoch 8 moves a slot from A to B. A majority of the voters voted for epoch 8, and by
 *   rule 2 they grant nothing more under epoch 7. Any two majorities share a voter, so no request that A sends under
 *   epoch 7 from then on can get a majority. A's last lease therefore began before B learned of epoch 8. It ends at
 *   most A's lease time later (rule 1), and B waits longer than that (rule 3). A does not have to notice anything: its
 *   own clock stops it. To get a new lease A must first adopt epoch 8, and then it knows that B leads the slot.
 *
 * Example, with the default lease of 100 ms:
 *       0 ms  A sends a request under epoch 7, and a majority grants it. A may answer until 100 ms.
 *      10 ms  A is cut off from the other nodes, but not from its clients.
 *      50 ms  The voters commit epoch 8, and B learns that it leads. A still answers, and its values are current.
 *     100 ms  A's lease expires. Nobody answers for the slot.
 *     210 ms  B has waited 160 ms, and starts to answer.
 *
 * Clocks: each node measures durations on its own monotonic clock, so clocks need not be synchronized. They may run up
 *   to 20 % fast or slow: a slow A stretches 100 ms to 125 ms, and a fast B shortens 160 ms to 133 ms. A clock that
 *   stands still, as in some paused virtual machines, breaks the guarantee.
 *
 * Lease times: each process announces its own in its record, so they may differ (lease_times.c).
 * Shorter wait: a dead leader has usually requested nothing for a while. So for one second after a new table, each
 *   grant lists the members for which all of this voter's grants have run out. If a majority lists A,
 *   all of A's leases have expired, and B need not wait (cluster_lease_has_expired, lease_expiry.c).
 * New tables: a running lease stays valid when the table changes. A node that takes a slot over waits for it anyway.
 * One copy: no replica waits for a failover, so half of the voters suffice for rule 1, the node itself included. The
 *   others are no majority then. So of two nodes each goes on alone.
 * Without replication: all owners vote, and a slot changes hands only when its owner has restarted or is long dead. So
 *   these leases are long (lease_length_ns), and outlast short stalls. They need feature level 11 at all members.
 * Claims: lease requests also carry the leader's claims (claims.h), because the voters propose the next table.
 *
 * Threads: none. Memory: by value.
 * Invariants: 1. A grant counts only if the table lists the voter's boot id. A restarted voter may have forgotten
 *      that it voted for a newer table.
 *   2. Reports of expired leases count only when the voters have been the same for cluster_lease_wait_ns(). Then any
 *      lease that is still running has a grant from at least one member of the reporting majority.
 * Bounds: a node sends at most LEASE_ASKED_MAX requests at a time. More voters take several turns, and a longer lease.
 */
#ifndef CLUSTER_LEASE_H
#define CLUSTER_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/sync.h"
#include "proto/peer/feature.h"

enum { LEASE_ROUNDS = 4 /* of requests in the length of a lease */, LEASE_ASKED_MAX = 32 };

struct lease_times {
	uint64_t named_ns, changed_ns; /* the longest of the processes that the table names, and when that changed */
	uint64_t longest_ns;           /* the same, but it falls only when the leases of former tables have expired */
	uint64_t long_end_ns;          /* by then the leases of the last table without replication have expired */
	bool has_unknown;              /* the table names a process whose record this node never had */
};

/* One request to every voter. */
struct lease_round {
	uint64_t stamp_ns;                       /* when the first one was sent; 0: the entry is unused */
	uint64_t granted[RING_MEMBERS_MAX / 64]; /* by position: the voter has granted this request, or a later one */
	uint32_t count;
};

struct lease {
	struct lease_times times;
	struct lease_round rounds[LEASE_ROUNDS]; /* of this epoch, newest first */
	uint16_t asked;                         /* the position from which the newest round goes on; 0: it is over */
	uint64_t until_ns;                      /* end of the lease; 0 before the first one */
	uint64_t next_ns;                       /* when the next requests are sent */
	uint64_t begun_ns;                      /* when the current table was adopted */
	uint64_t voters_digest, voters_ns;      /* hash of the voters' boot ids, and when it last changed */
	uint8_t expired_by[RING_MEMBERS_MAX];   /* by position; bit n: voter n reports its lease as expired */
	uint8_t reported[RING_MEMBERS_MAX / 8]; /* this voter's report of expired leases: a bit for each position */
	uint64_t reported_ns;                   /* when that report was last updated */
	uint64_t expired;                       /* how often the lease expired while this node needed it */
	bool over;                              /* the expiry was already counted, or no lease is needed */
};

struct cluster;
struct arrival;
struct peer_section;

/* A process's position in the current table; RING_NOBODY if the table has another boot id or no replication. */
uint16_t lease_position(const struct cluster *c, uint64_t id, uint64_t boot);
/* The length of this node's leases under the current table. */
uint64_t lease_length_ns(const struct cluster *c);
/* The time on this node's clock after which another node's lease of this length has expired. */
uint64_t lease_outlast_ns(const struct cluster *c, uint64_t lease_ns);
/* Updates c->lease.times from the current table and the members' records. */
void lease_times_update(struct cluster *c);
/* Resets the grants and reports after a new table has become current. */
void lease_begin(struct cluster *c);
/* Sends lease requests to the voters when they are due. */
void lease_tick(struct cluster *c);
/* When lease_tick() is due next; UINT64_MAX if the table has no leases. */
uint64_t lease_deadline(const struct cluster *c);
/* Handles a PEER_LEASE section, which is a request or a grant. */
void lease_section(struct arrival *arrival, const struct peer_section *section);
/* Returns this voter's report: a bit, by position, for each member whose lease has expired. */
struct view lease_expired_members(struct cluster *c);
/* Records the report that came with a voter's grant. */
void lease_note_expired(struct cluster *c, uint32_t voter, struct view bits);
/* Handles a PEER_CLAIMS section. */
void lease_claims(struct arrival *arrival, struct view body);

#endif
