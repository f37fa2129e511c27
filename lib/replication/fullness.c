/*
 * Replicas whose protected keys fill them (store/protection.h).
 *
 * A full replica says so in its acknowledgements, and repeats that. Its leaders then refuse writes that would add data
 * to its slots, so a cluster is full when one of its owners is. Changes that do not fit are neither applied nor
 * acknowledged. A resync that does not fit is aborted, and tried again after a pause. That can go on for ever, so the
 * pages of such repetitions are no progress that a start or a stop would wait for.
 *
 * A group needs a free position in a fixed table for each of its items, because the core cannot tell which keys are
 * new. No reservation covers that, so the worker evicts while the group waits.
 */
#include "replication/state.h"

#include <string.h>

#include "proto/peer/feature.h"
#include "store/protection.h"

#define REPEAT_NS (100 * NS_PER_MS)
#define LAPSE_NS (10 * REPEAT_NS) /* the acknowledgement that ends the state may be lost */
#define RESYNC_PAUSE_NS (5 * NS_PER_SEC)

static bool
protects(const struct replication *repl)
{
	return store_eviction(repl->config.store) != EVICTION_ALL;
}

/* --- the replica ------------------------------------------------------------------------------ */

/* A batch with a flush or a durable write goes to all workers, but only writers store items and report their room. */
static bool
has_room(const struct replication *repl, const struct repl_peer *peer, const struct repl_batch *batch)
{
	const uint32_t writers = (1u << store_writer_count(repl->config.store)) - 1;

	for (uint32_t left = batch->items > 0 ? batch->workers & writers : 0; left != 0; left &= left - 1) {
		const uint32_t worker = (uint32_t)__builtin_ctz(left);

		if ((int64_t)repl->fullness.applying[worker] >
		    store_copy_room(repl->config.store, worker, batch->page && peer->resyncs_us))
			return false;
	}
	return true;
}

enum group_fit { GROUP_FITS, GROUP_WAITS, GROUP_EXCEEDS_TABLE };

/* A group that has begun cannot be held back any more, so its size counts too. Workers may have earlier changes. */
static enum group_fit
fit_group(struct replication *repl, const struct repl_batch *first, const struct repl_batch *last)
{
	enum group_fit fit = GROUP_FITS;

	for (uint32_t worker = 0; worker < store_writer_count(repl->config.store); worker++) {
		uint64_t items = 0, bytes = 0;

		for (const struct repl_batch *batch = first; batch != last->next; batch = batch->next) {
			items += batch->workers >> worker & 1 ? batch->items : 0;
			bytes += batch->workers >> worker & 1 ? batch->item_bytes : 0;
		}
		const uint64_t earlier = items > PROTECTION_SPARE_KEYS ? repl->fullness.applying[worker] : 0;
		if (store_takes_group(repl->config.store, worker, items + earlier / CHANGE_HEADER_LEN, bytes))
			continue;
		if (!store_may_take_group(repl->config.store, worker, items))
			return GROUP_EXCEEDS_TABLE;
		if (items > repl->fullness.group_items[worker])
			repl->fullness.group_items[worker] = items;
		fit = GROUP_WAITS;
	}
	return fit;
}

static void
ask_for_evictions(struct replication *repl)
{
	struct repl_fullness *fullness = &repl->fullness;
	const uint32_t told = fullness->evicting;

	fullness->evicting = 0;
	for (uint32_t worker = 0; worker < store_writer_count(repl->config.store); worker++) {
		fullness->evicting |= (uint32_t)(fullness->group_items[worker] > 0) << worker;
		if ((told | fullness->evicting) >> worker & 1)
			store_want_group(repl->config.store, worker, fullness->group_items[worker]);
		fullness->group_items[worker] = 0;
	}
	repl->wake |= fullness->evicting;
}

