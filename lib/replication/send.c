/* The leader's end of a stream: sends changes to replicas, and decides which writes are committed. */
#include "replication/state.h"

#include <string.h>

#include "base/check.h"
#include "replication/staged_change.h"

#define BEHIND_RETRY_NS (2 * NS_PER_MS)

/* --- streams ---------------------------------------------------------------------------------- */

static struct repl_sent *
sent_at(struct repl_stream *stream, uint64_t message)
{
	return &stream->sent[message % REPL_WINDOW];
}

void
send_restart_stream(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker)
{
	struct repl_stream *stream = &peer->out[worker];

	/* Every required replica has the committed writes, and the shard may have freed their records. */
	if (stream->safe < repl->commit[worker])
		stream->safe = repl->commit[worker];
	repl->encoded.peer = NULL;
	stream->run = ++repl->run;
	if (!MUTATED(&repl->config, PATCHES_REPEATED))
		stream->whole_upto = store_submitted(repl->config.store, worker);
	stream->next = stream->safe + 1;
	stream->message = stream->acked = stream->received = stream->bytes_out = stream->group_bytes =
	    stream->pages_out = stream->page_pace.bytes_out = 0;
	stream->cursor = stream->safe_cursor;
	stream->retry_since_ns = now.mono_ns;
	repl_stream_drop_read(repl, stream);
	repl->counters.runs++;
}

/*
 * Accounts for an acknowledged message. The retransmission timeout becomes twice its round-trip time. `disk_ns` of that
 * time do not count for the windows.
 */
static void
acknowledge_message(struct repl_stream *stream, struct now now, const struct repl_sent *sent, uint64_t disk_ns)
{
	const uint64_t took_ns = now.mono_ns - sent->at_ns;
	const uint64_t least_ns = stream->pace.fastest_ns > 0 ? now_earlier(stream->pace.fastest_ns, took_ns) : took_ns;
	const uint64_t link_ns = took_ns - now_earlier(disk_ns, took_ns - least_ns);

	CHECK(stream->bytes_out >= sent->bytes && stream->pages_out >= sent->page);
	CHECK(sent->upto >= stream->safe); /* a commit may already rely on `safe` */
	if (!sent->more) /* a group has a window of its own */
		pace_on_ack(&stream->pace, sent->bytes, sent->bytes_out, link_ns);
	stream->retry_ns = 2 * took_ns < REPL_RETRY_NS ? REPL_RETRY_NS :
	    2 * took_ns < REPL_RETRY_MAX_NS ? 2 * took_ns : REPL_RETRY_MAX_NS;
	stream->bytes_out -= sent->bytes;
	stream->pages_out -= sent->page;
	if (sent->page)
		page_pace_on_ack(&stream->page_pace, sent->bytes, link_ns, stream->pace.fastest_ns);
	stream->safe = sent->more ? stream->safe : sent->upto; /* never commit half a group */
	stream->safe_cursor = sent->cursor;
}

static bool
has_in_flight(const struct repl_stream *stream)
{
	return stream->message != stream->acked;
}

static void
check_stream(const struct repl_stream *stream)
{
	CHECK(stream->message - stream->acked <= REPL_WINDOW && stream->received <= stream->message);
	CHECK(stream->safe < stream->next);
	CHECK(has_in_flight(stream) || (stream->bytes_out == 0 && stream->pages_out == 0));
}

/* With no message in flight, the replica has every examined change that concerns it. */
static void
advance_safe(struct repl_stream *stream)
{
	if (has_in_flight(stream) || stream->next == 0 || stream->group_bytes > 0)
		return;
	stream->safe = stream->next - 1;
	stream->safe_cursor = stream->cursor;
}

/* Nothing depends on when a message within a group is applied, so its arrival takes it out of the window. */
static uint64_t
last_done(struct repl_stream *stream, uint64_t applied)
{
	uint64_t last = applied > stream->acked ? applied : stream->acked;

	while (last < stream->received && sent_at(stream, last + 1)->more)
		last++;
	return last;
}

