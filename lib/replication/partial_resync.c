/*
 * Partial resync: after a short absence an owner gets only the keys that it has missed (resync.h).
 *
 * The owners that stay in sync record in their backlogs which keys are written meanwhile, because any of them may be
 *   the leader when the owner returns. The absent owner records its keys in doubt: those that it did not know to be
 *   committed when it left, and those that it receives until it is in sync again. The leader sends the current state of
 *   the keys on both lists.
 *
 * Both sides must refer to the same absence, or the slot may have been declared empty in between. So they compare the
 *   epoch in which the owner was last in sync. An absence may outlast the owner's process (warm_restart.h).
 *
 * Each leader asks by itself for the removal of a silent owner, so the owner may lose its slots in several epochs, and
 *   see only the last one. The later slots then join the absence that began with the first epoch.
 */
#include "replication/state.h"

#include <string.h>

enum { IN_DOUBT_MAX = 8 * REPL_SLICE_NAMES, EXTENSION_MS = 5000 };

/* --- absences ------------------------------------------------------------------------------------ */

static void
add_absence(struct replication *repl, struct repl_absence *absence)
{
	if (!slot_set_any(&absence->slots))
		return;
	if (absence->from < repl->backlog.first) { /* the backlog has lost some of its keys */
		memset(&absence->slots, 0, sizeof absence->slots);
		absence->cause = FULL_OVERFLOW;
		return;
	}
	slot_set_add_all(&repl->recorded, &absence->slots);
	repl->recorded_from = absence->from < repl->recorded_from ? absence->from : repl->recorded_from;
	repl->recording = true;
}

/* Computes the slots in which some owner is absent and can still get a partial resync. */
static void
update_recorded_slots(struct replication *repl)
{
	memset(&repl->recorded, 0, sizeof repl->recorded);
	repl->recording = false;
	repl->recorded_from = UINT64_MAX;
	add_absence(repl, &repl->absence);
	for (uint16_t i = 0; i < repl->peer_count; i++)
		if (repl->peers[i].id != 0)
			add_absence(repl, &repl->peers[i].absence);
}

static void
forget_slots(struct repl_absence *absence, const struct slot_set *slots, enum full_cause cause)
{
	const uint32_t count = slot_set_count(&absence->slots);

	slot_set_remove_all(&absence->slots, slots);
	if (slot_set_count(&absence->slots) < count)
		absence->cause = (uint8_t)cause;
}

void
partial_forget(struct replication *repl, const struct slot_set *slots, enum full_cause cause)
{
	forget_slots(&repl->absence, slots, cause);
	for (uint16_t i = 0; i < repl->peer_count; i++)
		forget_slots(&repl->peers[i].absence, slots, cause);
	update_recorded_slots(repl);
}

uint64_t
partial_absence_ms(const struct repl_absence *absence, struct now now)
{
	return now.wall_ms > absence->begun_ms ? now.wall_ms - absence->begun_ms : 1;
}

/* --- recording ----------------------------------------------------------------------------------- */

void
partial_record_change(struct replication *repl, const struct change *change)
{
	struct slot_set flushed;

	if (change_is_flush(change->kind)) { /* A flush affects every key, so fall back to a full resync. */
		memcpy(&flushed, change->key.data, sizeof flushed);
		partial_forget(repl, &flushed, FULL_FLUSH);
		return;
	}
	if (!change_is_write(change->kind) || !slot_set_has(&repl->recorded, change->slot))
		return;
	backlog_add(&repl->backlog, change->slot, change->key);
	if (repl->backlog.first > repl->recorded_from)
		update_recorded_slots(repl);
}

void
partial_record_writes(struct replication *repl, uint32_t worker, uint64_t upto)
{
	for (uint64_t number = repl->recorded_upto[worker] + 1; repl->recording && number <= upto; number++) {
		struct store_change write;

		store_change(repl->config.store, worker, number, &write);
		if (write.kind != CHANGE_NOTHING && write.kind != CHANGE_OUTCOME && write.item)
			partial_record_change(repl,
			    &(struct change){ .kind = write.kind, .slot = write.slot, .key = item_key(write.item) });
	}
	repl->recorded_upto[worker] = upto;
}

/* More than IN_DOUBT_MAX keys would take too long, and most of the backlog, so they cause a full resync. */
static void
record_batches(struct replication *repl, const struct repl_list *list)
{
	uint32_t count = 0;

	for (const struct repl_batch *batch = list->first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->len);
		struct change change;

		while (repl->recording && change_next(&in, &change)) {
			if (++count > IN_DOUBT_MAX)
				partial_forget(repl, &repl->recorded, FULL_IN_DOUBT);
			else
				partial_record_change(repl, &change);
		}
	}
}

/*
 * Records the keys that were uncommitted when the former table ended. An absent owner may have missed these writes, or
 * be the only node that has them.
 */
static void
record_in_doubt(struct replication *repl)
{
	record_batches(repl, &repl->orphans);
	for (uint16_t i = 0; i < repl->peer_count; i++)
		for (uint32_t s = 0; s < WORKER_MAX; s++)
			record_batches(repl, &repl->peers[i].in[s].in_doubt);
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		repl->recorded_upto[w] = repl->commit[w];
}

