/* Logs changes, syncs them, and moves the commit points. */
#include "log/recorder_state.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mutation.h"
#include "base/pkt.h"
#include "replication/staged_change.h"

#define IDLE_NS (250 * NS_PER_MS)
#define PROGRESS_NS (40 * NS_PER_MS)
#define CHECKED_BYTES_PER_SEC (8ull << 30)
#define SEAL_NS (100 * NS_PER_MS) /* of quiet, after which an empty block records the last sync */

struct log_stamp
recorder_stamp(const struct recorder *recorder)
{
	return (struct log_stamp){ recorder->now.wall_ms, recorder->now.stepped_ms, flushes_for_stamp(recorder) };
}

void
recorder_answer(struct recorder *recorder, _Atomic uint64_t *counter, uint64_t ticket)
{
	if (ticket <= atomic_load(counter))
		return;
	atomic_store(counter, ticket);
	recorder->waking = (1u << recorder->worker_count) - 1;
	recorder->wakes_core = recorder->config.slots != NULL;
}

uint64_t
recorder_count_writes(const struct recorder *recorder)
{
	const struct journal *journal = recorder->config.state->journal;
	uint64_t writes = 0;

	for (uint32_t w = 0; w < recorder->worker_count; w++)
		writes += store_submitted(recorder->config.store, w) + (journal ? journal->shards[w].count : 0);
	return writes;
}

bool
recorder_is_recording(const struct recorder *recorder)
{
	return recorder->writer.attached || recorder->phase == RECORDER_WALKING;
}

void
recorder_send_job(struct recorder *recorder, uint32_t worker)
{
	struct recorder_shard *shard = &recorder->shards[worker];

	mail_reset(shard->mail);
	shard->mail->service = SERVICE_COPY;
	shard->mail->home = MAIL_HOME_LOG;
	shard->mail->job = &shard->job;
	shard->cursor = shard->job.cursor;
	shard->away = true;
	recorder->sending |= 1u << worker;
}

bool
recorder_is_any_away(const struct recorder *recorder)
{
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		if (recorder->shards[w].away)
			return true;
	return false;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* A step that logs a large group takes long, but the disk does not hang. */
static void
note_progress(struct recorder *recorder)
{
	recorder->config.state->beats++;
	progress_note_own(store_progress(recorder->config.store));
}

static void
follow_group(struct recorder *recorder, uint32_t body_len, bool more)
{
	recorder->group_bytes += body_len;
	if (recorder->group_bytes > RECORDER_SLACK)
		recorder->large_upto = recorder->writer.bytes + body_len;
	if (recorder->large_upto != 0)
		note_progress(recorder);
	if (!more)
		recorder->group_bytes = 0;
}

bool
recorder_append(struct recorder *recorder, uint8_t *bytes, uint32_t body_len, bool more)
{
	const struct log_stamp stamp = recorder_stamp(recorder);

	if (recorder->dirty.since_ns == 0)
		recorder->dirty.since_ns = recorder->now.mono_ns;
	recorder->seal_ns = recorder->now.mono_ns + SEAL_NS;
	follow_group(recorder, body_len, more);
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		recorder->shards[w].sealable_job = recorder->shards[w].synced.job;
	return log_writer_append(&recorder->writer, bytes, body_len, more, &stamp, &recorder->error) == STATUS_OK;
}

static bool
write_block(struct recorder *recorder, bool more)
{
	uint32_t body_len = recorder->body_len;

	recorder->body_len = 0;
	recorder->flushed = more;
	return recorder_append(recorder, recorder->block, body_len, more);
}

bool
recorder_make_room(struct recorder *recorder, uint32_t len_max, struct writer *out)
{
	if (recorder->body_len >= len_max && !write_block(recorder, true))
		return false;
	*out = writer_of(recorder->block + LOG_HEADER_LEN + recorder->body_len, CHANGE_LEN_MAX);
	return true;
}

void
recorder_put(struct recorder *recorder, const struct writer *out)
{
	CHECK(!out->failed);
	recorder->body_len = (uint32_t)(out->at - recorder->block) - LOG_HEADER_LEN;
}

static void
note_deadline(struct log_slots *slots, const struct change *deadline)
{
	struct slot_set named;

	memcpy(&named, deadline->key.data, sizeof named);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(&named, slot))
			log_slots_flush(slots, slot, deadline->version);
}

