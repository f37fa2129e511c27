/* A new leader makes all owners equal before it executes requests. takeover.h has the state machine. */
#include "replication/state.h"

#include <string.h>

#include "base/check.h"

enum { LOST_BLOCK_LEN = 64 << 10 };

/* --- keys in doubt ---------------------------------------------------------------------------- */

/* Whether another node than `from` leads a slot of the batch, or a slot is frozen. */
static bool
is_orphan(const struct replication *repl, const struct repl_batch *batch, uint16_t from)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct change change;

	while (change_next(&in, &change))
		if (from == RING_NOBODY || (change_is_flush(change.kind) ? flushes_is_orphan(repl, &change, from) :
		    repl_leader(repl, change.slot) != from) ||
		    eligible_keeps_in_doubt(repl, &change))
			return true;
	return false;
}

void
takeover_add_orphans(struct replication *repl, struct repl_list *list, uint16_t from)
{
	struct repl_list all = *list;
	struct repl_batch *batch;

	*list = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL)
		repl_list_add(is_orphan(repl, batch, from) ? &repl->orphans : list, batch);
}

void
takeover_doubt_outcomes(struct repl_list *list)
{
	for (struct repl_batch *batch = list->first; batch; batch = batch->next)
		batch->doubted = true;
}

/* Whether the leader of the change's slot has made all owners equal, or the slot no longer concerns this node. */
static bool
is_change_resolved(const struct replication *repl, const struct change *change)
{
	uint16_t leader = repl_leader(repl, change->slot);
	const struct repl_peer *peer = leader == RING_NOBODY ? NULL : repl_peer_at(repl, leader);

	if (eligible_keeps_in_doubt(repl, change))
		return false;
	if (change_is_flush(change->kind))
		return repl->reported && !repl->any_pending;
	if (slot_set_has(&repl->own, change->slot))
		return true;
	return peer ? peer->ready : leader != RING_NOBODY && !slot_set_has(&repl->pending, change->slot);
}

static bool
is_batch_resolved(const struct replication *repl, const struct repl_batch *batch, uint32_t *count)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct change change;

	for (; change_next(&in, &change); ++*count)
		if (!is_change_resolved(repl, &change))
			return false;
	return batch->out == 0;
}

bool
takeover_is_report_awaited(const struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		if (repl->peers[i].id != 0 && repl->peers[i].leads && !repl->peers[i].ready)
			return true;
	return false;
}

void
takeover_sweep_orphans(struct replication *repl)
{
	struct repl_list all = repl->orphans;
	struct repl_batch *batch;
	uint32_t swept = 0;

	/*
	 * The parts of a report are found by their offset in the list, so the list must not shrink while one is
	 * awaited.
	 */
	if (!repl->orphans.first || !repl->reported || takeover_is_report_awaited(repl))
		return;
	repl->orphans = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		uint32_t count = 0;

		if (swept < REPL_SLICE_NAMES && is_batch_resolved(repl, batch, &count)) {
			swept += count;
			repl_batch_give(repl, batch);
		} else {
			repl_list_add(&repl->orphans, batch);
		}
	}
}

/* --- this node's writes as a former leader ---------------------------------------------------- */

/*
 * Whether a takeover must decide the fate of an uncommitted write. That holds for every flush, because its items are
 * hidden here already.
 */
static bool
is_lost(const struct replication *repl, const struct store_change *write)
{
	if (change_is_flush(write->kind))
		return true;
	if (write->kind != CHANGE_NOTHING &&
	    (slot_set_has(&repl->retaken, write->slot) || slot_set_has(&repl->frozen, write->slot)))
		return true;
	return write->kind != CHANGE_NOTHING && !slot_set_has(&repl->own, write->slot) &&
	    !slot_set_has(&repl->pending, write->slot);
}

