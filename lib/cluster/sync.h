/*
 * sync.h - chooses the in-sync sets and the voters of the next table.
 *
 * Purpose: with replication, a table lists for each slot the owners that have every acknowledged write: the in-sync set
 *   (ring/in_sync.h). This module derives the next table's sets from the current ones, from the state of the members,
 *   and from the leaders' claims about their replicas (claims.h).
 * Rules:
 *   1. A member that restarts leaves all in-sync sets.
 *   2. An owner joins an in-sync set only when the slot's leader reports that its resync is complete.
 *   3. A silent member leaves an in-sync set, unless it is the last one in it.
 *   4. When all members of a set are gone for good, the set becomes empty, and the slot's data is lost. In the
 *      following table, all owners that have seen the empty set start with an empty slot.
 *   5. Replicas that leave a set become eligible if less than a majority stays in it (ring/in_sync.h). They return
 *      when the leader reports them, and they replace the set when its members are dead or gone.
 *   6. If a leader cannot reach a majority of a slot's owners, but the proposer can, the leader is removed instead.
 *   With one slot, succession.h chooses the leader among the in-sync set.
 *   With persistence, dormant.h comes before rule 4, and every table is replicated, even with one owner for each slot.
 * Why rule 4 takes two tables: an owner may have old data of the slot and miss an epoch. Suppose that a single table
 *   both emptied the slot and listed this owner as in sync. If the owner missed that table, it would conclude from the
 *   next one that it had been in sync all along, and serve its old data.
 * How: sync_needs_table() is cheap and runs on every tick. sync_build_table() computes the owners of all slots, which
 *   takes some milliseconds. It runs only after a change, when it is this node's turn to propose.
 * Moves: with one owner for each slot, replication is on only while slots move from one live node to another.
 * Early removal: a Suspected member that the proposer does not hear either leaves the in-sync sets at once. That is
 *   safe, because it is resynced when it returns. So requests wait for a dead node for about 200 ms, and not until it
 *   is declared Dead.
 * Threads: none. Memory: about 1.3 MiB, from sync_create().
 * Bounds: SYNC_VOTERS_MAX voters.
 */
#ifndef CLUSTER_SYNC_H
#define CLUSTER_SYNC_H

#include "cluster/authority.h"
#include "cluster/claims.h"
#include "cluster/dormant.h"
#include "ring/in_sync.h"
#include "ring/slot.h"

enum {
	SYNC_VOTERS_MAX = 7,
	/* With two nodes, the loss of either would block all decisions. A witness can be the third. */
	SYNC_OWNERS_MIN = 3,
};

/* Whether a member may stay in its in-sync sets in the next table. */
enum sync_status {
	SYNC_PRESENT = 0,
	SYNC_ABSENT, /* silent or asking to be removed: it stays only where no other member can serve */
	SYNC_GONE /* restarted, left, or Dead for long: its data is lost */
};

struct sync {
	struct ring_in_sync marks[4];            /* storage for the authority's four tables */
	struct ring_table before, after;         /* owners in the current table, and in the one being built */
	uint64_t before_digest;                  /* digest of the table from which `before` was built, or 0 */
	uint64_t in_sync[RING_MEMBERS_MAX / 64]; /* members that are in some in-sync set, by current position */
	uint64_t replaceable[RING_MEMBERS_MAX / 64]; /* those that share a slot with an in-sync or eligible replica */
	uint64_t owning[RING_MEMBERS_MAX / 64];  /* members that own some slot, unlike a spare */
	uint64_t missed[RING_MEMBERS_MAX / 64];  /* those with a slot that has no majority in sync */
	uint8_t next_in_sync[SLOT_COUNT];        /* bit n: owner n of `before` stays in sync if it keeps the slot */
	uint8_t next_eligible[SLOT_COUNT];       /* bit n: it does not, but has every acknowledged write */
	uint8_t returning[SLOT_COUNT];           /* bit n: it is in sync in the next table, but must not lead yet */
	uint16_t was[RING_MEMBERS_MAX];          /* maps a position in the next table to the current one */
	uint16_t will_be[RING_MEMBERS_MAX];      /* the reverse mapping */
	uint8_t status[RING_MEMBERS_MAX];        /* enum sync_status, by current position */
	struct claims claims;
	uint64_t resynced[RING_MEMBERS_MAX / 64]; /* replicas that this node reported as resynced in this epoch */
	uint64_t seen[RING_MEMBERS_MAX / 64];    /* members that are known to have the current table */
	uint64_t unheard[RING_MEMBERS_MAX / 64]; /* members from which this node has had no packet lately */
	uint64_t suspect[RING_MEMBERS_MAX / 64]; /* silent members that are not Dead and not asking to be removed */
	struct slot_set emptied;                 /* declared empty since the last cluster_take_emptied() */
	bool has_empty_slots;                    /* the current table has slots that are declared empty */
	bool urgent;                             /* requests wait for the next table */
	bool completes;                          /* it only adds resynced owners, and all that are missing */
	bool unclear;                            /* an owner is silent, but not yet suspected */
	bool forced;                             /* a new epoch is needed even if the table stays the same */
	/* Slots may change owners without replication. sync_build_table() makes sure that their data moves first. */
	bool moves;
	bool lists_eligible;                     /* the new table may list eligible replicas */
	/* Hash of all inputs of the next table, and its value when a build last produced no change. */
	uint64_t key, unchanged_key;
	uint64_t heir, heir_end_ns;              /* id of the member that is to lead (handover.h), or 0 */
	uint32_t dead_voters;                    /* voters that are Dead, and should be replaced */
	const struct peer_trace *holders;        /* during sync_rebuild_table() */
	void *scratch;                           /* for ring_build() */
	struct dormant dormant;
};

