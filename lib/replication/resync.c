/* Both ends of a resync, and the clearing of slots. resync.h has the state machine. */
#include "replication/state.h"

#include <string.h>

#define ABORT_RETRY_NS (500 * NS_PER_MS) /* pause after an aborted resync */

/* --- the leader ------------------------------------------------------------------------------- */

void
resync_on_table(struct repl_peer *peer, bool follows)
{
	peer->has_no_room &= peer->needs_resync;
	/* A table that this node has missed may have taken slots from the peer, which has then removed their items. */
	if (follows && peer->resync >= RESYNC_READING && !peer->silent && peer->needs_resync &&
	    slot_set_covers(&peer->resync_slots, &peer->missing)) {
		/* The peer lacks no additional slots, so the resync continues. */
		slot_set_add_all(&peer->wanted, &peer->missing);
		peer->resync_slots = peer->missing;
		return;
	}
	peer->resync = RESYNC_NONE;
	peer->resync_due_ns = 0;
}

void
resync_abort(struct replication *repl, struct now now, struct repl_peer *peer)
{
	slot_set_remove_all(&peer->wanted, &peer->resync_slots);
	peer->aborted_run = repl->run;
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		pace_on_timeout(&peer->out[w].pace);
		send_restart_stream(repl, now, peer, w);
		peer->out[w].waiting = false;
		peer->out[w].held_since_ns = 0;
	}
	peer->resync = RESYNC_NONE;
	peer->resync_due_ns = now.mono_ns + ABORT_RETRY_NS;
	repl->counters.resyncs_aborted++;
}

static int
buffer_take(struct replication *repl)
{
	for (int i = 0; i < REPL_READS_MAX; i++)
		if (!(repl->reads >> i & 1)) {
			repl->reads |= 1u << i;
			return i;
		}
	return -1;
}

struct repl_mail *
repl_read_take(struct replication *repl, enum repl_job_kind kind)
{
	int buffer = buffer_take(repl);
	struct repl_mail *mail = buffer < 0 ? NULL : repl_mail_take(repl, kind);

	if (!mail) {
		repl->reads &= buffer < 0 ? UINT32_MAX : ~(1u << buffer);
		return NULL;
	}
	mail->buffer = (uint8_t)buffer;
	mail->job.slots = &mail->slots;
	mail->job.out = repl->read_buffers + (size_t)buffer * (LINK_MESSAGE_MAX + REPL_NAMES_LEN);
	mail->job.out_size = LINK_MESSAGE_MAX - REPL_HEAD_LEN;
	return mail;
}

void
repl_read_give(struct replication *repl, struct repl_mail *mail)
{
	repl->reads &= ~(1u << mail->buffer);
	repl_mail_give(repl, mail);
}

void
repl_stream_drop_read(struct replication *repl, struct repl_stream *stream)
{
	if (!stream->read)
		return;
	if (stream->read_done)
		repl_read_give(repl, stream->read);
	else
		stream->read->stream = NULL; /* it is freed when its job returns */
	stream->read = NULL;
	stream->read_done = false;
}

void
resync_on_page_read(struct replication *repl, struct repl_mail *mail)
{
	if (!mail->stream) {
		repl_read_give(repl, mail);
		return;
	}
	mail->stream->read_done = true;
	mail->stream->positions = mail->job.positions;
}

/* The length of the stream's next page, or 0 if enough pages are in flight. */
static uint32_t
next_page_len(const struct repl_stream *stream, struct now now)
{
	uint32_t window = page_pace_window(&stream->page_pace, now.mono_ns, stream->bytes_out);

	if (stream->pages_out >= REPL_WINDOW / 4 || stream->page_pace.bytes_out >= window)
		return 0;
	window = window < pace_window(&stream->pace) ? window : pace_window(&stream->pace);
	return window / 2 < REPL_READ_LEN ? window / 2 : REPL_READ_LEN;
}

