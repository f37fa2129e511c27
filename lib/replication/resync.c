/* Owners that are not in sync: the leader fills them, and they remove first what they have. */
#include "replication/state.h"

#include <string.h>

#define BROKEN_NS (500 * NS_PER_MS) /* a fill that broke begins again after so long */

/* --- the leader ------------------------------------------------------------------------------- */

void
copies_fill_begin(struct copies_peer *peer, bool follows)
{
	/* A table that this node has missed may have taken slots from the owner, which has then removed what it had got. */
	if (follows && peer->fill >= COPIES_FILL_READING && !peer->silent && peer->lacks && slot_set_covers(&peer->filling, &peer->missing)) {
		/* The same leader, and no other slots: what is there already counts. */
		slot_set_add_all(&peer->wanted, &peer->missing);
		peer->filling = peer->missing;
		return;
	}
	peer->fill = COPIES_FILL_NONE;
	peer->fill_ns = 0;
}

void
copies_fill_break(struct replication *copies, struct now now, struct copies_peer *peer)
{
	slot_set_remove_all(&peer->wanted, &peer->filling);
	peer->broken_run = copies->run;
	for (uint32_t w = 0; w < copies->config.worker_count; w++) {
		pace_timed_out(&peer->out[w].pace);
		copies_stream_restart(copies, now, peer, w);
		peer->out[w].waits = false;
	}
	peer->fill = COPIES_FILL_NONE;
	peer->fill_ns = now.mono_ns + BROKEN_NS;
	copies->counters.fills_broken++;
}

static int
buffer_take(struct replication *copies)
{
	for (int i = 0; i < COPIES_READS_MAX; i++)
		if (!(copies->reads >> i & 1)) {
			copies->reads |= 1u << i;
			return i;
		}
	return -1;
}

struct repl_mail *
copies_read_take(struct replication *copies, enum copying_kind kind)
{
	int buffer = buffer_take(copies);
	struct repl_mail *mail = buffer < 0 ? NULL : copies_mail_take(copies, kind);

	if (!mail) {
		copies->reads &= buffer < 0 ? UINT32_MAX : ~(1u << buffer);
		return NULL;
	}
	mail->buffer = (uint8_t)buffer;
	mail->job.slots = &mail->slots;
	mail->job.out = copies->read_buffers + (size_t)buffer * (LINK_MESSAGE_MAX + COPIES_NAMES_LEN);
	mail->job.out_size = LINK_MESSAGE_MAX - COPY_HEAD_LEN;
	return mail;
}

void
copies_read_end(struct replication *copies, struct repl_mail *mail)
{
	copies->reads &= ~(1u << mail->buffer);
	copies_mail_give(copies, mail);
}

void
copies_read_give(struct replication *copies, struct copies_stream *stream)
{
	if (!stream->read)
		return;
	if (stream->read_done)
		copies_read_end(copies, stream->read);
	else
		stream->read->stream = NULL; /* it ends when the worker is through */
	stream->read = NULL;
	stream->read_done = false;
}

void
copies_read_out(struct replication *copies, struct repl_mail *mail)
{
	if (!mail->stream) {
		copies_read_end(copies, mail);
		return;
	}
	mail->stream->read_done = true;
	mail->stream->positions = mail->job.positions;
}

/* Has a worker read out the next part of its shard. False: what the peer missed is not known any more. */
static bool
read_start(struct replication *copies, struct copies_peer *peer, uint32_t worker)
{
	struct copies_stream *stream = &peer->out[worker];
	struct repl_mail *mail;

	if (copies->paused || stream->read || stream->cursor == COPYING_END || stream->pages_out >= COPIES_WINDOW / 4)
		return true;
	mail = copies_read_take(copies, COPYING_READ);
	if (!mail)
		return true;
	mail->slots = peer->filling;
	if (slot_set_any(&peer->eligible)) {
		mail->outcome_slots = peer->filling;
		slot_set_add_all(&mail->outcome_slots, &peer->eligible);
		mail->job.outcome_slots = &mail->outcome_slots;
	}
	mail->stream = stream;
	mail->job.cursor = stream->cursor;
	mail->job.out_want = pace_window(&stream->pace) / 2 < COPIES_READ_LEN ? pace_window(&stream->pace) / 2 : COPIES_READ_LEN;
	if (stream->cursor & COPIES_NAMED && stream->cursor < COPYING_OUTCOMES &&
	    !copies_missed_read(copies, peer, worker, stream->cursor, mail->job.out + LINK_MESSAGE_MAX, &mail->job)) {
		copies_read_end(copies, mail);
		return false;
	}
	stream->read = mail;
	stream->read_done = false;
	copies_mail_to(copies, mail, worker);
	return true;
}

static void
read_on(struct replication *copies, struct now now, struct copies_peer *peer)
{
	bool all = true;

	for (uint32_t w = 0; w < copies->config.worker_count; w++) {
		const struct copies_stream *stream = &peer->out[w];

		if (!read_start(copies, peer, w)) {
			copies_fill_break(copies, now, peer);
			return;
		}
		all &= !stream->read && stream->safe_cursor == COPYING_END && stream->safe >= stream->read_upto;
	}
	if (!all)
		return;
	peer->fill = COPIES_FILL_ENDING;
	peer->fill_ns = 0;
}

