/*
 * Anti-entropy: leader and replicas compare a few items every COMPARE_NS.
 *
 * The leader sends digests of values in the stream of changes, so the replica compares them at the same point of the
 *   history. The leader goes through its own keys in turn. It also takes keys that the replica lists (REPL_HELD),
 *   because the replica may hold a key that was deleted. The replica reports the keys that differ (REPL_DIFFERS), and
 *   the leader restages them for all replicas. An item that a node may have evicted does not count as a difference.
 *
 * Rejected: digests of whole slots. Nodes evict different items, and a slot that is written all the time is never the
 *   same on both sides.
 */
#include "replication/state.h"

enum { COMPARE_LEN = 32 << 10 }; /* bytes of digests in one message */
#define COMPARE_NS NS_PER_SEC
/*
 * The pause when no read buffer was free, and between the workers that read the keys of a REPL_HELD. It is short,
 * because the next REPL_HELD is dropped until all of them have finished.
 */
#define COMPARE_RETRY_NS (10 * NS_PER_MS)

/* --- the leader ----------------------------------------------------------------------------------- */

/* Has a worker compute the digests of its next items, or of the keys in `held`. Returns false if no buffer is free. */
static bool
start_leader_read(struct replication *repl, struct repl_peer *peer, struct repl_batch *held)
{
	struct repl_compare *compare = &peer->compare;
	uint32_t worker =
	    held ? (uint32_t)__builtin_ctz(compare->held_left) : compare->turn % store_writer_count(repl->config.store);
	struct repl_stream *stream = &peer->out[worker];
	struct repl_mail *mail = stream->read ? NULL : repl_read_take(repl, REPL_JOB_COMPARE);

	if (!mail)
		return false;
	mail->slots = peer->wanted;
	mail->stream = stream;
	mail->job.cursor = stream->compared;
	mail->job.out_want = COMPARE_LEN;
	if (held) {
		mail->job.changes = view_of(held->bytes, held->len);
		mail->batch = held;
		held->out++;
		compare->held_left &= compare->held_left - 1;
	} else {
		compare->turn++;
	}
	stream->read = mail;
	stream->read_done = false;
	repl_mail_send(repl, mail, worker);
	return true;
}

static void
finish_leader_read(struct replication *repl, struct repl_mail *mail)
{
	if (mail->batch)
		mail->batch->out--;
	else if (mail->stream)
		mail->stream->compared = mail->job.cursor == REPL_JOB_END ? 0 : mail->job.cursor;
	mail->batch = NULL;
	if (mail->stream)
		mail->stream->read_done = true;
	else
		repl_read_give(repl, mail);
}

/* --- the replica ----------------------------------------------------------------------------------- */

/* Has a worker list its next items in slots that the peer leads. Returns false if no buffer is free. */
static bool
start_replica_read(struct replication *repl, struct repl_peer *peer)
{
	struct repl_compare *compare = &peer->compare;
	struct repl_mail *mail = compare->read ? NULL : repl_read_take(repl, REPL_JOB_COMPARE);

	if (!mail)
		return false;
	mail->slots = peer->led;
	slot_set_keep_all(&mail->slots, &repl->synced);
	mail->compare = compare;
	mail->job.cursor = compare->cursor;
	mail->job.out_want = COMPARE_LEN;
	compare->read = mail;
	compare->read_done = false;
	repl_mail_send(repl, mail, compare->worker);
	return true;
}

static void
finish_replica_read(struct replication *repl, struct repl_mail *mail)
{
	struct repl_compare *compare = mail->compare;

	if (!compare) {
		repl_read_give(repl, mail);
		return;
	}
	if (mail->job.cursor == REPL_JOB_END)
		compare->worker = (compare->worker + 1) % store_writer_count(repl->config.store);
	compare->cursor = mail->job.cursor == REPL_JOB_END ? 0 : mail->job.cursor;
	compare->read_done = mail->job.out_len > 0;
	if (compare->read_done)
		return;
	compare->read = NULL;
	repl_read_give(repl, mail);
}

void
compare_on_read(struct replication *repl, struct repl_mail *mail)
{
	if (mail->compare || (!mail->stream && !mail->batch))
		finish_replica_read(repl, mail);
	else
		finish_leader_read(repl, mail);
}

