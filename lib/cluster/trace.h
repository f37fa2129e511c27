/*
 * trace.h - what a voter remembers of the newest table that it knows, even after a restart without a disk.
 *
 * Purpose: a recovery (authority.h) may start from a table that is not the last one. A process that is in sync by that
 *   table may then have missed writes. The voters' traces tell which processes cannot have, so that their slots keep
 *   their keys.
 * How: an owner *holds* a slot if it has every acknowledged write there: it is in sync or eligible. A voter's promise
 *   says which owners hold their slots in the newest table that it has had or accepted. It lists the members that hold
 *   all their slots, and the *classes* in which no owner lacks one. A class is one place among the same owners in the
 *   same order. If that table has other owners or voters than the recovery's base, the promise lists nothing.
 * Why that suffices: any later table has had the vote of one of the promising majority, as long as the voters are the
 *   same. And a process gets back into an in-sync set only if it learns of the table that has removed it.
 * Refutation: a ballot for the very next table may have ended without a majority. That is certain once enough voters
 *   promise without knowing of it, and then no trace counts. A recovery that would otherwise empty a slot waits for
 *   their promises, for dead_delay at most.
 * Threads: none. Memory: by value.
 * Bounds: only the first 64 members are listed by themselves. With more than five members or three copies, classes
 *   share their bits, so an owner that lacks some slots may be taken to lack others too.
 */
#ifndef CLUSTER_TRACE_H
#define CLUSTER_TRACE_H

#include "proto/peer/peer.h"
#include "ring/table.h"

struct authority;
struct authority_table;
struct member;
struct members;

struct table_trace {
	uint64_t shape; /* a digest of the table's topology and voters */
	struct peer_trace owners;
};

/* Whether the member at a position holds all its slots. */
static inline bool
trace_lists(const struct peer_trace *trace, uint16_t position)
{
	return position < 64 && (trace->intact >> position & 1);
}

/* Whether owner n of a slot holds it. The owners must be at their ranks (ring_apply_in_sync). */
bool trace_holds(const struct peer_trace *trace, const struct ring_table *table, uint16_t slot, unsigned n);
struct peer_trace trace_of_all(void);
/* Leaves in *trace what both say. */
void trace_intersect(struct peer_trace *trace, const struct peer_trace *other);

/* These two raise authority->known. Call them before the table replaces the current one. */
void trace_on_vote(struct authority *authority, const struct authority_table *table);
void trace_on_table(struct authority *authority, const struct authority_table *table);
/* For a promise of a node that knows of a later table than its current one. */
struct peer_trace trace_for_promise(const struct authority *authority);

/* For the proposer. `told` is the highest epoch that the voter knows of. */
void trace_on_promise(struct authority *authority, const struct member *voter, uint16_t position, uint64_t told,
    const struct peer_trace *trace);
/* Whether the promises show that the table which some voters know of was not decided. */
bool trace_is_refuted(const struct authority *authority);
/* Whether a recovery that has a majority of promises must wait for further ones. */
bool trace_awaits_promises(struct authority *authority, const struct members *members);

#endif
