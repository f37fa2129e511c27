/* Reports of hot keys between owners, and the repair of those that an owner lacks (hot.h). */
#include "replication/state.h"

#include <string.h>

#include "proto/peer/hot_key.h"
#include "store/heat.h"

enum { LIST_SIZE = HOT_LIST_LEN + HOT_KEY_LEN_MAX };

_Static_assert((int)HOT_KEY_LEN_MAX <= HOT_LIST_LEN, "every key fits a message");
_Static_assert((int)HOT_LIST_LEN <= REPL_NAMES_LEN, "a message's keys fit a read buffer");
_Static_assert(HOT_LIST_LEN + LIST_SIZE <= HOT_QUEUE_SIZE, "a list fits behind one waiting message");

#define RETRY_NS NS_PER_MS

static uint64_t
later(uint64_t a_ns, uint64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

static uint64_t
transfer_ns(uint64_t bytes)
{
	return bytes * NS_PER_SEC / HOT_BYTES_PER_SEC;
}

/* --- queues ----------------------------------------------------------------------------------- */

/* The key is dropped if there is no room. */
static void
queue_add(struct replication *repl, struct hot_queue *queue, const struct hot_key *hot)
{
	uint64_t queues_max = repl->blocks.region_size / HOT_QUEUES_PART / HOT_QUEUE_SIZE;
	struct writer out;

	if (!queue->bytes && repl->hot.queue_count < queues_max) {
		queue->bytes = blocks_take(&repl->blocks, HOT_QUEUE_SIZE);
		repl->hot.queue_count += queue->bytes != NULL;
	}
	if (!queue->bytes || hot_key_len(hot) > HOT_QUEUE_SIZE - queue->len)
		return;
	out = writer_of(queue->bytes + queue->len, HOT_QUEUE_SIZE - queue->len);
	hot_key_compose(&out, hot);
	queue->len += hot_key_len(hot);
}

/* Removes the first `len` bytes. */
static void
queue_drop(struct replication *repl, struct hot_queue *queue, uint32_t len)
{
	CHECK(len <= queue->len);
	if (len == 0)
		return;
	queue->len -= len;
	memmove(queue->bytes, queue->bytes + len, queue->len);
	if (queue->len > 0)
		return;
	blocks_give(&repl->blocks, queue->bytes, HOT_QUEUE_SIZE);
	repl->hot.queue_count--;
	*queue = (struct hot_queue){ 0 };
}

static void
queue_clear(struct replication *repl, struct hot_queue *queue)
{
	queue_drop(repl, queue, queue->len);
}

static void
queue_expire(struct replication *repl, struct now now, struct hot_queue *queue)
{
	if (queue->len > 0 && queue->since_ns == 0)
		queue->since_ns = now.mono_ns;
	if (now.mono_ns >= queue->since_ns + HOT_BACKLOG_NS)
		queue_clear(repl, queue);
}

/* Copies the first entries, up to HOT_LIST_LEN bytes, from a queue that is not empty. Adds their number to *count. */
static struct view
queue_peek(const struct hot_queue *queue, uint8_t *to, uint64_t *count)
{
	struct reader in = reader_of(queue->bytes, queue->len);
	struct hot_key hot;
	uint32_t len = 0;

	while (hot_key_next(&in, &hot) && len + hot_key_len(&hot) <= HOT_LIST_LEN) {
		len += hot_key_len(&hot);
		if (count)
			++*count;
	}
	memcpy(to, queue->bytes, len);
	return view_of(to, len);
}

/* Queues a key that this node lacks, to be fetched from the slot's other owners. */
static void
want_key(struct replication *repl, const struct hot_key *hot)
{
	struct repl_peer *leader = repl_peer_at(repl, repl_leader(repl, hot->slot));

	/* In other slots this node is not in sync, and the resync brings the key. */
	if (slot_set_has(&repl->own, hot->slot) || slot_set_has(&repl->pending, hot->slot))
		queue_add(repl, &repl->hot.lacking, hot);
	else if (leader && slot_set_has(&repl->complete, hot->slot))
		queue_add(repl, &leader->hot.missing, hot);
}

/* --- reporting -------------------------------------------------------------------------------- */

void
hot_on_table(struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		repl->hot.workers[w].all_due = true;
}

/* Whether a list of this worker would only add to what peers have not taken yet. Its keys wait in the shard then. */
static bool
is_backlogged(const struct replication *repl, uint32_t worker)
{
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		const struct hot_peer *peer = &repl->peers[i].hot;

		if (!peer->unresponsive && peer->reports.len > HOT_LIST_LEN)
			return true;
		if (peer->requested[worker].len > HOT_LIST_LEN)
			return true;
	}
	return false;
}

static bool
is_worker_busy(const struct replication *repl, struct now now, const struct hot_worker *worker)
{
	return worker->busy || worker->all_due || worker->all || now.mono_ns < repl->hot.busy_until_ns;
}

