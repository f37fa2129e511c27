/*
 * table.h - who owns which slot: the partition table and the topology it follows from.
 *
 * Purpose: a topology (numbered epoch, members, replication) gives a table of 16384
 *   slots, each with min(replication, owning members) distinct owners, best first. The
 *   table is a pure function of the topology: the same bytes in every node and client.
 *   doc/reference/RING.md specifies it to the bit; tests/vectors/ring.json holds examples.
 * Versions: version 1 draws owners for each slot, version 2 for each run of slots. A topology's stage says which one
 *   applies. The stages in between mix the two: from one to the next a slot changes at most one owner.
 * One slot: if all keys have slot 0 (mapping.h), every slot has the owners that version 1 gives to slot 0. A topology
 *   may *pin* one member, which is then the first owner (cluster/succession.h).
 * Threads: none of its own. A snapshot is written before it is published and never
 *   after; workers read it under RCU through one pointer.
 * Memory: everything is the caller's; nothing is allocated. A snapshot has 232 KiB.
 * Invariants: 1. members ascend by id, strictly; indexes are distinct.
 *   2. the owners of a slot are distinct members that own (ring_state_owns).
 *   3. ranks past ring_places() hold RING_NOBODY. 4. a member owns at most its capacity,
 *   except at the stages between the versions, and with one slot.
 * Bounds: RING_MEMBERS_MAX members, RING_OWNERS_MAX owners a slot.
 */
#ifndef RING_TABLE_H
#define RING_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

enum {
	RING_MEMBERS_MAX = 1024, /* versions have 10 bits for the node index */
	RING_OWNERS_MAX = 5,
	RING_WEIGHT_DEFAULT = 64, /* virtual_nodes: the unit of weight */
	RING_NOBODY = 0xffff,
	RING_RUN_SLOTS = 18, /* 911 runs. With those that capacities cut in two, 16 members stay below 1024 ranges */
	RING_MOVE_PARTS = 8, /* each stage begins to move one more of these parts of the slots */
	RING_STAGE_LAST = RING_MOVE_PARTS + RING_OWNERS_MAX - 1,
};

/* What a topology says of a member. On the wire of TOPOLOGY too. */
enum ring_state {
	RING_ALIVE = 1,     /* owns slots */
	RING_SUSPECTED = 2, /* owns slots and keeps its traffic */
	RING_DEAD = 3,      /* owns its slots until an epoch takes them away; to be skipped */
	RING_JOINING = 4,   /* known, owns nothing yet */
	RING_LEAVING = 5,   /* known, owns nothing more */
	RING_LEFT = 6,      /* remembered, so that its index is not given away */
};

struct ring_member {
	uint64_t id;     /* ring_member_id() of the node id */
	uint32_t rack;   /* 0: no rack, a failure domain of its own */
	uint16_t index;  /* node index in versions, below RING_MEMBERS_MAX */
	uint16_t weight; /* 1..65535 */
	uint8_t state;   /* enum ring_state */
	bool is_pinned;  /* only with one slot */
	uint8_t pad[6];  /* 0 */
};

struct ring_topology {
	uint64_t epoch;  /* counter; never goes back */
	uint64_t digest; /* ring_topology_digest(): of all but epoch */
	uint16_t count;
	uint8_t replication; /* owners wanted a slot, 1..RING_OWNERS_MAX */
	uint8_t stage;       /* 0: table version 1; RING_STAGE_LAST: version 2; otherwise a mix of the two */
	uint8_t pad[4];      /* 0 */
	struct ring_member members[RING_MEMBERS_MAX];
};

struct ring_table {
	uint64_t epoch;
	uint64_t digest;       /* of the topology it was built from */
	uint16_t owner_count;  /* owners of every slot: min(replication, owning members). See ring_places() */
	uint16_t member_count; /* of the topology */
	bool copied;           /* several owners hold a slot's items, and the first of those in sync leads (ring/in_sync.h); false: the first owner has them alone */
	uint8_t pad[3];        /* 0 */
	/* Positions in members, a row a rank: first owners fill 32 KiB, which a worker's cache can keep. */
	uint16_t owners[RING_OWNERS_MAX][SLOT_COUNT];
	uint8_t synced[SLOT_COUNT]; /* copied: bit n, owner n holds everything that was acknowledged */
	uint8_t eligible[SLOT_COUNT]; /* copied: bit n, owner n is an eligible replica (ring/in_sync.h) */
	uint8_t returning[SLOT_COUNT]; /* copied: bit n, owner n is in sync again, and must not lead yet */
	uint8_t dormant[SLOT_COUNT]; /* copied: 0, or RING_DORMANT and bit n if owner n is a candidate */
};

/* What workers read. */
struct ring_snapshot {
	struct ring_topology topology;
	struct ring_table table;
	bool exact; /* with copies: all owners remember each other's writes, so that one that may have been executed can be asked for again at a new leader */
	uint8_t feature_level; /* the lowest of all members (proto/peer/feature.h) */
	uint8_t stored_level; /* up to which formats may be stored */
	bool has_disks; /* the table names the members' disks, so persistence is in effect */
	uint64_t boots[RING_MEMBERS_MAX]; /* by position: boot nonce of the process that this epoch names */
	uint64_t leaders_epoch; /* no slot has changed its leader since this epoch, as far as this node knows */
	/* In this epoch a slot may have come from a disk, which has writes but not their outcomes (serve/once.h). */
	uint64_t revived_epoch;
};

