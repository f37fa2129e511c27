#include "replication/replication.h"

#include <stdlib.h>
#include <string.h>

#include "replication/state.h"
#include "store/protection.h"

/* --- setup ----------------------------------------------------------------------------------- */

bool
replication_init(struct replication *repl, const struct replication_config *config)
{
	*repl = (struct replication){ .config = *config };
	memset(&repl->blank, 0xff, sizeof repl->blank);
	CHECK(config->worker_count >= 1 && config->worker_count <= WORKER_MAX && config->peers_max > 0);
	repl->reconcile.complete_under = (uint8_t)store_eviction(config->store);
	repl->peers = calloc(config->peers_max, sizeof *repl->peers);
	repl->by_position = calloc(RING_MEMBERS_MAX, sizeof *repl->by_position);
	repl->readable.leaders = calloc(config->peers_max, sizeof *repl->readable.leaders);
	repl->read_buffers = calloc(REPL_READS_MAX, LINK_MESSAGE_MAX + REPL_NAMES_LEN);
	repl->scratch = calloc(1, LINK_MESSAGE_MAX);
	repl->encoded.bytes = calloc(1, LINK_MESSAGE_MAX);
	repl->flushed_below = calloc(SLOT_COUNT, sizeof *repl->flushed_below);
	repl->lapsed = calloc(SLOT_COUNT, sizeof *repl->lapsed);
	repl->durable.states = config->persistence ? calloc(SLOT_COUNT, sizeof *repl->durable.states) : NULL;
	if ((repl->durable.states || !config->persistence) &&
	    blocks_init(&repl->blocks, config->memory ? config->memory : REPL_RECEIVE_BYTES) &&
	    backlog_init(&repl->backlog, config->backlog ? config->backlog : REPL_BACKLOG_BYTES) &&
	    mail_pool_init(&repl->mails, MAIL_HOME_CORE, REPL_MAILS_MAX, sizeof(struct repl_mail), 1) && repl->peers &&
	    repl->by_position && repl->readable.leaders && repl->read_buffers && repl->scratch &&
	    repl->encoded.bytes && repl->flushed_below && repl->lapsed)
		return true;
	replication_deinit(repl);
	return false;
}

static void
free_apart(struct repl_batch *batch)
{
	for (struct repl_batch *next; batch; batch = next) {
		next = batch->next;
		if (batch->is_apart)
			free(batch);
	}
}

void
replication_deinit(struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		for (struct repl_inflow *in = repl->peers[i].in; in < repl->peers[i].in + WORKER_MAX; in++) {
			free_apart(in->line.first);
			free_apart(in->early);
			free_apart(in->in_doubt.first);
		}
	free_apart(repl->orphans.first);
	free_apart(repl->restage.first);
	seen_clear(&repl->orphans_seen);
	mail_pool_deinit(&repl->mails);
	if (repl->blocks.region)
		blocks_deinit(&repl->blocks);
	backlog_deinit(&repl->backlog);
	free(repl->readable.leaders);
	free(repl->peers);
	free(repl->by_position);
	free(repl->read_buffers);
	free(repl->scratch);
	free(repl->encoded.bytes);
	free(repl->flushed_below);
	free(repl->lapsed);
	free(repl->durable.states);
}

/* --- mails ------------------------------------------------------------------------------------ */

struct repl_mail *
repl_mail_take(struct replication *repl, enum repl_job_kind kind)
{
	struct repl_mail *mail = (struct repl_mail *)mail_pool_take(&repl->mails);

	if (!mail)
		return NULL;
	mail->job = (struct repl_job){ .kind = (uint8_t)kind, .epoch = repl->epoch,
		.policy = repl->reconcile.complete_under };
	mail->mail.job = &mail->job;
	mail->mail.service = SERVICE_COPY;
	mail->batch = NULL;
	mail->clearing = NULL;
	mail->stream = NULL;
	mail->compare = NULL;
	mail->asker = mail->cursor = 0;
	return mail;
}

