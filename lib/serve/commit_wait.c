#include "serve/commit_wait.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mutation.h"
#include "serve/durable.h"
#include "serve/flush.h"
#include "serve/log_wait.h"
#include "serve/redis/run/long_step.h"
#include "serve/state.h"
#include "store/absences.h"

/* Frames wait for this worker's shard. */
static uint64_t
shard_committed(const struct serve *serve)
{
	return store_committed(serve->config.store, serve->config.worker);
}

/* A frame whose answers wait. */
struct commit_waiter {
	struct commit_waiter *next;
	struct ask *ask;          /* its requests and responses */
	uint64_t number;          /* the shard's write that must be committed */
	uint64_t flush;           /* the node's flush that must be committed (struct flush_commits); 0: none */
	uint64_t absences;        /* the shard's round of evictions that must be committed as well; 0: none */
	uint64_t until_ns;
	bool has_safe_reads;      /* the lease has covered its reads, so those at a replica stay true under any table */
	struct frame frame;       /* of a pass, only the ask holds data */
	struct datagram datagram; /* with the frame's mail, if it came in one */
};

struct commit_wait *
commit_wait_create(uint32_t commit_delay)
{
	struct commit_wait *wait = calloc(1, sizeof *wait);

	CHECK(commit_delay < COMMIT_DELAY_MAX);
	if (wait && blocks_init(&wait->blocks, COMMIT_WAIT_BYTES)) {
		wait->delay = commit_delay;
		wait->lease_ns = UINT64_MAX;
		return wait;
	}
	free(wait);
	return NULL;
}

static ON_WORKER void
release_waiter(struct serve *serve, struct commit_waiter *waiter)
{
	if (waiter->frame.turn && !waiter->ask->abandoned)
		waiter->ask->ready = true; /* it is released with its connection */
	else
		ask_release(serve, waiter->ask);
	blocks_give(&serve->commit_wait->blocks, waiter, sizeof *waiter);
}

static struct commit_waiter *
queue_take(struct waiter_queue *queue)
{
	struct commit_waiter *waiter = queue->first;

	queue->first = waiter->next;
	if (!queue->first)
		queue->last = NULL;
	return waiter;
}

static void
queue_add(struct waiter_queue *queue, struct commit_waiter *waiter)
{
	waiter->next = NULL;
	if (queue->last)
		queue->last->next = waiter;
	else
		queue->first = waiter;
	queue->last = waiter;
}

static ON_WORKER void
free_composed(struct serve *serve)
{
	struct commit_wait *wait = serve->commit_wait;

	while (wait->composed) {
		struct commit_waiter *waiter = wait->composed;

		wait->composed = waiter->next;
		release_waiter(serve, waiter);
	}
}

void
commit_wait_destroy(struct serve *serve)
{
	struct commit_wait *wait = serve->commit_wait ? serve->commit_wait : serve->commit_wait_spare;

	if (!wait)
		return;
	serve->commit_wait = wait;
	free_composed(serve);
	while (wait->waiting.first)
		release_waiter(serve, queue_take(&wait->waiting));
	while (wait->ended.first)
		release_waiter(serve, queue_take(&wait->ended));
	while (wait->ticketed.first)
		release_waiter(serve, queue_take(&wait->ticketed));
	blocks_deinit(&wait->blocks);
	free(wait);
}

/* --- tables ------------------------------------------------------------------------------------- */

static uint64_t
epoch_of(const struct serve_ring *ring)
{
	return ring ? ring->snapshot.topology.epoch : 0;
}

static void
turn_on(struct serve *serve)
{
	if (serve->commit_wait)
		return;
	serve->commit_wait = serve->commit_wait_spare;
	serve->commit_wait_spare = NULL;
	serve->commit_wait->epoch = epoch_of(serve->ring);
}

/* The table is loaded after the lease, as in step_replicated(). */
void
commit_wait_guard(struct serve *serve, const struct burst *burst)
{
	if (serve_lacks_lease(serve, burst->ran_ns) ||
	    epoch_of(atomic_load_explicit(serve->config.ring, memory_order_acquire)) != epoch_of(serve->ring))
		turn_on(serve);
}