bool
recorder_put_change(struct recorder *recorder, const struct change *change)
{
	struct writer out;

	if (change->kind == CHANGE_FLUSH_LATER && recorder->config.slots)
		note_deadline(recorder->config.slots, change);
	if (!recorder_is_recording(recorder))
		return true;
	if (!recorder_make_room(recorder, LOG_BODY_WANT, &out))
		return false;
	change_compose(&out, change);
	recorder_put(recorder, &out);
	return true;
}

/* A log begins with the walk of a checkpoint, in which a key's patches may precede its page. */
void
recorder_mark_patch(const struct recorder *recorder, uint32_t worker, struct change *change)
{
	if (change->kind != CHANGE_PATCH)
		return;
	change->state &= ITEM_STATES;
	if ((recorder->phase != RECORDER_WALKING || MUTATED(&recorder->config, CHECKPOINT_NEEDS_BASES)) &&
	    change->expiry_ms == 0 && /* the expiries that a replica logs for one key differ slightly */
	    shard_is_protected(store_shard(recorder->config.store, worker), change->key, change->client_flags, 0))
		change->state |= PATCH_NEEDS_BASE;
}

static bool
log_slot_states(struct recorder *recorder)
{
	struct log_slots *slots = recorder->config.slots;
	struct writer out;
	bool has_fence = !MUTATED(&recorder->config, FENCES_NOT_LOGGED);

	do {
		if (!recorder_make_room(recorder, LOG_BODY_WANT, &out))
			return false;
		if (!MUTATED(&recorder->config, EVICTIONS_FORGOTTEN))
			log_slots_compose_evicted(slots, recorder->config.store, &out);
		has_fence = has_fence && log_slots_compose_fence(slots, recorder->config.store, &out);
		if (!has_fence)
			log_slots_compose(slots, &out);
		recorder_put(recorder, &out);
	} while (has_fence);
	return true;
}

/* A group of blocks must end with one that has no `more`, even if that is empty. */
bool
recorder_end_block(struct recorder *recorder)
{
	flushes_read(recorder);
	if (!recorder_is_recording(recorder))
		return true;
	if (!(recorder->config.slots ? log_slot_states(recorder) : flushes_log_fences(recorder)))
		return false;
	return (recorder->body_len == 0 && !recorder->flushed) || write_block(recorder, false);
}

bool
recorder_log_writes(struct recorder *recorder, uint32_t worker, uint64_t upto)
{
	const struct journal *journal = recorder->config.state->journal;
	struct recorder_shard *shard = &recorder->shards[worker];

	for (; shard->logged.write < upto; shard->logged.write++) {
		struct store_change write;
		struct change change;

		store_change(recorder->config.store, worker, shard->logged.write + 1, &write);
		recorder->dirty.changes++;
		if (write.kind == CHANGE_FLUSH_SLOTS) {
			recorder->flushed = true;
			flushes_pass(recorder, &write);
		}
		if (write.kind != CHANGE_SET && write.kind != CHANGE_DELETE && write.kind != CHANGE_FLUSH_LATER)
			continue;
		change = staged_change_of(&write, true);
		recorder_mark_patch(recorder, worker, &change);
		if (!recorder_put_change(recorder, &change))
			return false;
		if (journal && write.kind != CHANGE_FLUSH_LATER)
			log_slots_advance(recorder->config.slots, write.slot, (struct slot_position){
			    journal->led_epochs[write.slot], shard->logged.write + 1, slot_leader_of(journal->boot) });
	}
	return true;
}

/* The writes are counted first, so that no job is missed that came before one of them. */
bool
recorder_log_work(struct recorder *recorder, uint32_t worker)
{
	const struct journal *journal = recorder->config.state->journal;
	const struct recorder_point *logged = &recorder->shards[worker].logged;
	uint64_t submitted = store_submitted(recorder->config.store, worker);
	uint64_t count = journal ? journal->shards[worker].count : 0;

	if (journal && !jobs_log(recorder, worker, jobs_last_whole(recorder, worker, count)))
		return false;
	if (logged->job < count || (logged->write >= submitted && !evictions_are_due(recorder, worker)))
		return true;
	if (MUTATED(&recorder->config, EVICTIONS_LOGGED_LATE) && !recorder_log_writes(recorder, worker, submitted))
		return false;
	return evictions_log_all(recorder, worker) && recorder_log_writes(recorder, worker, submitted);
}