/* False: there is no memory or no mail for the job. */
static bool
start_list(struct replication *repl, struct now now, uint32_t index)
{
	struct hot_worker *worker = &repl->hot.workers[index];
	uint8_t *out = blocks_take(&repl->blocks, LIST_SIZE);
	struct repl_mail *mail = out ? repl_mail_take(repl, REPL_JOB_HOT_LIST) : NULL;

	if (!mail) {
		if (out)
			blocks_give(&repl->blocks, out, LIST_SIZE);
		return false;
	}
	if (worker->all_due) {
		worker->all_due = false;
		worker->all = true;
		worker->cursor = 0;
		worker->sweep_ns = 0;
	}
	if (worker->cursor > 0 || now.mono_ns >= worker->sweep_ns)
		mail->job.steps = HOT_SWEEP_STEPS;
	if (worker->cursor == 0 && mail->job.steps > 0)
		worker->sweep_ns = now.mono_ns + HOT_IDLE_NS;
	mail->job.cursor = worker->cursor;
	mail->job.all = worker->all;
	mail->job.out = out;
	mail->job.out_size = LIST_SIZE;
	mail->job.out_want = HOT_LIST_LEN;
	repl_mail_send(repl, mail, index);
	return true;
}

/* One worker lists at a time, so that the queues of reports cannot overflow. */
static void
list_next(struct replication *repl, struct now now)
{
	struct hot_node *hot = &repl->hot;

	for (uint32_t n = 1; n <= repl->config.worker_count && !hot->listing; n++) {
		uint32_t index = (hot->turn + n) % repl->config.worker_count;
		struct hot_worker *worker = &hot->workers[index];
		uint64_t turnover;

		if (now.mono_ns < worker->check_ns)
			continue;
		worker->check_ns = now.mono_ns + (worker->is_behind ? HOT_BEHIND_NS : HOT_BUSY_NS);
		turnover = store_turnover(repl->config.store, index);
		/* A leader may evict these keys before this node does. Its writes keep this core awake until then. */
		worker->busy |= turnover != worker->turnover ||
		    shard_has_reads_to_list(store_shard(repl->config.store, index));
		if (!is_worker_busy(repl, now, worker) && now.mono_ns < worker->listed_ns + HOT_IDLE_NS)
			continue;
		if (is_backlogged(repl, index) || !start_list(repl, now, index))
			continue;
		worker->listed_ns = now.mono_ns;
		worker->turnover = turnover;
		hot->turn = (uint8_t)index;
		hot->listing = true;
	}
}

static void
report_key(struct replication *repl, const struct hot_key *hot)
{
	const struct ring_table *table = &repl->ring->table;

	for (unsigned n = 0; n < ring_places(table, hot->slot); n++) {
		struct repl_peer *peer = repl_peer_at(repl, ring_owner(table, hot->slot, n));

		/* An unresponsive peer gets one message per timeout. */
		if (peer && (!peer->hot.unresponsive || peer->hot.reports.len < HOT_LIST_LEN))
			queue_add(repl, &peer->hot.reports, hot);
	}
}

void
hot_on_listed(struct replication *repl, struct repl_mail *mail)
{
	const struct repl_job *job = &mail->job;
	struct hot_worker *worker = &repl->hot.workers[mail->mail.to];
	struct reader in = reader_of(job->out, job->out_len);
	struct hot_key hot;

	while (repl->replicated && hot_key_next(&in, &hot))
		(hot.heat & HEAT_LACKING ? want_key : report_key)(repl, &hot);
	worker->busy = job->keys > 0;
	worker->is_behind = job->has_many_reads;
	if (worker->is_behind)
		worker->check_ns = worker->listed_ns + HOT_BEHIND_NS;
	worker->all &= job->cursor != REPL_JOB_END;
	worker->cursor = job->cursor == REPL_JOB_END ? 0 : (uint32_t)job->cursor;
	repl->hot.listing = false;
	blocks_give(&repl->blocks, job->out, LIST_SIZE);
	repl_mail_give(repl, mail);
}

/* --- receiving reports ------------------------------------------------------------------------ */

/* Takes a HOT_MARK job with room for `len` bytes of keys; NULL: there is no memory or no mail for it. */
static struct repl_mail *
take_mark_job(struct replication *repl, uint32_t len)
{
	uint8_t *bytes = repl->hot.mark_count < HOT_MARKS_MAX ? blocks_take(&repl->blocks, len) : NULL;
	struct repl_mail *mail = bytes ? repl_mail_take(repl, REPL_JOB_HOT_MARK) : NULL;

	if (!mail) {
		if (bytes)
			blocks_give(&repl->blocks, bytes, len);
		return NULL;
	}
	repl->hot.mark_count++;
	mail->job.changes = view_of(bytes, len);
	mail->job.out = bytes;
	mail->job.out_size = len;
	return mail;
}

