#include "replication/replication.h"

#include <stdlib.h>
#include <string.h>

#include "base/seen.h"
#include "replication/state.h"

/* --- life ------------------------------------------------------------------------------------ */

bool
replication_init(struct replication *copies, const struct replication_config *config)
{
	*copies = (struct copies){ .config = *config };
	memset(&copies->blank, 0xff, sizeof copies->blank);
	CHECK(config->worker_count >= 1 && config->worker_count <= WORKER_MAX && config->peers_max > 0);
	copies->peers = calloc(config->peers_max, sizeof *copies->peers);
	copies->by_position = calloc(RING_MEMBERS_MAX, sizeof *copies->by_position);
	copies->readable.committed = calloc((size_t)config->peers_max * WORKER_MAX, sizeof *copies->readable.committed);
	copies->read_buffers = calloc(REPL_READS_MAX, LINK_MESSAGE_MAX + REPL_NAMES_LEN);
	copies->scratch = calloc(1, LINK_MESSAGE_MAX);
	copies->below = calloc(SLOT_COUNT, sizeof *copies->below);
	copies->orphans_seen = calloc(1, sizeof *copies->orphans_seen);
	if (copies->orphans_seen && blocks_init(&copies->blocks, config->memory ? config->memory : REPL_RECEIVE_BYTES) &&
	    backlog_init(&copies->backlog, config->backlog ? config->backlog : REPL_BACKLOG_BYTES) &&
	    mail_pool_init(&copies->mails, MAIL_HOME_CORE, REPL_MAILS_MAX, sizeof(struct repl_mail), 1) &&
	    copies->peers && copies->by_position && copies->readable.committed && copies->read_buffers && copies->scratch && copies->below)
		return true;
	replication_deinit(copies);
	return false;
}

void
replication_deinit(struct replication *copies)
{
	mail_pool_deinit(&copies->mails);
	if (copies->blocks.region)
		blocks_deinit(&copies->blocks);
	backlog_deinit(&copies->backlog);
	free(copies->readable.committed);
	free(copies->peers);
	free(copies->by_position);
	free(copies->read_buffers);
	free(copies->scratch);
	free(copies->below);
	free(copies->orphans_seen);
}

/* --- mails ------------------------------------------------------------------------------------ */

struct repl_mail *
repl_mail_take(struct replication *copies, enum repl_job_kind kind)
{
	struct repl_mail *mail = (struct repl_mail *)mail_pool_take(&copies->mails);

	if (!mail)
		return NULL;
	mail->job = (struct repl_job){ .kind = (uint8_t)kind, .epoch = copies->epoch };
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
repl_mail_send(struct replication *copies, struct repl_mail *mail, uint32_t worker)
{
	mail->mail.to = (uint8_t)worker;
	mail->mail.done = false;
	mail_line_add(&copies->line, &mail->mail);
}

void
repl_mail_give(struct replication *copies, struct repl_mail *mail)
{
	mail_pool_give(&copies->mails, &mail->mail);
}

struct mail *
replication_next_mail(struct replication *copies)
{
	return mail_line_take(&copies->line);
}

void
replication_on_mail(struct replication *copies, struct mail *mail)
{
	struct repl_mail *job = (struct repl_mail *)mail;

	CHECK(mail->done && mail->service == SERVICE_COPY);
	switch ((enum repl_job_kind)job->job.kind) {
	case REPL_JOB_APPLY:
		receive_on_applied(copies, job);
		break;
	case REPL_JOB_READ:
	case REPL_JOB_READ_KEYS:
		(job->asker ? repair_on_read : resync_on_page_read)(copies, job);
		break;
	case REPL_JOB_RESTAGE:
		takeover_on_restaged(copies, job);
		break;
	case REPL_JOB_CLEAR:
	case REPL_JOB_FORGET:
		resync_on_cleared(copies, job);
		break;
	case REPL_JOB_COMPARE:
		compare_on_read(copies, job);
		break;
	case REPL_JOB_REPAIR:
		repair_on_stored(copies, job);
		break;
	case REPL_JOB_HOT_LIST:
		hot_on_listed(copies, job);
		break;
	case REPL_JOB_HOT_MARK:
		hot_on_marked(copies, job);
		break;
	case REPL_JOB_HOT_READ:
		hot_on_read(copies, job);
		break;
	}
}

/* --- peers ------------------------------------------------------------------------------------ */

struct repl_peer *
repl_peer_at(const struct replication *copies, uint16_t position)
{
	uint16_t at = position < RING_MEMBERS_MAX ? copies->by_position[position] : 0;

	return at ? &copies->peers[at - 1] : NULL;
}

struct repl_peer *
repl_peer_of(const struct replication *copies, uint64_t id)
{
	return copies->ring ? repl_peer_at(copies, ring_find_id(&copies->ring->topology, id)) : NULL;
}

uint16_t
repl_former_leader(const struct replication *copies, uint16_t slot)
{
	uint16_t before = copies->before[slot];

	return before == RING_NOBODY ? RING_NOBODY : copies->before_now[before];
}

/* Another life of the same node, or another node: nothing that was under way counts. */
static void
peer_reset(struct replication *copies, struct repl_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++) {
		receive_reset(copies, &peer->in[s], true);
		repl_stream_drop_read(copies, &peer->out[s]);
		memset(&peer->out[s], 0, sizeof peer->out[s]);
		peer->in[s].run = peer->in[s].applied = peer->in[s].reached = 0;
	}
	reads_forget(copies, peer);
	compare_forget(copies, peer);
	repair_forget(copies, peer);
	hot_forget(copies, peer);
	copies->half |= peer->half;
	peer->half = false;
	peer->boot = peer->busy_ns = 0;
	peer->fill = RESYNC_NONE;
	peer->filled = peer->filled_last = (struct resync_summary){ 0 };
	peer->silent = peer->ready = peer->ready_told = peer->little = peer->keeps = false;
	memset(&peer->synced_slots, 0, sizeof peer->synced_slots);
	memset(&peer->away.slots, 0, sizeof peer->away.slots);
	peer->clearing = peer->cleared = peer->clear_run = peer->whole_run = peer->void_run = 0;
	peer->owes = 0;
}