/* The work of a worker that is reading a page waits, because some of it belongs before that page. */
static bool
log_all_changes(struct recorder *recorder)
{
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		if (recorder->phase == RECORDER_WALKING && recorder->shards[w].away)
			continue;
		if (!checkpoint_log_page(recorder, w) || !recorder_log_work(recorder, w))
			return false;
	}
	return recorder_end_block(recorder);
}

static bool
roll_if_long(struct recorder *recorder)
{
	const struct log_stamp stamp = recorder_stamp(recorder);

	if (recorder->writer.at.offset < recorder->config.checkpoint_bytes / 2 ||
	    !log_writer_is_settled(&recorder->writer))
		return true;
	return log_writer_roll(&recorder->writer, &stamp, &recorder->error) == STATUS_OK;
}

/* --- syncs ------------------------------------------------------------------------------------ */

static void
begin_batch(struct recorder *recorder)
{
	recorder->syncing = recorder->dirty;
	recorder->syncing.block = recorder->writer.at.number - 1;
	recorder->syncing_bytes = recorder->writer.bytes;
	recorder->sync_grace_ns = 0;
	recorder->dirty = (struct recorder_batch){ .ticket = recorder->dirty.ticket };
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		recorder->shards[w].syncing = recorder->shards[w].logged;
		recorder->shards[w].sealing_job = recorder->shards[w].sealable_job;
	}
}

static void
end_batch(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;

	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		recorder->shards[w].synced = recorder->shards[w].syncing;
		if (recorder->writer.attached)
			recorder->shards[w].sealed_job = recorder->shards[w].sealing_job;
	}
	if (recorder->writer.attached)
		recorder_answer(recorder, &state->tickets[PERSISTENCE_SYNC].done, recorder->syncing.ticket);
	state->syncs += recorder->syncing.since_ns != 0;
	recorder->synced_bytes = recorder->syncing_bytes;
	recorder->syncing = (struct recorder_batch){ 0 };
}

void
recorder_on_all_synced(struct recorder *recorder)
{
	begin_batch(recorder);
	end_batch(recorder);
}

/* Only the last durable write is known, so any unsynced write before it may be durable too. */
static bool
owes_sync(const struct recorder *recorder, uint32_t worker)
{
	return recorder->config.state->durable[worker] > recorder->shards[worker].synced.write;
}

static bool
is_sync_due(const struct recorder *recorder)
{
	const struct recorder_config *config = &recorder->config;
	const struct recorder_batch *dirty = &recorder->dirty;

	if (recorder->writer.bytes - recorder->synced_bytes >= RECORDER_SLACK / 2)
		return true;
	if (!recorder->writer.attached)
		return false;
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		const struct recorder_shard *shard = &recorder->shards[w];

		if (owes_sync(recorder, w) || shard->durable_job > shard->synced.job ||
		    shard->barrier_job > shard->sealed_job)
			return true;
	}
	return config->state->mode == PERSISTENCE_ALWAYS || dirty->changes >= config->sync_changes ||
	    dirty->ticket > config->state->tickets[PERSISTENCE_SYNC].done ||
	    recorder->now.mono_ns >= dirty->since_ns + config->sync_ns;
}

/* Whether a barrier waits for a block that says what has been synced since the last one. */
static bool
is_seal_wanted(const struct recorder *recorder)
{
	for (uint32_t w = 0; recorder->writer.attached && w < recorder->worker_count; w++) {
		const struct recorder_shard *shard = &recorder->shards[w];

		if (shard->sealable_job < shard->barrier_job && shard->sealable_job < shard->synced.job)
			return true;
	}
	return false;
}

static bool
follow_syncs(struct recorder *recorder)
{
	struct log_writer *writer = &recorder->writer;

	if (log_writer_poll_sync(writer, &recorder->error) != STATUS_OK)
		return false;
	if (writer->is_syncing)
		return true;
	if (recorder->syncing.block != 0)
		end_batch(recorder);
	if (recorder->dirty.since_ns == 0)
		recorder_on_all_synced(recorder);
	return !is_seal_wanted(recorder) || write_block(recorder, false);
}

static void
sync_if_due(struct recorder *recorder)
{
	struct log_writer *writer = &recorder->writer;

	if (writer->is_syncing ||
	    !(log_writer_has_chores(writer) || (recorder->dirty.since_ns != 0 && is_sync_due(recorder))))
		return;
	begin_batch(recorder);
	log_writer_begin_sync(writer);
}

