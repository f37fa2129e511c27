/*
 * Frozen slots: slots with an eligible replica (ring/in_sync.h). That replica gets no writes and may lead later, so the
 * leader must not acknowledge any.
 *
 * - Writes of the default level are refused there anyway (serve/level.h).
 * - Writes that were uncommitted when the slot froze cannot be taken back. The leader takes the slot over from itself,
 *   which ends their wait without an acknowledgement. A repetition is answered OUTCOME_UNKNOWN (serve/owner.c).
 *   Their keys answer no read (serve/doubt.h).
 * - The owners may differ in the keys of these writes. All of them keep the keys among the orphans while the slot is
 *   frozen. When an eligible replica returns, the leader takes the slot over again and replicates these keys.
 *   The replica needs no other items, and may lead only after that.
 * - Any other write, one of level `one` or a flush, stays uncommitted while the leader asks for a table without
 *   eligible replicas.
 */
#include "replication/state.h"

#include <string.h>

#include "proto/level.h"
#include "store/item.h"

bool
eligible_must_retake(const struct replication *repl, uint16_t slot)
{
	const struct ring_table *table = &repl->ring->table;

	return ring_is_frozen(table, slot) || (slot_set_has(&repl->frozen, slot) && table->synced[slot] > 1);
}

bool
eligible_keeps_in_doubt(const struct replication *repl, const struct change *change)
{
	if (!repl->any_frozen || MUTATED(&repl->config, FROZEN_TAIL_FORGOTTEN))
		return false;
	if (change_is_flush(change->kind))
		return slot_set_any(&repl->eligible);
	return slot_set_has(&repl->frozen, change->slot);
}

bool
eligible_is_refusal_for(const struct repl_peer *peer, const struct store_change *change)
{
	return change->kind == CHANGE_OUTCOME && peer->resync >= RESYNC_READING &&
	    slot_set_has(&peer->eligible, change->slot) && level_has_refused(change->outcome->status);
}

/* Whether an eligible replica would miss a write that is acknowledged to a client. */
static bool
needs_unfreeze(const struct replication *repl, const struct store_change *change)
{
	struct slot_set flushed, led;

	if (change->kind == CHANGE_SET || change->kind == CHANGE_DELETE)
		return slot_set_has(&repl->frozen, change->slot) && slot_set_has(&repl->own, change->slot);
	if (!change_is_flush(change->kind))
		return false;
	memcpy(&flushed, item_key(change->item).data, sizeof flushed);
	led = repl->own;
	slot_set_add_all(&led, &repl->pending);
	slot_set_keep_all(&flushed, &led);
	slot_set_keep_all(&flushed, &repl->frozen);
	return slot_set_any(&flushed);
}

uint64_t
eligible_commit_limit(struct replication *repl, uint32_t worker, uint64_t upto)
{
	uint64_t number = repl->commit[worker] + 1, group = number;

	for (; number <= upto && !MUTATED(&repl->config, FROZEN_SLOTS_WRITTEN); number++) {
		struct store_change change;

		store_change(repl->config.store, worker, number, &change);
		group = change.joined ? group : number;
		if (!needs_unfreeze(repl, &change))
			continue;
		repl->reports_due |= !repl->unfreezes;
		repl->unfreezes = true;
		return group - 1;
	}
	return upto;
}
