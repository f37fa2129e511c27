/*
 * sync.h - who is in sync in the next epoch, and who votes on the one after.
 *
 * Purpose: with copies, a table says of each slot which owners have everything that was acknowledged there (ring/in_sync.h). This part draws
 *   up these marks for the next table, from those in force, from what is known of members, and from what leaders say of their replicas.
 * Rules: 1. a mark is kept only by the life of a member that had it. 2. a new mark needs the word of the slot's leader that the owner has been filled.
 *   3. silence takes a mark away, but never the last one of a slot. 4. when all who were in sync are gone for good, nobody is: the slot's data are
 *   lost. All owners that know this table then begin with an empty slot, by the next one.
 *   5. replicas that leave an in-sync set of less than a majority become eligible (ring/in_sync.h). They return on the
 *   leader's word, and replace the set when its members are dead or gone. 6. a leader that cannot reach a majority of
 *   a slot's owners, although the proposer hears them, is removed in their place.
 * Why 4 takes two tables: an owner may have old data of the slot and miss an epoch. If a single table said "empty, and you are in sync",
 *   this owner would read the next one as if it had been in sync all the time, and bring its old data back.
 * How: sync_needs_table() is cheap and runs all the time. Only when something has changed, and it is this node's turn to propose, sync_build_table() computes owners of
 *   all slots, which takes some milliseconds.
 * Moves: with one owner a slot there are copies only while slots go from one living node to another.
 * Early removal: who is Suspected and silent to the proposer itself loses its marks at once. That is safe, since it is filled again when it comes back. So
 *   requests wait for a dead node for a fifth of a second, and not until it is declared Dead.
 * Threads: none. Memory: sync_create(), some 700 KiB.
 * Bounds: SYNC_VOTERS_MAX voters.
 */
#ifndef CLUSTER_SYNC_H
#define CLUSTER_SYNC_H

#include "cluster/authority.h"
#include "cluster/claims.h"
#include "ring/in_sync.h"
#include "ring/slot.h"

enum {
	SYNC_VOTERS_MAX = 7,
	SYNC_OWNERS_MIN = 3, /* of two nodes none can do without the other: the loss of one stops all decisions. A witness can be the third */
};

/* What the marks of a member are worth in the next table. */
enum sync_status {
	SYNC_PRESENT = 0,
	SYNC_ABSENT, /* it is silent: others do better, if there are any */
	SYNC_GONE /* its data are gone, or it is */
};

struct sync {
	struct ring_in_sync marks[4];        /* of the authority's tables */
	struct ring_table before, after;   /* owners by the table in force, and by the one that is drawn up */
	uint64_t before_digest;            /* of the table in force that `before` was made of; 0: none */
	uint64_t in_sync[RING_MEMBERS_MAX / 64]; /* who is in sync in some slot, by position in force */
	uint64_t replaceable[RING_MEMBERS_MAX / 64];  /* who is so in a slot that has others in sync or eligible, too */
	uint8_t next_in_sync[SLOT_COUNT];          /* bit n: owner n of `before` is in sync in the next table, if it has a place there */
	uint8_t next_eligible[SLOT_COUNT];       /* bit n: it is not, but has every acknowledged write and may be eligible */
	uint8_t returning[SLOT_COUNT];     /* bit n: it is in sync there, but must not lead yet */
	uint16_t was[RING_MEMBERS_MAX];    /* position in the table in force, by position in the next one */
	uint16_t will_be[RING_MEMBERS_MAX];/* and the other way round */
	uint8_t status[RING_MEMBERS_MAX];   /* enum sync_status, by position in force */
	struct claims claims;
	uint64_t resynced[RING_MEMBERS_MAX / 64]; /* this node said in this epoch that they are filled */
	uint64_t seen[RING_MEMBERS_MAX / 64];   /* these lives have this table in force */
	uint64_t unheard[RING_MEMBERS_MAX / 64]; /* members from which this node has had no packet lately */
	uint64_t suspect[RING_MEMBERS_MAX / 64]; /* silent members that are not Dead, nor ask to be removed */
	struct slot_set emptied;           /* declared empty since the last cluster_take_emptied() */
	bool has_empty_slots;                       /* the table in force has slots of which nobody is in sync */
	bool urgent;                       /* requests wait for the next table */
	bool unclear;                      /* somebody is silent, and not known to be dead */
	bool forced;                       /* another epoch is needed though it may say the same */
	bool moves;                        /* there are no copies, and slots may go to others: sync_build_table() sees to it that their data go first */
	bool has_keeper_place;                       /* a keeper has a place beside the owners that are drawn up */
	bool lists_eligible;               /* the table that is drawn up may have eligible replicas */
	uint64_t key, unchanged_key;           /* of all that the next table depends on; when it was last drawn up and nothing was new */
	uint32_t dead_voters;              /* others are to vote in their place */
	void *scratch;                     /* ring_build()'s */
};

static inline bool
sync_has(const uint64_t *bits, uint16_t i)
{
	return bits[i / 64] >> i % 64 & 1;
}

/* Position of a slot's leader in a table whose owners are at their ranks (ring_apply_in_sync), or RING_NOBODY. */
static inline uint16_t
sync_leader(const struct ring_table *table, uint32_t slot)
{
	unsigned bit = ring_leader_bit(table, slot);

	return bit ? table->owners[__builtin_ctz(bit)][slot] : RING_NOBODY;
}

/* NULL: no memory. */
struct sync *sync_create(void);
void sync_destroy(struct sync *sync);

/*
 * Looks whether members, claims or votes call for another table. `changed`: the members in *wanted are not those in force.
 * Says in wanted->copied whether there are to be copies.
 */
bool sync_needs_table(const struct authority *authority, const struct members *members, uint64_t now_ns, struct authority_table *wanted,
    bool changed);

/* Whether an entry of a table is a witness. One that membership has forgotten is what it was. */
bool sync_is_witness(const struct authority *authority, const struct members *members, const struct ring_member *entry);

/* Whether all members of a topology that have not left are known to have an ability (enum peer_ability). */
bool sync_all_can(const struct members *members, const struct ring_topology *ring, uint8_t ability);

/* sync_slot.c: sets sync->left, sync->reserve and sync->returning for one slot. */
void sync_slot_decide(const struct authority *authority, uint16_t slot);

/* Fills sync->before with owners by the table in force, and who of them is in sync. */
void sync_owners(const struct authority *authority);

/* Completes *wanted, whose members are known, and sets its digest. False: it says what the table in force says. */
bool sync_build_table(const struct authority *authority, const struct members *members, struct authority_table *wanted);

/* Nobody is in sync any more by this table: a newer one may have been in force that nobody remembers. */
void sync_forget(struct authority_table *table);

/* Slots that had data by one table and have lost them by the next one. */
uint32_t sync_lost(const struct authority_table *from, const struct authority_table *to);

/* Slots in which eligible replicas replace the whole in-sync set from the current table to the next one. */
uint32_t sync_restored(const struct authority_table *from, const struct authority_table *to);

/* Another table is in force. */
void sync_begin(struct authority *authority);

#endif