void
commit_wait_switch(struct serve *serve, const struct now *now)
{
	long_step_finish_installing(serve, now);
	serve->copied = !serve->copied;
	if (!serve->copied) { /* there are no replicas to wait for */
		static const struct slot_set none;

		store_flush_as_whole(serve->config.store, now, FLUSH_DELAYED_SCOPE,
		    serve->ring ? &serve->ring->own : &none);
		if (serve->config.persistence)
			return; /* but there is the log */
		shard_submit(serve->shard);
		while (shard_committed(serve) < shard_written(serve->shard))
			shard_commit(serve->shard, shard_written(serve->shard));
		shard_stage(serve->shard, false);
		return;
	}
	store_flush_by_slots(serve->config.store, now);
	turn_on(serve);
	if (!serve->config.persistence) /* else it is on, and writes may be staged */
		shard_stage(serve->shard, true);
}

/* Whether a frame touches a slot that this node does not lead in `ring`. */
static bool
has_lost_slot(const struct commit_waiter *waiter, const struct serve_ring *ring)
{
	for (uint64_t left = waiter->ask->ops; left != 0; left &= left - 1) {
		const struct request *request = &waiter->ask->requests[__builtin_ctzll(left)];

		if (waiter->has_safe_reads && (request->flags & REQUEST_AT_REPLICA))
			continue;
		if ((op_has_key(request->op) || op_is_write(request->op)) && !slot_set_has(&ring->own, request->slot))
			return true;
		/* These name no slot. A flush counts as committed in slots that have moved, but may be lost there. */
		if (request->op == OP_FLUSH || (op_is_shard_job(request->op) && waiter->flush != 0))
			return true;
		if (request->op == OP_KEYS) /* the page would carry the epoch of a table that it was not read under */
			return true;
	}
	return false;
}

/* Records the slots that other nodes lead. Writes that were executed in them here may be lost. */
static ON_WORKER void
note_lost_slots(struct serve *serve, const struct serve_ring *ring, bool missed)
{
	uint64_t stamp = once_stamp(serve->once);

	for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
		if (missed || !slot_set_has(&ring->own, (uint16_t)slot))
			serve->commit_wait->lost[slot] = stamp;
}

bool
commit_wait_is_in_doubt(const struct serve *serve, uint16_t slot, uint64_t stamp)
{
	return stamp <= serve->commit_wait->lost[slot];
}

/* The frame's writes are in doubt. Returns true if they are retried elsewhere; the waiter is then freed. */
static ON_WORKER bool
time_out_waiter(struct serve *serve, struct commit_waiter *waiter)
{
	ask_time_out(waiter->ask);
	if (!frame_is_own_pass(&waiter->frame) || !ask_repeat(serve, waiter->ask))
		return false;
	blocks_give(&serve->commit_wait->blocks, waiter, sizeof *waiter);
	return true;
}

/*
 * After a topology change, ends the wait of frames whose slots have moved. If this worker has skipped an epoch, any
 * slot may have moved away and back, so all frames are affected.
 */
static ON_WORKER void
follow_topology(struct serve *serve, const struct serve_ring *ring)
{
	struct commit_wait *wait = serve->commit_wait;
	struct waiter_queue all = wait->waiting;
	bool missed = epoch_of(ring) != wait->epoch + 1;

	if (epoch_of(ring) == wait->epoch)
		return;
	wait->epoch = epoch_of(ring);
	if (!ring || !ring->snapshot.exact)
		note_lost_slots(serve, ring, missed);
	wait->waiting = (struct waiter_queue){ NULL, NULL };
	while (all.first) {
		struct commit_waiter *waiter = queue_take(&all);
		bool lost = missed || has_lost_slot(waiter, ring);

		if (!lost || !time_out_waiter(serve, waiter))
			queue_add(lost ? &wait->ended : &wait->waiting, waiter);
	}
}

/* --- flushes ---------------------------------------------------------------------------------- */

static bool
is_flushing(const struct commit_wait *wait)
{
	return wait->flushes.committed != wait->flushes.staged;
}