/* Writes the outcome of such a write, if it has one, and then its key. Returns false if there is no room. */
static bool
compose_lost(const struct store_change *write, struct writer *out)
{
	struct change change = { .kind = change_is_flush(write->kind) ? write->kind : CHANGE_DELETE,
		.slot = write->slot, .version = write->version, .scope = write->scope };
	uint32_t len = write->outcome ? CHANGE_OUTCOME_LEN : 0;
	bool has_key = write->item && write->kind != CHANGE_OUTCOME;

	if (has_key) {
		change.key = item_key(write->item);
		len += change_len(&change);
	}
	if (len > writer_left(out))
		return false;
	if (write->outcome)
		change_outcome_compose(out, write->slot, write->outcome);
	if (has_key)
		change_compose(out, &change);
	return true;
}

/* Adds one batch of a worker's lost writes to the orphans. Returns the number of the first write that did not fit. */
static uint64_t
orphan_lost_writes(struct replication *repl, uint32_t worker, uint64_t number, uint64_t upto)
{
	struct repl_record record = { .kind = REPL_IN_DOUBT, .body = { .data = repl->scratch } };
	struct writer out = writer_of(repl->scratch, LOST_BLOCK_LEN);
	struct repl_batch *batch;
	bool lacks_flushes = true;

	for (; number <= upto; number++) {
		struct store_change write;

		store_change(repl->config.store, worker, number, &write);
		if (is_lost(repl, &write) && !compose_lost(&write, &out))
			break;
		lacks_flushes &= !change_is_flush(write.kind);
	}
	record.body.len = (uint32_t)(out.at - repl->scratch);
	CHECK(!out.failed && (number > upto || record.body.len > 0)); /* any write fits an empty block */
	if (record.body.len > 0) {
		batch = repl_batch_take(repl, &record);
		CHECK(batch); /* a node that forgot these keys would differ from the other owners unnoticed */
		batch->epoch = repl->epoch - 1;
		batch->lacks_flushes = lacks_flushes;
		repl_list_add(&repl->orphans, batch);
	}
	return number;
}

void
takeover_on_settled(struct replication *repl)
{
	CHECK(repl->settled && !repl->reported); /* no write may be lost behind a report */
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		uint64_t last = store_submitted(repl->config.store, w);

		CHECK(repl->commit[w] <= last);
		repl->lost_upto[w] = last;
		for (uint64_t number = repl->commit[w] + 1; number <= last;)
			number = orphan_lost_writes(repl, w, number, last);
	}
	orphans_begin_compacting(repl);
	repl->own_offset = 0;
}

/* --- reports ------------------------------------------------------------------------------------ */

static bool
is_in_sync(const struct replication *repl, uint16_t frozen_slot)
{
	return slot_set_has(&repl->frozen, frozen_slot) && !slot_set_has(&repl->eligible, frozen_slot);
}

/*
 * Writes one part of the report for the leader at position `leader`: all flushes, and the keys of its slots from
 * byte *offset of the orphans on. Moves *offset to the next part. Returns whether this is the last part.
 */
static bool
compose_report(const struct replication *repl, uint16_t leader, uint64_t *offset, struct writer *out)
{
	bool own = leader != RING_NOBODY && repl->ring->topology.members[leader].id == repl->config.self;
	uint64_t start = 0; /* of the batch */
	uint32_t count = 0;

	flushes_compose(repl, out);
	for (const struct repl_batch *batch = repl->orphans.first; batch; start += batch->len, batch = batch->next) {
		const uint32_t done = *offset - start < batch->len ? (uint32_t)(*offset - start) : batch->len;
		struct reader in = reader_of(batch->bytes + done, batch->len - done);
		struct change change;

		for (; change_next(&in, &change); *offset = start + (uint64_t)(in.at - batch->bytes)) {
			struct change key = { .kind = CHANGE_DELETE, .slot = change.slot, .key = change.key };

			if (count++ == REPL_SLICE_NAMES)
				return false;
			if (change_is_flush(change.kind) || repl_leader(repl, change.slot) != leader)
				continue;
			if (change.kind == CHANGE_PATCH && MUTATED(&repl->config, PATCHES_NOT_IN_DOUBT))
				continue;
			if (ring_is_frozen(&repl->ring->table, change.slot) && !is_in_sync(repl, change.slot))
				continue; /* the leader does not wait for this node, and may write nothing later */
			if (change.kind == CHANGE_OUTCOME)
				key = change;
			key.value.len = 0; /* an outcome is reported without its reply */
			if (change.kind == CHANGE_OUTCOME && own && batch->doubted)
				key.client_flags = OUTCOME_DOUBT;
			if (change_len(&key) > writer_left(out))
				return false;
			change_compose(out, &key);
		}
		if (*offset < start + batch->len) /* it ends with records that are no changes */
			*offset = start + batch->len;
	}
	return true;
}