void
copies_fill_tick(struct replication *copies, struct now now, struct copies_peer *peer)
{
	if (!peer->lacks || !copies_is_ready(copies))
		return;
	if (peer->fill == COPIES_FILL_NONE && now.mono_ns >= peer->fill_ns) {
		peer->fill = COPIES_FILL_CLEARING;
		peer->filling = peer->missing;
		peer->little = copies_missed_is_little(copies, peer);
		peer->unreachable = false;
		peer->fill_run = ++copies->run;
		peer->fill_ns = 0;
		peer->filled = (struct resync_summary){ .begun_ns = now.mono_ns };
		copies->counters.fills++;
	} else if (peer->fill == COPIES_FILL_READING) {
		read_on(copies, now, peer);
	} else if (peer->fill == COPIES_FILL_CLEARING) {
		peer->unreachable = now.mono_ns >= peer->filled.begun_ns + copies->config.silent_ns / 2;
	}
}

static void
note_filled(struct copies_peer *peer, struct now now)
{
	uint32_t number = peer->filled_last.number + 1;

	peer->filled_last = peer->filled;
	peer->filled_last.number = number;
	peer->filled_last.little = peer->little;
	peer->filled_last.took_ns = now.mono_ns - peer->filled.begun_ns;
	peer->filled_last.slots = slot_set_count(&peer->filling);
}

void
copies_fill_answered(struct replication *copies, struct now now, struct copies_peer *peer, const struct copy_record *record)
{
	if (record->run != peer->fill_run)
		return;
	if (record->kind == COPY_CLEARED && peer->fill == COPIES_FILL_CLEARING) {
		peer->little = record->flags & COPY_KEEP;
		if (peer->little && !copies_missed_told(copies, peer, record->body)) {
			copies_fill_break(copies, now, peer);
			return;
		}
		peer->fill = COPIES_FILL_READING;
		if (!MUTATED(&copies->config, FILL_WITHOUT_LIVE))
			slot_set_add_all(&peer->wanted, &peer->filling);
		for (uint32_t w = 0; w < copies->config.worker_count; w++) {
			peer->out[w].safe_cursor = peer->little ? peer->away.from | COPIES_NAMED : 0;
			copies_stream_restart(copies, now, peer, w);
		}
	} else if (record->kind == COPY_WHOLE_HEARD && peer->fill == COPIES_FILL_ENDING) {
		peer->fill = COPIES_FILLED;
		note_filled(peer, now);
		copies->reports_due = true;
		copies->counters.filled++;
		copies->counters.fills_little += peer->little;
	}
}

/* --- the owner -------------------------------------------------------------------------------- */

/* Our slots that a peer leads and is to fill. */
static void
note_missing(const struct replication *copies, const struct copies_peer *peer, struct slot_set *slots)
{
	const struct ring_table *table = &copies->ring->table;
	uint16_t leader = ring_find_id(&copies->ring->topology, peer->id), self = ring_find_id(&copies->ring->topology, copies->config.self);

	memset(slots, 0, sizeof *slots);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 1; copies_leader(copies, slot) == leader && n < ring_places(table, slot); n++)
			if (ring_owner(table, slot, n) == self && !ring_is_synced(table, slot, n) &&
			    !ring_is_eligible(table, slot, n))
				slot_set_add(slots, slot);
}

/* Has all workers remove items. False: not yet, there is no memory or no mail for it. */
static bool
clear(struct replication *copies, const struct copies_clearing *wanted)
{
	struct copies_clearing *clearing;

	if (copies->mails.count - copies->mails.out < copies->config.worker_count)
		return false;
	clearing = blocks_take(&copies->blocks, sizeof *clearing);
	if (!clearing)
		return false;
	*clearing = *wanted;
	clearing->epoch = copies->epoch;
	for (uint32_t w = 0; w < copies->config.worker_count; w++) {
		struct repl_mail *mail = copies_mail_take(copies, wanted->keep ? COPYING_FORGET : COPYING_CLEAR);

		CHECK(mail);
		mail->clearing = clearing;
		mail->job.slots = &clearing->slots;
		clearing->out++;
		copies_mail_to(copies, mail, w);
	}
	return true;
}

/* Late changes of a fill that broke would bring back items that have been deleted meanwhile. */
static void
void_old_runs(struct replication *copies, struct copies_peer *peer, uint64_t upto)
{
	peer->void_run = upto;
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		if (peer->in[s].run <= upto)
			copies_inflow_reset(copies, &peer->in[s], false);
}

