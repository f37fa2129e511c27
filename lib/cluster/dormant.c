#include "cluster/dormant.h"

#include <string.h>

#include "base/mutation.h"
#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"
#include "proto/peer/repl_record.h"

#define GATHER_NS NS_PER_SEC /* a complete candidate waits no longer for the reports of other owners */

/* --- disks in tables -------------------------------------------------------------------------- */

/* The disk of the process that *wanted names. */
static uint64_t
disk_of(const struct authority *authority, const struct members *members, const struct authority_table *wanted,
    uint16_t position)
{
	const struct authority_table *current = &authority->committed;
	const struct member *member = members_find(members, wanted->ring.members[position].id);
	uint16_t was = ring_find_id(&current->ring, wanted->ring.members[position].id);
	bool is_same_process = was != RING_NOBODY && current->boots[was] == wanted->boots[position];

	if (current->has_disks && is_same_process)
		return current->disks[was];
	return member && member->record.boot == wanted->boots[position] ? member->record.disk : 0;
}

/* Tables begin to name disks when all owners have one, and end when none has. So one wrong node loses no data. */
bool
dormant_name_disks(const struct authority *authority, const struct members *members, struct authority_table *wanted)
{
	const struct authority_table *current = &authority->committed;
	bool any = false, all = true;

	if (!current->has_disks && authority->config.disk == 0)
		return false;
	for (uint16_t i = 0; i < wanted->ring.count; i++) {
		wanted->disks[i] = disk_of(authority, members, wanted, i);
		any |= wanted->disks[i] != 0 && wanted->ring.members[i].state != RING_LEFT;
		all &= wanted->disks[i] != 0 || !ring_state_owns(wanted->ring.members[i].state);
	}
	wanted->has_disks = current->has_disks ? any || authority->config.sync->dormant.any : any && all;
	return wanted->has_disks != current->has_disks;
}

/* --- reports ---------------------------------------------------------------------------------- */

void
dormant_begin(struct authority *authority)
{
	const struct authority_table *table = &authority->committed;
	struct dormant *dormant = &authority->config.sync->dormant;

	if (dormant->has_offers)
		memset(dormant->offers, 0, sizeof dormant->offers);
	dormant->has_offers = false;
	dormant->orders = 0;
	for (uint16_t slot = 0; (table->has_disks || dormant->any) && slot < SLOT_COUNT; slot++) {
		bool is_dormant = table->has_disks && (table->marks->eligible[slot] & RING_DORMANT);

		if (is_dormant && !slot_set_has(&dormant->slots, slot))
			dormant->since_ns = authority->now_ns;
		slot_set_put(&dormant->slots, slot, is_dormant);
	}
	dormant->any = slot_set_any(&dormant->slots);
}

/* Of equal offers the first owner's wins, so that the slots get the leaders that they usually have. */
static bool
is_better(const struct authority *authority, const struct dormant_offer *a, const struct dormant_offer *b)
{
	struct slot_position ours = a->state.position, theirs = b->state.position;

	if (b->state.grade == SLOT_UNUSABLE)
		return true;
	if (a->candidate != b->candidate)
		return a->candidate;
	if (a->candidate && a->state.grade != b->state.grade)
		return a->state.grade > b->state.grade;
	if (MUTATED(&authority->config, LONGEST_LOG_WINS))
		ours.leader = theirs.leader;
	if (MUTATED(&authority->config, ANY_LOG_WINS))
		ours = theirs;
	return slot_position_is_later(&ours, &theirs) || (!slot_position_is_later(&theirs, &ours) && a->rank < b->rank);
}

static void
take_offer(const struct authority *authority, struct dormant_offer offer, struct dormant_offer *best)
{
	offer.equals = (uint8_t)(1u << offer.rank);
	if ((slot_position_is_exact(&offer.state.position) &&
	    slot_position_is_same(&offer.state.position, &best->state.position)) ||
	    (MUTATED(&authority->config, INEXACT_LOGS_WAKE) &&
	    offer.state.position.number == best->state.position.number))
		offer.equals = best->equals |= offer.equals;
	if (is_better(authority, &offer, best))
		*best = offer;
}

