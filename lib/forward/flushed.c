/*
 * A flush of the whole cluster. It is complete when every member that executes slots has flushed under one epoch.
 *
 * With replicas only leaders are asked, and a flush waits out a change of leaders. A member that refuses, because it
 * is still taking slots over, is asked again. A new epoch starts a new round with all leaders, as a slot that changed
 * its leader may have been flushed by neither. Members refuse a flush of another epoch (owner.c), so a message of an
 * earlier round cannot delete what was written after the answer.
 *
 * Flushes of native clients get one round only. These clients send a frame again while they wait, and the job of such
 * a duplicate could flush after the client has had its answer.
 */
#include "forward/state.h"

#include <string.h>

#include "proto/native/native.h"
#include "ring/leaders.h"

/* A waiting call for this member id only keeps its job alive, and asks nobody. */
enum { NO_MEMBER = 0 };

/* --- members that failed a flush ---------------------------------------------------------------- */

void
forward_note_absent(struct forward *forward, uint64_t member)
{
	for (uint32_t i = 0; i < forward->absent_count; i++)
		if (forward->absent[i] == member)
			return;
	if (member != NO_MEMBER && forward->absent_count < FORWARD_ABSENT_MAX)
		forward->absent[forward->absent_count++] = member;
}

uint32_t
forward_absent(struct forward *forward, uint64_t members[FORWARD_ABSENT_MAX])
{
	uint32_t count = forward->absent_count;

	memcpy(members, forward->absent, count * sizeof *members);
	forward->absent_count = 0;
	return count;
}

/* --- rounds ------------------------------------------------------------------------------------- */

static bool
may_repeat(const struct forward_job *job)
{
	return job->ask || job->mail->home == MAIL_HOME_LOCAL;
}

void
forward_ask_all(struct forward *forward, struct forward_job *job, uint64_t ops)
{
	const struct ring_topology *topology = &forward->ring->topology;
	bool leads[RING_MEMBERS_MAX], copied = forward->ring->table.copied;

	forward_set_status(job, ops, OP_STATUS_OK);
	if (job->flush_epoch == 0) /* the first of several */
		job->flush_epoch = topology->epoch;
	job->flush_round = may_repeat(job) ? ops : 0;
	job->flush_copied = copied;
	job->flush_outdated = job->flush_failed = false;
	ring_leaders(&forward->ring->table, leads);
	for (uint16_t i = 0; i < topology->count; i++)
		if (i != forward->self && (copied ? leads[i] : ring_state_owns(topology->members[i].state)))
			forward_ask_one(forward, job, topology->members[i].id, ops);
}

/* Whether `epoch` differs from the flush's. Without replicas a node flushes all that it has, in any epoch. */
static bool
is_split(const struct forward *forward, const struct forward_job *job, uint64_t epoch)
{
	return job->flush_epoch != 0 && epoch != job->flush_epoch && (job->flush_copied || forward->ring->table.copied);
}

static bool
is_round_over(const struct forward *forward, const struct forward_job *job)
{
	return job->flush_round != 0 && is_split(forward, job, forward->ring->topology.epoch);
}

/* Gives the job another timeout, unless that would end after FORWARD_FLUSH_NS. */
static void
extend_flush(struct forward *forward, struct now now, struct forward_job *job)
{
	if (now.mono_ns + FORWARD_PATIENCE_NS <= job->start_ns + FORWARD_FLUSH_NS)
		forward_extend(forward, now, job);
}

/* The control plane's frame was run here before it came to the core. Other flushes are run here afterwards. */
static bool
must_flush_here_again(const struct forward *forward, const struct forward_job *job)
{
	const struct mail *mail = job->mail;

	if (job->ask || !(job->flush_copied || forward->ring->table.copied))
		return false;
	return mail->flush_failed || (mail->flush_epoch != 0 && mail->flush_epoch != job->flush_epoch);
}