/* Call after the burst has run. Awaits a fixed set of flushes at a time, so later ones cannot delay an answer. */
static void
follow_flushes(struct serve *serve)
{
	struct flush_commits *flushes = &serve->commit_wait->flushes;
	const struct store *store = serve->config.store;
	const _Atomic uint64_t *commits = serve->config.commit - serve->config.worker;

	if (!MUTATED(&serve->config, FLUSH_READ_UNCOMMITTED))
		flushes->staged = store_flushes_staged(store);
	while (__builtin_expect(is_flushing(serve->commit_wait), 0)) {
		if (flushes->awaited == flushes->committed) {
			flushes->awaited = flushes->staged;
			for (uint32_t w = 0; w < serve->config.worker_count; w++)
				flushes->upto[w] = store_last_flush(store, w);
		}
		for (uint32_t w = 0; w < serve->config.worker_count; w++)
			if (atomic_load_explicit(&commits[w], memory_order_acquire) < flushes->upto[w])
				return;
		flushes->committed = flushes->awaited;
	}
}

/* --- the lease -------------------------------------------------------------------------------- */

/* Whether the lease was still valid after this burst had been executed. */
static bool
is_lease_valid(const struct commit_wait *wait, const struct burst *burst)
{
	return burst->ran_ns < wait->lease_ns;
}

/*
 * The check that stops an old leader from answering. A new leader executes nothing until the old leader's lease has
 * expired. So if the lease was still valid after the burst's reads, no other node can have written those keys.
 * The lease may have been granted for the `newest` table, so the burst must have run under that table too.
 */
static bool
lease_covers_read(const struct serve *serve, const struct burst *burst, const struct serve_ring *newest)
{
	if (!serve_ring_needs_lease(serve->ring))
		return true;
	return is_lease_valid(serve->commit_wait, burst) && epoch_of(newest) == epoch_of(serve->ring);
}

/* --- frames that must wait -------------------------------------------------------------------- */

/* Returns the requests that this worker has answered, as bits by their index in the frame. */
static uint64_t
answered_here(const struct burst *burst, const struct frame *frame)
{
	const struct request *requests = burst->requests + frame->first;
	const struct mail *mail = frame->datagram->mail;
	uint32_t from = mail ? mail->first_op : 0, end = frame->is_put_off ? frame->paused_at : frame->count;
	uint64_t ops = 0;

	for (uint32_t i = from; i < end; i++)
		if (!(requests[i].flags & REQUEST_FOREIGN) || requests[i].op == OP_FLUSH) /* a flush runs everywhere */
			ops |= 1ull << i;
	return ops;
}

static ON_WORKER struct ask *
hold_datagram(struct serve *serve, struct burst *burst, const struct frame *frame, struct datagram *copy)
{
	struct ask *ask = ask_take(&serve->commit_wait->blocks,
	    view_of(frame->datagram->payload, frame->datagram->payload_len), burst->requests + frame->first,
	    frame->count);

	if (!ask)
		return NULL;
	ask_keep(ask, burst->responses + frame->first, answered_here(burst, frame));
	*copy = *frame->datagram;
	copy->payload = ask->bytes;
	frame->datagram->pkt->disposition = PKT_DONE;
	return ask;
}

static uint64_t
patience_ns(const struct serve *serve)
{
	return (serve->config.persistence && !serve->config.ring ? COMMIT_WAIT_LOG_MS : COMMIT_WAIT_MS) * NS_PER_MS;
}

static ON_WORKER bool
hold_frame(struct serve *serve, struct burst *burst, const struct frame *frame, struct waiter_queue *queue)
{
	struct commit_wait *wait = serve->commit_wait;
	struct commit_waiter *waiter = blocks_take(&wait->blocks, sizeof *waiter);

	if (!waiter)
		return false;
	*waiter = (struct commit_waiter){ .number = shard_written(serve->shard), .frame = *frame,
		.flush = is_flushing(wait) ? wait->flushes.staged : 0,
		.absences = frame->uncommitted ? shard_unstaged_absences(serve->shard) : 0,
		.has_safe_reads = wait->are_reads_safe, .until_ns = burst->now.mono_ns + patience_ns(serve) };
	waiter->ask = frame->turn ? stream_keep(serve, burst, frame) :
	    frame->service == SERVICE_MEMCACHED ? datagram_pass_keep(serve, burst, frame) :
	    hold_datagram(serve, burst, frame, &waiter->datagram);
	if (!waiter->ask) {
		blocks_give(&wait->blocks, waiter, sizeof *waiter);
		return false;
	}
	queue_add(queue, waiter);
	return true;
}