/* The peer of this id, or a free one. */
static struct repl_peer *
peer_make(struct replication *copies, uint64_t id)
{
	struct repl_peer *unused = NULL;

	for (uint16_t i = 0; i < copies->peer_count; i++) {
		if (copies->peers[i].id == id)
			return &copies->peers[i];
		if (copies->peers[i].id == 0)
			unused = &copies->peers[i];
	}
	if (!unused && copies->peer_count < copies->config.peers_max)
		unused = &copies->peers[copies->peer_count++];
	if (unused)
		unused->id = id;
	return unused;
}

/* Peers of the former table that share no slot with us any more. */
static void
peers_sweep(struct replication *copies)
{
	for (uint16_t i = 0; i < copies->peer_count; i++) {
		struct repl_peer *peer = &copies->peers[i];

		if (peer->id == 0 || repl_peer_of(copies, peer->id) == peer)
			continue;
		peer_reset(copies, peer);
		peer->id = 0;
	}
}

/* Who shares a slot with us, and has a place for what is between us. */
static void
peers_map(struct replication *copies, uint16_t self)
{
	const struct ring_snapshot *ring = copies->ring;
	bool near[RING_MEMBERS_MAX] = { false };

	memset(copies->by_position, 0, RING_MEMBERS_MAX * sizeof *copies->by_position);
	if (!copies->copied)
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; ring_owns(&ring->table, slot, self) && n < ring_places(&ring->table, slot); n++)
			near[ring_owner(&ring->table, slot, n)] = true;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) { /* whoever led a slot before has something to tell its new leader */
		uint16_t leader = repl_leader(copies, slot), before = repl_former_leader(copies, slot);

		if (leader == RING_NOBODY || before == RING_NOBODY)
			continue;
		near[before] |= leader == self;
		near[leader] |= before == self;
	}
	if (self != RING_NOBODY)
		near[self] = false;
	for (uint16_t i = 0; i < ring->topology.count; i++) {
		struct repl_peer *peer = near[i] ? peer_make(copies, ring->topology.members[i].id) : NULL;

		if (peer)
			copies->by_position[i] = (uint16_t)(peer - copies->peers + 1);
	}
}

/* --- tables ----------------------------------------------------------------------------------- */

/* Our rank among the owners of a slot; RING_OWNERS_MAX: none. */
static unsigned
rank_of(const struct ring_table *table, uint16_t slot, uint16_t self)
{
	for (unsigned n = 0; n < ring_places(table, slot); n++)
		if (table->owners[n][slot] == self)
			return n;
	return RING_OWNERS_MAX;
}