void
send_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_stream *stream = &peer->out[record->stream];
	uint64_t done;

	if (record->run != stream->run || record->message > stream->message)
		return;
	if (record->flags & REPL_BEHIND) {
		if (!stream->behind) { /* the table should arrive soon, so retry early and then back off */
			stream->retry_since_ns = now.mono_ns;
			stream->retry_ns = BEHIND_RETRY_NS;
		}
		stream->behind = true;
		return;
	}
	if (record->upto > stream->received && record->upto <= stream->message) {
		stream->received = record->upto;
		stream->retry_since_ns = stream->waiting_since_ns = now.mono_ns;
	}
	done = last_done(stream, record->message);
	if (done == stream->acked)
		return;
	for (uint64_t m = stream->acked + 1; m <= done; m++) {
		const struct repl_sent *sent = sent_at(stream, m);

		if (sent->more)
			progress_note_replica(store_progress(repl->config.store));
		else if (!sent->page) /* a page may go ahead of the group in each run */
			stream->held_since_ns = 0;
		repl->counters.resync_pages_out += sent->page && peer->resync == RESYNC_READING && !peer->has_no_room;
		/* A sync is no queue, and the smallest window for each sync would never end a resync. */
		acknowledge_message(stream, now, sent, peer->resync == RESYNC_READING ? record->committed : 0);
	}
	stream->acked = done;
	stream->retry_since_ns = stream->waiting_since_ns = now.mono_ns;
	stream->behind = false;
	stream->waiting = has_in_flight(stream);
	if (peer->silent && record->message == done) { /* a replica that only receives is still of no use */
		peer->silent = false;
		repl->reports_due = true;
	}
	advance_safe(stream);
	check_stream(stream);
	send_advance_commit(repl);
}

/* Whether the peer must have a change before it is committed. */
static bool
commit_waits_for(const struct replication *repl, const struct repl_peer *peer)
{
	return peer->id != 0 && !MUTATED(&repl->config, COMMIT_ALONE) &&
	    (peer->synced || (peer->resync >= RESYNC_READING && !MUTATED(&repl->config, FILLED_BEHIND)));
}

void
send_advance_commit(struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		uint64_t upto = store_submitted(repl->config.store, w), commit = repl->commit[w];

		partial_record_writes(repl, w, upto);
		if (repl->replicated && !repl->settled && !MUTATED(&repl->config, COMMIT_UNSETTLED))
			continue; /* workers may still write in slots that went to others */
		if (read_grants_hold_commits(repl, w) || repl->readers.is_waiting)
			continue; /* a replica that these writes do not reach may still answer reads */
		for (uint16_t i = 0; repl->replicated && i < repl->peer_count; i++)
			if (commit_waits_for(repl, &repl->peers[i]) && repl->peers[i].out[w].safe < upto)
				upto = repl->peers[i].out[w].safe;
		/* Each replica that is waited for has all committed writes. */
		CHECK(commit <= upto);
		if (repl->config.logged && !MUTATED(&repl->config, COMMIT_UNLOGGED)) {
			/* It is read once, because the log's thread may raise it beyond what the replicas have. */
			const uint64_t logged = atomic_load(&repl->config.logged[w]);

			upto = logged < upto ? logged : upto;
		}
		if (repl->any_frozen)
			upto = eligible_commit_limit(repl, w, upto);
		if (upto <= commit)
			continue;
		if (repl->any_under_replicated)
			view_count_under_replicated(repl, w, commit, upto);
		atomic_store_explicit(&repl->commit[w], upto, memory_order_release);
		repl->wake |= 1u << w;
	}
}

/* --- messages --------------------------------------------------------------------------------- */

static bool
concerns_peer(const struct repl_peer *peer, const struct store_change *change)
{
	if (peer->needs_resync && eligible_is_refusal_for(peer, change))
		return true;
	return change_is_flush(change->kind) ||
	    (change->kind != CHANGE_NOTHING && slot_set_has(&peer->wanted, change->slot));
}