/* Gives each worker its part of a report. */
static void
take_report(struct replication *repl, struct view report)
{
	uint32_t worker_count = repl->config.worker_count, lens[WORKER_MAX] = { 0 };
	struct writer outs[WORKER_MAX];
	struct reader in = reader_of(report.data, report.len);
	struct hot_key hot;

	CHECK(worker_count > 0);
	while (hot_key_next(&in, &hot))
		lens[slot_worker(hot.slot, worker_count)] += hot_key_len(&hot);
	repl->counters.malformed += in.failed;
	for (uint32_t w = 0; w < worker_count; w++) {
		struct repl_mail *mail = lens[w] > 0 ? take_mark_job(repl, lens[w]) : NULL;

		if (!mail) {
			lens[w] = 0;
			continue;
		}
		outs[w] = writer_of(mail->job.out, lens[w]);
		repl_mail_send(repl, mail, w); /* it leaves with the next replication_next_mail() */
	}
	for (in = reader_of(report.data, report.len); hot_key_next(&in, &hot);)
		if (lens[slot_worker(hot.slot, worker_count)] > 0)
			hot_key_compose(&outs[slot_worker(hot.slot, worker_count)], &hot);
}

void
hot_on_marked(struct replication *repl, struct repl_mail *mail)
{
	struct reader in = reader_of(mail->job.out, mail->job.out_len);
	struct hot_key hot;

	while (repl->replicated && hot_key_next(&in, &hot))
		want_key(repl, &hot);
	repl->hot.mark_count--;
	blocks_give(&repl->blocks, mail->job.out, mail->job.out_size);
	repl_mail_give(repl, mail);
}

/* --- keys that a replica lacks ---------------------------------------------------------------- */

static void
take_request(struct replication *repl, struct repl_peer *peer, struct view request)
{
	struct reader in = reader_of(request.data, request.len);
	struct hot_key hot;

	while (hot_key_next(&in, &hot)) {
		uint32_t worker = slot_worker(hot.slot, repl->config.worker_count);

		if (slot_set_has(&peer->wanted, hot.slot))
			queue_add(repl, &peer->hot.requested[worker], &hot);
	}
	repl->counters.malformed += in.failed;
}

/* Has a worker read requested items. They take half of the stream's window at most, or one item. */
static bool
start_resend(struct replication *repl, struct repl_peer *peer, uint32_t worker)
{
	struct repl_stream *stream = &peer->out[worker];
	struct repl_mail *mail = stream->pages_out == 0 ? repl_read_take(repl, REPL_JOB_HOT_READ) : NULL;
	uint32_t half_window = pace_window(&stream->pace) / 2;

	if (!mail)
		return false;
	mail->slots = peer->wanted;
	mail->stream = stream;
	mail->asker = peer->id;
	mail->job.changes = queue_peek(&peer->hot.requested[worker], mail->job.out + LINK_MESSAGE_MAX, NULL);
	mail->job.out_want = half_window < REPL_READ_LEN ? half_window : REPL_READ_LEN;
	stream->read = mail;
	stream->read_done = false;
	repl_mail_send(repl, mail, worker);
	return true;
}

void
hot_on_read(struct replication *repl, struct repl_mail *mail)
{
	struct repl_peer *peer = mail->stream ? repl_peer_of(repl, mail->asker) : NULL;
	uint32_t used = mail->job.changes.len;

	if (!peer) {
		repl_read_give(repl, mail);
		return;
	}
	if (mail->job.cursor < used)
		used = (uint32_t)mail->job.cursor;
	queue_drop(repl, &peer->hot.requested[mail->mail.to], used);
	peer->hot.resent_len += mail->job.out_len;
	mail->stream->read_done = true;
}

static void
resend_next(struct replication *repl, struct now now, struct repl_peer *peer)
{
	struct hot_peer *hot = &peer->hot;
	bool may_resend = repl_is_ready(repl) && peer->synced && peer->resync == RESYNC_NONE;

	if (hot->resent_len > 0)
		hot->resend_ns = later(hot->resend_ns, now.mono_ns) + transfer_ns(hot->resent_len);
	hot->resent_len = 0;
	for (uint32_t n = 1, last = hot->turn; n <= repl->config.worker_count; n++) {
		uint32_t worker = (last + n) % repl->config.worker_count;

		if (hot->requested[worker].len == 0)
			continue;
		repl->hot.busy_until_ns = now.mono_ns + HOT_BACKLOG_NS;
		if (peer->out[worker].read)
			continue; /* a job may be using the head of the queue */
		queue_expire(repl, now, &hot->requested[worker]);
		if (may_resend && hot->requested[worker].len > 0 && now.mono_ns >= hot->resend_ns &&
		    start_resend(repl, peer, worker)) {
			hot->turn = (uint8_t)worker;
			hot->resend_ns = now.mono_ns + RETRY_NS;
		}
	}
}