bool
dormant_take_report(const struct authority *authority, uint16_t position, struct view states)
{
	struct sync *sync = authority->config.sync;
	struct reader in = reader_of(states.data, states.len);
	struct dormant_offer offer = { 0 };
	uint16_t slot;

	sync_owners(authority);
	while (slot_state_next(&in, &slot, &offer.state)) {
		offer.rank = (uint8_t)ring_rank(&sync->before, slot, position);
		if (!ring_is_dormant(&sync->before, slot) || offer.rank == RING_OWNERS_MAX ||
		    offer.state.grade == SLOT_UNUSABLE)
			continue;
		offer.candidate = (sync->before.dormant[slot] >> offer.rank & 1) ||
		    MUTATED(&authority->config, ANY_DISK_IS_CANDIDATE);
		take_offer(authority, offer, &sync->dormant.offers[slot]);
		sync->dormant.has_offers = true;
	}
	return !in.failed;
}

/* --- decisions -------------------------------------------------------------------------------- */

uint64_t
dormant_assess(const struct authority *authority, const struct members *members, uint64_t now_ns,
    const struct authority_table *wanted)
{
	const struct authority_table *table = &authority->committed;
	struct sync *sync = authority->config.sync;
	struct dormant *dormant = &sync->dormant;
	bool any_renamed = false;
	uint64_t key = 0;

	memset(dormant->same_disk, 0, sizeof dormant->same_disk);
	memset(dormant->returned, 0, sizeof dormant->returned);
	for (uint16_t i = 0; table->has_disks && wanted->has_disks && i < table->ring.count; i++) {
		const struct member *member = members_find(members, table->ring.members[i].id);
		uint16_t next = ring_find_id(&wanted->ring, table->ring.members[i].id);

		if (next == RING_NOBODY)
			continue;
		any_renamed |= wanted->boots[next] != table->boots[i];
		if (table->disks[i] != 0 &&
		    (wanted->disks[next] == table->disks[i] || MUTATED(&authority->config, DISK_ID_IGNORED)))
			sync_add(dormant->same_disk, i);
		if (member && member->record.state < PEER_SUSPECTED && member->record.boot != table->boots[i])
			sync_add(dormant->returned, i);
		/* Its offers may hide the next best ones, so all must report again. */
		sync->forced |= dormant->any && sync_has(sync->seen, i) && sync->status[i] != SYNC_PRESENT;
		key = key * 3 + sync_has(dormant->returned, i);
	}
	dormant->stops = wanted->has_disks && table->has_disks &&
	    ((dormant->orders & REPL_STOP_CLUSTER) || (table->stopped && !any_renamed));
	dormant->waited = now_ns >= authority_recovery_deadline(authority);
	dormant->gathered = now_ns >= authority->adopted_ns + GATHER_NS;
	key = 2 * key + dormant->gathered;
	if (!dormant->any && dormant->stops == table->stopped)
		return 0;
	return key << 6 | (uint64_t)dormant->orders << 3 | dormant->stops << 2 | dormant->waited << 1 | 1;
}

/* The owners of a slot that are in a set of members. */
static uint8_t
owners_among(const struct sync *sync, uint16_t slot, const uint64_t *members)
{
	uint8_t owners = 0;

	for (unsigned n = 0; n < ring_places(&sync->before, slot); n++)
		owners |= (uint8_t)(sync_has(members, sync->before.owners[n][slot]) << n);
	return owners;
}

enum verdict { SLEEP, WAKE, ROLL_BACK, EMPTY };

static enum verdict
judge(const struct authority *authority, uint16_t slot, const struct dormant_owners *owners, uint8_t candidates)
{
	const struct authority_config *config = &authority->config;
	const struct sync *sync = config->sync;
	const struct dormant *dormant = &sync->dormant;
	const struct dormant_offer *best = &dormant->offers[slot];
	const uint8_t all = (uint8_t)((1u << ring_places(&sync->before, slot)) - 1);
	const uint8_t away = owners->gone | owners->absent, reported = owners_among(sync, slot, sync->seen);
	const bool accepts_loss = dormant->orders & REPL_ACCEPT_LOSS, has_offer = best->state.grade != SLOT_UNUSABLE;
	const bool expects_reports = (all & ~away & ~reported) || owners_among(sync, slot, dormant->returned);

	if (dormant->stops || (reported & away))
		return SLEEP;
	if (best->candidate && best->state.grade == SLOT_COMPLETE)
		return expects_reports && !dormant->gathered ? SLEEP : WAKE;
	if (MUTATED(config, FIRST_REPORT_WINS) && best->candidate)
		return ROLL_BACK;
	if (expects_reports)
		return SLEEP;
	if ((candidates & ~reported) && !dormant->waited && !accepts_loss)
		return SLEEP;
	/* In mode always a candidate has every acknowledged write. */
	if (best->candidate)
		return config->empties_on_rollback && !config->syncs_always && !accepts_loss &&
		    !MUTATED(config, ROLLBACK_KEPT) ? EMPTY : ROLL_BACK;
	/* Only snapshots can be missing from a sound disk, when a node has crashed before it had saved one. */
	if (!accepts_loss && !MUTATED(config, EMPTIED_UNASKED) && (!config->saves_snapshots || candidates == 0 ||
	    (owners_among(sync, slot, dormant->same_disk) & ~reported) || (has_offer && !dormant->waited)))
		return SLEEP;
	return has_offer && !config->empties_on_rollback && !MUTATED(config, OLDER_COPY_IGNORED) ? ROLL_BACK : EMPTY;
}

