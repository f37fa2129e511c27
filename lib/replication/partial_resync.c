/*
 * An owner that was away for a moment gets only what it missed. Others that were in sync all the time, of whom one leads now, note which keys are written
 * meanwhile. The owner itself notes of which keys it is unsure: what it did not know to be committed when it was last in sync, and what it is told until it is in
 * sync again. The present state of all these keys makes it complete.
 *   Both must mean the same absence, or the slot may have been declared empty in between: the epoch in which the owner was last in sync tells.
 */
#include "replication/state.h"

#include <string.h>

/* --- whose absence is noted ---------------------------------------------------------------------- */

static void
add_absence(struct replication *copies, struct repl_absence *away)
{
	if (!slot_set_any(&away->slots))
		return;
	if (away->from < copies->backlog.first) { /* it missed too much */
		memset(&away->slots, 0, sizeof away->slots);
		return;
	}
	slot_set_add_all(&copies->noted, &away->slots);
	copies->noted_from = away->from < copies->noted_from ? away->from : copies->noted_from;
	copies->notes = true;
}

/* In which slots keys are noted. */
static void
judge(struct replication *copies)
{
	memset(&copies->noted, 0, sizeof copies->noted);
	copies->notes = false;
	copies->noted_from = UINT64_MAX;
	add_absence(copies, &copies->away);
	for (uint16_t i = 0; i < copies->peer_count; i++)
		if (copies->peers[i].id != 0)
			add_absence(copies, &copies->peers[i].away);
}

void
partial_forget(struct replication *copies, const struct slot_set *slots)
{
	slot_set_remove_all(&copies->away.slots, slots);
	for (uint16_t i = 0; i < copies->peer_count; i++)
		slot_set_remove_all(&copies->peers[i].away.slots, slots);
	judge(copies);
}

/* --- which keys ---------------------------------------------------------------------------------- */

void
partial_record_change(struct replication *copies, const struct change *change)
{
	struct slot_set flushed;

	if (change_is_flush(change)) { /* all keys: that is no moment's work */
		memset(&flushed, 0xff, sizeof flushed);
		if (change_names_slots(change->kind))
			memcpy(&flushed, change->key.data, sizeof flushed);
		partial_forget(copies, &flushed);
		return;
	}
	if ((change->kind != CHANGE_SET && change->kind != CHANGE_DELETE) || !slot_set_has(&copies->noted, change->slot))
		return;
	backlog_add(&copies->backlog, change->slot, change->key);
	if (copies->backlog.first > copies->noted_from)
		judge(copies);
}

void
partial_record_writes(struct replication *copies, uint32_t worker, uint64_t upto)
{
	for (uint64_t number = copies->noted_upto[worker] + 1; copies->notes && number <= upto; number++) {
		struct store_change told;

		store_change(copies->config.store, worker, number, &told);
		if (told.kind != CHANGE_NOTHING && told.item)
			partial_record_change(copies, &(struct change){ .kind = told.kind, .slot = told.slot, .key = item_key(told.item) });
	}
	copies->noted_upto[worker] = upto;
}

static void
note_list(struct replication *copies, const struct repl_list *list)
{
	for (const struct repl_batch *batch = list->first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->len);
		struct change change;

		while (copies->notes && change_next(&in, &change))
			partial_record_change(copies, &change);
	}
}

/* What was not committed when the former table ended: an owner that is away now may have missed it, or be the only one that has it. */
static void
note_unsure(struct replication *copies)
{
	note_list(copies, &copies->orphans);
	for (uint16_t i = 0; i < copies->peer_count; i++)
		for (uint32_t s = 0; s < WORKER_MAX; s++)
			note_list(copies, &copies->peers[i].in[s].unsure);
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		copies->noted_upto[w] = copies->commit[w];
}

/* --- tables ---------------------------------------------------------------------------------------- */

/* Who is in sync where by the table in force. */
static void
note_synced(struct replication *copies)
{
	const struct ring_table *table = &copies->ring->table;
	uint16_t self = ring_find_id(&copies->ring->topology, copies->config.self);

	memset(&copies->synced, 0, sizeof copies->synced);
	for (uint16_t i = 0; i < copies->peer_count; i++) {
		copies->peers[i].was_synced = copies->peers[i].synced_slots;
		memset(&copies->peers[i].synced_slots, 0, sizeof copies->peers[i].synced_slots);
	}
	for (uint16_t slot = 0; copies->copied && copies->named && slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(table, slot); n++) {
			uint16_t owner = ring_owner(table, slot, n);
			struct repl_peer *peer = owner == self || !ring_is_synced(table, slot, n) ? NULL : repl_peer_at(copies, owner);

			if (peer)
				slot_set_add(&peer->synced_slots, slot);
			else if (owner == self && ring_is_synced(table, slot, n) && slot_set_has(&copies->whole, slot) && !slot_set_has(&copies->vacated, slot))
				slot_set_add(&copies->synced, slot);
		}
}

