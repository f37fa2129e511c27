/*
 * recovery.h - recovery epochs (authority.h) under a table that names disks.
 *
 * Purpose: a recovery may start from a table that is not the last one. Its in-sync sets would then prefer an old disk
 *   to one that comes late, and have that one resynced.
 * Rules:
 *   1. A voter *vouches* if it knows the highest epoch that it has voted for: it is the process or has the disk that
 *      the table names, or it never had a disk and has kept its epoch file.
 *   2. The table is *in doubt* if a voter knows of a later one, or if those that do not vouch are a majority.
 *   3. Then the recovery waits for every member whose disk is absent, because that may bring the later table. Only the
 *      operator ends that wait.
 *   4. Then it goes on from the table that it has, and declares all slots rolled back, or empty. That forks the history
 *      (history.h), so a disk with a later table keeps its keys when it returns.
 *   5. A voter without a disk remembers only the number of a table. So the proposer saves a decided table before
 *      anybody uses it. Otherwise writes could be acknowledged under a table that no disk has.
 * Threads: none. Memory: the authority's. Pure.
 */
#ifndef CLUSTER_RECOVERY_H
#define CLUSTER_RECOVERY_H

#include "cluster/authority.h"

enum recovery_step {
	RECOVERY_PROPOSE, /* authority->proposal, which may have been changed */
	RECOVERY_LISTEN,  /* for more promises */
	RECOVERY_WAIT,    /* until !recovery_waits() */
};

/* A majority has promised to vote on a recovery epoch. */
enum recovery_step recovery_on_promises(struct authority *authority, const struct members *members);
/* Rule 1, for the member at a position of the current table. */
bool recovery_vouches(const struct authority *authority, const struct member *member, uint16_t position);
/* Rule 3. */
bool recovery_waits(const struct authority *authority, const struct members *members);
/* Whether rule 5 applies to the proposal. */
bool recovery_needs_table(const struct authority *authority);

#endif