void
repl_mail_send(struct replication *repl, struct repl_mail *mail, uint32_t worker)
{
	mail->mail.to = (uint8_t)worker;
	mail->mail.done = false;
	mail_line_add(&repl->line, &mail->mail);
}

void
repl_mail_give(struct replication *repl, struct repl_mail *mail)
{
	mail_pool_give(&repl->mails, &mail->mail);
}

struct mail *
replication_next_mail(struct replication *repl)
{
	return mail_line_take(&repl->line);
}

void
replication_on_mail(struct replication *repl, struct mail *mail)
{
	CHECK(mail->done && mail->service == SERVICE_COPY);
	if (!repl->config.persistence || !durable_holds(repl, (struct repl_mail *)mail))
		repl_on_job_done(repl, (struct repl_mail *)mail);
}

void
repl_on_job_done(struct replication *repl, struct repl_mail *returned)
{
	switch ((enum repl_job_kind)returned->job.kind) {
	case REPL_JOB_APPLY:
		receive_on_applied(repl, returned);
		break;
	case REPL_JOB_READ:
	case REPL_JOB_READ_KEYS:
		(returned->asker ? repair_on_read : resync_on_page_read)(repl, returned);
		break;
	case REPL_JOB_RESTAGE:
		takeover_on_restaged(repl, returned);
		break;
	case REPL_JOB_CLEAR:
	case REPL_JOB_FORGET:
	case REPL_JOB_GRADE:
	case REPL_JOB_BASELINE:
		resync_on_cleared(repl, returned);
		break;
	case REPL_JOB_COMPARE:
		compare_on_read(repl, returned);
		break;
	case REPL_JOB_REPAIR:
		repair_on_stored(repl, returned);
		break;
	case REPL_JOB_HOT_LIST:
		hot_on_listed(repl, returned);
		break;
	case REPL_JOB_HOT_MARK:
		hot_on_marked(repl, returned);
		break;
	case REPL_JOB_HOT_READ:
		hot_on_read(repl, returned);
		break;
	case REPL_JOB_RESERVE:
		grants_on_job(repl, returned);
		break;
	case REPL_JOB_PROTECTED:
		reconcile_on_listed(repl, returned);
		break;
	case REPL_JOB_LACKING:
		reconcile_on_filtered(repl, returned);
		break;
	case REPL_JOB_RELOAD:
		CHECK(!"only the log sends this job");
	}
}

/* --- peers ------------------------------------------------------------------------------------ */

struct repl_peer *
repl_peer_at(const struct replication *repl, uint16_t position)
{
	uint16_t at = position < RING_MEMBERS_MAX ? repl->by_position[position] : 0;

	return at ? &repl->peers[at - 1] : NULL;
}

struct repl_peer *
repl_peer_of(const struct replication *repl, uint64_t id)
{
	return repl->ring ? repl_peer_at(repl, ring_find_id(&repl->ring->topology, id)) : NULL;
}

uint16_t
repl_former_leader(const struct replication *repl, uint16_t slot)
{
	uint16_t before = repl->former_leaders[slot];

	return before == RING_NOBODY ? RING_NOBODY : repl->former_positions[before];
}

/* The peer has restarted or shares no slot any more, so everything in progress with it is dropped. */
static void
peer_reset(struct replication *repl, struct repl_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++) {
		receive_reset(repl, &peer->in[s], true);
		repl_stream_drop_read(repl, &peer->out[s]);
		memset(&peer->out[s], 0, sizeof peer->out[s]);
		peer->in[s].reached = peer->in[s].refused_run = 0;
	}
	reads_forget(repl, peer);
	read_grants_forget(repl, peer);
	compare_forget(repl, peer);
	reconcile_forget(repl, peer);
	repair_forget(repl, peer);
	hot_forget(repl, peer);
	grants_forget(repl, peer, true);
	repl->sent_before_ready |= peer->sent_before_ready;
	peer->sent_before_ready = false;
	peer->boot = peer->busy_ns = peer->full_until_ns = 0;
	peer->resync = RESYNC_NONE;
	peer->summary = peer->last_summary = (struct resync_summary){ 0 };
	peer->silent = peer->ready = peer->ready_sent = peer->partial = peer->keeps_items = peer->has_no_room = false;
	memset(&peer->synced_slots, 0, sizeof peer->synced_slots);
	peer->clearing = peer->cleared = peer->clear_run = peer->complete_run = peer->void_run = 0;
	peer->sealing = peer->sealed = peer->unknown_run = 0;
	peer->acks_due = 0;
	peer->takes_patches = false;
}