bool
takeover_post_report(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct writer out = writer_of(repl->scratch + REPL_HEAD_LEN, LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	struct repl_record record = { .kind = REPL_IN_DOUBT, .epoch = repl->epoch, .message = peer->part };
	uint64_t offset = peer->offset;
	bool last;

	if (!repl->reported || !peer->leads || peer->ready || now.mono_ns < peer->report_ns)
		return false;
	CHECK(repl->settled && repl->cleared); /* the new leader takes a report for proof that this node has stopped */
	last = compose_report(repl, ring_find_id(&repl->ring->topology, peer->id), &offset, &out);
	record.upto = last ? peer->part + 1 : 0;
	record.committed = repl->inherited_leases_end_ns > now.mono_ns ?
	    (repl->inherited_leases_end_ns - now.mono_ns) / NS_PER_MS + 1 : 0;
	record.body = view_of(repl->scratch + REPL_HEAD_LEN, (uint32_t)(out.at - repl->scratch) - REPL_HEAD_LEN);
	post_record(repl, peer, &record, post);
	repl->posting.last = last;
	repl->posting.offset = offset;
	return true;
}

/* --- taking over -------------------------------------------------------------------------------- */

static void
drop_restage_queue(struct replication *repl)
{
	struct repl_list all = repl->restage;
	struct repl_batch *batch;

	repl->restage = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		batch->workers = batch->staging = 0;
		if (batch->out > 0)
			repl_list_add(&repl->restage, batch);
		else
			repl_batch_give(repl, batch);
	}
}

/* Notes whose reports and leases this node must wait for before it executes a slot. */
static void
expect_owners(struct replication *repl, uint16_t slot, uint64_t leases_end_ns, bool follows)
{
	uint16_t before = repl_former_leader(repl, slot);
	struct repl_peer *former = before == RING_NOBODY ? NULL : repl_peer_at(repl, before);

	CHECK(!slot_set_has(&repl->own, slot)); /* workers execute nothing in a pending slot */
	for (unsigned n = 1; n < ring_places(&repl->ring->table, slot); n++) {
		struct repl_peer *peer = repl_peer_at(repl, ring_owner(&repl->ring->table, slot, n));

		if (peer && ring_is_synced(&repl->ring->table, slot, n))
			peer->report_expected = true;
	}
	if (slot_set_has(&repl->retaken, slot))
		return; /* nobody else had a lease for it */
	if (former && follows)
		former->was_leader = true;
	else
		repl->old_leases_end_ns = leases_end_ns;
}