/* Whether the leader of a slot is the one it was. */
static bool
is_leader_same(const struct replication *copies, uint16_t slot)
{
	uint16_t leader = repl_leader(copies, slot);

	return leader != RING_NOBODY && repl_former_leader(copies, slot) == leader;
}

/*
 * Decides what this node has of a slot. `counted`: the table lists it as in sync or eligible. Without the data that is
 * right only if the slot begins empty. Otherwise another node must lead, unless no other one is listed.
 */
static void
data_judge(struct replication *copies, uint16_t slot, unsigned rank, bool counted)
{
	const struct ring_table *table = &copies->ring->table;
	bool was_counted = slot_set_has(&copies->synced, slot) || slot_set_has(&copies->eligible, slot);
	bool starts_empty = slot_set_has(&copies->blank, slot) || MUTATED(&copies->config, STALE_CLAIMS);

	if (!counted) {
		/* A resync that has ended stays valid under the same leader, which keeps sending its writes. */
		if (was_counted || rank == RING_OWNERS_MAX || !is_leader_same(copies, slot))
			slot_set_remove(&copies->whole, slot);
		slot_set_put(&copies->blank, slot, table->synced[slot] == 0);
	}
	if (!counted || slot_set_has(&copies->whole, slot)) {
		slot_set_remove(&copies->no_data, slot);
		return;
	}
	if (!starts_empty) {
		copies->counters.slots_without_data += !slot_set_has(&copies->no_data, slot);
		slot_set_add(&copies->no_data, slot);
		if ((table->synced[slot] | table->eligible[slot]) != 1u << rank)
			return;
		slot_set_add(&copies->blank, slot);
	}
	slot_set_remove(&copies->no_data, slot);
	if (!MUTATED(&copies->config, EMPTIED_KEPT))
		slot_set_add(&copies->vacated, slot);
}

/* What this node may execute, and what it has, of one slot. `had`: it executed the slot under the former table, and nobody else did since. */
static void
slot_judge(struct replication *copies, uint16_t slot, uint16_t self, bool had)
{
	const struct ring_table *table = &copies->ring->table;
	unsigned rank = self == RING_NOBODY ? RING_OWNERS_MAX : rank_of(table, slot, self);
	bool synced = rank < RING_OWNERS_MAX && copies->named && ring_is_synced(table, slot, rank);
	bool eligible = rank < RING_OWNERS_MAX && copies->named && ring_is_eligible(table, slot, rank);
	bool leads = synced && rank == 0, retakes = leads && had && eligible_must_retake(copies, slot);

	if (leads)
		slot_set_add(had && !retakes ? &copies->own : &copies->pending, slot);
	if (retakes)
		slot_set_add(&copies->retaken, slot);
	data_judge(copies, slot, rank, synced || eligible);
	slot_set_put(&copies->eligible, slot, eligible);
	slot_set_put(&copies->frozen, slot, (synced || eligible) && ring_is_frozen(table, slot));
	if (rank < RING_OWNERS_MAX)
		slot_set_add(&copies->held, slot);
	else if (slot_set_has(&copies->held, slot))
		slot_set_add(&copies->dropped, slot);
}

/* A table without copies. An only copy is whole, as far as there is any, and slots that come begin empty. */
static void
single_copy_judge(struct replication *copies)
{
	copies->whole = copies->own;
	memset(&copies->blank, 0xff, sizeof copies->blank);
	memset(&copies->no_data, 0, sizeof copies->no_data);
	memset(&copies->eligible, 0, sizeof copies->eligible);
	memset(&copies->frozen, 0, sizeof copies->frozen);
}

static void
slots_judge(struct replication *copies, uint16_t self, bool follows)
{
	const struct slot_set own = copies->own;

	memset(&copies->own, 0, sizeof copies->own);
	memset(&copies->pending, 0, sizeof copies->pending);
	memset(&copies->vacated, 0, sizeof copies->vacated);
	memset(&copies->dropped, 0, sizeof copies->dropped);
	memset(&copies->retaken, 0, sizeof copies->retaken);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (copies->copied)
			slot_judge(copies, slot, self, follows && slot_set_has(&own, slot));
		else if (self != RING_NOBODY && ring_executor(&copies->ring->table, slot) == self)
			slot_set_add(&copies->own, slot);
	}
	if (!copies->copied)
		single_copy_judge(copies);
	copies->any_frozen = slot_set_any(&copies->frozen);
	copies->any_no_data = slot_set_any(&copies->no_data);
	copies->any_pending = slot_set_any(&copies->pending);
	copies->own_changes++;
}

