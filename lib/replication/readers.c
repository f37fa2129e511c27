/* Delays commits until replicas that have left an in-sync set answer no more reads (readers.h). */
#include "replication/state.h"

#include <string.h>

/* Whether any replica may take the table for one that allows reads. */
static bool
may_have_readers(const struct ring_snapshot *ring)
{
	return ring && ring->table.copied && ring->topology.replication > 1;
}

/* While the table names a dead owner below the floor, a leader of release 0.4.0 keeps no barrier. */
bool
readers_are_allowed(const struct replication *repl)
{
	return repl->named && may_have_readers(repl->ring) && repl->ring->feature_level >= FEATURE_FLOOR;
}

static bool
has_leavers(const struct repl_readers *readers)
{
	return readers->leaver_count > 0 || readers->unnamed_end_ns != 0;
}

bool
replication_may_have_readers(const struct replication *repl)
{
	return may_have_readers(repl->ring) || has_leavers(&repl->readers);
}

/* --- leavers ---------------------------------------------------------------------------------- */

static void
update_barrier(struct replication *repl)
{
	struct repl_readers *readers = &repl->readers;
	struct slot_set led = repl->own;

	if (!has_leavers(readers))
		memset(&readers->left, 0, sizeof readers->left);
	slot_set_add_all(&led, &repl->pending);
	slot_set_keep_all(&led, &readers->left);
	readers->is_waiting = slot_set_any(&led) && !MUTATED(&repl->config, READER_NOT_AWAITED);
}

static void
remove_leaver(struct replication *repl, uint32_t index)
{
	struct repl_readers *readers = &repl->readers;

	readers->leavers[index] = readers->leavers[--readers->leaver_count];
	update_barrier(repl);
}

static bool
has_settled(const struct repl_readers *readers, const struct reader_process *leaver)
{
	for (const struct reader_process *notice = readers->notices; notice < readers->notices + READERS_MAX; notice++)
		if (notice->id == leaver->id && notice->boot == leaver->boot && notice->epoch >= leaver->epoch)
			return true;
	return false;
}

/* The member's position in the new table, if that still names the same process. */
static uint16_t
position_of_process(const struct replication *repl, const struct ring_snapshot *former, uint16_t before)
{
	const uint16_t position = repl->former_positions[before];

	return position != RING_NOBODY && repl->ring->boots[position] == former->boots[before] ? position : RING_NOBODY;
}

/* Sets has_left[] by the positions in the former table, and adds the slots to readers.left. */
static void
find_leavers(struct replication *repl, const struct ring_snapshot *former, bool has_left[RING_MEMBERS_MAX])
{
	const struct ring_table *table = &repl->ring->table;
	const bool keeps = may_have_readers(repl->ring);

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring_places(&former->table, slot); n++) {
			const uint16_t before = ring_owner(&former->table, slot, n);
			uint16_t position;
			unsigned rank;

			if (before == RING_NOBODY || !ring_is_synced(&former->table, slot, n))
				continue;
			position = keeps ? position_of_process(repl, former, before) : RING_NOBODY;
			rank = position == RING_NOBODY ? RING_OWNERS_MAX : ring_rank(table, slot, position);
			if (rank < RING_OWNERS_MAX && ring_is_synced(table, slot, rank))
				continue;
			has_left[before] = true;
			slot_set_add(&repl->readers.left, slot);
		}
}

/* Any leader may be waiting, because the barrier does not record which leaver has left which slot. */
static void
tell_leaders(struct replication *repl)
{
	struct repl_readers *readers = &repl->readers;
	bool leads[RING_MEMBERS_MAX] = { false };

	readers->untold_count = 0;
	for (uint16_t slot = 0; repl->replicated && slot < SLOT_COUNT; slot++)
		if (repl_leader(repl, slot) != RING_NOBODY)
			leads[repl_leader(repl, slot)] = true;
	for (uint16_t i = 0; i < repl->ring->topology.count; i++)
		if (leads[i] && repl->ring->topology.members[i].id != repl->config.self)
			readers->untold[readers->untold_count++] = i;
}