/* Returns the peer with this id, which is added if necessary. NULL: there is no room. */
static struct repl_peer *
peer_find_or_add(struct replication *repl, uint64_t id)
{
	struct repl_peer *unused = NULL;

	for (uint16_t i = 0; i < repl->peer_count; i++) {
		if (repl->peers[i].id == id)
			return &repl->peers[i];
		if (repl->peers[i].id == 0)
			unused = &repl->peers[i];
	}
	if (!unused && repl->peer_count < repl->config.peers_max)
		unused = &repl->peers[repl->peer_count++];
	if (unused)
		unused->id = id;
	return unused;
}

/* Frees the peers that no longer share a slot with this node. */
static void
peers_sweep(struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		if (peer->id == 0 || repl_peer_of(repl, peer->id) == peer)
			continue;
		peer_reset(repl, peer);
		peer->absence = (struct repl_absence){ 0 };
		peer->id = 0;
	}
}

/* Finds the members that share a slot with this node, and gives each an entry in `peers`. */
static void
peers_map(struct replication *repl, uint16_t self)
{
	const struct ring_snapshot *ring = repl->ring;
	bool near[RING_MEMBERS_MAX] = { false };

	memset(repl->by_position, 0, RING_MEMBERS_MAX * sizeof *repl->by_position);
	if (!repl->replicated)
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; ring_owns(&ring->table, slot, self) && n < ring_places(&ring->table, slot); n++)
			near[ring_owner(&ring->table, slot, n)] = true;
	/* A slot's former leader must report to the new one, even if it is no longer an owner. */
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint16_t leader = repl_leader(repl, slot), before = repl_former_leader(repl, slot);

		if (leader == RING_NOBODY || before == RING_NOBODY)
			continue;
		near[before] |= leader == self;
		near[leader] |= before == self;
	}
	if (self != RING_NOBODY)
		near[self] = false;
	for (uint16_t i = 0; i < ring->topology.count; i++) {
		struct repl_peer *peer = near[i] ? peer_find_or_add(repl, ring->topology.members[i].id) : NULL;

		if (peer)
			repl->by_position[i] = (uint16_t)(peer - repl->peers + 1);
	}
}

/* --- tables ----------------------------------------------------------------------------------- */

/* Whether the slot has the same leader as under the former table. */
static bool
is_leader_same(const struct replication *repl, uint16_t slot)
{
	uint16_t leader = repl_leader(repl, slot);

	return leader != RING_NOBODY && repl_former_leader(repl, slot) == leader;
}

/*
 * Decides what this node has of a slot. `counted`: the table lists it as in sync or eligible. Without the data that is
 * right only if the slot begins empty. Otherwise another node must lead, unless no other one is listed.
 */
static void
classify_slot_data(struct replication *repl, uint16_t slot, unsigned rank, bool counted)
{
	const struct ring_table *table = &repl->ring->table;
	bool was_counted = slot_set_has(&repl->synced, slot) || slot_set_has(&repl->eligible, slot);
	bool starts_empty = slot_set_has(&repl->blank, slot) || MUTATED(&repl->config, STALE_CLAIMS);

	if (!counted) {
		/* A resync that has ended stays valid under the same leader, which keeps sending its writes. */
		if (was_counted || rank == RING_OWNERS_MAX || !is_leader_same(repl, slot))
			slot_set_remove(&repl->complete, slot);
		slot_set_put(&repl->blank, slot, ring_is_emptied(table, slot));
	}
	if (!counted || slot_set_has(&repl->complete, slot)) {
		slot_set_remove(&repl->no_data, slot);
		return;
	}
	if (!starts_empty) {
		repl->counters.slots_without_data += !slot_set_has(&repl->no_data, slot);
		slot_set_add(&repl->no_data, slot);
		if ((table->synced[slot] | table->eligible[slot]) != 1u << rank)
			return;
		slot_set_add(&repl->blank, slot);
	}
	slot_set_remove(&repl->no_data, slot);
	if (!MUTATED(&repl->config, EMPTIED_KEPT))
		slot_set_add(&repl->vacated, slot);
}

