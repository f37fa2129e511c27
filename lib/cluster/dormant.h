/*
 * dormant.h - when a disk counts again: the rules for slots that no running node has. Part of sync.h.
 *
 * Purpose: a restarted node may have lost the end of its log, so its disk never counts by itself. An epoch chooses one
 *   disk for each slot, and owners that differ are resynced from it. These rules apply to tables that name disks.
 * Rules:
 *   1. A restarted owner leaves the in-sync set as always, if the proposer hears an owner that stays in it.
 *   2. Otherwise the slot becomes *dormant*. Nobody executes it. The owners that had all acknowledged writes are its
 *      *candidates*, for as long as they keep their disks. No slot changes its owners while any is dormant.
 *   3. In each epoch, every owner reports to the voters what its disk has (proto/slot_state.h).
 *   4. A complete candidate *wakes* the slot as soon as the running owners have reported. Its in-sync set are
 *      the owners whose logs end at the same exact position.
 *   5. Otherwise the candidate with the latest position does, when all have reported or after recovery_wait_ns. That is
 *      a *rollback*, and the table counts it.
 *   6. Without a usable candidate, the latest of the other owners does so. If no owner has the slot, it is declared
 *      empty. Both take the operator's word, unless the nodes save snapshots and all their disks are present.
 *
 *                      no owner in sync is heard, or the operator stops the cluster
 *          in sync ----------------------------------------------------------------> dormant
 *            ^  ^--------------------------- rules 4 to 6 -----------------------------|  |
 *            +--------- owners have cleared it --------- empty <-------- rule 6 ----------+
 *
 * Empty slots: an owner counts as having seen one only with its report, which follows the clearing of its disk.
 * Threads: none. Memory: by value; `offers` is touched with the first report.
 */
#ifndef CLUSTER_DORMANT_H
#define CLUSTER_DORMANT_H

#include "cluster/authority.h"
#include "proto/slot_state.h"
#include "ring/slot.h"

/* The best of what the owners have reported for a slot. */
struct dormant_offer {
	struct slot_state state;
	uint8_t rank; /* of that owner */
	uint8_t equals; /* bit n: owner n has the same exact position */
	bool candidate;
};

struct dormant {
	struct slot_set slots;                     /* in the current table */
	uint64_t since_ns;                         /* when a slot last became dormant */
	uint64_t same_disk[RING_MEMBERS_MAX / 64]; /* members whose disk the next table names again, by position */
	uint64_t returned[RING_MEMBERS_MAX / 64];  /* members that run a process which the table does not name yet */
	uint8_t orders;                            /* enum repl_report_flag: what the operator asks for in this epoch */
	bool any, has_offers;
	bool gathered;                             /* running owners have had the time to report */
	bool waited;                               /* recovery_wait_ns has passed */
	bool stops;                                /* the next table stops the cluster */
	/* results of dormant_decide() */
	uint8_t next[SLOT_COUNT];                  /* as in ring_table.dormant */
	uint32_t next_count, rollbacks;
	struct dormant_offer offers[SLOT_COUNT];
};

/* Sets whether *wanted names disks, and which. Returns whether that differs from the current table. */
bool dormant_name_disks(const struct authority *authority, const struct members *members,
    struct authority_table *wanted);
/* A new table has become current. */
void dormant_begin(struct authority *authority);
/* Takes the slot states that the member at a position has reported. Returns false if they are malformed. */
bool dormant_take_report(const struct authority *authority, uint16_t position, struct view states);
/* After the members' status is known. Returns a hash of what else the decisions depend on; 0: there are none. */
uint64_t dormant_assess(const struct authority *authority, const struct members *members, uint64_t now_ns,
    const struct authority_table *wanted);

/* Sets of a slot's owners. Bit n is owner n of sync->before. */
struct dormant_owners {
	uint8_t holders; /* they had every acknowledged write */
	uint8_t gone, absent;
};

/* Sets `next` for a slot, and overrides sync_slot_decide()'s result if the slot is or becomes dormant. */
void dormant_decide(const struct authority *authority, uint16_t slot, const struct dormant_owners *owners);
/* Completes *wanted after all slots are decided. While any is dormant, it gets the current table's owners back. */
void dormant_finish_table(const struct authority *authority, struct authority_table *wanted);

#endif