bool
fullness_admits(struct replication *repl, struct repl_peer *peer, uint32_t stream, struct repl_batch *first)
{
	struct repl_inflow *inflow = &peer->in[stream];
	const struct repl_batch *batch = first;

	if (!protects(repl) || MUTATED(&repl->config, FULL_REPLICA_APPLIES))
		return true;
	while (has_room(repl, peer, batch)) {
		if (batch->more) {
			batch = batch->next;
			continue;
		}
		const enum group_fit fit = fit_group(repl, first, batch);
		if (fit == GROUP_FITS)
			return true;
		/* A tail mostly repeats keys that this node has, and the takeover needs it. So it goes in parts. */
		if (fit == GROUP_EXCEEDS_TABLE && first->is_takeover)
			first->more = false;
		break;
	}
	repl->fullness.holds_changes = true;
	if (batch->page && peer->resyncs_us && inflow->refused_run != inflow->run &&
	    store_fullness(repl->config.store) == FULLNESS_NO_RESYNC) {
		inflow->refused_run = inflow->run;
		peer->acks_due |= 1u << stream;
		repl->counters.resyncs_refused++;
	}
	return false;
}

uint8_t
fullness_ack_flags(const struct replication *repl, const struct repl_inflow *inflow)
{
	const bool sweeps = repl->fullness.is_full && eviction_is_selective(store_eviction(repl->config.store)) &&
	    !store_stays_full(repl->config.store);

	return (uint8_t)((repl->fullness.is_full ? REPL_FULL : 0) | (sweeps ? REPL_SWEEPS : 0) |
	    (inflow->run != 0 && inflow->refused_run == inflow->run ? REPL_NO_ROOM : 0));
}

static void
tell_leaders(struct replication *repl, struct now now)
{
	struct repl_fullness *fullness = &repl->fullness;
	const bool is_full = store_fullness(repl->config.store) >= FULLNESS_FULL;

	if (is_full == fullness->is_full && (!is_full || now.mono_ns < fullness->repeat_ns))
		return;
	fullness->is_full = is_full;
	fullness->repeat_ns = now.mono_ns + REPEAT_NS;
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->peers[i].acks_due |= repl->peers[i].id != 0 && repl->peers[i].leads;
}

/* --- the leader ------------------------------------------------------------------------------- */

static void
publish_full_slots(struct replication *repl, struct now now)
{
	struct slot_set slots = { { 0 } };
	bool peers_sweep = true;

	repl->fullness.has_full_peer = false;
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];

		if (peer->id == 0 || peer->full_until_ns <= now.mono_ns)
			continue;
		slot_set_add_all(&slots, &peer->synced_slots);
		repl->fullness.has_full_peer = true;
		peers_sweep &= peer->sweeps;
	}
	if (memcmp(&slots, &repl->fullness.slots, sizeof slots) == 0 && peers_sweep == repl->fullness.peers_sweep)
		return;
	repl->fullness.slots = slots;
	repl->fullness.peers_sweep = peers_sweep;
	store_set_full_slots(repl->config.store, &slots, peers_sweep);
}

void
fullness_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if ((record->flags & REPL_FULL) || peer->full_until_ns != 0) {
		peer->full_until_ns = record->flags & REPL_FULL ? now.mono_ns + LAPSE_NS : 0;
		peer->sweeps = record->flags & REPL_SWEEPS;
		publish_full_slots(repl, now);
	}
	if (!(record->flags & REPL_NO_ROOM) || peer->resync != RESYNC_READING ||
	    record->run != peer->out[record->stream].run)
		return;
	resync_abort(repl, now, peer);
	peer->has_no_room = true;
	peer->resync_due_ns = now.mono_ns + RESYNC_PAUSE_NS;
	/* A partial resync would not remove what the replica has too much of. */
	memset(&peer->absence.slots, 0, sizeof peer->absence.slots);
}

void
replication_forget_refusals(struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->peers[i].has_no_room = false;
}

/* --- both ------------------------------------------------------------------------------------- */

void
fullness_tick(struct replication *repl, struct now now)
{
	repl->fullness.holds_changes = false; /* until receive_resume() finds some again */
	if (protects(repl)) {
		ask_for_evictions(repl);
		tell_leaders(repl, now);
	}
	if (repl->fullness.has_full_peer)
		publish_full_slots(repl, now);
}