/* `known`: slots of which this node can tell what was written since. Returns whether somebody has gone. */
static bool
absence_judge(struct replication *copies, struct repl_absence *away, const struct slot_set *had, const struct slot_set *has, const struct slot_set *known, uint64_t epoch)
{
	struct slot_set lost = *had;

	slot_set_remove_all(&lost, has);
	slot_set_keep_all(&lost, known);
	slot_set_remove_all(&away->slots, has);
	slot_set_keep_all(&away->slots, known);
	if (!slot_set_any(&lost))
		return false;
	*away = (struct repl_absence){ .slots = lost, .epoch = epoch, .from = backlog_checkpoint(&copies->backlog) };
	return true;
}

void
partial_on_table(struct replication *copies, uint64_t former, bool follows)
{
	struct slot_set had = copies->synced, known = copies->held;
	bool gone;

	note_synced(copies);
	if (!copies->copied) { /* each slot has one owner: nobody waits for what is written */
		memset(&known, 0xff, sizeof known);
		partial_forget(copies, &known);
		return;
	}
	slot_set_remove_all(&known, &copies->dropped);
	slot_set_remove_all(&known, &copies->vacated);
	gone = absence_judge(copies, &copies->away, &had, &copies->synced, &known, former);
	known = copies->synced;
	slot_set_keep_all(&known, &had);
	if (!follows)
		memset(&known, 0, sizeof known);
	for (uint16_t i = 0; i < copies->peer_count; i++) {
		struct repl_peer *peer = &copies->peers[i];

		gone |= absence_judge(copies, &peer->away, &peer->was_synced, &peer->synced_slots, &known, former);
	}
	judge(copies);
	if (gone && !MUTATED(&copies->config, BACKLOG_WITHOUT_TAIL))
		note_unsure(copies);
}

/* --- the owner that was away ------------------------------------------------------------------------- */

static bool
can_make_good(const struct replication *copies, const struct repl_absence *away, const struct slot_set *slots)
{
	return away->from >= copies->backlog.first && slot_set_covers(&away->slots, slots);
}

bool
partial_compose_in_doubt(const struct replication *copies, const struct slot_set *slots, struct writer *out)
{
	uint64_t position = copies->away.from;
	struct change name = { .kind = CHANGE_DELETE };

	if (!can_make_good(copies, &copies->away, slots))
		return false;
	while (!out->failed && backlog_next(&copies->backlog, &position, copies->backlog.end, &name.slot, &name.key))
		if (slot_set_has(slots, name.slot) && !MUTATED(&copies->config, BACKLOG_WITHOUT_OWN))
			change_compose(out, &name);
	return !out->failed;
}

bool
partial_can_keep(const struct replication *copies, const struct slot_set *slots, uint64_t epoch)
{
	struct writer out = writer_of(copies->scratch, LINK_MESSAGE_MAX - REPL_HEAD_LEN);

	return copies->away.epoch == epoch && partial_compose_in_doubt(copies, slots, &out);
}

/* --- its leader ---------------------------------------------------------------------------------------- */

bool
partial_is_possible(const struct replication *copies, const struct repl_peer *peer)
{
	return can_make_good(copies, &peer->away, &peer->missing);
}

bool
partial_on_in_doubt(struct replication *copies, struct repl_peer *peer, struct view names)
{
	struct reader in = reader_of(names.data, names.len);
	struct change name;

	while (change_next(&in, &name))
		if (name.kind == CHANGE_DELETE && slot_set_has(&peer->filling, name.slot))
			backlog_add(&copies->backlog, name.slot, name.key);
	peer->names_end = copies->backlog.end;
	copies->counters.malformed += in.failed;
	judge(copies);
	return !in.failed && can_make_good(copies, &peer->away, &peer->filling);
}

bool
partial_read_keys(struct replication *copies, const struct repl_peer *peer, uint32_t worker, uint64_t cursor, uint8_t *room, struct repl_job *job)
{
	struct writer out = writer_of(room, REPL_NAMES_LEN);
	uint64_t position = cursor & ~REPL_CURSOR_BACKLOG;
	struct change name = { .kind = CHANGE_DELETE };

	if (position < copies->backlog.first)
		return false;
	name.version = position | REPL_CURSOR_BACKLOG;
	for (uint32_t steps = REPL_NAMES_STEPS; steps > 0 && backlog_next(&copies->backlog, &position, peer->names_end, &name.slot, &name.key); steps--) {
		if (slot_set_has(&peer->filling, name.slot) && slot_worker(name.slot, copies->config.worker_count) == worker) {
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
	job->cursor = position < peer->names_end ? position | REPL_CURSOR_BACKLOG : REPL_JOB_OUTCOMES;
	return true;
}