/* A former owner's items stay on its disk while the present owners may turn out to have lost theirs. */
static bool
may_be_last_copy(const struct replication *repl, uint16_t slot)
{
	return repl->ring->has_disks && (!repl->named || ring_is_dormant(&repl->ring->table, slot));
}

/* Puts a slot into the right sets. `had`: this node executed it under the former table, and no other node has since. */
static void
classify_slot(struct replication *repl, uint16_t slot, uint16_t self, bool had)
{
	const struct ring_table *table = &repl->ring->table;
	unsigned rank = self == RING_NOBODY ? RING_OWNERS_MAX : ring_rank(table, slot, self);
	bool synced = rank < RING_OWNERS_MAX && repl->named && ring_is_synced(table, slot, rank);
	bool eligible = rank < RING_OWNERS_MAX && repl->named && ring_is_eligible(table, slot, rank);
	bool leads = synced && rank == 0, retakes = leads && had && eligible_must_retake(repl, slot);

	if (leads)
		slot_set_add(had && !retakes ? &repl->own : &repl->pending, slot);
	if (retakes)
		slot_set_add(&repl->retaken, slot);
	classify_slot_data(repl, slot, rank, synced || eligible);
	slot_set_put(&repl->eligible, slot, eligible);
	slot_set_put(&repl->frozen, slot, (synced || eligible) && ring_is_frozen(table, slot));
	if (rank < RING_OWNERS_MAX)
		slot_set_add(&repl->held, slot);
	else if (slot_set_has(&repl->held, slot) && !may_be_last_copy(repl, slot))
		slot_set_add(&repl->dropped, slot);
}

/* Without replication, the only copy of a slot counts as complete, and newly assigned slots begin empty. */
static void
classify_unreplicated(struct replication *repl)
{
	repl->complete = repl->own;
	slot_set_add_all(&repl->complete, &repl->pending);
	memset(&repl->blank, 0xff, sizeof repl->blank);
	memset(&repl->no_data, 0, sizeof repl->no_data);
	memset(&repl->eligible, 0, sizeof repl->eligible);
	memset(&repl->frozen, 0, sizeof repl->frozen);
}

/* Whether a slot of a table without replication must wait. `had`: this node executed it under the former table. */
static bool
awaits_former_owner(const struct replication_table *table, bool had)
{
	return table->leased && (!table->named || (table->lease_wait_ns > 0 && !(had && table->keeps_tenure)));
}

static void
classify_slots(struct replication *repl, uint16_t self, const struct replication_table *table)
{
	const struct slot_set own = repl->own;
	const bool follows = table->follows;

	memset(&repl->own, 0, sizeof repl->own);
	memset(&repl->pending, 0, sizeof repl->pending);
	memset(&repl->vacated, 0, sizeof repl->vacated);
	memset(&repl->dropped, 0, sizeof repl->dropped);
	memset(&repl->retaken, 0, sizeof repl->retaken);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (repl->replicated)
			classify_slot(repl, slot, self, follows && slot_set_has(&own, slot));
		else if (self != RING_NOBODY && ring_executor(&repl->ring->table, slot) == self)
			slot_set_add(awaits_former_owner(table, slot_set_has(&own, slot)) ? &repl->pending : &repl->own,
			    slot);
	}
	if (!repl->replicated)
		classify_unreplicated(repl);
	repl->any_frozen = slot_set_any(&repl->frozen);
	repl->any_no_data = slot_set_any(&repl->no_data);
	repl->lacks_base &= repl->any_no_data;
	repl->any_pending = slot_set_any(&repl->pending);
	repl->own_changes++;
}