/* Without a later block that says so, damage to the last synced block would look like a torn tail. */
static bool
seal_if_idle(struct recorder *recorder)
{
	if (recorder->now.mono_ns < recorder->seal_ns || recorder->writer.synced < recorder->writer.at.number - 1)
		return true;
	if (!write_block(recorder, false))
		return false;
	recorder->seal_ns = UINT64_MAX;
	return true;
}

/* --- commit points ---------------------------------------------------------------------------- */

static bool
is_disk_behind(const struct recorder *recorder)
{
	uint64_t since_ns = recorder->syncing.since_ns ? recorder->syncing.since_ns : recorder->dirty.since_ns;

	return recorder->writer.attached && since_ns != 0 && recorder->now.mono_ns >= since_ns + RECORDER_LAG_NS;
}

static void
set_commit(struct recorder *recorder, uint32_t worker, uint64_t number)
{
	atomic_store_explicit(&recorder->config.commits[worker], number, memory_order_release);
	if (recorder->config.slots)
		recorder->wakes_core = true;
	else
		recorder->waking |= 1u << worker;
}

static void
release_jobs(struct recorder *recorder, uint32_t worker, bool needs_sync)
{
	_Atomic uint64_t *safe = &recorder->config.state->journal->shards[worker].safe;
	uint64_t upto = jobs_last_safe(recorder, worker, needs_sync);

	if (upto <= *safe)
		return;
	*safe = upto;
	recorder->wakes_core = true;
}

static void
advance_commits(struct recorder *recorder)
{
	bool needs_sync = recorder->writer.attached &&
	    (recorder->config.state->mode == PERSISTENCE_ALWAYS || is_disk_behind(recorder));

	if (checkpoint_is_behind(recorder) || (recorder->config.slots && recorder->config.state->failed &&
	    !MUTATED(&recorder->config, FAILED_DISK_ACKS)))
		return;
	if (recorder->config.written && recorder->writer.attached)
		*recorder->config.written = recorder->writer.at.number;
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		bool waits = needs_sync || (recorder->writer.attached && owes_sync(recorder, w));
		uint64_t upto = waits ? recorder->shards[w].synced.write : recorder->shards[w].logged.write;

		if (upto > atomic_load_explicit(&recorder->config.commits[w], memory_order_relaxed))
			set_commit(recorder, w, upto);
		if (recorder->config.slots)
			release_jobs(recorder, w, is_disk_behind(recorder));
	}
}

void
recorder_release_workers(struct recorder *recorder)
{
	log_writer_detach(&recorder->writer);
	for (uint32_t w = 0; !recorder->config.slots && w < recorder->worker_count; w++)
		set_commit(recorder, w, UINT64_MAX);
}

/* A sync tells nothing of its progress. So it gets the time that a slow disk would need for all that is unsynced. */
static void
follow_large_group(struct recorder *recorder)
{
	const uint64_t unsynced = recorder->writer.bytes - recorder->synced_bytes;

	if (recorder->synced_bytes >= recorder->large_upto && !checkpoint_is_behind(recorder)) {
		recorder->large_upto = 0;
		return;
	}
	if (recorder->sync_grace_ns == 0)
		recorder->sync_grace_ns = recorder->now.mono_ns + unsynced * NS_PER_SEC / RECORDER_BYTES_PER_SEC;
	if (recorder->writer.is_syncing && recorder->now.mono_ns < recorder->sync_grace_ns)
		note_progress(recorder);
}

/* --- a step ----------------------------------------------------------------------------------- */

/*
 * Writes that wait for a failed log must not be acknowledged. So their commit points stay, until the next MEETING
 * proves that every worker has seen `failed`.
 */
static void
on_disk_error(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;
	bool was_logging = recorder->writer.attached && persistence_logs_changes(state);

	recorder->has_error = true;
	state->errors++;
	recorder->body_len = 0;
	recorder->group_bytes = recorder->large_upto = 0;
	recorder->dirty = recorder->syncing = (struct recorder_batch){ 0 };
	reload_end(recorder);
	checkpoint_abandon(recorder);
	if (!was_logging) {
		recorder_release_workers(recorder);
		return;
	}
	state->failed = true;
	recorder->wakes_core = recorder->config.slots != NULL;
	if (recorder->config.written)
		*recorder->config.written = UINT64_MAX;
	recorder->waking = (1u << recorder->worker_count) - 1;
	recorder->retry_ns = recorder->now.mono_ns;
	log_writer_detach(&recorder->writer);
}