static inline bool
sync_has(const uint64_t *bits, uint16_t i)
{
	return bits[i / 64] >> i % 64 & 1;
}

static inline void
sync_add(uint64_t *bits, uint16_t i)
{
	bits[i / 64] |= 1ull << i % 64;
}

/* Position of a slot's leader in a table whose owners are at their ranks (ring_apply_in_sync), or RING_NOBODY. */
static inline uint16_t
sync_leader(const struct ring_table *table, uint32_t slot)
{
	unsigned bit = ring_leader_bit(table, slot);

	return bit ? table->owners[__builtin_ctz(bit)][slot] : RING_NOBODY;
}

/* Returns NULL if there is no memory. */
struct sync *sync_create(void);
void sync_destroy(struct sync *sync);

/*
 * Returns whether membership, claims or votes may require a new table. `changed` means that the members in *wanted
 * differ from the current ones. Sets wanted->copied if the table should be replicated.
 */
bool sync_needs_table(const struct authority *authority, const struct members *members, uint64_t now_ns,
    struct authority_table *wanted, bool changed);

/* The members of a topology that own slots. */
uint32_t sync_owner_count(const struct ring_topology *ring);

/*
 * Whether a member of the next topology is a witness, or is drained and can be the third voter beside two owners. For a
 * member that is no longer known, the current table decides.
 */
bool sync_is_witness(const struct authority *authority, const struct members *members, const struct ring_topology *ring,
    uint16_t position);

/* Whether the next topology has enough voters for replication. */
bool sync_can_replicate(const struct authority *authority, const struct members *members,
    const struct ring_topology *ring);


/* sync_slot.c: sets sync->next_in_sync, sync->next_eligible and sync->returning for one slot. */
void sync_slot_decide(const struct authority *authority, uint16_t slot);

/* Fills sync->before with the owners and in-sync sets of the current table. */
void sync_owners(const struct authority *authority);

/* Completes *wanted, whose members are set, and computes its digest. Returns false if no new table is needed. */
bool sync_build_table(const struct authority *authority, const struct members *members, struct authority_table *wanted);

/* Builds *wanted again. Owners count as gone in the slots that they do not hold by `holders` (trace.h). */
void sync_rebuild_table(const struct authority *authority, const struct members *members,
    const struct peer_trace *holders, struct authority_table *wanted);

/* Empties all in-sync sets of a table, because a newer table that nobody remembers may have been committed. */
void sync_forget(struct authority_table *table);

/* Counts the slots that have data under `from` and have lost it under `to`. */
uint32_t sync_lost(const struct authority_table *from, const struct authority_table *to);

/* Counts the slots in which eligible replicas replace the whole in-sync set between the two tables. */
uint32_t sync_restored(const struct authority_table *from, const struct authority_table *to);

/* Resets the state that belongs to one epoch, after a new table has become current. */
void sync_begin(struct authority *authority);

#endif