/* Which peers get changes of our slots, and which are to be filled. */
static void
replicas_judge(struct replication *copies, uint16_t self)
{
	const struct ring_table *table = &copies->ring->table;

	for (uint16_t i = 0; i < copies->peer_count; i++) {
		struct repl_peer *peer = &copies->peers[i];

		peer->synced = peer->leads = peer->lacks = false;
		memset(&peer->led, 0, sizeof peer->led);
		memset(&peer->wanted, 0, sizeof peer->wanted);
		memset(&peer->missing, 0, sizeof peer->missing);
		memset(&peer->eligible, 0, sizeof peer->eligible);
	}
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct repl_peer *leader = repl_leader(copies, slot) == RING_NOBODY ? NULL : repl_peer_at(copies, repl_leader(copies, slot));

		if (leader)
			slot_set_add(&leader->led, slot);
		if (leader && (slot_set_has(&copies->whole, slot) || slot_set_has(&copies->vacated, slot) || repl_former_leader(copies, slot) == self))
			leader->leads = true;
		if (!slot_set_has(&copies->own, slot) && !slot_set_has(&copies->pending, slot))
			continue;
		for (unsigned n = 1; n < ring_places(table, slot); n++) {
			struct repl_peer *peer = repl_peer_at(copies, ring_owner(table, slot, n));

			if (!peer)
				continue;
			peer->synced |= ring_is_synced(table, slot, n);
			/* A returning replica needs no items, but its resync ends in the claim that lets it lead. */
			peer->lacks |= !ring_is_synced(table, slot, n) || (table->returning[slot] >> n & 1);
			if (ring_is_eligible(table, slot, n))
				slot_set_add(&peer->eligible, slot);
			else
				slot_set_add(ring_is_synced(table, slot, n) ? &peer->wanted : &peer->missing, slot);
		}
	}
}

/* What was between us under the former table. */
static void
peers_begin(struct replication *copies, struct now now, bool follows)
{
	for (uint16_t i = 0; i < copies->peer_count; i++)
		copies->half |= copies->peers[i].id != 0 && copies->peers[i].half;
	if (copies->half)
		takeover_doubt_outcomes(&copies->orphans);
	copies->half = false;
	for (uint16_t i = 0; i < copies->peer_count; i++) {
		struct repl_peer *peer = &copies->peers[i];

		if (peer->id == 0)
			continue;
		for (uint32_t s = 0; s < WORKER_MAX; s++) {
			receive_reset(copies, &peer->in[s], false);
			if (peer->half)
				takeover_doubt_outcomes(&peer->in[s].unsure);
			takeover_add_orphans(copies, &peer->in[s].unsure, ring_find_id(&copies->ring->topology, peer->id));
		}
		compare_forget(copies, peer);
		resync_on_table(peer, follows);
		for (uint32_t w = 0; w < copies->config.worker_count; w++) {
			send_restart_stream(copies, now, peer, w);
			peer->out[w].waits = peer->out[w].behind = false;
		}
		peer->expected = peer->former = peer->quiet = peer->ready = peer->half = peer->ready_told = peer->silent = false;
		peer->parts = peer->unsure_ns = peer->clear_run = peer->whole_run = 0;
		peer->part_count = peer->part = peer->skip = peer->owes = 0;
	}
}

/* Who leads now, for the next table. */
static void
leaders_note(struct replication *copies)
{
	const struct ring_snapshot *ring = copies->ring;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		copies->before[slot] = copies->copied ? repl_leader(copies, slot) : ring_executor(&ring->table, slot);
	for (uint16_t i = 0; i < ring->topology.count; i++)
		copies->before_ids[i] = ring->topology.members[i].id;
	copies->before_count = ring->topology.count;
}