void
takeover_begin(struct replication *repl, uint64_t leases_end_ns, bool unfinished, bool follows)
{
	drop_restage_queue(repl);
	groups_tail_interrupt(repl);
	CHECK(!repl->settled && !repl->reported && !repl->tail.begun); /* nothing counts from the former table */
	if (unfinished && repl->leases_end_ns > repl->old_leases_end_ns)
		repl->old_leases_end_ns = repl->leases_end_ns;
	repl->leases_end_ns = leases_end_ns;
	/*
	 * This excludes the wait for the current table. The other nodes wait for that themselves, and would pass it
	 * back and forth, longer each time.
	 */
	repl->inherited_leases_end_ns = follows || repl->former_count == 0 ? repl->old_leases_end_ns : leases_end_ns;
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		repl->needed[w] = 0;
	for (uint16_t slot = 0; repl->replicated && slot < SLOT_COUNT; slot++)
		if (slot_set_has(&repl->pending, slot))
			expect_owners(repl, slot, leases_end_ns, follows);
}

bool
takeover_queue_restage(struct replication *repl, const struct repl_record *record)
{
	struct repl_batch *batch;

	if (record->body.len == 0 || MUTATED(&repl->config, UNSURE_LEFT))
		return true;
	batch = repl_batch_take(repl, record);
	if (!batch)
		return false;
	if (!receive_assign_workers(repl, NULL, batch)) {
		repl_batch_give(repl, batch);
		return true;
	}
	batch->staging = batch->workers;
	repl_list_add(&repl->restage, batch);
	repl->counters.restaged++;
	return true;
}

void
takeover_on_report(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	uint64_t leases_end_ns = now.mono_ns + record->committed * 5 / 4 * NS_PER_MS;

	if (record->message >= REPL_PARTS_MAX || record->upto > REPL_PARTS_MAX)
		return;
	peer->baseline_sent = false; /* it may have lacked the table so far */
	if (peer->parts[record->message / 64] >> record->message % 64 & 1) {
		peer->ready_sent = false; /* it repeats its report, so it has missed REPL_READY */
		return;
	}
	if (!takeover_queue_restage(repl, record))
		return;
	peer->parts[record->message / 64] |= 1ull << record->message % 64;
	peer->parts_in++;
	if (record->upto > 0)
		peer->part_count = (uint32_t)record->upto;
	if (record->committed > 0 && leases_end_ns > repl->old_leases_end_ns)
		repl->old_leases_end_ns = leases_end_ns;
}

void
takeover_on_restaged(struct replication *repl, struct repl_mail *mail)
{
	uint32_t worker = mail->mail.to;

	CHECK(worker < repl->config.worker_count && mail->batch->out > 0);
	if (mail->job.cursor == REPL_JOB_END)
		mail->batch->staging &= ~(1u << worker);
	groups_tail_staged(repl, worker, mail->job.written, mail->job.cursor == mail->cursor);
	if (mail->job.cursor != REPL_JOB_END) {
		mail->cursor = mail->job.cursor;
		repl_mail_send(repl, mail, worker);
		return;
	}
	if (mail->job.written > repl->needed[worker])
		repl->needed[worker] = mail->job.written;
	mail->batch->out--;
	repl_mail_give(repl, mail);
}

static bool
has_reported(const struct repl_peer *peer)
{
	return peer->part_count > 0 && peer->parts_in == peer->part_count;
}

uint64_t
replication_next_former_leader(const struct replication *repl, uint16_t *at)
{
	while (repl->any_pending && *at < repl->peer_count) {
		const struct repl_peer *peer = &repl->peers[(*at)++];

		if (peer->id != 0 && peer->was_leader && !peer->lease_expired && !has_reported(peer))
			return peer->id;
	}
	return 0;
}

void
replication_on_lease_expired(struct replication *repl, uint64_t member)
{
	struct repl_peer *peer = repl_peer_of(repl, member);

	if (peer)
		peer->lease_expired = true;
	readers_on_lease_expired(repl, member);
}

/* Whether all owners in sync, including this node, have reported their keys in doubt. */
static bool
have_all_reported(const struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count && !MUTATED(&repl->config, UNSURE_NOT_ASKED); i++)
		if (repl->peers[i].id != 0 && repl->peers[i].report_expected && !has_reported(&repl->peers[i]))
			return false;
	return repl->reported;
}

