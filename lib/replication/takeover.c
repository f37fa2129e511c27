/* A slot has another leader: owners tell it of which keys they are unsure, and it makes all owners equal before it executes anything. */
#include "replication/state.h"

#include <string.h>

enum { LOST_BLOCK_LEN = 64 << 10 };

/* --- unsure keys ------------------------------------------------------------------------------ */

/* Whether another node than `from` leads a slot of the batch, or a slot is frozen. */
static bool
is_orphan(const struct replication *copies, const struct repl_batch *batch, uint16_t from)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct change change;

	while (change_next(&in, &change))
		if (from == RING_NOBODY || (change_is_flush(&change) ? flushes_is_orphan(copies, &change, from) :
		    repl_leader(copies, change.slot) != from) ||
		    eligible_keeps_in_doubt(copies, &change))
			return true;
	return false;
}

void
takeover_add_orphans(struct replication *copies, struct repl_list *list, uint16_t from)
{
	struct repl_list all = *list;
	struct repl_batch *batch;

	*list = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL)
		repl_list_add(is_orphan(copies, batch, from) ? &copies->orphans : list, batch);
}

void
takeover_doubt_outcomes(struct repl_list *list)
{
	for (struct repl_batch *batch = list->first; batch; batch = batch->next)
		batch->doubt = true;
}

/* Whether its slot's leader has made all owners equal, or it is no affair of ours any more. */
static bool
is_known(const struct replication *copies, const struct change *change)
{
	uint16_t leader = repl_leader(copies, change->slot);
	const struct repl_peer *peer = leader == RING_NOBODY ? NULL : repl_peer_at(copies, leader);

	if (eligible_keeps_in_doubt(copies, change))
		return false;
	if (change_is_flush(change))
		return copies->reported && !copies->any_pending;
	if (slot_set_has(&copies->own, change->slot))
		return true;
	return peer ? peer->ready : leader != RING_NOBODY && !slot_set_has(&copies->pending, change->slot);
}

static bool
is_settled(const struct replication *copies, const struct repl_batch *batch)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct change change;

	while (change_next(&in, &change))
		if (!is_known(copies, &change))
			return false;
	return batch->out == 0;
}

bool
takeover_is_report_awaited(const struct replication *copies)
{
	for (uint16_t i = 0; i < copies->peer_count; i++)
		if (copies->peers[i].id != 0 && copies->peers[i].leads && !copies->peers[i].ready)
			return true;
	return false;
}

void
takeover_sweep_orphans(struct replication *copies)
{
	struct repl_list all = copies->orphans;
	struct repl_batch *batch;

	/* Leaders that are not ready count what was told them by its place: nothing may leave meanwhile. */
	if (!copies->orphans.first || !copies->reported || takeover_is_report_awaited(copies))
		return;
	copies->orphans = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		if (is_settled(copies, batch))
			repl_batch_give(copies, batch);
		else
			repl_list_add(&copies->orphans, batch);
	}
}

/* --- what this node did as a leader ------------------------------------------------------------- */

/* Whether a write that is not committed is another leader's affair now. A flush is every leader's: here its items are hidden already. */
static bool
is_lost(const struct replication *copies, const struct store_change *told)
{
	if (change_names_slots(told->kind))
		return true;
	if (told->kind != CHANGE_NOTHING &&
	    (slot_set_has(&copies->retaken, told->slot) || slot_set_has(&copies->frozen, told->slot)))
		return true;
	return told->kind != CHANGE_NOTHING && !slot_set_has(&copies->own, told->slot) && !slot_set_has(&copies->pending, told->slot);
}

/* The key of such a write, behind the outcome that it may have had. False: no room. */
static bool
compose_lost(const struct store_change *told, struct writer *out)
{
	struct change change = { .kind = change_names_slots(told->kind) ? told->kind : CHANGE_DELETE,
		.slot = told->slot, .version = told->version };
	uint32_t len = told->outcome ? CHANGE_OUTCOME_LEN : 0;

	if (told->item) {
		change.key = item_key(told->item);
		len += change_len(&change);
	}
	if (len > writer_left(out))
		return false;
	if (told->outcome)
		change_outcome_compose(out, told->slot, told->outcome);
	if (told->item)
		change_compose(out, &change);
	return true;
}

