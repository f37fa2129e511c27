/*
 * claims.h - the reports of leaders about their replicas in the current epoch.
 *
 * Purpose: only a slot's leader knows which replicas have finished a resync, and which have stopped acknowledging. The
 *   voters collect these claims, and the next proposer changes the in-sync sets accordingly.
 * How: members are identified by their positions in the current table, and the next table clears all claims. A leader
 *   always sends its complete list, which replaces its previous one.
 * Scope: a claim is about one epoch, and about the slots that its leader leads in that epoch. cluster_report() checks
 *   both before a claim enters the list. A packet names the epoch and the table's digest in its header.
 * Threads: none. Memory: by value, 16 KiB.
 * Invariants: the list is sorted by leader, then by replica.
 * Bounds: CLAIMS_MAX in total, and CLAIMS_OF_ONE_MAX for one leader. Further claims are dropped, and their leader
 *   repeats them in the next epoch.
 */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include <stdbool.h>
#include <stdint.h>

enum { CLAIMS_MAX = 4096, CLAIMS_OF_ONE_MAX = 600 };

enum claim {
	CLAIM_NONE = 0,
	CLAIM_RESYNCED = 1,    /* the replica has all data of the slots that this leader leads */
	CLAIM_SILENT = 2,    /* the replica does not acknowledge; about the leader itself: it has stopped leading */
	/*
	 * The replica fell silent after CLAIM_RESYNCED. The leader waits for it until the epoch ends, so a new epoch is
	 * required.
	 */
	CLAIM_WITHDRAWN = 3,
	/* A node can make these two claims about itself only. They are bits, and combine with CLAIM_SILENT. */
	CLAIM_NO_DATA = 4,   /* the table lists it as in sync or eligible in slots whose data it does not have */
	CLAIM_UNFREEZE = 8,  /* a write waits in a frozen slot that it leads, so the eligible replicas must go */
};

struct claims {
	uint32_t count;
	uint32_t list[CLAIMS_MAX]; /* leader << 16 | replica << 4 | claim */
};

/* Encodes a claim as a leader sends it: replica << 4 | claim. Lists of claims are sorted. */
static inline uint16_t
claim_of(uint16_t replica, enum claim claim)
{
	return (uint16_t)(replica << 4 | claim);
}

/* Replaces a leader's claims. Returns whether they have changed. */
bool claims_set(struct claims *claims, uint16_t leader, const uint16_t *list, uint32_t count);

enum claim claims_find(const struct claims *claims, uint16_t leader, uint16_t replica);

/* Returns the number of a leader's claims, and points *first at them. */
uint32_t claims_of(const struct claims *claims, uint16_t leader, const uint32_t **first);

#endif