/* Has a worker read the next page, if one is due. Returns false if the backlog has lost keys that the peer needs. */
static bool
start_page_read(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker)
{
	struct repl_stream *stream = &peer->out[worker];
	uint32_t len = next_page_len(stream, now);
	struct repl_mail *mail;

	if (repl->paused || stream->read || stream->cursor == REPL_JOB_END || len == 0)
		return true;
	mail = repl_read_take(repl, REPL_JOB_READ);
	if (!mail)
		return true;
	mail->slots = peer->resync_slots;
	mail->job.expiring_ms = peer->partial ? peer->expiring_ms : 0;
	mail->job.with_unreported = !MUTATED(&repl->config, RESYNC_WITHOUT_EXPIRED);
	if (slot_set_any(&peer->eligible)) {
		mail->outcome_slots = peer->resync_slots;
		slot_set_add_all(&mail->outcome_slots, &peer->eligible);
		mail->job.outcome_slots = &mail->outcome_slots;
	}
	mail->stream = stream;
	mail->job.cursor = stream->cursor;
	mail->job.out_want = len;
	if (stream->cursor & REPL_CURSOR_BACKLOG && stream->cursor < REPL_JOB_OUTCOMES &&
	    !partial_read_keys(repl, peer, worker, stream->cursor, mail->job.out + LINK_MESSAGE_MAX, &mail->job)) {
		repl_read_give(repl, mail);
		return false;
	}
	stream->read = mail;
	stream->read_done = false;
	repl_mail_send(repl, mail, worker);
	return true;
}

static void
continue_reading(struct replication *repl, struct now now, struct repl_peer *peer)
{
	bool all = true;

	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		const struct repl_stream *stream = &peer->out[w];

		if (!start_page_read(repl, now, peer, w)) {
			resync_abort(repl, now, peer);
			return;
		}
		all &= !stream->read && stream->safe_cursor == REPL_JOB_END && stream->safe >= stream->read_upto;
	}
	if (!all)
		return;
	peer->resync = RESYNC_ENDING;
	peer->resync_due_ns = 0;
}

void
resync_tick(struct replication *repl, struct now now, struct repl_peer *peer)
{
	if (!peer->needs_resync || !repl_is_ready(repl))
		return;
	if (peer->resync == RESYNC_NONE && now.mono_ns >= peer->resync_due_ns) {
		peer->resync = RESYNC_CLEARING;
		peer->resync_slots = peer->missing;
		peer->partial = partial_is_possible(repl, peer);
		peer->unreachable = false;
		peer->resync_run = ++repl->run;
		peer->resync_due_ns = 0;
		peer->summary = (struct resync_summary){ .begun_ns = now.mono_ns };
		repl->counters.resyncs++;
	} else if (peer->resync == RESYNC_READING) {
		continue_reading(repl, now, peer);
	} else if (peer->resync == RESYNC_CLEARING) {
		peer->unreachable = now.mono_ns >= peer->summary.begun_ns + repl->config.silent_ns / 2;
	}
}

static void
record_summary(struct repl_peer *peer, struct now now)
{
	uint32_t number = peer->last_summary.number + 1;

	peer->last_summary = peer->summary;
	peer->last_summary.number = number;
	peer->last_summary.partial = peer->partial;
	peer->last_summary.took_ns = now.mono_ns - peer->summary.begun_ns;
	peer->last_summary.slots = slot_set_count(&peer->resync_slots);
}