/* --- keys that this leader lacks -------------------------------------------------------------- */

static void
fetch_next(struct replication *repl, struct now now)
{
	struct hot_node *node = &repl->hot;
	struct reader in;
	struct hot_key hot;
	uint64_t bytes = 0;
	uint32_t used = 0;

	queue_expire(repl, now, &node->lacking);
	if (node->lacking.len == 0 || now.mono_ns < node->fetch_ns || !repl_is_ready(repl))
		return;
	in = reader_of(node->lacking.bytes, node->lacking.len);
	while (bytes < REPL_READ_LEN && hot_key_next(&in, &hot)) {
		if (slot_set_has(&repl->own, hot.slot) && !repair_hot_key(repl, now, hot.key))
			break;
		used += hot_key_len(&hot);
		bytes += CHANGE_HEADER_LEN + hot.key.len + hot.value_len;
	}
	queue_drop(repl, &node->lacking, used);
	node->fetch_ns = now.mono_ns + transfer_ns(bytes);
}

/* --- messages and time ------------------------------------------------------------------------ */

void
hot_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	if (!repl->replicated || !repl->named)
		return;
	if (record->body.len > HOT_QUEUE_SIZE) {
		repl->counters.malformed++;
	} else if (record->kind == REPL_HOT) {
		take_report(repl, record->body);
		peer->hot.ack_due = record->run;
	} else if (record->kind == REPL_HOT_MISSING) {
		take_request(repl, peer, record->body);
	} else if (record->run == peer->hot.report) {
		peer->hot.timeout_ns = 0;
		peer->hot.unresponsive = false;
	}
}

bool
hot_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	struct hot_peer *hot = &peer->hot;
	struct repl_record record = { .epoch = repl->epoch };
	uint8_t *body = repl->scratch + REPL_HEAD_LEN;

	if (hot->missing.len > 0) {
		record.kind = REPL_HOT_MISSING;
		record.body = queue_peek(&hot->missing, body, NULL);
		queue_drop(repl, &hot->missing, record.body.len);
	} else if (hot->ack_due != 0) {
		record.kind = REPL_HOT_ACK;
		record.run = hot->ack_due;
		hot->ack_due = 0;
	} else if (hot->reports.len > 0 && hot->timeout_ns == 0) {
		record.kind = REPL_HOT;
		record.run = ++hot->report;
		record.body = queue_peek(&hot->reports, body, &repl->counters.hot_reported);
		queue_drop(repl, &hot->reports, record.body.len);
		hot->timeout_ns = now.mono_ns + HOT_ACK_TIMEOUT_NS;
	} else {
		return false;
	}
	post_record(repl, peer, &record, post);
	return true;
}

void
hot_tick(struct replication *repl, struct now now)
{
	if (!repl->named)
		return;
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		if (peer->hot.timeout_ns != 0 && now.mono_ns >= peer->hot.timeout_ns) {
			peer->hot.timeout_ns = 0;
			peer->hot.unresponsive = true;
		}
		if (repl->hot.queue_count > 0)
			resend_next(repl, now, peer);
	}
	fetch_next(repl, now);
	/* A takeover comes first. */
	if (repl_is_ready(repl))
		list_next(repl, now);
}

uint64_t
hot_deadline(const struct replication *repl, struct now now, uint64_t deadline)
{
	const struct hot_node *node = &repl->hot;
	uint64_t next = node->lacking.len > 0 ? node->fetch_ns : UINT64_MAX;

	if (!repl->named)
		return deadline;
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		const struct hot_worker *worker = &node->workers[w];
		uint64_t due_ns = is_worker_busy(repl, now, worker) ? 0 : worker->listed_ns + HOT_IDLE_NS;

		if (!node->listing)
			next = now_earlier(next, later(due_ns, worker->check_ns));
		for (uint16_t i = 0; node->queue_count > 0 && i < repl->peer_count; i++) {
			const struct hot_peer *peer = &repl->peers[i].hot;

			if (peer->requested[w].len > 0)
				next = now_earlier(next, peer->resend_ns);
			if (peer->reports.len > 0)
				next = now_earlier(next, peer->timeout_ns);
		}
	}
	return now_earlier(deadline, next > now.mono_ns ? next : now.mono_ns + RETRY_NS);
}

void
hot_forget(struct replication *repl, struct repl_peer *peer)
{
	queue_clear(repl, &peer->hot.reports);
	queue_clear(repl, &peer->hot.missing);
	for (uint32_t w = 0; w < WORKER_MAX; w++)
		queue_clear(repl, &peer->hot.requested[w]);
	peer->hot = (struct hot_peer){ 0 };
}