/*
 * Writes the outcome of a write and then its change. Both go into the same message, so that no replica has only one of
 * them. Returns false if there is no room.
 */
static bool
compose_write(const struct store_change *write, bool may_patch, struct writer *out)
{
	uint32_t len = write->outcome ? CHANGE_OUTCOME_LEN : 0;
	struct change change;

	if (write->kind != CHANGE_OUTCOME) {
		change = staged_change_of(write, may_patch);
		len += change_len(&change);
	} else if (write->item) {
		change = (struct change){ .kind = CHANGE_REPLY, .slot = write->slot, .value = item_value(write->item) };
		if (len + change_len(&change) > writer_left(out))
			return false;
		change_compose(out, &change);
	}
	if (len > writer_left(out))
		return false;
	if (write->outcome)
		change_outcome_compose(out, write->slot, write->outcome);
	if (write->kind != CHANGE_OUTCOME)
		change_compose(out, &change);
	return true;
}

/* A message of changes ends with the first group that goes beyond this length. */
static uint32_t
target_len(const struct repl_stream *stream)
{
	return pace_window(&stream->pace) / 2 < REPL_MESSAGE_LEN ? pace_window(&stream->pace) / 2 : REPL_MESSAGE_LEN;
}

/*
 * Writes the changes from stream->next to `upto`, as many as fit a message. Returns the number of the first change that
 * was left out. Sets *more if that change is in the same group as the message's last one.
 */
static uint64_t
compose_changes(const struct replication *repl, const struct repl_peer *peer, uint32_t worker, uint64_t upto,
    struct writer *out, bool *more)
{
	const struct repl_stream *stream = &peer->out[worker];
	/* The end of a long group gets a message of its own. */
	const uint8_t *enough = out->at + (stream->group_bytes > 0 ? 0 : target_len(stream));
	uint64_t number = stream->next;
	const uint64_t patches_from = patches_first(repl, peer, worker);
	uint64_t weight = 0;

	for (; number <= upto; number++) {
		struct store_change write;
		bool joined;

		store_change(repl->config.store, worker, number, &write);
		if (!concerns_peer(peer, &write) || groups_is_void(repl, worker, number, &write))
			continue;
		joined = groups_is_joined(repl, worker, number, &write);
		if (((out->at > enough || weight > REPL_MESSAGE_WEIGHT) && !joined) ||
		    !compose_write(&write, number >= patches_from, out)) {
			*more = joined;
			break;
		}
		weight += write.recipe ? write.item->value_len : 0;
	}
	return number;
}

/* The last change that may be sent now. A page must go out before the changes that were made after it was read. */
static uint64_t
send_limit(const struct replication *repl, const struct repl_stream *stream, uint32_t worker)
{
	uint64_t sendable = groups_last_sendable(repl, worker);

	return stream->read && stream->read->job.written < sendable ? stream->read->job.written : sendable;
}

static bool
is_open(const struct repl_peer *peer, const struct repl_stream *stream)
{
	return (peer->synced || peer->resync >= RESYNC_READING) && stream->message - stream->acked < REPL_WINDOW &&
	    stream->bytes_out < (stream->group_bytes > 0 ? REPL_GROUP_WINDOW : pace_window(&stream->pace)) &&
	    (!stream->read || stream->read_done);
}

bool
send_is_due(const struct replication *repl, const struct repl_peer *peer, uint32_t worker)
{
	const struct repl_stream *stream = &peer->out[worker];

	return is_open(peer, stream) && (stream->next <= send_limit(repl, stream, worker) ||
	    (stream->read && groups_last_sendable(repl, worker) >= stream->read->job.written));
}

/*
 * The commit point that replicas get: the last write that all workers of this node can read. It lags commit[worker]
 * until the worker has acted. Replicas answer reads too, and a client must not read a new value there and then the old
 * one here.
 */