void
resync_on_answer(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->run != peer->resync_run)
		return;
	if (record->kind == REPL_CLEARED && peer->resync == RESYNC_CLEARING) {
		peer->partial = record->flags & REPL_KEEP;
		peer->expiring_ms = record->committed;
		if (peer->partial && !partial_on_in_doubt(repl, peer, record->body)) {
			resync_abort(repl, now, peer);
			return;
		}
		peer->resync = RESYNC_READING;
		if (!MUTATED(&repl->config, FILL_WITHOUT_LIVE))
			slot_set_add_all(&peer->wanted, &peer->resync_slots);
		for (uint32_t w = 0; w < repl->config.worker_count; w++) {
			peer->out[w].safe_cursor = peer->partial ? peer->absence.from | REPL_CURSOR_BACKLOG : 0;
			send_restart_stream(repl, now, peer, w);
		}
	} else if (record->kind == REPL_COMPLETE_ACK && peer->resync == RESYNC_ENDING) {
		peer->resync = RESYNC_DONE;
		peer->has_no_room = false;
		record_summary(peer, now);
		repl->reports_due = true;
		repl->counters.resyncs_done++;
		repl->counters.resyncs_partial += peer->partial;
	} else if (record->kind == REPL_RUN_UNKNOWN && peer->resync == RESYNC_ENDING) {
		resync_abort(repl, now, peer);
	}
}

/* --- the owner -------------------------------------------------------------------------------- */

/* Finds the slots that the peer leads and in which this node needs a resync. */
static void
find_missing_slots(const struct replication *repl, const struct repl_peer *peer, struct slot_set *slots)
{
	const struct ring_table *table = &repl->ring->table;
	uint16_t leader = ring_find_id(&repl->ring->topology, peer->id);
	uint16_t self = ring_find_id(&repl->ring->topology, repl->config.self);

	memset(slots, 0, sizeof *slots);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 1; repl_leader(repl, slot) == leader && n < ring_places(table, slot); n++)
			if (ring_owner(table, slot, n) == self && !ring_is_synced(table, slot, n) &&
			    !ring_is_eligible(table, slot, n))
				slot_set_add(slots, slot);
}

static void
fill_job(const struct replication *repl, const struct repl_clearing *clearing, struct repl_job *job)
{
	const enum clearing_kind kind = clearing->kind;

	job->kind = kind >= CLEARING_SEAL ? REPL_JOB_GRADE : kind == CLEARING_KEEP ? REPL_JOB_FORGET : REPL_JOB_CLEAR;
	if (kind == CLEARING_BASELINE)
		job->kind = REPL_JOB_BASELINE;
	job->flushed_below = clearing->flushed_below;
	job->is_for_resync = clearing->leader != 0;
	job->slots = &clearing->slots;
	job->grade = kind == CLEARING_VACATE || kind == CLEARING_EMPTY ? SLOT_COMPLETE : SLOT_UNUSABLE;
	if ((kind == CLEARING_REPORT && !MUTATED(&repl->config, REPORT_BEFORE_SYNC)) ||
	    (kind == CLEARING_SEAL && !MUTATED(&repl->config, RESYNC_WITHOUT_BARRIER)))
		job->safety = MUTATED(&repl->config, NO_SEAL) ? REPL_JOB_SYNCED : REPL_JOB_SEALED;
	job->position = clearing->position;
	job->reached = clearing->reached;
	job->stream_count = clearing->stream_count;
	job->states = kind == CLEARING_REPORT ? repl->durable.states : NULL;
}

bool
resync_start_jobs(struct replication *repl, const struct repl_clearing *wanted)
{
	struct repl_clearing *clearing;

	if (repl->mails.count - repl->mails.out < repl->config.worker_count)
		return false;
	clearing = blocks_take(&repl->blocks, sizeof *clearing);
	if (!clearing)
		return false;
	*clearing = *wanted;
	clearing->epoch = repl->epoch;
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		struct repl_mail *mail = repl_mail_take(repl, REPL_JOB_CLEAR);

		CHECK(mail);
		mail->clearing = clearing;
		fill_job(repl, clearing, &mail->job);
		clearing->out++;
		repl_mail_send(repl, mail, w);
	}
	return true;
}

/* Late changes of an aborted resync would bring back items that have been deleted since. */
static void
void_old_runs(struct replication *repl, struct repl_peer *peer, uint64_t upto)
{
	peer->void_run = upto;
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		if (peer->in[s].run <= upto)
			receive_reset(repl, &peer->in[s], false);
}