/* Decides which slots each peer leads, in which it gets this node's changes, and in which it needs a resync. */
static void
classify_peers(struct replication *repl, uint16_t self)
{
	const struct ring_table *table = &repl->ring->table;

	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		peer->synced = peer->leads = peer->needs_resync = false;
		memset(&peer->led, 0, sizeof peer->led);
		memset(&peer->wanted, 0, sizeof peer->wanted);
		memset(&peer->missing, 0, sizeof peer->missing);
		memset(&peer->eligible, 0, sizeof peer->eligible);
	}
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct repl_peer *leader =
		    repl_leader(repl, slot) == RING_NOBODY ? NULL : repl_peer_at(repl, repl_leader(repl, slot));

		if (leader)
			slot_set_add(&leader->led, slot);
		if (leader && (slot_set_has(&repl->complete, slot) || slot_set_has(&repl->vacated, slot) ||
		    repl_former_leader(repl, slot) == self))
			leader->leads = true;
		if (!slot_set_has(&repl->own, slot) && !slot_set_has(&repl->pending, slot))
			continue;
		for (unsigned n = 1; n < ring_places(table, slot); n++) {
			struct repl_peer *peer = repl_peer_at(repl, ring_owner(table, slot, n));

			if (!peer)
				continue;
			peer->synced |= ring_is_synced(table, slot, n);
			/* A returning replica needs no items, but its resync ends in the claim that lets it lead. */
			peer->needs_resync |= !ring_is_synced(table, slot, n) || (table->returning[slot] >> n & 1);
			if (ring_is_eligible(table, slot, n))
				slot_set_add(&peer->eligible, slot);
			else
				slot_set_add(ring_is_synced(table, slot, n) ? &peer->wanted : &peer->missing, slot);
		}
	}
}

/* Ends the streams and takeovers of the former table. Changes in doubt whose leader was replaced become orphans. */
static void
peers_on_table(struct replication *repl, struct now now, bool follows)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->sent_before_ready |= repl->peers[i].id != 0 && repl->peers[i].sent_before_ready;
	if (repl->sent_before_ready)
		takeover_doubt_outcomes(&repl->orphans);
	repl->sent_before_ready = false;
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		if (peer->id == 0)
			continue;
		for (uint32_t s = 0; s < WORKER_MAX; s++) {
			receive_reset(repl, &peer->in[s], false);
			if (peer->sent_before_ready)
				takeover_doubt_outcomes(&peer->in[s].in_doubt);
			takeover_add_orphans(repl, &peer->in[s].in_doubt,
			    ring_find_id(&repl->ring->topology, peer->id));
		}
		compare_forget(repl, peer);
		grants_forget(repl, peer, false);
		resync_on_table(peer, follows);
		for (uint32_t w = 0; w < repl->config.worker_count; w++) {
			send_restart_stream(repl, now, peer, w);
			peer->out[w].waiting = peer->out[w].behind = false;
			peer->out[w].held_since_ns = 0;
		}
		peer->report_expected = peer->was_leader = peer->lease_expired = false;
		peer->ready = peer->sent_before_ready = peer->ready_sent = peer->silent = false;
		memset(peer->parts, 0, sizeof peer->parts);
		peer->offset = peer->report_ns = peer->clear_run = peer->complete_run = 0;
		/* A resync may continue under the new table. A barrier in progress is void, and must begin again. */
		peer->sealing = 0;
		peer->part_count = peer->part = peer->parts_in = peer->acks_due = 0;
	}
}

/* Saves the current leaders, which are the former leaders when the next table arrives. */
static void
remember_leaders(struct replication *repl)
{
	const struct ring_snapshot *ring = repl->ring;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		repl->former_leaders[slot] =
		    repl->replicated ? repl_leader(repl, slot) : ring_executor(&ring->table, slot);
	for (uint16_t i = 0; i < ring->topology.count; i++)
		repl->former_ids[i] = ring->topology.members[i].id;
	repl->former_count = ring->topology.count;
}