void
replication_on_table(struct replication *copies, struct now now, const struct replication_table *table)
{
	const struct ring_snapshot *ring = table->ring;
	uint16_t self = ring_find_id(&ring->topology, copies->config.self);
	bool first = copies->ring == NULL, unfinished = copies->any_pending;
	uint64_t former = copies->epoch;

	if (first)
		memset(copies->before, 0xff, sizeof copies->before);
	copies->ring = ring;
	copies->epoch = ring->topology.epoch;
	copies->copied = ring->table.copied;
	copies->named = table->named;
	copies->settled = copies->reported = copies->unfreezes = false;
	for (uint16_t i = 0; i < copies->before_count; i++)
		copies->before_now[i] = ring_find_id(&ring->topology, copies->before_ids[i]);
	peers_map(copies, self);
	if (!MUTATED(&copies->config, STALE_CLAIMS))
		slot_set_remove_all(&copies->whole, &table->emptied);
	slot_set_add_all(&copies->blank, &table->emptied);
	if (first)
		/* Of what is declared empty, an empty store has everything. */
		memset(table->vacant ? &copies->whole : &copies->held, 0xff, sizeof copies->whole);
	slots_judge(copies, self, table->follows);
	reads_on_table(copies);
	peers_sweep(copies);
	replicas_judge(copies, self);
	view_note_under_replicated(copies);
	peers_begin(copies, now, table->follows);
	partial_on_table(copies, former, table->follows);
	copies->cleared = !slot_set_any(&copies->vacated);
	copies->clears_due = copies->copied;
	takeover_begin(copies, now.mono_ns + table->lease_wait_ns, unfinished, table->follows && !first);
	hot_on_table(copies);
	lineage_on_table(copies, table->boots);
	leaders_note(copies);
	copies->reports_due = true;
	copies->fills_told = false;
	copies->filled_ns = 0;
	copies->fills_ns = now.mono_ns;
}

void
replication_on_table_moved(struct replication *copies, const struct ring_snapshot *ring)
{
	CHECK(copies->ring && ring->topology.epoch == copies->epoch);
	copies->ring = ring;
}

void
replication_on_settled(struct replication *copies)
{
	if (copies->settled)
		return;
	copies->settled = true;
	if (copies->copied)
		takeover_on_settled(copies);
}

bool
repl_is_drained(const struct replication *copies)
{
	if (!copies->settled)
		return false;
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		if (store_committed(copies->config.store, w) < copies->lost_upto[w])
			return false;
	return true;
}

/* --- messages --------------------------------------------------------------------------------- */

static void
record_came(struct replication *copies, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->kind == REPL_CHANGES) {
		receive_on_changes(copies, peer, record);
		return;
	}
	if (record->kind == REPL_APPLIED) { /* its run says what it is about */
		send_on_ack(copies, now, peer, record);
		return;
	}
	if (record->kind == REPL_HOT || record->kind == REPL_HOT_ACK || record->kind == REPL_HOT_MISSING) {
		hot_on_record(copies, peer, record); /* advice that holds in any epoch */
		return;
	}
	if (record->epoch != copies->epoch || !copies->copied || !copies->named) {
		copies->counters.dropped++;
		return; /* it is said again in the epoch that both of us know */
	}
	switch ((enum repl_kind)record->kind) {
	case REPL_IN_DOUBT:
		takeover_on_report(copies, now, peer, record);
		break;
	case REPL_CLEAR:
	case REPL_COMPLETE:
		resync_on_request(copies, peer, record);
		break;
	case REPL_HELD:
	case REPL_DIFFERS:
		compare_on_record(copies, peer, record);
		break;
	case REPL_WANT:
	case REPL_FOUND:
		repair_on_record(copies, peer, record);
		break;
	default:
		resync_on_answer(copies, now, peer, record);
	}
}

/* A peer restarted: it has nothing. */
static void
peer_renew(struct replication *copies, struct now now, struct repl_peer *peer)
{
	peer_reset(copies, peer);
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		send_restart_stream(copies, now, peer, w);
}

void
replication_on_message(struct replication *copies, struct now now, uint64_t from, uint64_t boot, struct view message)
{
	struct repl_peer *peer = repl_peer_of(copies, from);
	struct reader in = reader_of(message.data, message.len);
	struct repl_record record;

	if (!peer) {
		copies->counters.dropped++;
		return;
	}
	if (peer->boot != 0 && peer->boot != boot)
		peer_renew(copies, now, peer);
	peer->boot = boot;
	while (repl_record_next(&in, &record))
		record_came(copies, now, peer, &record);
	copies->counters.malformed += in.failed;
}

void
replication_on_restart(struct replication *copies, struct now now, uint64_t member)
{
	struct repl_peer *peer = repl_peer_of(copies, member);

	if (peer)
		peer_renew(copies, now, peer);
}

/* --- time ------------------------------------------------------------------------------------- */