static uint64_t
visible_commit(const struct replication *repl, uint32_t worker)
{
	uint64_t committed = store_committed(repl->config.store, worker);

	return committed < repl->commit[worker] && !MUTATED(&repl->config, COMMIT_TOLD_EARLY) ? committed :
	    repl->commit[worker];
}

/*
 * Whether a flush is uncommitted in any stream. A replica must not return a write that has followed the flush, and then
 * a key that the flush has removed. Call it after visible_commit(), so that it sees every flush before those writes.
 */
static bool
is_flushing(const struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		if (store_last_flush(repl->config.store, w) > repl->commit[w])
			return true;
	return false;
}

static bool
is_notice_due(const struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker)
{
	struct repl_stream *stream = &peer->out[worker];
	bool ready = repl_is_ready(repl);

	if (worker == 0 && ready && !peer->ready_sent && (peer->synced || peer->part_count > 0))
		return true;
	if (repl->durable.baseline.len > 0 && peer->synced && !peer->baseline_sent)
		return true;
	return peer->synced && stream->commit_sent < visible_commit(repl, worker) && now.mono_ns >= stream->notice_ns &&
	    !has_in_flight(stream);
}

static void
post_message(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker, struct view body,
    struct replication_post *post)
{
	const struct repl_stream *stream = &peer->out[worker];
	struct repl_posting *posting = &repl->posting;
	uint8_t flags = (uint8_t)((repl_is_ready(repl) ? REPL_READY : 0) | (posting->more ? REPL_MORE : 0) |
	    (posting->page ? REPL_PAGE : 0) | (posting->durable ? REPL_DURABLE : 0));
	struct repl_record record = { .kind = REPL_CHANGES, .stream = (uint8_t)worker, .flags = flags,
		.epoch = repl->epoch, .run = stream->run, .message = posting->numbered ? stream->message + 1 : 0,
		.upto = posting->next - 1, .committed = visible_commit(repl, worker), .wall_ms = now.wall_ms,
		.body = body };

	CHECK(worker < repl->config.worker_count && body.len <= LINK_MESSAGE_MAX - REPL_HEAD_LEN);
	CHECK(!posting->numbered || (stream->run != 0 && is_open(peer, stream)));
	CHECK(!posting->page || stream->read_done);
	record.flags |= is_flushing(repl) ? REPL_FLUSHING : 0;
	repl_record_compose(&record, repl->scratch);
	posting->peer = peer;
	posting->kind = REPL_CHANGES;
	posting->stream = (uint8_t)worker;
	posting->bytes = body.len;
	posting->committed = record.flags & REPL_FLUSHING ? stream->commit_sent : record.committed;
	*post = (struct replication_post){ .member = peer->id, .head = view_of(repl->scratch, REPL_HEAD_LEN),
		.body = body, .tag = posting->numbered ?
		REPL_TAG | (uint64_t)(peer - repl->peers) << 40 | (uint64_t)worker << 32 | (uint32_t)stream->run : 0 };
}

/* Whether the stream's page belongs to a resync, and not to anti-entropy or hot keys. */
static bool
is_resync_page(const struct repl_stream *stream)
{
	return stream->read->job.kind == REPL_JOB_READ || stream->read->job.kind == REPL_JOB_READ_KEYS;
}

/*
 * A page of a resync may overtake earlier changes: nobody relies on the replica in these slots yet, and the keys are
 * correct again once the changes have followed. So pages and changes take turns, and a resync gets half of the stream
 * under any write load.
 */
static bool
is_page_next(const struct repl_stream *stream)
{
	return stream->read && is_resync_page(stream) && stream->live_bytes == 0 && stream->group_bytes == 0;
}

/* Long groups and the refusals for eligible replicas are rare, and are composed for each peer. */
static bool
is_plain(const struct repl_peer *peer, const struct repl_stream *stream)
{
	return !peer->needs_resync && stream->group_bytes == 0;
}