void
forward_flush_next(struct forward *forward, struct now now, struct forward_job *job)
{
	uint64_t ops = job->flush_round;

	if (is_round_over(forward, job)) {
		extend_flush(forward, now, job);
		job->mail->flush_failed = !job->ask;
		job->flush_epoch = 0;
		forward_ask_all(forward, job, ops);
		if (job->calls)
			return;
	}
	if (job->flush_failed) {
		job->flush_round = 0;
		return;
	}
	if (job->flush_outdated || forward->taking_over) {
		if (!job->flush_outdated)
			extend_flush(forward, now, job);
		forward_wait(forward, now, job, NO_MEMBER, ops, OP_STATUS_BUSY_SLOTS_MOVING);
	} else if (must_flush_here_again(forward, job)) {
		job->mail->flush_failed = false;
		job->mail->flush_epoch = 0;
		forward_ask_one(forward, job, forward->config.self, ops);
	} else {
		job->flush_round = 0;
	}
}

void
forward_flush_retry(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	if (member != NO_MEMBER && !is_round_over(forward, job))
		forward_ask_one(forward, job, member, ops);
}

bool
forward_flush_lost(struct forward *forward, const struct forward_call *call)
{
	struct forward_job *job = call->job;

	if (!(call->ops & job->flush_round) || !job->flush_copied)
		return false;
	forward_note_absent(forward, call->member);
	job->flush_outdated = true; /* the message may still arrive, so it is not repeated under this epoch */
	return true;
}

void
forward_flush_follow(struct forward *forward, struct now now)
{
	for (struct forward_call *call = forward->calls; call < forward->calls + FORWARD_CALLS_MAX; call++) {
		struct forward_job *job = call->job;

		if (call->state != FORWARD_ASKED || !job || !is_round_over(forward, job))
			continue;
		forward_call_end(forward, call);
		forward_finish_if_done(forward, now, job);
	}
}

void
forward_flush_finish(struct forward *forward, struct forward_job *job)
{
	struct mail *mail = job->mail;
	bool flushed_here = !job->ask && mail->flush_epoch != 0;

	if (mail->flush_failed || (flushed_here && is_split(forward, job, mail->flush_epoch)) ||
	    (forward->ring && is_split(forward, job, forward->ring->topology.epoch)))
		forward_fail(job, job->flushes, OP_STATUS_PARTIAL);
	mail->flush_epoch = job->flush_epoch;
}

/* --- answers ------------------------------------------------------------------------------------ */

/* Returns the operations whose response in a batch is not OK, as bits of a record. */
static uint64_t
refused_in_batch(struct now now, struct view body)
{
	struct batch_reader batch;
	struct response response;
	uint64_t refused = 0;
	uint32_t index;

	if (!batch_open(&batch, body, now))
		return 0;
	while (batch_response_next(&batch, &index, &response))
		refused |= (uint64_t)(response.status != OP_STATUS_OK) << index;
	return refused;
}

/* The same for native response frames, each of which follows its length. */
static uint64_t
refused_in_frames(struct view body)
{
	struct reader frames = reader_of(body.data, body.len);
	uint64_t refused = 0;

	while (body.len > 0 && reader_left(&frames) > 0) {
		struct reader in = forward_next_results(&frames);
		struct native_result result;

		while (native_result_parse(&in, &result))
			refused |= (uint64_t)(result.op == OP_FLUSH && result.status != OP_STATUS_OK) <<
			    result.index % 64;
	}
	return refused;
}

/* Returns those of a call's operations `ops` that the member has not executed. */
static uint64_t
find_refused(struct now now, const struct forward_call *call, uint64_t ops, const struct call_record *record)
{
	const struct forward_job *job = call->job;
	uint64_t bits;

	if (record->status != OP_STATUS_OK)
		return ops;
	bits = job->ask ? refused_in_batch(now, record->body) : refused_in_frames(record->body);
	return ops & (bits | record->stale);
}

void
forward_flush_answer(struct forward *forward, struct now now, const struct forward_call *call, uint64_t ops,
    const struct call_record *record)
{
	struct forward_job *job = call->job;
	uint64_t epoch = call->member == forward->config.self ? forward->ring->topology.epoch : record->epoch;
	bool split = is_split(forward, job, epoch);
	uint64_t failed = split ? ops : find_refused(now, call, ops, record);

	if (failed == 0)
		return;
	if (job->flush_round == 0 || !(job->flush_copied || split)) {
		forward_call_fail(forward, call, failed, OP_STATUS_BUSY_SLOTS_MOVING);
	} else if (epoch > job->flush_epoch) {
		job->flush_outdated = true;
	} else {
		extend_flush(forward, now, job);
		forward_wait(forward, now, job, call->member, failed, OP_STATUS_BUSY_SLOTS_MOVING);
	}
}