/* What is wrong with a topology. */
enum ring_fault {
	RING_OK = 0,
	RING_BAD_COUNT,       /* over RING_MEMBERS_MAX */
	RING_BAD_REPLICATION, /* not 1..RING_OWNERS_MAX */
	RING_BAD_ORDER,       /* ids do not ascend, or two are the same */
	RING_BAD_INDEX,       /* out of range, or given twice */
	RING_BAD_WEIGHT,      /* 0 */
	RING_BAD_STATE,       /* none of enum ring_state */
	RING_BAD_STAGE,       /* over RING_STAGE_LAST */
};

/* How much differs between two tables, in (slot, owner) pairs. */
struct ring_movement {
	uint32_t copies; /* owners of a slot that were not among its owners before */
	uint32_t firsts; /* slots whose first owner is another one */
};

static inline bool
ring_state_owns(uint8_t state)
{
	return state >= RING_ALIVE && state <= RING_DEAD;
}

/* The table version, 1 or 2, that is nearer to a topology's stage. */
static inline uint8_t
ring_version(const struct ring_topology *topology)
{
	return topology->stage > RING_STAGE_LAST / 2 ? 2 : 1;
}

/* The stage of a table version. A version from a later release is treated as the newest known one. */
static inline uint8_t
ring_stage_of(uint8_t version)
{
	return version >= 2 ? RING_STAGE_LAST : 0;
}

/* The id of a node: FNV-1a (64 bits) of the node id's text, mixed. Never 0. */
uint64_t ring_member_id(const char *text, size_t len);

/* The first fault found; ring_build() wants RING_OK. */
enum ring_fault ring_topology_check(const struct ring_topology *topology);

/* Digest of replication, members and stage; the same for the same members whatever the epoch. */
uint64_t ring_topology_digest(const struct ring_topology *topology);

/* Position of a member by id or by index; RING_NOBODY when there is none. */
uint16_t ring_find_id(const struct ring_topology *topology, uint64_t id);
uint16_t ring_find_index(const struct ring_topology *topology, uint16_t index);
/* Whether a member of this id is there and owns slots. */
bool ring_is_owner(const struct ring_topology *topology, uint64_t id);

/* Adds a member in its place and sets digest; false: full, or the id is there already. */
bool ring_topology_add(struct ring_topology *topology, const struct ring_member *member);
/* Takes a member out and sets digest; false: there is none of this id. */
bool ring_topology_remove(struct ring_topology *topology, uint64_t id);

/* Sum of the weights of owning members: `ring_size` of the status. */
uint32_t ring_size(const struct ring_topology *topology);

/* Bytes of scratch memory that ring_build() wants, aligned to 64. */
size_t ring_scratch_size(void);

/* Fills *table. topology must be without fault; with no owning member every rank is RING_NOBODY. */
void ring_build(const struct ring_topology *topology, void *scratch, struct ring_table *table);

/* The most slots each member may own by the rule (0 for those that own nothing), of count members. */
void ring_capacities(const struct ring_topology *topology, uint16_t *capacities);

/* Position of owner n (0 is the first) of a slot, or RING_NOBODY; n < RING_OWNERS_MAX. */
static inline uint16_t
ring_owner(const struct ring_table *table, uint16_t slot, unsigned n)
{
	return table->owners[n][slot];
}

/* Owners that a slot has. With copies a former owner may have a place behind the others, until these are in sync (ring/in_sync.h). */
static inline unsigned
ring_places(const struct ring_table *table, uint32_t slot)
{
	return table->owner_count + (table->owner_count < RING_OWNERS_MAX && table->owners[table->owner_count][slot] != RING_NOBODY);
}

/* Position of the member that executes requests for a slot's keys: the first owner. RING_NOBODY: the slot has none. */
static inline uint16_t
ring_executor(const struct ring_table *table, uint16_t slot)
{
	return ring_owner(table, slot, 0);
}

/* The rank of the member at a position among a slot's owners, or RING_OWNERS_MAX if it is no owner. */
static inline unsigned
ring_rank(const struct ring_table *table, uint16_t slot, uint16_t position)
{
	for (unsigned n = 0; n < ring_places(table, slot); n++)
		if (table->owners[n][slot] == position)
			return n;
	return RING_OWNERS_MAX;
}

/* Whether the member at a position is among a slot's owners. */
static inline bool
ring_owns(const struct ring_table *table, uint16_t slot, uint16_t position)
{
	return ring_rank(table, slot, position) < RING_OWNERS_MAX;
}

/* Slots owned at any rank, and slots owned first, by each of the member_count members. Either may be NULL. */
void ring_shares(const struct ring_table *table, uint32_t *slots, uint32_t *firsts);

/* What moves from one snapshot to the next. Members are told apart by id. */
struct ring_movement ring_moved(const struct ring_snapshot *from, const struct ring_snapshot *to);

/* Digest of the owners: 64 bits that differ when a byte differs. */
uint64_t ring_table_digest(const struct ring_table *table);

#endif
