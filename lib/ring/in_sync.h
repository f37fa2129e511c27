/*
 * in_sync.h - the in-sync set of each slot: the owners that hold every write that was acknowledged there.
 *
 * Purpose: with replication, a slot's leader is its first owner that is in sync. Each epoch names the in-sync sets, and
 *   only the next epoch can change them.
 * How: the table of owners follows from the topology alone (table.h), so that clients can compute it. The in-sync sets
 *   come with the epoch, one bit for each owner. ring_lead() moves each slot's leader to the front, so that the first
 *   owner is the node that executes requests.
 * Keepers: when members join or leave, a slot gets owners that have none of its items. Until their resync ends, a
 *   former owner that is in sync stays as the *keeper*, ranked after them. So the slot has as many complete copies as
 *   before, and no data is lost even with a single copy. There is no extra rank after RING_OWNERS_MAX owners. There
 *   the keeper replaces the last owner, and only if no owner is in sync.
 * Eligible replicas: an owner that leaves the in-sync set while less than a majority stays in it is listed as eligible.
 *   No write is acknowledged in a slot that has an eligible replica (the slot is "frozen"), so this replica keeps every
 *   acknowledged write and may lead later. Kafka's eligible leader replicas (KIP-966) follow the same idea.
 * Returning replicas: an eligible replica may lack unacknowledged writes, which clients can read once the slot is not
 *   frozen. So it returns in two epochs. In the first it is in sync but does not lead, and gets these keys.
 * Dormant slots: with persistence, a slot that no running node has waits for its owners' disks (cluster/dormant.h). Its
 *   in-sync set is empty, and the owners whose disks may be chosen are its candidates.
 * Threads: none of its own. Memory: the caller's. Pure.
 * Invariants: any other slot with an empty in-sync set has lost its data. Nobody executes it until a later epoch names
 *   owners that begin with no items.
 */
#ifndef RING_IN_SYNC_H
#define RING_IN_SYNC_H

#include "ring/table.h"

enum { RING_DORMANT = 0x80, RING_OWNER_BITS = (1 << RING_OWNERS_MAX) - 1 };

/* A keeper has bit owner_count of `synced` if it ranks after the owners, and else the bit of the owner it replaces. */
struct ring_in_sync {
	uint8_t synced[SLOT_COUNT];   /* bit n: owner n of the table that ring_build() makes */
	uint16_t keeper[SLOT_COUNT];  /* position of the keeper plus one, or 0 if there is none */
	/* Bits as in `synced`; an owner with both bits is returning. With RING_DORMANT, they are the candidates. */
	uint8_t eligible[SLOT_COUNT];
};

/* Adds the in-sync sets and the keepers to a table, and leaves each owner at its rank. */
void ring_apply_in_sync(struct ring_table *table, const struct ring_in_sync *in_sync);

/*
 * Like ring_apply_in_sync(), and moves each slot's leader to the front. The other owners keep their order. A slot with
 * no owner in sync keeps its order too, and its first owner executes nothing.
 */
void ring_lead(struct ring_table *table, const struct ring_in_sync *in_sync);

/* Whether owner n of a slot is in sync. */
static inline bool
ring_is_synced(const struct ring_table *table, uint16_t slot, unsigned n)
{
	return table->synced[slot] >> n & 1;
}

/* The bit of a slot's leader among its owners; 0 if nobody is in sync. */
static inline unsigned
ring_leader_bit(const struct ring_table *table, uint32_t slot)
{
	unsigned candidates = table->synced[slot] & ~table->returning[slot];

	return candidates & -candidates;
}

/* Whether owner n of a slot is an eligible replica. */
static inline bool
ring_is_eligible(const struct ring_table *table, uint16_t slot, unsigned n)
{
	return table->eligible[slot] >> n & 1;
}

/* Whether a slot has an eligible replica, so that no write may be acknowledged in it. */
static inline bool
ring_is_frozen(const struct ring_table *table, uint16_t slot)
{
	return table->eligible[slot] != 0;
}

static inline bool
ring_is_dormant(const struct ring_table *table, uint16_t slot)
{
	return table->dormant[slot] != 0;
}

/* Whether a slot of a replicated table is declared empty. */
static inline bool
ring_is_emptied(const struct ring_table *table, uint16_t slot)
{
	return table->synced[slot] == 0 && !ring_is_dormant(table, slot);
}

static inline bool
ring_in_sync_is_emptied(const struct ring_in_sync *in_sync, uint32_t slot)
{
	return in_sync->synced[slot] == 0 && !(in_sync->eligible[slot] & RING_DORMANT);
}

/* Whether owner n has all data of a slot. Without replication only the first owner does. */
static inline bool
ring_has_all(const struct ring_table *table, uint16_t slot, unsigned n)
{
	return table->copied ? ring_is_synced(table, slot, n) : n == 0;
}

/* The number of owners of each slot under a topology. */
uint16_t ring_owner_count(const struct ring_topology *topology);

/* Puts all owners of all slots in sync, with no keepers or eligible replicas; and tests for that state. */
void ring_in_sync_set_all(struct ring_in_sync *in_sync, uint16_t owner_count);
bool ring_in_sync_is_full(const struct ring_in_sync *in_sync, uint16_t owner_count);

/* Whether the sets are valid for a topology: they name only existing owners, and all keepers are members. */
bool ring_in_sync_check(const struct ring_in_sync *in_sync, const struct ring_topology *topology);

/* Whether a member is the keeper of some slot. */
bool ring_is_keeper(const struct ring_in_sync *in_sync, uint16_t position);

/* 64 bits that differ when any field differs. Without eligible replicas, older releases compute the same digest. */
uint64_t ring_in_sync_digest(const struct ring_in_sync *in_sync);

#endif