/* Many patches of one key may follow each other, and the leader needs to send the key only once. */
void
compare_ask_for(struct replication *repl, struct repl_peer *peer, const struct repl_batch *batch, uint8_t states,
    uint8_t flags)
{
	struct writer out = writer_of(repl->scratch, LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	struct reader in = reader_of(batch->bytes, batch->len);
	struct repl_record record = { .kind = REPL_DIFFERS };
	struct view last = { 0 };
	struct change change;

	if (peer->compare.differs)
		return;
	while (change_next(&in, &change)) {
		if (change.kind == CHANGE_OUTCOME || !(change.state & states) || view_equal(change.key, last))
			continue;
		change_compose(&out, &(struct change){ .kind = CHANGE_DELETE, .slot = change.slot, .key = change.key });
		last = change.key;
	}
	record.body = view_of(repl->scratch, (uint32_t)(out.at - repl->scratch));
	peer->compare.differs = repl_batch_take(repl, &record);
	peer->compare.differs_flags = flags;
}

void
compare_on_applied(struct replication *repl, struct repl_peer *peer, struct repl_batch *batch)
{
	if (batch->differ > 0)
		compare_ask_for(repl, peer, batch, UINT8_MAX, 0);
	repl_batch_give(repl, batch);
}

/* --- messages ---------------------------------------------------------------------------------------- */

/* Counts the keys in a replica's list. Returns 0 unless all are in slots that this node executes. */
static uint32_t
count_own(const struct replication *repl, struct view body)
{
	struct reader in = reader_of(body.data, body.len);
	struct change change;
	uint32_t count = 0;

	for (; change_next(&in, &change); count++)
		if (!slot_set_has(&repl->own, change.slot))
			return 0;
	return count;
}

void
compare_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_compare *compare = &peer->compare;
	uint32_t count = repl_is_ready(repl) && peer->synced ? count_own(repl, record->body) : 0;

	if (count == 0)
		return;
	if (record->kind == REPL_DIFFERS && (record->flags & REPL_RECONCILES)) {
		if (!repl->fullness.has_full_peer) /* a full replica would hold the keys back, and become silent */
			takeover_queue_restage(repl, record);
	} else if (record->kind == REPL_DIFFERS && (record->flags & REPL_NO_BASE)) {
		repl->counters.misfits_resent += count;
		takeover_queue_restage(repl, record);
	} else if (record->kind == REPL_DIFFERS) {
		repl->counters.differences += count;
		repl->counters.last_differing = peer->id;
		takeover_queue_restage(repl, record);
	} else if (!compare->held) {
		compare->held = repl_batch_take(repl, record);
		compare->held_left = compare->held ? (1u << store_writer_count(repl->config.store)) - 1 : 0;
		compare->held_ns = 0;
	}
}

bool
compare_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post)
{
	const struct repl_compare *compare = &peer->compare;
	struct repl_record record = { .kind = compare->differs ? REPL_DIFFERS : REPL_HELD, .epoch = repl->epoch,
		.flags = compare->differs ? compare->differs_flags : 0 };

	if (compare->differs)
		record.body = view_of(compare->differs->bytes, compare->differs->len);
	else if (compare->read && compare->read_done)
		record.body = view_of(compare->read->job.out, compare->read->job.out_len);
	else
		return false;
	post_record(repl, peer, &record, post);
	return true;
}

void
compare_on_posted(struct replication *repl, struct repl_peer *peer, enum repl_kind kind)
{
	struct repl_compare *compare = &peer->compare;

	if (kind == REPL_DIFFERS) {
		repl_batch_give(repl, compare->differs);
		compare->differs = NULL;
	} else {
		repl_read_give(repl, compare->read);
		compare->read = NULL;
		compare->read_done = false;
	}
}

/* --- time -------------------------------------------------------------------------------------------- */

/* Whether this node compares with the peer now, as its leader or as its replica. */
static bool
has_work(const struct replication *repl, const struct repl_peer *peer)
{
	return peer->id != 0 && (peer->synced || peer->leads) && peer->resync == RESYNC_NONE && !repl->any_pending;
}

void
compare_tick(struct replication *repl, struct now now, struct repl_peer *peer)
{
	struct repl_compare *compare = &peer->compare;

	if (compare->held && compare->held_left == 0 && compare->held->out == 0) {
		repl_batch_give(repl, compare->held);
		compare->held = NULL;
	}
	if (!has_work(repl, peer))
		return;
	if (compare->held_left != 0 && now.mono_ns >= compare->held_ns) {
		start_leader_read(repl, peer, compare->held);
		compare->held_ns = now.mono_ns + COMPARE_RETRY_NS;
	}
	if (now.mono_ns >= compare->ours_ns) {
		bool done = !peer->synced || !repl_is_ready(repl) || start_leader_read(repl, peer, NULL);

		compare->ours_ns = now.mono_ns + (done ? COMPARE_NS : COMPARE_RETRY_NS);
	}
	if (now.mono_ns >= compare->theirs_ns) {
		bool done = !peer->leads || !peer->ready || start_replica_read(repl, peer);

		compare->theirs_ns = now.mono_ns + (done ? COMPARE_NS : COMPARE_RETRY_NS);
	}
}

uint64_t
compare_deadline(const struct replication *repl)
{
	uint64_t deadline = UINT64_MAX;

	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct repl_compare *compare = &repl->peers[i].compare;
		uint64_t next = compare->ours_ns < compare->theirs_ns ? compare->ours_ns : compare->theirs_ns;

		if (compare->held_left != 0 && compare->held_ns < next)
			next = compare->held_ns;
		if (has_work(repl, &repl->peers[i]) && next < deadline)
			deadline = next;
	}
	return deadline;
}

void
compare_forget(struct replication *repl, struct repl_peer *peer)
{
	struct repl_compare *compare = &peer->compare;

	if (compare->read && compare->read_done)
		repl_read_give(repl, compare->read);
	else if (compare->read)
		compare->read->compare = NULL; /* it is freed when its job returns */
	if (compare->differs)
		repl_batch_give(repl, compare->differs);
	compare->read = NULL;
	compare->differs = NULL;
	compare->read_done = false;
	compare->held_left = 0; /* a later tick frees `held`, which workers may still be reading */
}