/* A failure leaves the barriers waiting, and spares a snapshot that is being written. */
static void
cancel_slots(struct recorder *recorder)
{
	struct log_writer *writer = &recorder->writer;

	if (recorder->has_cancelled && recorder->now.mono_ns >= recorder->cancel_retry_ns) {
		struct log_manifest manifest = writer->manifest;
		bool may_have_snapshot = manifest.first.segment != 0 || recorder->config.state->errors > 0;

		slot_set_add_all(&manifest.cancelled, &recorder->cancelled);
		recorder->has_cancelled =
		    may_have_snapshot && log_writer_set_manifest(writer, &manifest, &recorder->error) != STATUS_OK;
		recorder->has_error |= recorder->has_cancelled;
		recorder->cancel_retry_ns = recorder->has_cancelled ? recorder->now.mono_ns + NS_PER_SEC : 0;
	}
	if (recorder->has_cancelled)
		return;
	recorder->cancelled = (struct slot_set){ { 0 } };
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		recorder->shards[w].sealed_job = recorder->shards[w].logged.job;
}

/* Writes to a removed file succeed, so only its name tells. A long log takes longer to list, and waits longer. */
static bool
check_files(struct recorder *recorder)
{
	const struct log_writer *writer = &recorder->writer;
	const struct persistence_state *state = recorder->config.state;

	if (recorder->now.mono_ns < recorder->check_ns || writer->manifest.first.segment == 0 || state->failed ||
	    recorder->has_lost_files || (!writer->attached && recorder->phase != RECORDER_IDLE))
		return true;
	recorder->check_ns = recorder->now.mono_ns + NS_PER_SEC * (1 + state->log_bytes / CHECKED_BYTES_PER_SEC);
	recorder->has_lost_files = log_has_lost_files(writer->disk, writer->manifest.first.segment,
	    writer->unnamed != 0 ? writer->unnamed : writer->manifest.last_segment, state->log_bytes);
	if (recorder->has_lost_files)
		error_set(&recorder->error, STATUS_IO, "another program has removed or truncated files in %s",
		    writer->disk->path);
	return !recorder->has_lost_files;
}

static bool
record(struct recorder *recorder)
{
	const struct persistence_state *state = recorder->config.state;
	const bool follows_snapshots = recorder->config.slots && !persistence_logs_changes(state);

	if (!reload_continue(recorder) || !checkpoint_prepare(recorder))
		return false;
	if (!recorder_is_recording(recorder) && !follows_snapshots && !MUTATED(&recorder->config, FAILED_DISK_ACKS))
		return true;
	/* The ticket is read first, so that the writes before it are among those that are logged now. */
	recorder->dirty.ticket = state->tickets[PERSISTENCE_SYNC].asked;
	if (!log_all_changes(recorder))
		return false;
	if (follows_snapshots)
		cancel_slots(recorder);
	if (recorder_is_recording(recorder) && (!roll_if_long(recorder) ||
	    (recorder->writer.attached && !seal_if_idle(recorder)) || !follow_syncs(recorder) ||
	    !checkpoint_continue(recorder)))
		return false;
	if (recorder_is_recording(recorder))
		sync_if_due(recorder);
	advance_commits(recorder);
	follow_large_group(recorder);
	return true;
}

static uint64_t
find_deadline(const struct recorder *recorder)
{
	const uint64_t now_ns = recorder->now.mono_ns;
	uint64_t deadline_ns = now_ns + (recorder->large_upto != 0 ? PROGRESS_NS : IDLE_NS);
	bool is_waiting = recorder->writer.is_syncing;

	for (uint32_t w = 0; w < recorder->worker_count; w++)
		is_waiting |= recorder->shards[w].away && !recorder->writer.attached;
	if (recorder->writer.has_leftovers && !(recorder->writer.attached && is_waiting))
		return now_ns;
	if (is_waiting)
		return deadline_ns;
	if ((recorder->phase == RECORDER_IDLE && checkpoint_is_asked_for(recorder)) ||
	    (recorder->phase == RECORDER_RELOADING && !recorder_is_any_away(recorder)))
		return now_ns;
	if (recorder->config.state->failed)
		return now_earlier(deadline_ns, recorder->retry_ns);
	if (!recorder->writer.attached)
		return deadline_ns;
	return now_earlier(deadline_ns,
	    recorder->dirty.since_ns != 0 ? recorder->dirty.since_ns + recorder->config.sync_ns : recorder->seal_ns);
}