/* --- tables ---------------------------------------------------------------------------------------- */

/* Computes where this node and each peer are in sync by the current table. */
static void
update_synced_slots(struct replication *repl)
{
	const struct ring_table *table = &repl->ring->table;
	uint16_t self = ring_find_id(&repl->ring->topology, repl->config.self);

	memset(&repl->synced, 0, sizeof repl->synced);
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		repl->peers[i].was_synced = repl->peers[i].synced_slots;
		memset(&repl->peers[i].synced_slots, 0, sizeof repl->peers[i].synced_slots);
	}
	for (uint16_t slot = 0; repl->replicated && repl->named && slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(table, slot); n++) {
			uint16_t owner = ring_owner(table, slot, n);
			struct repl_peer *peer =
			    owner == self || !ring_is_synced(table, slot, n) ? NULL : repl_peer_at(repl, owner);

			if (peer)
				slot_set_add(&peer->synced_slots, slot);
			else if (owner == self && ring_is_synced(table, slot, n) &&
			    slot_set_has(&repl->complete, slot) && !slot_set_has(&repl->vacated, slot))
				slot_set_add(&repl->synced, slot);
		}
}

static bool
owns_any(const struct replication *repl, const struct repl_peer *peer, const struct slot_set *slots)
{
	const struct ring_table *table = &repl->ring->table;
	const uint16_t position = ring_find_id(&repl->ring->topology, peer->id);

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; slot_set_has(slots, slot) && n < ring_places(table, slot); n++)
			if (ring_owner(table, slot, n) == position)
				return true;
	return false;
}

/* An older absence has used up more of the backlog, so a new one has the better chance. */
static bool
may_extend(const struct replication *repl, const struct repl_absence *absence, const struct slot_set *lost,
    const struct repl_absence *fresh)
{
	return slot_set_any(&absence->slots) && slot_set_covers(&absence->kept, lost) &&
	    absence->from >= repl->backlog.first && fresh->begun_ms - absence->begun_ms < EXTENSION_MS;
}

/*
 * Updates an owner's absence. It was in sync in `had`, and is in `has`. This node sees all writes in `known`. Returns
 * whether the owner has left further slots.
 */
static bool
update_absence(struct replication *repl, struct repl_absence *absence, const struct slot_set *had,
    const struct slot_set *has, const struct slot_set *known, const struct repl_absence *fresh)
{
	struct slot_set lost = *had;

	slot_set_remove_all(&lost, has);
	if (slot_set_any(&lost))
		absence->cause = FULL_NO_CAUSE;
	slot_set_keep_all(&lost, known);
	slot_set_remove_all(&absence->slots, has);
	slot_set_keep_all(&absence->slots, known);
	slot_set_keep_all(&absence->kept, known);
	slot_set_keep_all(&absence->kept, &fresh->kept);
	const bool has_left = slot_set_any(&lost);

	if (has_left && may_extend(repl, absence, &lost, fresh)) {
		slot_set_add_all(&absence->slots, &lost);
		absence->added = lost;
		absence->added_epoch = fresh->epoch;
	} else if (has_left) {
		*absence = *fresh;
		absence->slots = lost;
		absence->from = backlog_checkpoint(&repl->backlog);
		slot_set_keep_all(&absence->kept, had);
		slot_set_keep_all(&absence->kept, known);
	}
	slot_set_keep_all(&absence->kept, has);
	return has_left;
}

void
partial_on_table(struct replication *repl, struct now now, uint64_t former, const struct replication_table *table)
{
	struct repl_absence fresh = { .epoch = former, .begun_ms = now.wall_ms };
	struct slot_set had = repl->synced, known = repl->held;
	bool gone;

	update_synced_slots(repl);
	if (!repl->replicated) { /* without replicas no owner can be absent */
		memset(&known, 0xff, sizeof known);
		partial_forget(repl, &known, FULL_NO_CAUSE);
		return;
	}
	memset(&fresh.kept, 0xff, sizeof fresh.kept);
	slot_set_remove_all(&fresh.kept, &table->emptied);
	slot_set_remove_all(&known, &repl->dropped);
	slot_set_remove_all(&known, &repl->vacated);
	gone = update_absence(repl, &repl->absence, &had, &repl->synced, &known, &fresh);
	if (slot_set_any(&known) && slot_set_covers(&repl->synced, &known))
		repl->absence.cause = FULL_NO_CAUSE; /* it does not explain the resyncs of slots that come later */
	known = repl->synced;
	slot_set_keep_all(&known, &had);
	if (!table->follows)
		memset(&known, 0, sizeof known);
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		/* The peer counts slots that have moved away as no absence, so no later one may join those. */
		if (slot_set_any(&peer->absence.kept) && !owns_any(repl, peer, &peer->absence.slots))
			memset(&peer->absence.kept, 0, sizeof peer->absence.kept);
		gone |= update_absence(repl, &peer->absence, &peer->was_synced, &peer->synced_slots, &known, &fresh);
	}
	update_recorded_slots(repl);
	if (gone && !MUTATED(&repl->config, BACKLOG_WITHOUT_TAIL))
		record_in_doubt(repl);
}