/* The fencing rule: whether it is certain that no former leader answers clients any more. */
static bool
have_former_leaders_stopped(const struct replication *repl, struct now now)
{
	bool all_stopped = true;

	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];

		if (peer->id != 0 && !has_reported(peer))
			all_stopped &= !peer->was_leader || peer->lease_expired;
	}
	if (MUTATED(&repl->config, LEASE_NOT_AWAITED))
		return true;
	return now.mono_ns >= repl->old_leases_end_ns && (all_stopped || now.mono_ns >= repl->leases_end_ns);
}

static bool
is_restage_committed(const struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		if (repl->commit[w] < repl->needed[w])
			return false;
	return !repl->restage.first;
}

static void
finish_takeover(struct replication *repl)
{
	CHECK(!repl->replicated || (repl->settled && repl->cleared && repl->reported && !repl->restage.first));
	CHECK(slot_set_any(&repl->pending));
	slot_set_add_all(&repl->own, &repl->pending);
	memset(&repl->pending, 0, sizeof repl->pending);
	repl->any_pending = false;
	repl->own_changes++;
	repl->counters.takeovers++;
}

/* Queues a part of this node's own keys in doubt for restaging, in the same format as a report to another leader. */
static void
report_to_self(struct replication *repl)
{
	uint16_t self = ring_find_id(&repl->ring->topology, repl->config.self);
	struct repl_record record = { .kind = REPL_IN_DOUBT, .body = { .data = repl->scratch } };
	struct writer out = writer_of(repl->scratch, LINK_MESSAGE_MAX);
	uint64_t offset = repl->own_offset;
	const bool last = self == RING_NOBODY || !repl->orphans.first || compose_report(repl, self, &offset, &out);

	record.body.len = (uint32_t)(out.at - repl->scratch);
	if (!takeover_queue_restage(repl, &record))
		return; /* try again when there is memory */
	repl->own_offset = offset;
	repl->reported = last;
}

static void
start_restaging(struct replication *repl)
{
	struct repl_list all = repl->restage;
	struct repl_batch *batch;

	repl->restage = (struct repl_list){ NULL, NULL };
	while ((batch = repl_list_take(&all)) != NULL) {
		receive_start_batch(repl, batch, REPL_JOB_RESTAGE, 0);
		if (batch->workers == 0 && batch->out == 0)
			repl_batch_give(repl, batch);
		else
			repl_list_add(&repl->restage, batch);
	}
}

/* Such a takeover would replicate the absence of keys. The node waits for a table that names another leader. */
static bool
leads_without_data(const struct replication *repl)
{
	struct slot_set slots;

	if (!repl->any_no_data)
		return false;
	slots = repl->no_data;
	slot_set_keep_all(&slots, &repl->pending);
	return slot_set_any(&slots);
}

void
takeover_tick(struct replication *repl, struct now now)
{
	if (!repl->settled)
		return;
	resync_start_clearing(repl);
	/* Offsets in the list must stay valid once its first part is reported. */
	if (!repl->reported && (repl->own_offset > 0 || orphans_compact(repl)) && repl->cleared &&
	    repl_is_drained(repl))
		report_to_self(repl);
	if (repl->any_pending && !repl->tail.begun && have_all_reported(repl) && !leads_without_data(repl))
		groups_tail_begin(repl);
	/* Restage only after clearing, or items of slots that are declared empty would go to the replicas. */
	if (repl->cleared && (repl->tail.begun || !repl->any_pending))
		start_restaging(repl);
	if (repl->tail.begun && repl->any_pending && have_former_leaders_stopped(repl, now) &&
	    !repl->readers.is_waiting && is_restage_committed(repl))
		finish_takeover(repl);
	takeover_sweep_orphans(repl);
}

void
takeover_tick_unreplicated(struct replication *repl, struct now now)
{
	if (repl->any_pending && repl->named && now.mono_ns >= repl->leases_end_ns)
		finish_takeover(repl);
}