/* A worker's writes that are not committed, in slots that this node does not lead any more. Returns the first number that found no room. */
static uint64_t
note_lost(struct replication *copies, uint32_t worker, uint64_t number, uint64_t upto)
{
	struct repl_record record = { .kind = REPL_IN_DOUBT, .body = { .data = copies->scratch } };
	struct writer out = writer_of(copies->scratch, LOST_BLOCK_LEN);
	struct repl_batch *batch;

	for (; number <= upto; number++) {
		struct store_change told;

		store_change(copies->config.store, worker, number, &told);
		if (is_lost(copies, &told) && !compose_lost(&told, &out))
			break;
	}
	record.body.len = (uint32_t)(out.at - copies->scratch);
	batch = record.body.len > 0 ? repl_batch_take(copies, &record) : NULL;
	if (batch)
		repl_list_add(&copies->orphans, batch);
	return number;
}

void
takeover_on_settled(struct replication *copies)
{
	for (uint32_t w = 0; w < copies->config.worker_count; w++) {
		uint64_t told = store_told(copies->config.store, w);

		copies->lost_upto[w] = told;
		for (uint64_t number = copies->commit[w] + 1; number <= told;)
			number = note_lost(copies, w, number, told);
	}
	orphans_compact(copies);
}

/* --- telling leaders ---------------------------------------------------------------------------- */

static bool
is_in_sync(const struct replication *copies, uint16_t frozen_slot)
{
	return slot_set_has(&copies->frozen, frozen_slot) && !slot_set_has(&copies->eligible, frozen_slot);
}

/*
 * Keys of slots that a position leads, behind the first *skip of them, and all flushes. Returns whether these are the last ones; *skip then counts them, too.
 */
static bool
compose_unsure(const struct replication *copies, uint16_t leader, uint32_t *skip, struct writer *out)
{
	bool own = leader != RING_NOBODY && copies->ring->topology.members[leader].id == copies->config.self;
	uint32_t seen = 0;

	flushes_compose(copies, out);
	for (const struct repl_batch *batch = copies->orphans.first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->len);
		struct change change;

		while (change_next(&in, &change)) {
			struct change key = { .kind = CHANGE_DELETE, .slot = change.slot, .key = change.key };

			if (change_is_flush(&change) || repl_leader(copies, change.slot) != leader)
				continue;
			if (ring_is_frozen(&copies->ring->table, change.slot) && !is_in_sync(copies, change.slot))
				continue; /* the leader does not wait for this node, and may write nothing later */
			if (change.kind == CHANGE_OUTCOME)
				key = change;
			if (change.kind == CHANGE_OUTCOME && own && batch->doubt)
				key.client_flags = OUTCOME_DOUBT;
			if (seen++ < *skip)
				continue;
			if (change_len(&key) > writer_left(out))
				return false;
			change_compose(out, &key);
			++*skip;
		}
	}
	return true;
}

bool
takeover_post_report(struct replication *copies, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct writer out = writer_of(copies->scratch + REPL_HEAD_LEN, LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	struct repl_record record = { .kind = REPL_IN_DOUBT, .epoch = copies->epoch, .message = peer->part };
	uint32_t keys = peer->skip;
	bool last;

	if (!copies->reported || !peer->leads || peer->ready || now.mono_ns < peer->unsure_ns)
		return false;
	last = compose_unsure(copies, ring_find_id(&copies->ring->topology, peer->id), &keys, &out);
	record.upto = last ? peer->part + 1 : 0;
	record.committed = copies->heir_quiet_ns > now.mono_ns ? (copies->heir_quiet_ns - now.mono_ns) / NS_PER_MS + 1 : 0;
	record.body = view_of(copies->scratch + REPL_HEAD_LEN, (uint32_t)(out.at - copies->scratch) - REPL_HEAD_LEN);
	post_record(copies, peer, &record, post);
	copies->posting.last = last;
	copies->posting.keys = keys;
	return true;
}

/* --- taking over -------------------------------------------------------------------------------- */

static void
give_again(struct replication *copies)
{
	struct repl_list all = copies->again;
	struct repl_batch *batch;

	copies->again = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		batch->workers = batch->staging = 0;
		if (batch->out > 0)
			repl_list_add(&copies->again, batch);
		else
			repl_batch_give(copies, batch);
	}
}