bool
send_can_share(const struct replication *repl, const struct repl_peer *peer)
{
	const struct repl_encoded *encoded = &repl->encoded;
	const struct repl_stream *stream = &peer->out[encoded->worker];

	return encoded->peer && stream->next == encoded->from && is_plain(peer, stream) && is_open(peer, stream) &&
	    !is_page_next(stream) && encoded->next - 1 <= send_limit(repl, stream, encoded->worker) &&
	    (encoded->len <= target_len(stream) || encoded->target_len <= target_len(stream)) &&
	    (encoded->patches_from == patches_first(repl, peer, encoded->worker) ||
	    MUTATED(&repl->config, PATCHES_SHARED)) &&
	    memcmp(&peer->wanted, &encoded->peer->wanted, sizeof peer->wanted) == 0;
}

/* Returns the stream's next changes, and sets `next` and `more` of repl->posting. */
static struct view
next_changes(struct replication *repl, const struct repl_peer *peer, uint32_t worker)
{
	const struct repl_stream *stream = &peer->out[worker];
	struct repl_encoded *encoded = &repl->encoded;
	struct writer out = writer_of(encoded->bytes, LINK_MESSAGE_MAX - REPL_HEAD_LEN);

	if (worker == encoded->worker && send_can_share(repl, peer)) {
		repl->counters.changes_shared++;
	} else {
		uint64_t next = compose_changes(repl, peer, worker, send_limit(repl, stream, worker), &out,
		    &repl->posting.more);

		CHECK(next >= stream->next && !out.failed);
		if (repl->ring->has_disks && out.at > encoded->bytes)
			baseline_number_writes(repl, peer, worker, next, &out);
		*encoded = (struct repl_encoded){ .bytes = encoded->bytes, .from = stream->next, .next = next,
			.worker = worker, .len = (uint32_t)(out.at - encoded->bytes),
			.target_len = target_len(stream), .patches_from = patches_first(repl, peer, worker) };
		if (encoded->len > 0 && is_plain(peer, stream) && !repl->posting.more)
			encoded->peer = peer;
	}
	repl->posting.next = encoded->next;
	return view_of(encoded->bytes, encoded->len);
}

/* The barrier at the end of a resync covers all messages before the stream's last page, since it follows that page. */
static bool
must_sync(const struct replication *repl, const struct repl_peer *peer, const struct repl_stream *stream)
{
	return peer->synced || ((peer->resync != RESYNC_READING || stream->cursor == REPL_JOB_END) &&
	    !MUTATED(&repl->config, JOINER_NOT_AWAITED));
}

bool
send_post_changes(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker,
    struct replication_post *post)
{
	struct repl_stream *stream = &peer->out[worker];
	struct repl_posting *posting = &repl->posting;

	*posting = (struct repl_posting){ .next = stream->next };
	if (send_is_due(repl, peer, worker)) {
		struct view changes = is_page_next(stream) ? view_of(NULL, 0) : next_changes(repl, peer, worker);
		uint64_t next = posting->next;
		bool is_wanted = durable_is_wanted(repl, worker, stream->next);

		/* A durable write also depends on earlier ones, so it needs a message even if it has no change. */
		if (changes.len > 0 || (is_wanted && next > stream->next)) {
			posting->numbered = true;
			posting->durable = (is_wanted || durable_is_always(repl)) && must_sync(repl, peer, stream);
			post_message(repl, now, peer, worker, changes, post);
			return true;
		}
		stream->next = next; /* none of these changes concerns the peer */
		if (stream->read && next > stream->read->job.written && !is_resync_page(stream) &&
		    stream->read->job.out_len == 0) {
			repl_stream_drop_read(repl, stream);
		} else if (stream->read && (next > stream->read->job.written || is_page_next(stream))) {
			posting->numbered = posting->page = true;
			post_message(repl, now, peer, worker,
			    view_of(stream->read->job.out, stream->read->job.out_len), post);
			return true;
		}
		advance_safe(stream);
	}
	if (!is_notice_due(repl, now, peer, worker))
		return false;
	post_message(repl, now, peer, worker, view_of(repl->durable.baseline.bytes, repl->durable.baseline.len), post);
	return true;
}