#define TICK_NS NS_PER_MS
#define FILL_TICK_NS (20 * NS_PER_MS)
#define CLEAR_PATIENCE_NS NS_PER_SEC /* an owner that has not removed what it had by then is not waited for */

/*
 * An epoch that names another owner may give it the lead, and then it fills the others anew. So those that are filled are reported together: when no
 * other one is being filled, or as much time has passed again as the first one took.
 */
static void
fills_judge(struct replication *copies, struct now now)
{
	bool any = false, more = false;

	for (uint16_t i = 0; i < copies->peer_count; i++) {
		const struct repl_peer *peer = &copies->peers[i];

		any |= peer->id != 0 && peer->fill == COPIES_FILLED;
		more |= peer->id != 0 && (peer->fill == RESYNC_READING || peer->fill == RESYNC_ENDING ||
		    (peer->fill == RESYNC_CLEARING && now.mono_ns < copies->fills_ns + CLEAR_PATIENCE_NS));
	}
	if (!any || copies->fills_told || !repl_is_ready(copies))
		return;
	if (copies->filled_ns == 0)
		copies->filled_ns = now.mono_ns;
	if (more && now.mono_ns < 2 * copies->filled_ns - copies->fills_ns)
		return;
	copies->fills_told = copies->reports_due = true;
}

void
replication_tick(struct replication *copies, struct now now)
{
	if (!copies->ring)
		return;
	if (copies->copied) {
		takeover_tick(copies, now);
		for (uint16_t i = 0; i < copies->peer_count; i++) {
			struct repl_peer *peer = &copies->peers[i];

			if (peer->id == 0)
				continue;
			send_tick(copies, now, peer);
			resync_tick(copies, now, peer);
			receive_resume(copies, peer);
			compare_tick(copies, now, peer);
		}
		hot_tick(copies, now);
		repair_tick(copies, now);
		fills_judge(copies, now);
		reads_update_ready(copies);
	}
	send_advance_commit(copies);
}

/* Something is under way that time alone may end. */
static bool
is_busy(const struct replication *copies)
{
	if (!copies->settled || copies->any_pending || copies->want_count > 0 || copies->orphans.first || !copies->cleared || copies->clears_due)
		return true;
	for (uint16_t i = 0; i < copies->peer_count; i++) {
		const struct repl_peer *peer = &copies->peers[i];

		if (peer->id != 0 && (peer->fill == RESYNC_READING || peer->busy_ns))
			return true;
		for (uint32_t w = 0; peer->id != 0 && w < copies->config.worker_count; w++)
			if (peer->out[w].message != peer->out[w].arrived || peer->out[w].told_commit < copies->commit[w])
				return true;
	}
	return false;
}

/* Whether an owner is not in sync: it may be away for days, so it is not asked all the time. */
static bool
is_incomplete(const struct replication *copies)
{
	for (uint16_t i = 0; i < copies->peer_count; i++)
		if (copies->peers[i].id != 0 && copies->peers[i].lacks)
			return true;
	return false;
}

uint64_t
replication_deadline(const struct replication *copies, struct now now)
{
	if (!copies->copied)
		return UINT64_MAX;
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		for (uint16_t i = 0; i < copies->peer_count; i++)
			if (copies->peers[i].id != 0 && copies->peers[i].busy_ns <= now.mono_ns && send_is_due(copies, &copies->peers[i], w))
				return now.mono_ns;
	if (is_busy(copies))
		return now.mono_ns + TICK_NS;
	return hot_deadline(copies, now,
	    is_incomplete(copies) ? now.mono_ns + FILL_TICK_NS : compare_deadline(copies));
}

bool
replication_is_idle(const struct replication *copies)
{
	return copies->settled && !copies->any_pending && !slot_set_any(&copies->own) && !takeover_is_report_awaited(copies);
}

void
replication_check(const struct replication *copies)
{
	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		CHECK((copies->own.bits[i] & copies->pending.bits[i]) == 0);
	CHECK(copies->any_pending == slot_set_any(&copies->pending));
	for (uint32_t w = 0; w < copies->config.worker_count; w++)
		for (uint16_t i = 0; copies->copied && copies->settled && i < copies->peer_count; i++)
			if (copies->peers[i].id != 0 && copies->peers[i].synced)
				CHECK(copies->peers[i].out[w].safe >= copies->commit[w] || copies->peers[i].out[w].run == 0);
}