/* Who has to say something before this node may execute a slot. */
static void
expect_owners(struct replication *copies, uint16_t slot, uint64_t quiet_ns, bool follows)
{
	uint16_t before = repl_former_leader(copies, slot);
	struct repl_peer *former = before == RING_NOBODY ? NULL : repl_peer_at(copies, before);

	for (unsigned n = 1; n < ring_places(&copies->ring->table, slot); n++) {
		struct repl_peer *peer = repl_peer_at(copies, ring_owner(&copies->ring->table, slot, n));

		if (peer && ring_is_synced(&copies->ring->table, slot, n))
			peer->expected = true;
	}
	if (slot_set_has(&copies->retaken, slot))
		return; /* nobody else had a lease for it */
	if (former && follows)
		former->former = true;
	else
		copies->old_quiet_ns = quiet_ns;
}

void
takeover_begin(struct replication *copies, uint64_t quiet_ns, bool unfinished, bool follows)
{
	give_again(copies);
	copies->tail.open = 0;
	copies->tail.begun = false;
	if (unfinished && copies->quiet_ns > copies->old_quiet_ns)
		copies->old_quiet_ns = copies->quiet_ns;
	copies->quiet_ns = quiet_ns;
	/* Not what this node waits for under this table: the others wait for that themselves, and would pass it on to each other, longer each time. */
	copies->heir_quiet_ns = follows || copies->before_count == 0 ? copies->old_quiet_ns : quiet_ns;
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		copies->needed[w] = 0;
	for (uint16_t slot = 0; copies->copied && slot < SLOT_COUNT; slot++)
		if (slot_set_has(&copies->pending, slot))
			expect_owners(copies, slot, quiet_ns, follows);
}

bool
takeover_queue_restage(struct replication *copies, const struct repl_record *record)
{
	struct repl_batch *batch;

	if (record->body.len == 0 || MUTATED(&copies->config, UNSURE_LEFT))
		return true;
	batch = repl_batch_take(copies, record);
	if (!batch)
		return false;
	if (!receive_assign_workers(copies, NULL, batch)) {
		repl_batch_give(copies, batch);
		return true;
	}
	batch->staging = batch->workers;
	repl_list_add(&copies->again, batch);
	copies->counters.unsure++;
	return true;
}

void
takeover_on_report(struct replication *copies, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	uint64_t quiet_ns = now.mono_ns + record->committed * 5 / 4 * NS_PER_MS;

	if (record->message >= REPL_PARTS_MAX || record->upto > REPL_PARTS_MAX)
		return;
	if (peer->parts >> record->message & 1) {
		peer->ready_told = false; /* it asks again, as it did not hear that we are ready */
		return;
	}
	if (!takeover_queue_restage(copies, record))
		return;
	peer->parts |= 1ull << record->message;
	if (record->upto > 0)
		peer->part_count = (uint32_t)record->upto;
	if (record->committed > 0 && quiet_ns > copies->old_quiet_ns)
		copies->old_quiet_ns = quiet_ns;
}

void
takeover_on_restaged(struct replication *copies, struct repl_mail *mail)
{
	uint32_t worker = mail->mail.to;

	if (mail->job.cursor == REPL_JOB_END)
		mail->batch->staging &= ~(1u << worker);
	groups_tail_staged(copies, worker, mail->job.written, mail->job.cursor == mail->cursor);
	if (mail->job.cursor != REPL_JOB_END) {
		mail->cursor = mail->job.cursor;
		repl_mail_send(copies, mail, worker);
		return;
	}
	if (mail->job.written > copies->needed[worker])
		copies->needed[worker] = mail->job.written;
	mail->batch->out--;
	repl_mail_give(copies, mail);
}

static bool
has_said_all(const struct repl_peer *peer)
{
	return peer->part_count > 0 && peer->parts == UINT64_MAX >> (64 - peer->part_count);
}