/* There is no memory to queue the frame. Replaces its results by errors, so that it can be answered now. */
static void
time_out_frame(const struct burst *burst, const struct frame *frame)
{
	for (uint64_t left = answered_here(burst, frame); left != 0; left &= left - 1) {
		uint32_t i = frame->first + (uint32_t)__builtin_ctzll(left);

		if (burst->requests[i].op != OP_NONE && burst->requests[i].op != OP_ANSWERED)
			ask_lose(&burst->responses[i], &burst->requests[i], OP_STATUS_BUSY_CONNECTION_MEMORY);
	}
}

/* Returns false if there is no memory to hold the frame. It has then timed out, and stays in the burst. */
static ON_WORKER bool
hold_or_time_out(struct serve *serve, struct burst *burst, const struct frame *frame, struct waiter_queue *queue)
{
	if (hold_frame(serve, burst, frame, queue))
		return true;
	time_out_frame(burst, frame);
	return false;
}

/*
 * Whether a frame executed a request whose result depends on which node leads a slot. Local requests of the control
 * plane do not.
 */
static bool
needs_lease(const struct serve *serve, const struct burst *burst, const struct frame *frame)
{
	const struct mail *mail = frame->datagram->mail;

	for (uint64_t left = mail && mail->local ? 0 : answered_here(burst, frame); left != 0; left &= left - 1) {
		const struct request *request = &burst->requests[frame->first + (uint32_t)__builtin_ctzll(left)];
		const uint8_t op = request->op;

		if (MUTATED(&serve->config, REPLICA_WITHOUT_LEASE) && (request->flags & REQUEST_AT_REPLICA))
			continue;
		if (op_has_key(op) || op_is_write(op) || (op_is_shard_job(op) && op != OP_CLIENTS))
			return true;
	}
	return false;
}

/*
 * Moves the frames that must wait from the burst to the queue.
 * `committed`: the shard has no uncommitted write. `reads_safe`: the results of this burst's reads may be returned.
 */
static ON_WORKER void
hold_frames(struct serve *serve, struct burst *burst, bool committed, bool reads_safe)
{
	uint32_t left = 0;

	if (committed && reads_safe)
		return;
	for (uint32_t i = 0; i < burst->frame_count; i++) {
		const struct frame *frame = &burst->frames[i];
		bool waits = (frame->uncommitted && !committed) || (!reads_safe && needs_lease(serve, burst, frame));

		if (!waits || !hold_or_time_out(serve, burst, frame, &serve->commit_wait->waiting))
			burst->frames[left++] = *frame;
	}
	burst->frame_count = left;
}

/* --- frames that may leave --------------------------------------------------------------------- */

/* Appends the frame to the burst. Returns false if there is no room, or no packet for the answer. */
static bool
rejoin_burst(struct burst *burst, struct commit_waiter *waiter)
{
	struct ask *ask = waiter->ask;
	struct frame *frame = &burst->frames[burst->frame_count];
	struct pkt *spare;

	if (burst->frame_count == sizeof burst->frames / sizeof *burst->frames ||
	    burst->request_count + ask->count > BURST_REQUESTS_MAX)
		return false;
	spare = spares_take(&burst->spares);
	if (!spare)
		return false;
	memcpy(burst->requests + burst->request_count, ask->requests, ask->count * sizeof *ask->requests);
	memcpy(burst->responses + burst->request_count, ask->responses, ask->count * sizeof *ask->responses);
	waiter->datagram.pkt = spare;
	*frame = waiter->frame;
	frame->datagram = &waiter->datagram;
	frame->first = burst->request_count;
	burst->request_count += ask->count;
	burst->frame_count++;
	return true;
}

/* Resumes the first frame of a queue. Returns false if this burst has no room for it. */
static ON_WORKER bool
resume_first(struct serve *serve, struct burst *burst, struct waiter_queue *queue)
{
	struct commit_wait *wait = serve->commit_wait;
	struct commit_waiter *waiter = queue->first;

	CHECK(waiter);
	/* A mail of this worker to itself resumes its connection when the frame is composed. */
	if (burst->resumed_count >= BURST_MAX || (!frame_is_own_pass(&waiter->frame) && !rejoin_burst(burst, waiter)))
		return false;
	queue_take(queue);
	if (frame_is_own_pass(&waiter->frame)) {
		ask_finish(serve, burst, waiter->ask);
		blocks_give(&wait->blocks, waiter, sizeof *waiter);
	} else {
		waiter->next = wait->composed;
		wait->composed = waiter;
	}
	return true;
}