/* The leader has sent everything. With a log, that counts only after a barrier. */
static void
end_resync(struct replication *repl, struct repl_peer *peer, uint64_t run)
{
	struct repl_clearing wanted = { .leader = peer->id, .run = run };

	if (peer->cleared != run) {
		/* peer_reset() has intervened here, but not at the leader, which must begin again. */
		peer->unknown_run = run;
		return;
	}
	find_missing_slots(repl, peer, &wanted.slots);
	if (repl->config.persistence && peer->sealed != run) {
		durable_seal_resync(repl, peer, &wanted);
		return;
	}
	slot_set_add_all(&repl->complete, &wanted.slots);
	lineage_inherit(repl, &wanted.slots, peer->inherited_boots);
	peer->complete_run = run;
}

/* Has the workers clear the peer's slots, or only forget their outcomes. The leader asks again if that must wait. */
static void
begin_resync(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_clearing wanted = { .leader = peer->id, .run = record->run };
	struct warm_clock clock;
	enum full_cause cause;

	void_old_runs(repl, peer, record->upto);
	find_missing_slots(repl, peer, &wanted.slots);
	if (partial_check_keep(repl, now, &wanted.slots, record, &clock, &cause))
		wanted.kind = CLEARING_KEEP;
	if (!resync_start_jobs(repl, &wanted))
		return;
	peer->keeps_items = wanted.kind == CLEARING_KEEP;
	peer->clock = clock;
	peer->clearing = record->run;
	slot_set_remove_all(&repl->complete, &wanted.slots);
	if (!slot_set_any(&wanted.slots))
		return;
	if (!peer->keeps_items) {
		partial_forget(repl, &wanted.slots, cause);
	} else if (repl->absence.is_restored) {
		if (!MUTATED(&repl->config, NOTE_WITHOUT_POLICY))
			reconcile_doubt(repl, repl->absence.complete_under);
		repl->counters.resyncs_kept++;
	}
	if (cause != FULL_NO_CAUSE) {
		repl->counters.resyncs_cleared++;
		repl->counters.last_clearer = peer->id;
		repl->counters.last_cause = cause;
	}
}

void
resync_on_request(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	if (!repl_is_drained(repl) || repl->halts || repl->withdraws)
		return; /* the leader will ask again */
	if (record->run < peer->clearing)
		return; /* a late request of an earlier resync would remove the items of this one */
	peer->resyncs_us = record->kind != REPL_COMPLETE;
	if (record->kind == REPL_COMPLETE) {
		if (!MUTATED(&repl->config, RESYNC_TRUSTS_EVICTOR))
			reconcile_doubt(repl, record->committed);
		peer->inherited_boots = record->message;
		if (peer->cleared != record->run || !warm_has_expired_keys(&peer->clock, now) ||
		    MUTATED(&repl->config, RESTART_KEEPS_EXPIRED))
			end_resync(repl, peer, record->run);
	} else if (peer->cleared == record->run || MUTATED(&repl->config, FILL_WITHOUT_CLEAR)) {
		peer->cleared = record->run;
		peer->clear_run = record->run;
	} else if (peer->clearing != record->run) {
		begin_resync(repl, now, peer, record);
	}
}

/* The slots in `vacated` go first, because the takeover waits for them. */
void
resync_start_clearing(struct replication *repl)
{
	if (!repl->clears_due || !repl_is_drained(repl))
		return;
	if (!repl->cleared &&
	    !resync_start_jobs(repl, &(struct repl_clearing){ .slots = repl->vacated, .kind = CLEARING_VACATE }))
		return;
	repl->clears_due =
	    slot_set_any(&repl->dropped) && !resync_start_jobs(repl, &(struct repl_clearing){ .slots = repl->dropped });
}