/* The last step of a log that has every change. */
static bool
close_log(struct recorder *recorder)
{
	struct log_stamp stamp;

	if (!checkpoint_await_end(recorder) || !log_all_changes(recorder))
		return false;
	stamp = recorder_stamp(recorder);
	if (log_writer_publish(&recorder->writer, 0, &stamp, LOG_STOPPED, &recorder->error) != STATUS_OK)
		return false;
	recorder_release_workers(recorder);
	recorder->has_ended = true;
	return true;
}

static void
follow_reserve(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;
	const bool is_full = !recorder->writer.disk->keep_reserve(recorder->writer.disk) &&
	    persistence_logs_changes(state);

	if (is_full == state->full)
		return;
	state->full = is_full;
	recorder->wakes_core = recorder->config.slots != NULL;
}

void
recorder_step(struct recorder *recorder, struct now now)
{
	struct persistence_state *state = recorder->config.state;
	struct persistence_tickets *syncs = &state->tickets[PERSISTENCE_SYNC];
	const uint64_t syncs_ended = recorder->writer.syncs_ended;
	const bool was_syncing = recorder->writer.is_syncing;

	recorder->now = now;
	if (recorder->writer.has_leftovers)
		log_writer_trim(&recorder->writer); /* one in each step, so that writes go on in between */
	if (!check_files(recorder) ||
	    !(recorder->stopping && recorder->writer.attached ? close_log(recorder) : record(recorder)))
		on_disk_error(recorder);
	if (state->failed)
		recorder_answer(recorder, &syncs->refused, syncs->asked);
	state->beats += !was_syncing || !recorder->writer.is_syncing || syncs_ended != recorder->writer.syncs_ended;
	follow_reserve(recorder);
	state->unsaved = recorder_count_writes(recorder) - recorder->saved_writes;
	state->written_bytes = recorder->writer.bytes;
	if (recorder->writer.attached)
		state->log_bytes = recorder->writer.bytes - recorder->log_bytes_from;
	recorder->deadline_ns = find_deadline(recorder);
}

void
recorder_on_mail(struct recorder *recorder, const struct mail *mail)
{
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		if (recorder->shards[w].mail == mail) {
			recorder->shards[w].away = false;
			recorder->shards[w].has_page = recorder->phase == RECORDER_WALKING;
		}
}

/* --- start and stop --------------------------------------------------------------------------- */

void
recorder_stop(struct recorder *recorder)
{
	const bool is_open = recorder->config.state->open_ticket != 0;

	CHECK(!is_open || (recorder->phase == RECORDER_WALKING && !recorder_is_any_away(recorder)));
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		recorder->shards[w].away = recorder->shards[w].has_page = false;
	if (!recorder->writer.attached && !is_open)
		log_writer_detach(&recorder->writer);
	reload_end(recorder);
	if (recorder->phase != RECORDER_PUBLISHING && !is_open)
		recorder->phase = RECORDER_IDLE;
	recorder->config.state->checkpointing = recorder->phase != RECORDER_IDLE;
	recorder->sending = 0;
	recorder->check_ns = 0;
	recorder->stopping = true;
}

bool
recorder_has_stopped(const struct recorder *recorder)
{
	return recorder->has_ended && !recorder->writer.has_leftovers;
}

static bool
take_memory(struct recorder *recorder)
{
	bool taken = (recorder->block = malloc(LOG_BLOCK_MAX)) != NULL;

	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		recorder->shards[w].mail = calloc(1, sizeof(struct mail));
		recorder->shards[w].page = malloc(LOG_BLOCK_MAX);
		taken &= recorder->shards[w].mail && recorder->shards[w].page;
	}
	return taken && evictions_begin(recorder);
}

/* From now on the node changes its items, and a snapshot is no longer that of a clean stop. */
static enum status
take_over_snapshot(struct recorder *recorder, struct error *error)
{
	struct log_manifest manifest = recorder->writer.manifest;

	manifest.flags &= LOG_LACKS_BASES;
	recorder_release_workers(recorder);
	return log_writer_set_manifest(&recorder->writer, &manifest, error);
}

