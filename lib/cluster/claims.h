/*
 * claims.h - what leaders say of their replicas, in the epoch in force.
 *
 * Purpose: only a slot's leader knows who has all of it, and who does not answer any more. Voters collect that; whoever proposes the next
 *   epoch marks owners accordingly.
 * How: members are called by their positions in the table in force, and all is forgotten with the next table. A leader always
 *   says all it has to say, so what it said before is replaced.
 * Scope: a claim is about one epoch, and about the slots that its leader leads in that epoch. cluster_report() checks
 *   both before a claim enters the list. A packet names the epoch and the table's digest in its header.
 * Threads: none. Memory: by value, 16 KiB.
 * Invariants: the list ascends by leader, then by replica.
 * Bounds: CLAIMS_MAX of all leaders, CLAIMS_OF_ONE_MAX of one. More find no place in this epoch, and are said again in the next one.
 */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include <stdbool.h>
#include <stdint.h>

enum { CLAIMS_MAX = 4096, CLAIMS_OF_ONE_MAX = 600 };

enum claim {
	CLAIM_NONE = 0,
	CLAIM_RESYNCED = 1,    /* the replica has everything of the slots that this leader leads */
	CLAIM_SILENT = 2,    /* it does not acknowledge; of the leader itself: it leads nothing any more */
	CLAIM_WITHDRAWN = 3, /* the same, and it was said to be filled before. The leader waits for it until the epoch ends, so another one must come */
	/* A node can make these two claims about itself only. They are bits, and combine with CLAIM_SILENT. */
	CLAIM_NO_DATA = 4,   /* the table lists it as in sync or eligible in slots whose data it does not have */
	CLAIM_UNFREEZE = 8,  /* a write waits in a frozen slot that it leads, so the eligible replicas must go */
};

struct claims {
	uint32_t count;
	uint32_t list[CLAIMS_MAX]; /* leader << 16 | replica << 4 | claim */
};

/* A claim as a leader tells it: replica << 4 | claim. Lists of them ascend. */
static inline uint16_t
claim_of(uint16_t replica, enum claim claim)
{
	return (uint16_t)(replica << 4 | claim);
}

/* Puts a leader's claims in the place of its former ones. Returns whether anything is new. */
bool claims_set(struct claims *claims, uint16_t leader, const uint16_t *list, uint32_t count);

enum claim claims_find(const struct claims *claims, uint16_t leader, uint16_t replica);

/* A leader's claims: returns how many there are, and where they begin. */
uint32_t claims_of(const struct claims *claims, uint16_t leader, const uint32_t **first);

#endif