/* Other nodes wait for some of these frames, and must wait longer too. */
static void
follow_progress(struct serve *serve, const struct now *now)
{
	struct commit_wait *wait = serve->commit_wait;
	const uint64_t count = atomic_load_explicit(&store_progress(serve->config.store)->any, memory_order_relaxed);

	if (__builtin_expect(count == wait->progress, 1))
		return;
	wait->progress = count;
	wait->progress_ns = now->mono_ns;
	if (!budget_report_queue(&serve->budget, now))
		return;
	for (const struct commit_waiter *waiter = wait->waiting.first; waiter; waiter = waiter->next)
		if (waiter->datagram.mail)
			budget_report_progress(waiter->datagram.mail);
}

static bool
is_overdue(const struct serve *serve, const struct commit_waiter *waiter, uint64_t now_ns)
{
	const uint64_t progress_ns = serve->commit_wait->progress_ns;

	return now_ns >= waiter->until_ns && (progress_ns == 0 || now_ns >= progress_ns + patience_ns(serve));
}

static ON_WORKER void
resume_waiters(struct serve *serve, struct burst *burst)
{
	struct commit_wait *wait = serve->commit_wait;
	uint64_t committed = shard_committed(serve), now_ns = burst->now.mono_ns;

	follow_progress(serve, &burst->now);
	wait->more = true;
	for (uint32_t n = 0; n < BURST_MAX; n++) {
		struct waiter_queue *queue = wait->ended.first ? &wait->ended : &wait->waiting;
		struct commit_waiter *waiter = queue->first;
		bool late = queue == &wait->waiting && waiter && (waiter->number > committed ||
		    waiter->absences > wait->absences || waiter->flush > wait->flushes.committed ||
		    !is_lease_valid(wait, burst));

		if (!waiter || (late && !is_overdue(serve, waiter, now_ns))) {
			wait->more = false;
			return;
		}
		if (late) {
			queue_take(queue);
			if (time_out_waiter(serve, waiter))
				continue;
			queue = &wait->ended;
			queue_add(queue, waiter);
		}
		if (!resume_first(serve, burst, queue))
			return;
	}
}

/* --- tickets ---------------------------------------------------------------------------------- */

static ON_WORKER void
hold_ticketed(struct serve *serve, struct burst *burst)
{
	uint32_t left = 0;

	for (uint32_t i = 0; i < burst->frame_count; i++) {
		const struct frame *frame = &burst->frames[i];
		bool waits = frame->turn && frame->count == 1 && log_wait_is_wanted(&burst->requests[frame->first]);

		if (!waits || !hold_or_time_out(serve, burst, frame, &serve->commit_wait->ticketed))
			burst->frames[left++] = *frame;
	}
	burst->frame_count = left;
	serve->awaits_log = false;
}

static ON_WORKER void
follow_tickets(struct serve *serve, const struct now *now)
{
	struct commit_wait *wait = serve->commit_wait;
	struct waiter_queue all = wait->ticketed;

	wait->ticketed = (struct waiter_queue){ NULL, NULL };
	while (all.first) {
		struct commit_waiter *waiter = queue_take(&all);
		bool is_over = log_wait_is_over(serve, now, waiter->ask->requests, waiter->ask->responses);

		queue_add(is_over || waiter->ask->abandoned ? &wait->ended : &wait->ticketed, waiter);
	}
}

/* --- a burst -------------------------------------------------------------------------------------- */

/* For tests: commits the writes that were made `delay` rounds ago. */
static ON_WORKER void
commit_late(struct serve *serve)
{
	struct commit_wait *wait = serve->commit_wait;
	uint64_t *written = &wait->written[wait->round++ % wait->delay];

	shard_commit(serve->shard, *written);
	*written = shard_written(serve->shard);
}