/* Rules 1 and 2, for a slot that has an in-sync set. */
static bool
falls_dormant(const struct authority *authority, uint16_t slot, const struct dormant_owners *owners, uint8_t candidates)
{
	const struct sync *sync = authority->config.sync;

	if (sync->dormant.stops || sync->next_in_sync[slot] == 0) /* even without candidates, for rule 6 */
		return true;
	if (MUTATED(&authority->config, RUNNING_OWNER_IGNORED))
		return candidates & owners->gone;
	return (candidates & owners->gone) && !(sync->next_in_sync[slot] & ~owners->absent);
}

void
dormant_decide(const struct authority *authority, uint16_t slot, const struct dormant_owners *owners)
{
	struct sync *sync = authority->config.sync;
	struct dormant *dormant = &sync->dormant;
	const bool was_dormant = ring_is_dormant(&sync->before, slot);
	const uint8_t candidates =
	    (was_dormant ? sync->before.dormant[slot] : owners->holders) & owners_among(sync, slot, dormant->same_disk);
	enum verdict verdict = SLEEP;

	dormant->next[slot] = 0;
	if (was_dormant)
		verdict = judge(authority, slot, owners, candidates);
	else if (sync->before.synced[slot] == 0 || !falls_dormant(authority, slot, owners, candidates))
		return;
	sync->next_in_sync[slot] = sync->next_eligible[slot] = sync->returning[slot] = 0;
	if (verdict == WAKE || verdict == ROLL_BACK)
		sync->next_in_sync[slot] = dormant->offers[slot].equals;
	if (verdict == WAKE && MUTATED(&authority->config, ALL_CANDIDATES_WAKE))
		sync->next_in_sync[slot] |= candidates & owners_among(sync, slot, sync->seen);
	dormant->rollbacks += verdict == ROLL_BACK && !MUTATED(&authority->config, ROLLBACK_UNDECLARED);
	if (verdict != SLEEP)
		return;
	dormant->next[slot] = RING_DORMANT | candidates;
	dormant->next_count++;
}

/* Gives *wanted the current members again, but with their new processes and disks. */
static void
keep_members(const struct authority *authority, struct authority_table *wanted)
{
	const struct authority_table *current = &authority->committed;
	uint64_t boots[RING_MEMBERS_MAX], disks[RING_MEMBERS_MAX], epoch = wanted->ring.epoch;

	for (uint16_t i = 0; i < current->ring.count; i++) {
		uint16_t next = ring_find_id(&wanted->ring, current->ring.members[i].id);

		boots[i] = next == RING_NOBODY ? current->boots[i] : wanted->boots[next];
		disks[i] = next == RING_NOBODY ? current->disks[i] : wanted->disks[next];
	}
	memcpy(wanted->boots, boots, current->ring.count * sizeof *boots);
	memcpy(wanted->disks, disks, current->ring.count * sizeof *disks);
	wanted->ring = current->ring;
	wanted->ring.epoch = epoch;
}

void
dormant_finish_table(const struct authority *authority, struct authority_table *wanted)
{
	const struct dormant *dormant = &authority->config.sync->dormant;

	wanted->stopped = dormant->stops;
	wanted->rollbacks = authority->committed.rollbacks + dormant->rollbacks;
	if (dormant->next_count > 0)
		keep_members(authority, wanted);
}