static void
finish_clearing(struct replication *repl, const struct repl_clearing *clearing)
{
	struct repl_peer *peer = clearing->leader ? repl_peer_of(repl, clearing->leader) : NULL;

	if (repl->config.persistence)
		durable_on_jobs_done(repl, clearing);
	if (clearing->epoch != repl->epoch)
		return; /* the new table decides again */
	if (clearing->kind == CLEARING_SEAL && peer && peer->sealing == clearing->run) {
		peer->sealed = clearing->run;
		end_resync(repl, peer, clearing->run);
	} else if (clearing->kind >= CLEARING_EMPTY) {
		return;
	} else if (clearing->kind == CLEARING_VACATE) {
		slot_set_add_all(&repl->complete, &clearing->slots);
		slot_set_add_all(&repl->synced, &clearing->slots);
		slot_set_remove_all(&repl->synced, &repl->eligible);
		repl->readable_due = true;
		repl->cleared = true;
	} else if (!clearing->leader) {
		slot_set_remove_all(&repl->held, &clearing->slots);
	} else if (peer && peer->clearing == clearing->run) {
		peer->cleared = peer->clear_run = clearing->run;
	}
}

void
resync_on_cleared(struct replication *repl, struct repl_mail *mail)
{
	struct repl_clearing *clearing = mail->clearing;

	if (mail->job.cursor != REPL_JOB_END) { /* the worker ends the job when it sees another table */
		repl_mail_send(repl, mail, mail->mail.to);
		return;
	}
	repl_mail_give(repl, mail);
	if (--clearing->out > 0)
		return;
	finish_clearing(repl, clearing);
	blocks_give(&repl->blocks, clearing, sizeof *clearing);
}

/* --- messages ----------------------------------------------------------------------------------- */

/*
 * In a partial resync this node keeps its items, so its answer lists its keys in doubt. Returns false if these no
 * longer fit. The leader's next request then leads to a full resync.
 */
static bool
attach_keys_in_doubt(struct replication *repl, struct repl_peer *peer, struct repl_record *record)
{
	struct writer out = writer_of(repl->scratch + REPL_HEAD_LEN, LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	struct slot_set slots;

	find_missing_slots(repl, peer, &slots);
	if (!partial_compose_in_doubt(repl, &slots, &out)) {
		partial_forget(repl, &slots, FULL_IN_DOUBT);
		peer->clearing = peer->cleared = peer->clear_run = 0;
		return false;
	}
	record->flags = REPL_KEEP;
	record->committed = peer->clock.expiring_ms;
	record->body = view_of(repl->scratch + REPL_HEAD_LEN, (uint32_t)(out.at - repl->scratch) - REPL_HEAD_LEN);
	return true;
}

static void
fill_request(const struct replication *repl, struct now now, const struct repl_peer *peer, struct repl_record *record)
{
	record->kind = peer->resync == RESYNC_CLEARING ? REPL_CLEAR : REPL_COMPLETE;
	record->run = peer->resync_run;
	record->upto = peer->aborted_run;
	if (record->kind == REPL_COMPLETE) {
		record->message = lineage_bequeath(repl, &peer->resync_slots);
		record->committed = repl->reconcile.complete_under;
	} else if (peer->partial && partial_is_possible(repl, peer)) {
		record->flags = REPL_KEEP;
		record->message = peer->absence.epoch;
		record->committed = partial_absence_ms(&peer->absence, now);
	} else {
		record->message = peer->absence.cause;
	}
}

bool
resync_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct repl_record record = { .epoch = repl->epoch };

	if (peer->clear_run || peer->complete_run) {
		record.kind = peer->clear_run ? REPL_CLEARED : REPL_COMPLETE_ACK;
		record.run = peer->clear_run ? peer->clear_run : peer->complete_run;
		if (peer->clear_run && peer->keeps_items && !attach_keys_in_doubt(repl, peer, &record))
			return false;
	} else if (peer->unknown_run) {
		record.kind = REPL_RUN_UNKNOWN;
		record.run = peer->unknown_run;
	} else if ((peer->resync == RESYNC_CLEARING || peer->resync == RESYNC_ENDING) &&
	    now.mono_ns >= peer->resync_due_ns) {
		fill_request(repl, now, peer, &record);
	} else {
		return false;
	}
	post_record(repl, peer, &record, post);
	return true;
}