void
replication_on_table(struct replication *repl, struct now now, const struct replication_table *table)
{
	const struct ring_snapshot *ring = table->ring, *former_ring = repl->ring;
	uint16_t self = ring_find_id(&ring->topology, repl->config.self);
	bool first = repl->ring == NULL, unfinished = repl->any_pending;
	uint64_t former = repl->epoch;

	if (first)
		memset(repl->former_leaders, 0xff, sizeof repl->former_leaders);
	repl->ring = ring;
	repl->epoch = ring->topology.epoch;
	repl->replicated = ring->table.copied;
	repl->was_named = repl->named;
	repl->named = table->named;
	repl->settled = repl->reported = repl->unfreezes = false;
	for (uint16_t i = 0; i < repl->former_count; i++)
		repl->former_positions[i] = ring_find_id(&ring->topology, repl->former_ids[i]);
	peers_map(repl, self);
	if (!MUTATED(&repl->config, STALE_CLAIMS))
		slot_set_remove_all(&repl->complete, &table->emptied);
	slot_set_add_all(&repl->blank, &table->emptied);
	if (first)
		/* An empty store is complete in every slot that is declared empty. */
		memset(table->vacant ? &repl->complete : &repl->held, 0xff, sizeof repl->complete);
	if (repl->config.persistence)
		durable_before_table(repl, self, &table->emptied);
	classify_slots(repl, self, table);
	reads_stop(repl);
	readers_on_table(repl, now, former_ring, table);
	peers_sweep(repl);
	classify_peers(repl, self);
	view_note_under_replicated(repl);
	peers_on_table(repl, now, table->follows);
	partial_on_table(repl, now, former, table);
	reconcile_on_table(repl, self);
	read_grants_on_table(repl);
	flushes_on_table(repl);
	repl->cleared = !slot_set_any(&repl->vacated);
	repl->clears_due = repl->replicated;
	takeover_begin(repl, now.mono_ns + table->lease_wait_ns, unfinished, table->follows && !first);
	hot_on_table(repl);
	lineage_on_table(repl, table->boots);
	remember_leaders(repl);
	if (repl->config.persistence)
		durable_after_table(repl);
	repl->reports_due = true;
	repl->resyncs_claimed = false;
	repl->first_resync_done_ns = 0;
	repl->resyncs_begun_ns = now.mono_ns;
}

void
replication_on_table_moved(struct replication *repl, const struct ring_snapshot *ring)
{
	CHECK(repl->ring && ring->topology.epoch == repl->epoch);
	repl->ring = ring;
}

void
replication_on_settled(struct replication *repl)
{
	if (repl->settled)
		return;
	repl->settled = true;
	if (repl->replicated)
		takeover_on_settled(repl);
}

bool
repl_is_drained(const struct replication *repl)
{
	if (!repl->settled)
		return false;
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		if (store_committed(repl->config.store, w) < repl->lost_upto[w])
			return false;
	return true;
}

/* --- messages --------------------------------------------------------------------------------- */