void
send_start_timeout(struct repl_stream *stream, struct now now)
{
	if (!stream->waiting)
		stream->waiting_since_ns = now.mono_ns;
	stream->waiting = true;
}

/*
 * A count that rises with the requests of clients. It includes the writes of other leaders, because these wait for this
 * node and usually for the resyncing one too.
 */
static uint64_t
count_requests(const struct replication *repl, const struct repl_stream *stream)
{
	uint64_t count = stream->read->job.requests;

	for (uint16_t i = 0; i < repl->peer_count; i++)
		for (uint32_t s = 0; s < WORKER_MAX; s++)
			count += repl->peers[i].in[s].reached;
	return count;
}

void
send_on_posted(struct replication *repl, struct now now)
{
	const struct repl_posting *posting = &repl->posting;
	struct repl_peer *peer = posting->peer;
	struct repl_stream *stream = &peer->out[posting->stream];

	stream->commit_sent = posting->committed;
	stream->notice_ns = now.mono_ns + REPL_COMMIT_NOTICE_NS;
	peer->ready_sent |= repl_is_ready(repl);
	peer->baseline_sent |= !posting->numbered;
	if (!posting->numbered)
		return;
	repl->durable.baseline.is_due |= !repl_is_ready(repl);
	if (!has_in_flight(stream)) {
		stream->retry_since_ns = now.mono_ns;
		stream->retry_ns =
		    stream->behind || stream->retry_ns > REPL_RETRY_NS ? stream->retry_ns : REPL_RETRY_NS;
	}
	send_start_timeout(stream, now);
	stream->next = posting->next;
	if (posting->page && stream->read->job.kind == REPL_JOB_COMPARE) {
		repl->counters.compared += stream->read->job.keys;
	} else if (posting->page && stream->read->job.kind == REPL_JOB_HOT_READ) {
		repl->counters.hot_resent += stream->read->job.keys;
	} else if (posting->page) {
		page_pace_on_read(&stream->page_pace, now.mono_ns, count_requests(repl, stream));
		peer->summary.bytes += posting->bytes;
		stream->cursor = stream->read->job.cursor;
		stream->read_upto = stream->read->job.written;
		stream->live_bytes = posting->bytes;
	} else {
		stream->live_bytes -= posting->bytes < stream->live_bytes ? posting->bytes : stream->live_bytes;
	}
	if (posting->page)
		repl_stream_drop_read(repl, stream);
	*sent_at(stream, ++stream->message) = (struct repl_sent){ .upto = stream->next - 1, .cursor = stream->cursor,
		.at_ns = now.mono_ns, .bytes = posting->bytes, .bytes_out = stream->bytes_out + posting->bytes,
		.more = posting->more, .page = posting->page };
	stream->pages_out += posting->page;
	stream->page_pace.bytes_out += posting->page ? posting->bytes : 0;
	stream->group_bytes = posting->more ? stream->group_bytes + posting->bytes : 0;
	stream->bytes_out += posting->bytes;
	repl->counters.bytes_out += posting->bytes;
	repl->counters.changes_out++;
	check_stream(stream);
}

/*
 * Whether the link refuses messages for a peer that is in a resync or has just finished one. A dead replica in the
 * in-sync set is removed by the next table. This peer is not in that set, so writes would wait for it as long as it is
 * away.
 */
static bool
is_stuck(const struct replication *repl, const struct repl_peer *peer, uint32_t worker)
{
	return !peer->synced && peer->out[worker].waiting && !has_in_flight(&peer->out[worker]) &&
	    send_is_due(repl, peer, worker);
}

/*
 * The link reports its own losses, so this timeout only covers messages that the replica dropped. It grows with the
 * bytes in flight, but leaves time for one retransmission before the replica counts as silent.
 */