void
copies_clear_came(struct replication *copies, struct copies_peer *peer, const struct copy_record *record)
{
	struct copies_clearing wanted = { .leader = peer->id, .run = record->run };

	if (!copies_is_drained(copies) || copies->halts)
		return; /* it will ask again */
	if (record->run < peer->clearing)
		return; /* of an earlier fill: it would remove what this one has brought */
	peer->resyncs_us = record->kind != COPY_WHOLE;
	if (record->kind == COPY_WHOLE) {
		if (peer->cleared != record->run)
			return;
		note_missing(copies, peer, &wanted.slots);
		slot_set_add_all(&copies->whole, &wanted.slots);
		peer->whole_run = record->run;
	} else if (peer->cleared == record->run || MUTATED(&copies->config, FILL_WITHOUT_CLEAR)) {
		peer->cleared = record->run;
		peer->clear_run = record->run;
	} else if (peer->clearing != record->run) {
		void_old_runs(copies, peer, record->upto);
		note_missing(copies, peer, &wanted.slots);
		wanted.keep = (record->flags & COPY_KEEP) && copies_missed_keeps(copies, &wanted.slots, record->message);
		if (!clear(copies, &wanted))
			return;
		if (!wanted.keep)
			copies_missed_forget(copies, &wanted.slots);
		peer->keeps = wanted.keep;
		peer->clearing = record->run;
		slot_set_remove_all(&copies->whole, &wanted.slots);
	}
}

/* What this table declares empty, and what is not ours any more. */
void
copies_clear_start(struct replication *copies)
{
	if (!copies->clears_due || !copies_is_drained(copies))
		return;
	if (!copies->cleared && !clear(copies, &(struct copies_clearing){ .slots = copies->vacated, .vacate = true }))
		return;
	copies->clears_due = slot_set_any(&copies->dropped) && !clear(copies, &(struct copies_clearing){ .slots = copies->dropped });
}

static void
note_cleared(struct replication *copies, const struct copies_clearing *clearing)
{
	struct copies_peer *peer = clearing->leader ? copies_peer_of(copies, clearing->leader) : NULL;

	if (clearing->epoch != copies->epoch)
		return; /* another table may say something else */
	if (clearing->vacate) {
		slot_set_add_all(&copies->whole, &clearing->slots);
		slot_set_add_all(&copies->synced, &clearing->slots);
		slot_set_remove_all(&copies->synced, &copies->eligible);
		copies->readable_due = true;
		copies->cleared = true;
	} else if (!clearing->leader) {
		slot_set_remove_all(&copies->held, &clearing->slots);
	} else if (peer && peer->clearing == clearing->run) {
		peer->cleared = peer->clear_run = clearing->run;
	}
}

void
copies_cleared(struct replication *copies, struct repl_mail *mail)
{
	struct copies_clearing *clearing = mail->clearing;

	if (mail->job.cursor != COPYING_END) { /* the worker ends the job when it sees another table */
		copies_mail_to(copies, mail, mail->mail.to);
		return;
	}
	copies_mail_give(copies, mail);
	if (--clearing->out > 0)
		return;
	note_cleared(copies, clearing);
	blocks_give(&copies->blocks, clearing, sizeof *clearing);
}

/* --- messages ----------------------------------------------------------------------------------- */

/* What this node has is kept; its leader must hear of what it is unsure. False: that has become too much, and the leader will ask for all to be removed. */
static bool
tell_unsure(struct replication *copies, struct copies_peer *peer, struct copy_record *record)
{
	struct writer out = writer_of(copies->scratch + COPY_HEAD_LEN, LINK_MESSAGE_MAX - COPY_HEAD_LEN);
	struct slot_set slots;

	note_missing(copies, peer, &slots);
	if (!copies_missed_tell(copies, &slots, &out)) {
		copies_missed_forget(copies, &slots);
		peer->clearing = peer->cleared = peer->clear_run = 0;
		return false;
	}
	record->flags = COPY_KEEP;
	record->body = view_of(copies->scratch + COPY_HEAD_LEN, (uint32_t)(out.at - copies->scratch) - COPY_HEAD_LEN);
	return true;
}

bool
copies_fill_post(struct replication *copies, struct now now, struct copies_peer *peer, struct copies_post *post)
{
	struct copy_record record = { .epoch = copies->epoch };

	if (peer->clear_run || peer->whole_run) {
		record.kind = peer->clear_run ? COPY_CLEARED : COPY_WHOLE_HEARD;
		record.run = peer->clear_run ? peer->clear_run : peer->whole_run;
		if (peer->clear_run && peer->keeps && !tell_unsure(copies, peer, &record))
			return false;
	} else if ((peer->fill == COPIES_FILL_CLEARING || peer->fill == COPIES_FILL_ENDING) && now.mono_ns >= peer->fill_ns) {
		record.kind = peer->fill == COPIES_FILL_CLEARING ? COPY_CLEAR : COPY_WHOLE;
		record.run = peer->fill_run;
		record.upto = peer->broken_run;
		record.flags = peer->fill == COPIES_FILL_CLEARING && peer->little ? COPY_KEEP : 0;
		record.message = record.flags ? peer->away.epoch : 0;
	} else {
		return false;
	}
	copies_hand_out(copies, peer, &record, post);
	return true;
}
