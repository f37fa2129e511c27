/* Logs what the jobs of replication have done to a shard (proto/journal.h), between its staged writes. */
#include "log/recorder_state.h"

#include "base/mutation.h"
#include "proto/peer/write_numbers.h"
#include "proto/request.h"

static bool
is_own(const struct recorder *recorder, uint32_t worker, uint16_t slot)
{
	return slot_worker(slot, recorder->worker_count) == worker;
}

struct slot_set
jobs_own_part(const struct recorder *recorder, uint32_t worker, const void *bytes)
{
	struct slot_set slots;

	memcpy(&slots, bytes, sizeof slots);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (!is_own(recorder, worker, slot))
			slot_set_remove(&slots, slot);
	return slots;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void
advance_position(struct recorder *recorder, const struct repl_job *job, uint16_t slot, uint32_t below)
{
	struct slot_position position = job->position;

	position.number -= below;
	log_slots_advance(recorder->config.slots, slot, position);
	if (job->is_takeover)
		log_slots_make_inexact(recorder->config.slots, slot);
}

/* `rest` follows the job's last change. Without numbers there, each write gets that of the last one. */
static void
advance_positions(struct recorder *recorder, uint32_t worker, const struct repl_job *job, struct reader rest)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct change change;
	uint32_t below;
	uint16_t slot;

	if (write_numbers_open(&rest)) {
		while (write_numbers_next(&rest, &slot, &below))
			if (is_own(recorder, worker, slot))
				advance_position(recorder, job, slot, below);
		return;
	}
	while (change_next(&in, &change))
		if (change_is_write(change.kind) && is_own(recorder, worker, change.slot))
			advance_position(recorder, job, change.slot, 0);
}

/* Returns the record for a key that the worker has removed, because its patch did not fit. */
static struct change
follow_misfit(struct recorder *recorder, const struct change *patch)
{
	if (patch->state & PATCH_LOST)
		log_slots_set(recorder->config.slots, patch->slot, (struct slot_state){ .grade = SLOT_UNUSABLE });
	return (struct change){ .kind = CHANGE_DELETE, .slot = patch->slot, .key = patch->key,
		.version = patch->version };
}

/* Flushes need no record here, because log_slots_compose_fence() finds them. */
static bool
log_applied(struct recorder *recorder, uint32_t worker, const struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len), rest = in;
	struct change change;

	for (; change_next(&in, &change); rest = in) {
		struct slot_set slots;

		if (change.kind == CHANGE_FLUSH_LATER) {
			slots = jobs_own_part(recorder, worker, change.key.data);
			change.key = view_of(&slots, sizeof slots);
		} else if (!change_is_write(change.kind) || !is_own(recorder, worker, change.slot)) {
			continue;
		}
		change.expiry_ms = expiry_received(change.expiry_ms, job->leader_ms, job->ran_ms);
		if (change.kind == CHANGE_PATCH && (change.state & PATCH_DROPPED))
			change = follow_misfit(recorder, &change);
		recorder_mark_patch(recorder, worker, &change);
		recorder->dirty.changes++;
		if (!recorder_put_change(recorder, &change))
			return false;
	}
	if (job->position.leader != 0)
		advance_positions(recorder, worker, job, rest);
	return true;
}

/* --- grades ----------------------------------------------------------------------------------- */

/* What the last snapshot has of these slots must not count any more. */
static void
cancel_in_snapshot(struct recorder *recorder, const struct slot_set *slots)
{
	if (persistence_logs_changes(recorder->config.state) || MUTATED(&recorder->config, SNAPSHOT_NOT_CANCELLED))
		return;
	slot_set_add_all(&recorder->cancelled, slots);
	recorder->has_cancelled = true;
}

static void
set_states(struct recorder *recorder, const struct slot_set *slots, enum slot_grade grade)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, slot))
			log_slots_set(recorder->config.slots, slot, (struct slot_state){ .grade = (uint8_t)grade });
}

/* The record is the first of its block, so that the loader can apply it before the block's changes. */
bool
jobs_log_cleared(struct recorder *recorder, const struct slot_set *slots)
{
	struct writer out;
	uint8_t *record;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, slot))
			log_slots_unfence(recorder->config.slots, slot);
	if (!recorder_is_recording(recorder) || MUTATED(&recorder->config, CLEAR_NOT_LOGGED))
		return true;
	if (!recorder_make_room(recorder, 1, &out))
		return false;
	record = log_record_begin(&out, LOG_CLEAR);
	writer_bytes(&out, slots, sizeof *slots);
	log_record_end(&out, record);
	recorder_put(recorder, &out);
	return true;
}

/* The former state must end with a group of blocks. */
static bool
keep_former_states(struct recorder *recorder, const struct slot_set *slots)
{
	if (!recorder_end_block(recorder))
		return false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, slot))
			log_slots_begin_resync(recorder->config.slots, slot, recorder->writer.at.number);
	return true;
}

