/*
 * in_sync.h - which owners of a slot are in sync: they hold everything that was ever acknowledged there.
 *
 * Purpose: with copies, a slot's leader is its first owner that is in sync. An epoch names the owners in sync, and only the next
 *   epoch can change that.
 * How: the table of owners follows from the topology alone (table.h), so that clients can compute it. The marks come with the epoch, a bit for each
 *   owner. ring_lead() puts a slot's leader first, so that whoever asks for the first owner gets the node that executes.
 * Keepers: when members come and go, a slot gets owners that have nothing of it yet. Until they are filled, a former owner in sync has a place behind
 *   them. So a slot has as many complete copies as before, and no data are lost even if there is only one. Beside RING_OWNERS_MAX owners there is no room,
 *   and nodes of older releases know no such place: there the keeper takes the last owner's place, and only if no owner is in sync.
 * Eligible replicas: an owner that leaves the in-sync set while less than a majority stays in it is listed as eligible.
 *   No write is acknowledged in a slot that has an eligible replica (the slot is "frozen"), so this replica keeps
 *   every acknowledged write and may lead later. Kafka's eligible leader replicas (KIP-966) follow the same idea.
 * Returning replicas: an eligible replica may lack unacknowledged writes that clients have read at the leader. So it
 *   returns in two epochs. In the first one it is in sync, but does not lead, and the leader sends it these keys.
 * Threads: none of its own. Memory: the caller's. Pure.
 * Invariants: a slot without anybody in sync has lost its data. Nobody executes it until the next epoch names owners that begin with an empty one.
 */
#ifndef RING_IN_SYNC_H
#define RING_IN_SYNC_H

#include "ring/table.h"

struct ring_in_sync {
	uint8_t synced[SLOT_COUNT];  /* bit n: owner n of the table that ring_build() makes, with the keeper in its place */
	uint16_t keeper[SLOT_COUNT]; /* 1 + position of the keeper; 0: there is none. Behind owner_count owners it has bit owner_count of `synced` */
	uint8_t eligible[SLOT_COUNT]; /* bits as in `synced`; an owner with both bits is returning */
};

/* Makes `table` one with copies, and leaves each owner at its rank. */
void ring_apply_in_sync(struct ring_table *table, const struct ring_in_sync *in_sync);

/*
 * Makes `table` one with copies. In each slot the first owner in sync moves to the front, with its mark; the others keep their order. A slot without
 * any owner in sync keeps its order: its first owner executes nothing until an epoch says more.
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

/* Whether owner n has everything of a slot. Without copies that is the first one alone. */
static inline bool
ring_has_all(const struct ring_table *table, uint16_t slot, unsigned n)
{
	return table->copied ? ring_is_synced(table, slot, n) : n == 0;
}

/* How many owners each slot has by a topology. */
uint16_t ring_owner_count(const struct ring_topology *topology);

/* Marks owner_count owners of all slots, without any keeper; and whether that is what marks say. */
void ring_in_sync_set_all(struct ring_in_sync *in_sync, uint16_t owner_count);
bool ring_in_sync_is_full(const struct ring_in_sync *in_sync, uint16_t owner_count);

/* Whether the marks make sense for a topology: no more owners than there are, and keepers that are members. */
bool ring_in_sync_check(const struct ring_in_sync *in_sync, const struct ring_topology *topology);

/* Whether a member has a place among the owners only because it keeps the data of a slot. */
bool ring_is_keeper(const struct ring_in_sync *in_sync, uint16_t position);

/* 64 bits that differ when any field differs. Without eligible replicas, older releases compute the same digest. */
uint64_t ring_in_sync_digest(const struct ring_in_sync *in_sync);

#endif