/* The loader may have lowered grades. These must be on the disk before the log's tail is vouched for again. */
static bool
log_lowered_grades(struct recorder *recorder, const struct log_stamp *stamp)
{
	if (!recorder_end_block(recorder) ||
	    log_writer_publish(&recorder->writer, 0, stamp, 0, &recorder->error) != STATUS_OK)
		return false;
	recorder_on_all_synced(recorder);
	*recorder->config.written = recorder->writer.at.number;
	return true;
}

static enum status
take_over_log(struct recorder *recorder, struct error *error)
{
	struct persistence_state *state = recorder->config.state;
	struct log_writer *writer = &recorder->writer;
	const struct log_stamp stamp = recorder_stamp(recorder);
	uint64_t log_bytes;

	/* Segments must never exist without a manifest, nor beside one that names others with their numbers. */
	if (writer->manifest.first.segment == 0 &&
	    log_writer_set_manifest(writer, &writer->manifest, error) != STATUS_OK)
		return error->status;
	while (writer->has_leftovers)
		log_writer_trim(writer);
	if ((persistence_logs_changes(state) ? log_writer_attach(writer, &stamp, error) :
	    take_over_snapshot(recorder, error)) != STATUS_OK)
		return error->status;
	if (recorder->config.slots && writer->attached && !log_lowered_grades(recorder, &stamp))
		return error_set(error, recorder->error.status, "%s", recorder->error.text);
	state->saved_ms = writer->manifest.saved_ms;
	if (log_size(writer->disk, &writer->manifest, &log_bytes, error) != STATUS_OK)
		return error->status;
	state->log_bytes = log_bytes;
	recorder->log_bytes_from = writer->bytes - state->log_bytes;
	return STATUS_OK;
}

/* Without any space, a single node with a log still serves reads. Any other node must first note its start. */
static bool
begin_failed(struct recorder *recorder, const struct error *cause)
{
	struct log_writer *writer = &recorder->writer;

	if (recorder->config.slots || !persistence_logs_changes(recorder->config.state) ||
	    writer->manifest.first.segment == 0 || writer->disk->free_bytes(writer->disk) >= LOG_BODY_WANT)
		return false;
	recorder->error = *cause;
	writer->attached = true; /* so it counts as the log's error, and not as a snapshot's */
	on_disk_error(recorder);
	return true;
}

struct recorder *
recorder_create(const struct recorder_config *config, struct log_disk *disk, const struct log_manifest *manifest,
    struct log_place end, struct now now, struct error *error)
{
	struct recorder *recorder = calloc(1, sizeof *recorder);

	CHECK(config->state->mode != PERSISTENCE_OFF && config->page_bytes <= LOG_BODY_WANT);
	error_set(error, STATUS_NO_MEMORY, "no memory to write the log");
	if (!recorder)
		return NULL;
	recorder->config = *config;
	recorder->now = now;
	recorder->worker_count = store_shard_count(config->store);
	recorder->snapshot_due_ns = now.mono_ns + config->snapshot_ns;
	recorder->seal_ns = UINT64_MAX;
	recorder->whole.state = store_flush_state(config->store);
	recorder->delayed_flush = recorder->whole.state.word;
	if (config->written && (!persistence_logs_changes(config->state) || *config->written > end.number))
		*config->written = UINT64_MAX;
	for (uint32_t slot = 0; config->slots && slot < SLOT_COUNT; slot++)
		config->slots->flushed[slot] = store_last_fence_of(config->store, slot);
	memset(&recorder->slots, 0xff, sizeof recorder->slots);
	log_writer_init(&recorder->writer, disk, manifest, end);
	if (take_memory(recorder) && (take_over_log(recorder, error) == STATUS_OK || begin_failed(recorder, error))) {
		follow_reserve(recorder);
		return recorder;
	}
	recorder_destroy(recorder);
	return NULL;
}

void
recorder_destroy(struct recorder *recorder)
{
	if (!recorder)
		return;
	log_reader_close(&recorder->reload.reader);
	log_writer_detach(&recorder->writer);
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		free(recorder->shards[w].mail);
		free(recorder->shards[w].page);
	}
	free(recorder->block);
	free(recorder);
}