static uint64_t
retry_timeout_ns(const struct replication *repl, const struct repl_stream *stream)
{
	uint64_t transfer_ns = stream->behind ? 0 : (uint64_t)stream->bytes_out * PACE_BYTE_NS;

	if (repl->ring->has_disks && !stream->behind) /* the replica may be waiting for its disk */
		return stream->retry_ns + repl->config.silent_ns;
	return stream->retry_ns + (transfer_ns < repl->config.silent_ns / 2 ? transfer_ns : repl->config.silent_ns / 2);
}

/*
 * Changes and their acknowledgements queue behind other data on the link. So the time in which the link made progress
 * with such data does not count as waiting, up to `limit_ns` of it. Returns the adjusted start of the wait.
 */
static uint64_t
wait_start_ns(const struct repl_peer *peer, uint64_t since_ns, uint64_t limit_ns)
{
	return peer->bulk_ns > since_ns ? now_earlier(peer->bulk_ns, since_ns + limit_ns) : since_ns;
}

static uint64_t
silence_ns(const struct replication *repl)
{
	return repl->config.silent_ns * (repl->ring->has_disks ? REPL_DISK_FACTOR : 1);
}

static bool
is_silent(const struct replication *repl, struct now now, const struct repl_peer *peer,
    const struct repl_stream *stream)
{
	const uint64_t silent_ns = silence_ns(repl);

	return now.mono_ns >=
	    wait_start_ns(peer, stream->waiting_since_ns, (REPL_BUSY_FACTOR - 1) * silent_ns) + silent_ns;
}

/*
 * Retransmitting messages that are still queued would only lengthen the queue. A replica that lacks the table has
 * dropped them.
 */
static bool
is_retry_due(const struct replication *repl, struct now now, const struct repl_peer *peer,
    const struct repl_stream *stream)
{
	uint64_t limit_ns = stream->behind ? 0 : repl->config.silent_ns;

	return now.mono_ns >= wait_start_ns(peer, stream->retry_since_ns, limit_ns) + retry_timeout_ns(repl, stream);
}

/* Whether the oldest message in flight has changes, and is no page. */
static bool
awaits_applying(const struct repl_stream *stream)
{
	return has_in_flight(stream) && !stream->sent[(stream->acked + 1) % REPL_WINDOW].page;
}

/*
 * Whether the replica keeps holding back a group that it has no room for. In each retransmission it acknowledges the
 * arrival of all messages but the last, so is_silent() would never be true.
 */
static bool
holds_back(const struct replication *repl, struct now now, const struct repl_peer *peer,
    const struct repl_stream *stream)
{
	return stream->held_since_ns != 0 && awaits_applying(stream) && is_retry_due(repl, now, peer, stream) &&
	    now.mono_ns >= stream->held_since_ns + REPL_BUSY_FACTOR * silence_ns(repl);
}

void
send_tick(struct replication *repl, struct now now, struct repl_peer *peer)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		struct repl_stream *stream = &peer->out[w];

		if (!has_in_flight(stream) && !stream->read && stream->next > store_submitted(repl->config.store, w))
			stream->waiting = false; /* only digests were in flight, and these are not retransmitted */
		if (!has_in_flight(stream) && !is_stuck(repl, peer, w))
			continue;
		if ((is_silent(repl, now, peer, stream) || holds_back(repl, now, peer, stream)) && !peer->silent &&
		    commit_waits_for(repl, peer)) {
			if (!peer->synced && peer->resync != RESYNC_DONE) {
				resync_abort(repl, now, peer);
				return;
			}
			peer->silent = true;
			repl->reports_due = true;
		}
		if (!has_in_flight(stream) || !is_retry_due(repl, now, peer, stream))
			continue;
		if (stream->held_since_ns == 0 && awaits_applying(stream))
			stream->held_since_ns = now.mono_ns;
		stream->retry_ns = 2 * stream->retry_ns < REPL_RETRY_MAX_NS ? 2 * stream->retry_ns : REPL_RETRY_MAX_NS;
		pace_on_timeout(&stream->pace);
		send_restart_stream(repl, now, peer, w);
	}
}