/* A checkpoint may see a slot half cleared, so the first part of the job already takes its grade. */
static bool
log_clearing(struct recorder *recorder, uint32_t worker, const struct repl_job *job)
{
	const struct slot_set slots = jobs_own_part(recorder, worker, job->slots);
	const bool keeps_grade = job->grade == SLOT_UNUSABLE && MUTATED(&recorder->config, HALF_RESYNC_COUNTS);
	const bool keeps_former = job->is_for_resync && recorder->writer.attached && !keeps_grade &&
	    !MUTATED(&recorder->config, FORMER_STATE_DROPPED);

	if (recorder->phase == RECORDER_RELOADING && job->epoch > recorder->config.state->journal->reload.epoch)
		reload_end(recorder);
	if (keeps_former && !keep_former_states(recorder, &slots))
		return false;
	if (job->has_cleared && !jobs_log_cleared(recorder, &slots))
		return false;
	if (keeps_grade || keeps_former)
		return true;
	if (job->has_cleared || job->grade == SLOT_UNUSABLE)
		set_states(recorder, &slots, (enum slot_grade)job->grade);
	cancel_in_snapshot(recorder, &slots);
	return true;
}

static void
log_grades(struct recorder *recorder, uint32_t worker, const struct repl_job *job)
{
	struct log_slots *slots = recorder->config.slots;

	/* Stream by stream, so that neighbours in the record have the same state. */
	for (uint32_t stream = 0; stream < job->stream_count || stream == 0; stream++)
		for (uint32_t slot = worker; slot < SLOT_COUNT; slot += recorder->worker_count) {
			struct slot_state state = { slots->states[slot].position, SLOT_COMPLETE };

			if (!slot_set_has(job->slots, (uint16_t)slot) ||
			    (job->stream_count > 0 && slot_worker((uint16_t)slot, job->stream_count) != stream))
				continue;
			if (job->stream_count > 0) {
				state.position = job->position;
				state.position.number = job->reached[stream];
			}
			log_slots_set(slots, (uint16_t)slot, state);
		}
	for (uint32_t slot = worker; job->states && slot < SLOT_COUNT; slot += recorder->worker_count) {
		log_slots_flush(slots, slot, store_last_fence_of(recorder->config.store, slot)); /* not logged yet */
		job->states[slot] = slots->states[slot];
	}
}

static void
log_baseline(struct recorder *recorder, uint32_t worker, const struct repl_job *job)
{
	struct slot_position position = job->position;

	for (uint32_t stream = 0; stream < job->stream_count; stream++)
		for (uint32_t slot = worker; slot < SLOT_COUNT; slot += recorder->worker_count) {
			if (!slot_set_has(job->slots, slot) || slot_worker(slot, job->stream_count) != stream)
				continue;
			position.number = job->reached[stream];
			log_slots_flush(recorder->config.slots, slot,
			    store_last_fence_of(recorder->config.store, slot));
			log_slots_align(recorder->config.slots, slot, position, job->flushed_below);
		}
}

/* --- a worker's list -------------------------------------------------------------------------- */

static bool
log_job(struct recorder *recorder, uint32_t worker, const struct repl_job *job)
{
	if (job->kind == REPL_JOB_CLEAR || job->kind == REPL_JOB_FORGET)
		return log_clearing(recorder, worker, job);
	if (job->kind != REPL_JOB_GRADE && job->kind != REPL_JOB_BASELINE)
		return log_applied(recorder, worker, job);
	(job->kind == REPL_JOB_GRADE ? log_grades : log_baseline)(recorder, worker, job);
	return true;
}

uint64_t
jobs_last_whole(const struct recorder *recorder, uint32_t worker, uint64_t count)
{
	const struct journal_shard *list = &recorder->config.state->journal->shards[worker];

	while (count > recorder->shards[worker].logged.job && journal_job(list, count)->more)
		count--;
	return count;
}

bool
jobs_log(struct recorder *recorder, uint32_t worker, uint64_t upto)
{
	const struct journal_shard *list = &recorder->config.state->journal->shards[worker];
	struct recorder_shard *shard = &recorder->shards[worker];

	while (shard->logged.job < upto) {
		const struct repl_job *job = journal_job(list, shard->logged.job + 1);

		if (!evictions_log(recorder, worker, job->evicted) ||
		    !recorder_log_writes(recorder, worker, job->written) || !log_job(recorder, worker, job))
			return false;
		shard->logged.job++;
		if (job->safety >= REPL_JOB_SYNCED)
			shard->durable_job = shard->logged.job;
		if (job->safety == REPL_JOB_SEALED)
			shard->barrier_job = shard->logged.job;
	}
	return true;
}

void
jobs_give_up_group(struct recorder *recorder, uint32_t worker)
{
	const struct journal_shard *list = &recorder->config.state->journal->shards[worker];

	while (recorder->shards[worker].logged.job < list->count) {
		const struct repl_job *job = journal_job(list, ++recorder->shards[worker].logged.job);
		struct reader in = reader_of(job->changes.data, job->changes.len);
		struct change change;

		while (change_next(&in, &change))
			if (is_own(recorder, worker, change.slot))
				log_slots_set(recorder->config.slots, change.slot, (struct slot_state){ 0 });
	}
}

/* Only the last job of each safety is known, so any job before it may have asked for the same. */
uint64_t
jobs_last_safe(const struct recorder *recorder, uint32_t worker, bool needs_sync)
{
	const struct recorder_shard *shard = &recorder->shards[worker];
	uint64_t safe = shard->logged.job;

	if (recorder->writer.attached && (needs_sync || shard->durable_job > shard->synced.job))
		safe = shard->synced.job;
	return shard->barrier_job > shard->sealed_job && shard->sealed_job < safe ? shard->sealed_job : safe;
}