static void
dispatch_record(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->kind == REPL_CHANGES) {
		receive_on_changes(repl, peer, record);
		return;
	}
	if (record->kind == REPL_APPLIED) { /* its run identifies the epoch */
		fullness_on_ack(repl, now, peer, record);
		working_on_ack(repl, now, peer, record);
		send_on_ack(repl, now, peer, record);
		return;
	}
	if (record->kind == REPL_HOT || record->kind == REPL_HOT_ACK || record->kind == REPL_HOT_MISSING) {
		hot_on_record(repl, peer, record); /* hints are valid in any epoch */
		return;
	}
	if (record->kind == REPL_RESERVE || record->kind == REPL_RELEASE) { /* a staged write outlasts its epoch */
		grants_on_record(repl, now, peer, record);
		return;
	}
	if (record->kind == REPL_MAY_READ || record->kind == REPL_READ_GRANT) { /* so does a grant at a slow replica */
		read_grants_on_record(repl, now, peer, record);
		return;
	}
	if (record->epoch != repl->epoch || !repl->replicated || !repl->named) {
		repl->counters.dropped++;
		return; /* the sender repeats it once both nodes have the same table */
	}
	switch ((enum repl_kind)record->kind) {
	case REPL_IN_DOUBT:
		takeover_on_report(repl, now, peer, record);
		break;
	case REPL_CLEAR:
	case REPL_COMPLETE:
		resync_on_request(repl, now, peer, record);
		break;
	case REPL_HELD:
	case REPL_DIFFERS:
		compare_on_record(repl, peer, record);
		break;
	case REPL_RESERVED:
		reserve_on_answer(repl, now, peer->id, record->stream, record->run, record->message == ROOM_GRANTED);
		break;
	case REPL_NOMINEES:
		nominations_on_record(repl, peer, record);
		break;
	case REPL_LIST:
	case REPL_LISTED:
		reconcile_on_record(repl, now, peer, record);
		break;
	case REPL_WANT:
	case REPL_FOUND:
		repair_on_record(repl, peer, record);
		break;
	default:
		resync_on_answer(repl, now, peer, record);
	}
}

/* The peer's absence stays, because its log may have its items. The peer decides that (partial_check_keep). */
static void
peer_on_restart(struct replication *repl, struct now now, struct repl_peer *peer)
{
	peer_reset(repl, peer);
	reconcile_news_forget(repl, peer->id);
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		send_restart_stream(repl, now, peer, w);
}

void
replication_on_message(struct replication *repl, struct now now, uint64_t from, uint64_t boot, struct view message)
{
	struct repl_peer *peer = repl_peer_of(repl, from);
	struct reader in = reader_of(message.data, message.len);
	struct repl_record record;

	if (peer && peer->boot != 0 && peer->boot != boot)
		peer_on_restart(repl, now, peer);
	if (peer)
		peer->boot = boot;
	while (repl_record_next(&in, &record))
		if (record.kind == REPL_PROTECTION)
			reconcile_news_on_record(repl, from, &record);
		else if (record.kind == REPL_SETTLED)
			readers_on_notice(repl, from, boot, &record);
		else if (peer)
			dispatch_record(repl, now, peer, &record);
		else
			repl->counters.dropped++;
	repl->counters.malformed += in.failed;
}

void
replication_on_restart(struct replication *repl, struct now now, uint64_t member)
{
	struct repl_peer *peer = repl_peer_of(repl, member);

	if (peer)
		peer_on_restart(repl, now, peer);
	else
		reconcile_news_forget(repl, member);
}

/* --- time ------------------------------------------------------------------------------------- */

#define TICK_NS NS_PER_MS
#define RESYNC_TICK_NS (20 * NS_PER_MS)
#define CLEAR_TIMEOUT_NS NS_PER_SEC /* claims wait no longer for an owner that is still clearing */

/*
 * The epoch that adds an owner to the in-sync set may also make it the leader, which restarts the resyncs of the
 * others. So finished resyncs are claimed together: when no other one is in progress, or after twice the time that the
 * first one took.
 */
static void
claim_finished_resyncs(struct replication *repl, struct now now)
{
	bool any = false, more = false;

	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];

		any |= peer->id != 0 && peer->resync == RESYNC_DONE;
		more |= peer->id != 0 && (peer->resync == RESYNC_READING || peer->resync == RESYNC_ENDING ||
		    (peer->resync == RESYNC_CLEARING && now.mono_ns < repl->resyncs_begun_ns + CLEAR_TIMEOUT_NS));
	}
	if (!any || repl->resyncs_claimed || !repl_is_ready(repl) || repl->readers.is_waiting)
		return;
	if (repl->first_resync_done_ns == 0)
		repl->first_resync_done_ns = now.mono_ns;
	if (more && now.mono_ns < 2 * repl->first_resync_done_ns - repl->resyncs_begun_ns)
		return;
	repl->resyncs_claimed = repl->reports_due = true;
}