/* Returns whether this node is among the leavers. */
static bool
add_leavers(struct replication *repl, const struct ring_snapshot *former, uint64_t end_ns)
{
	struct repl_readers *readers = &repl->readers;
	bool has_left[RING_MEMBERS_MAX] = { false }, is_leaver = false;

	find_leavers(repl, former, has_left);
	for (uint16_t i = 0; i < former->topology.count; i++) {
		const struct reader_process leaver = { former->topology.members[i].id, former->boots[i], repl->epoch,
			end_ns };

		if (!has_left[i] || has_settled(readers, &leaver))
			continue;
		if (leaver.id == repl->config.self && repl->was_named) /* commits wait for its own workers anyway */
			is_leaver = true;
		else if (readers->leaver_count < READERS_MAX)
			readers->leavers[readers->leaver_count++] = leaver;
		else if (end_ns > readers->unnamed_end_ns)
			readers->unnamed_end_ns = end_ns;
	}
	return is_leaver;
}

void
readers_on_table(struct replication *repl, struct now now, const struct ring_snapshot *former,
    const struct replication_table *table)
{
	struct repl_readers *readers = &repl->readers;
	const uint64_t end_ns = now.mono_ns + table->lease_wait_ns;
	const bool had_readers = may_have_readers(former);
	bool must_tell = readers->untold_count > 0;

	if (had_readers && table->follows) {
		must_tell |= add_leavers(repl, former, end_ns);
	} else if (former && !table->follows && (had_readers || may_have_readers(repl->ring))) {
		memset(&readers->left, 0xff, sizeof readers->left);
		readers->unnamed_end_ns = end_ns > readers->unnamed_end_ns ? end_ns : readers->unnamed_end_ns;
		must_tell = true;
	}
	if (must_tell)
		tell_leaders(repl);
	if (!repl->replicated) /* such a table has waited for all leases before it got here (node/tables.c) */
		readers->unnamed_end_ns = readers->leaver_count = 0;
	update_barrier(repl);
}

void
readers_tick(struct replication *repl, struct now now)
{
	struct repl_readers *readers = &repl->readers;

	for (uint32_t i = readers->leaver_count; i-- > 0;)
		if (now.mono_ns >= readers->leavers[i].end_ns)
			remove_leaver(repl, i);
	if (readers->unnamed_end_ns != 0 && now.mono_ns >= readers->unnamed_end_ns) {
		readers->unnamed_end_ns = 0;
		update_barrier(repl);
	}
}

void
readers_on_lease_expired(struct replication *repl, uint64_t member)
{
	for (uint32_t i = repl->readers.leaver_count; i-- > 0;)
		if (repl->readers.leavers[i].id == member)
			remove_leaver(repl, i);
}

uint64_t
replication_next_leaver(const struct replication *repl, uint32_t *at)
{
	return *at < repl->readers.leaver_count ? repl->readers.leavers[(*at)++].id : 0;
}

/* --- notices ---------------------------------------------------------------------------------- */

void
readers_on_notice(struct replication *repl, uint64_t from, uint64_t boot, const struct repl_record *record)
{
	struct repl_readers *readers = &repl->readers;

	readers->notices[readers->notice_count++ % READERS_MAX] =
	    (struct reader_process){ .id = from, .boot = boot, .epoch = record->epoch };
	for (uint32_t i = readers->leaver_count; i-- > 0;)
		if (has_settled(readers, &readers->leavers[i]))
			remove_leaver(repl, i);
}

bool
readers_post(struct replication *repl, struct replication_post *post)
{
	struct repl_readers *readers = &repl->readers;

	if (readers->untold_count == 0 || !repl->settled)
		return false;
	repl->posting = (struct repl_posting){ .kind = REPL_SETTLED };
	repl_record_compose(&(struct repl_record){ .kind = REPL_SETTLED, .epoch = repl->epoch }, repl->scratch);
	*post = (struct replication_post){ .head = view_of(repl->scratch, REPL_HEAD_LEN),
		.member = repl->ring->topology.members[readers->untold[--readers->untold_count]].id };
	return true;
}