/* Submits this burst's writes to the core, commits up to the core's commit point, and reads the lease. */
static ON_WORKER void
commit_writes(struct serve *serve)
{
	const struct serve_config *config = &serve->config;
	uint64_t upto = atomic_load_explicit(config->commit, memory_order_acquire);
	uint64_t written;

	if (__builtin_expect(serve->ran_durable, 0))
		durable_end_burst(serve);
	written = shard_written(serve->shard);
	shard_submit(serve->shard);
	shard_commit(serve->shard, upto < written ? upto : written);
	serve->commit_wait->absences = shard_commit_absences(serve->shard);
	if (__builtin_expect(shard_is_committing(serve->shard), 0))
		progress_note_own(store_progress(config->store));
	serve->commit_wait->lease_ns =
	    config->lease_ns ? atomic_load_explicit(config->lease_ns, memory_order_acquire) : UINT64_MAX;
}

/* Turns the queue off when replication has ended and nothing waits any more. */
static void
retire_if_idle(struct serve *serve)
{
	struct commit_wait *wait = serve->commit_wait;

	if (serve_shares_writes(serve) || wait->delay > 0 || wait->waiting.first || wait->ended.first ||
	    wait->composed)
		return;
	serve->commit_wait_spare = wait;
	serve->commit_wait = NULL;
}

static bool
has_uncommitted_frame(const struct burst *burst)
{
	for (uint32_t i = 0; i < burst->frame_count; i++)
		if (burst->frames[i].uncommitted)
			return true;
	return false;
}

static ON_WORKER void
step_replicated(struct serve *serve, struct burst *burst)
{
	struct commit_wait *wait = serve->commit_wait;
	const struct serve_ring *newest;
	bool is_committed;

	follow_topology(serve, serve->ring);
	if (shard_unstaged_absences(serve->shard))
		shard_stage_absences(serve->shard, &burst->now, has_uncommitted_frame(burst));
	commit_writes(serve);
	follow_flushes(serve);
	/* Load the table last. The core publishes it before the commit point and lease that belong to it (serve.h). */
	newest = atomic_load_explicit(serve->config.ring, memory_order_acquire);
	wait->are_reads_safe = lease_covers_read(serve, burst, newest) && !is_flushing(wait);
	is_committed = shard_committed(serve) == shard_written(serve->shard) && !shard_unstaged_absences(serve->shard);
	if (__builtin_expect(serve->awaits_log, 0))
		hold_ticketed(serve, burst);
	hold_frames(serve, burst, is_committed, wait->are_reads_safe);
	follow_topology(serve, newest);
	if (!serve_ring_needs_lease(newest))
		wait->lease_ns = UINT64_MAX;
	if (__builtin_expect(wait->ticketed.first != NULL, 0))
		follow_tickets(serve, &burst->now);
	resume_waiters(serve, burst);
	retire_if_idle(serve);
}

/* --- a single node with a log ------------------------------------------------------------------------ */

/* The waiting writes may be lost, and so may any write whose result is remembered. */
static ON_WORKER void
time_out_all(struct serve *serve)
{
	struct commit_wait *wait = serve->commit_wait;

	if (shard_committed(serve) < shard_written(serve->shard))
		note_lost_slots(serve, NULL, true);
	while (wait->waiting.first) {
		struct commit_waiter *waiter = queue_take(&wait->waiting);

		ask_time_out(waiter->ask);
		queue_add(&wait->ended, waiter);
	}
}

static ON_WORKER void
step_logged(struct serve *serve, struct burst *burst)
{
	if (serve->log_failed)
		time_out_all(serve);
	commit_writes(serve);
	follow_flushes(serve);
	if (serve->awaits_log)
		hold_ticketed(serve, burst);
	hold_frames(serve, burst, shard_committed(serve) == shard_written(serve->shard),
	    !is_flushing(serve->commit_wait));
	follow_tickets(serve, &burst->now);
	resume_waiters(serve, burst);
}

void
commit_wait_burst(struct serve *serve, struct burst *burst)
{
	free_composed(serve);
	if (serve->config.persistence && !serve->config.ring) {
		step_logged(serve, burst);
		return;
	}
	if (serve->config.commit) {
		step_replicated(serve, burst);
		return;
	}
	commit_late(serve);
	if (shard_committed(serve) < shard_written(serve->shard))
		hold_frames(serve, burst, false, true);
	resume_waiters(serve, burst);
}

bool
commit_wait_is_due(const struct serve *serve)
{
	const struct commit_wait *wait = serve->commit_wait;

	return wait &&
	    (wait->delay > 0 ? serve_waits(serve) : wait->more || !serve_shares_writes(serve) ||
	    serve->asks.foreign.first);
}
