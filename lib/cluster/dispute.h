/*
 * dispute.h - what a node does when it meets *rivals*: nodes of another history (history.h).
 *
 * Rules:
 *   1. Rivals greet each other, and ignore all else that they hear. So neither side's disks change.
 *   2. If one side's table lists a node of the other, both *refuse*: they hold no leases, decide no tables and admit no
 *      new nodes. A side of several running nodes does not refuse because of a single one.
 *   3. The operator chooses the history to keep. The nodes of the other one *yield*: their processes end, and start
 *      again with their data set aside.
 *   4. A single node that has nothing to lose yields unasked.
 * Threads: none. Memory: by value. Pure.
 * Bounds: DISPUTE_RIVALS_MAX nodes are followed. A silent one is forgotten after ten greetings.
 */
#ifndef CLUSTER_DISPUTE_H
#define CLUSTER_DISPUTE_H

#include "proto/peer/peer.h"

enum { DISPUTE_RIVALS_MAX = 8 };

struct dispute_rival {
	uint64_t id, boot, epoch;
	uint64_t met_ns, heard_ns;
	struct peer_address address;
	struct peer_history history; /* `running` is 0 unless it greets this process */
	char name[PEER_ID_MAX + 1];
};

struct dispute {
	struct dispute_rival rivals[DISPUTE_RIVALS_MAX];
	uint32_t count;
	uint64_t greet_ns;
	uint64_t told_ns;  /* until then this node refuses because another one of its history does */
	uint64_t blank_ns; /* since when rule 4 applies; 0: it does not */
	uint64_t yield_ns; /* when the others have been told, so that the process may end; 0: it does not yield */
	bool is_chosen;
	bool is_unwritten; /* set by the caller: no client has ever written to this node's disk */
};

struct cluster;
struct arrival;

static inline bool
rival_is_confirmed(const struct dispute_rival *rival)
{
	return rival->history.running > 0;
}

/* Returns whether a packet may be read. `in` stands at its first section. */
bool dispute_admit(struct arrival *arrival, struct reader in);
void dispute_tick(struct cluster *c);
/* Rule 3. Does nothing if neither this node nor a rival has that history. */
void dispute_keep(struct cluster *c, uint32_t history);

#endif