void
replication_tick(struct replication *repl, struct now now)
{
	if (!repl->ring)
		return;
	if (repl->config.persistence)
		durable_tick(repl, now);
	fullness_tick(repl, now);
	reserve_tick(repl, now);
	grants_tick(repl, now);
	nominations_tick(repl);
	if (repl->replicated) {
		readers_tick(repl, now);
		takeover_tick(repl, now);
		for (uint16_t i = 0; i < repl->peer_count; i++) {
			struct repl_peer *peer = &repl->peers[i];

			if (peer->id == 0)
				continue;
			send_tick(repl, now, peer);
			resync_tick(repl, now, peer);
			receive_resume(repl, peer);
			compare_tick(repl, now, peer);
		}
		reconcile_tick(repl);
		read_grants_tick(repl, now);
		working_tick(repl, now);
		hot_tick(repl, now);
		repair_tick(repl, now);
		claim_finished_resyncs(repl, now);
		reads_update_ready(repl);
	} else {
		takeover_tick_unreplicated(repl, now);
	}
	send_advance_commit(repl);
	if (repl->config.persistence)
		baseline_tick(repl);
}

/* Whether something is in progress that needs frequent ticks. */
static bool
is_busy(const struct replication *repl)
{
	if (!repl->settled || repl->any_pending || repl->repair_count > 0 || repl->orphans.first || !repl->cleared ||
	    repl->clears_due || repl->fullness.holds_changes || repl->readers.is_waiting)
		return true;
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];

		if (peer->id != 0 && (peer->resync == RESYNC_READING || peer->busy_ns))
			return true;
		for (uint32_t w = 0; peer->id != 0 && w < repl->config.worker_count; w++)
			if (peer->out[w].message != peer->out[w].acked || peer->out[w].commit_sent < repl->commit[w])
				return true;
	}
	return false;
}

/* An owner may be out of sync for days, so this needs only infrequent ticks. */
static bool
has_replica_out_of_sync(const struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		if (repl->peers[i].id != 0 && repl->peers[i].needs_resync)
			return true;
	return false;
}

uint64_t
replication_deadline(const struct replication *repl, struct now now)
{
	uint64_t deadline;

	if ((repl->config.persistence && durable_is_busy(repl)) || repl->room.tickets != 0 ||
	    repl->room.grant_count > 0)
		return now.mono_ns + TICK_NS;
	if (!repl->replicated)
		return repl->any_pending && repl->named ? repl->leases_end_ns : UINT64_MAX;
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		for (uint16_t i = 0; i < repl->peer_count; i++)
			if (repl->peers[i].id != 0 && repl->peers[i].busy_ns <= now.mono_ns &&
			    send_is_due(repl, &repl->peers[i], w))
				return now.mono_ns;
	if (is_busy(repl))
		return now.mono_ns + TICK_NS;
	deadline = has_replica_out_of_sync(repl) || repl->fullness.is_full || repl->fullness.has_full_peer ||
	    repl->mails.out > 0 ? now.mono_ns + RESYNC_TICK_NS : compare_deadline(repl);
	return read_grants_deadline(repl, now, hot_deadline(repl, now, reconcile_deadline(repl, deadline)));
}

bool
replication_is_idle(const struct replication *repl)
{
	return repl->settled && !repl->any_pending && !slot_set_any(&repl->own) && !takeover_is_report_awaited(repl) &&
	    repl->readers.untold_count == 0;
}

void
replication_check(const struct replication *repl)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		CHECK((repl->own.bits[i] & repl->pending.bits[i]) == 0);
	CHECK(repl->any_pending == slot_set_any(&repl->pending));
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		for (uint16_t i = 0; repl->replicated && repl->settled && i < repl->peer_count; i++)
			if (repl->peers[i].id != 0 && repl->peers[i].synced)
				CHECK(repl->peers[i].out[w].safe >= repl->commit[w] || repl->peers[i].out[w].run == 0);
}