uint64_t
replication_next_former_leader(const struct replication *copies, uint16_t *at)
{
	while (copies->any_pending && *at < copies->peer_count) {
		const struct repl_peer *peer = &copies->peers[(*at)++];

		if (peer->id != 0 && peer->former && !peer->quiet && !has_said_all(peer))
			return peer->id;
	}
	return 0;
}

void
replication_on_lease_expired(struct replication *copies, uint64_t member)
{
	struct repl_peer *peer = repl_peer_of(copies, member);

	if (peer)
		peer->quiet = true;
}

/* All owners in sync have told what they are unsure of, this node among them. */
static bool
has_heard_all(const struct replication *copies)
{
	for (uint16_t i = 0; i < copies->peer_count && !MUTATED(&copies->config, UNSURE_NOT_ASKED); i++)
		if (copies->peers[i].id != 0 && copies->peers[i].expected && !has_said_all(&copies->peers[i]))
			return false;
	return copies->reported;
}

/* No former leader answers any more. */
static bool
is_quiet(const struct replication *copies, struct now now)
{
	bool left = true;

	for (uint16_t i = 0; i < copies->peer_count; i++) {
		const struct repl_peer *peer = &copies->peers[i];

		if (peer->id != 0 && !has_said_all(peer))
			left &= !peer->former || peer->quiet;
	}
	if (MUTATED(&copies->config, LEASE_NOT_AWAITED))
		return true;
	return now.mono_ns >= copies->old_quiet_ns && (left || now.mono_ns >= copies->quiet_ns);
}

static bool
is_equal(const struct replication *copies)
{
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		if (copies->commit[w] < copies->needed[w])
			return false;
	return !copies->again.first;
}

static void
finish(struct replication *copies)
{
	slot_set_add_all(&copies->own, &copies->pending);
	memset(&copies->pending, 0, sizeof copies->pending);
	copies->any_pending = false;
	copies->own_changes++;
	copies->counters.takeovers++;
}

/* This node tells itself what it is unsure of, as it tells other leaders. */
static void
report(struct replication *copies)
{
	uint16_t self = ring_find_id(&copies->ring->topology, copies->config.self);
	struct repl_record record = { .kind = REPL_IN_DOUBT, .body = { .data = copies->scratch } };
	uint32_t skip = 0;
	bool last = self == RING_NOBODY || !copies->orphans.first;

	copies->reported = true;
	while (!last) {
		struct writer out = writer_of(copies->scratch, LINK_MESSAGE_MAX);

		last = compose_unsure(copies, self, &skip, &out);
		record.body.len = (uint32_t)(out.at - copies->scratch);
		if (!takeover_queue_restage(copies, &record)) {
			copies->reported = false; /* once more, when there is memory */
			return;
		}
	}
}

static void
go_on_again(struct replication *copies)
{
	struct repl_list all = copies->again;
	struct repl_batch *batch;

	copies->again = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		receive_start_batch(copies, batch, REPL_JOB_RESTAGE);
		if (batch->workers == 0 && batch->out == 0)
			repl_batch_give(copies, batch);
		else
			repl_list_add(&copies->again, batch);
	}
}

/* Such a takeover would replicate the absence of keys. The node waits for a table that names another leader. */
static bool
leads_without_data(const struct replication *copies)
{
	struct slot_set slots;

	if (!copies->any_no_data)
		return false;
	slots = copies->no_data;
	slot_set_keep_all(&slots, &copies->pending);
	return slot_set_any(&slots);
}

void
takeover_tick(struct replication *copies, struct now now)
{
	if (!copies->settled)
		return;
	resync_start_clearing(copies);
	if (!copies->reported && copies->cleared && repl_is_drained(copies))
		report(copies);
	if (copies->any_pending && !copies->tail.begun && has_heard_all(copies) && !leads_without_data(copies))
		groups_tail_begin(copies);
	/* Not before slots are cleared, or what this table declares empty would go to the replicas. */
	if (copies->cleared && (copies->tail.begun || !copies->any_pending))
		go_on_again(copies);
	if (copies->tail.begun && copies->any_pending && is_quiet(copies, now) && is_equal(copies))
		finish(copies);
	takeover_sweep_orphans(copies);
}