/* --- the absent owner -------------------------------------------------------------------------------- */

static bool
backlog_covers(const struct replication *repl, const struct repl_absence *absence, const struct slot_set *slots)
{
	return absence->from >= repl->backlog.first && slot_set_covers(&absence->slots, slots);
}

bool
partial_compose_in_doubt(const struct replication *repl, const struct slot_set *slots, struct writer *out)
{
	uint64_t position = repl->absence.from;
	struct change name = { .kind = CHANGE_DELETE };

	if (!backlog_covers(repl, &repl->absence, slots))
		return false;
	while (!out->failed && backlog_next(&repl->backlog, &position, repl->backlog.end, &name.slot, &name.key))
		if (slot_set_has(slots, name.slot) && !MUTATED(&repl->config, BACKLOG_WITHOUT_OWN))
			change_compose(out, &name);
	return !out->failed;
}

/*
 * A leader that shares none of the slots that this node has lost first names the later epoch. That epoch does not count
 * for the other slots, in which the false claim of an earlier release may have listed this node as in sync.
 */
static bool
is_epoch_of(const struct repl_absence *absence, const struct slot_set *slots, uint64_t epoch)
{
	return epoch == absence->epoch || (epoch == absence->added_epoch && slot_set_covers(&absence->added, slots));
}

bool
partial_check_keep(const struct replication *repl, struct now now, const struct slot_set *slots,
    const struct repl_record *request, struct warm_clock *clock, enum full_cause *cause)
{
	struct writer out = writer_of(repl->scratch, LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	const struct repl_absence *absence = &repl->absence;

	*clock = (struct warm_clock){ 0 };
	*cause = absence->cause;
	if (!backlog_covers(repl, absence, slots))
		return false;
	if (!(request->flags & REPL_KEEP))
		*cause = request->message != FULL_NO_CAUSE && request->message < FULL_LEADER_CAUSES ?
		    (enum full_cause)request->message : FULL_UNRECORDED;
	else if (!is_epoch_of(absence, slots, request->message) && !MUTATED(&repl->config, ABSENCE_OF_ANY_EPOCH))
		*cause = FULL_OTHER_EPOCH;
	else if (!partial_compose_in_doubt(repl, slots, &out))
		*cause = FULL_IN_DOUBT;
	else
		*cause = absence->is_restored ? warm_check_clock(repl, now, request->committed, clock) : FULL_NO_CAUSE;
	return *cause == FULL_NO_CAUSE;
}

/* --- its leader ---------------------------------------------------------------------------------------- */

bool
partial_is_possible(const struct replication *repl, const struct repl_peer *peer)
{
	return backlog_covers(repl, &peer->absence, &peer->missing);
}

bool
partial_on_in_doubt(struct replication *repl, struct repl_peer *peer, struct view names)
{
	struct reader in = reader_of(names.data, names.len);
	struct change name;

	while (change_next(&in, &name))
		if (name.kind == CHANGE_DELETE && slot_set_has(&peer->resync_slots, name.slot))
			backlog_add(&repl->backlog, name.slot, name.key);
	peer->backlog_end = repl->backlog.end;
	repl->counters.malformed += in.failed;
	update_recorded_slots(repl);
	return !in.failed && backlog_covers(repl, &peer->absence, &peer->resync_slots);
}

bool
partial_read_keys(struct replication *repl, const struct repl_peer *peer, uint32_t worker, uint64_t cursor,
    uint8_t *room, struct repl_job *job)
{
	struct writer out = writer_of(room, REPL_NAMES_LEN);
	uint64_t position = cursor & ~REPL_CURSOR_BACKLOG;
	struct change name = { .kind = CHANGE_DELETE };

	if (position < repl->backlog.first)
		return false;
	name.version = position | REPL_CURSOR_BACKLOG;
	for (uint32_t steps = REPL_NAMES_STEPS;
	    steps > 0 && backlog_next(&repl->backlog, &position, peer->backlog_end, &name.slot, &name.key); steps--) {
		if (slot_set_has(&peer->resync_slots, name.slot) &&
		    slot_worker(name.slot, repl->config.worker_count) == worker) {
			if (change_len(&name) > writer_left(&out)) {
				position = name.version & ~REPL_CURSOR_BACKLOG;
				break;
			}
			change_compose(&out, &name);
		}
		name.version = position | REPL_CURSOR_BACKLOG;
	}
	job->kind = REPL_JOB_READ_KEYS;
	job->changes = view_of(room, (uint32_t)(out.at - room));
	job->cursor = position | REPL_CURSOR_BACKLOG;
	if (position >= peer->backlog_end) /* the walk for the keys that expire begins at the shard's first item */
		job->cursor = peer->expiring_ms != 0 ? 0 : REPL_JOB_OUTCOMES;
	return true;
}
