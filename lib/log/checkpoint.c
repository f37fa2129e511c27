/* Writes all items of the store to the log while the workers go on. recorder.h has the state machine. */
#include "log/recorder_state.h"

#include "base/check.h"

#define RETRY_MIN_NS NS_PER_SEC
#define RETRY_MAX_NS (32 * NS_PER_SEC)

enum { SPACE_STEP_BYTES = 128 << 10 };

/* --- the beginning ---------------------------------------------------------------------------- */

/* A little more than the pages of a checkpoint would take. */
static uint64_t
estimate_bytes(const struct recorder *recorder)
{
	struct shard_stats stats;

	store_stats(recorder->config.store, &stats);
	return stats.item_bytes + stats.items * (CHANGE_HEADER_LEN - ITEM_HEADER_LEN) +
	    (recorder->config.slots ? SLOT_STATES_LEN_MAX : 0);
}

static bool
is_log_long(const struct recorder *recorder)
{
	uint64_t log_bytes = recorder->writer.bytes - recorder->log_bytes_from;

	return log_bytes >= recorder->config.checkpoint_bytes && log_bytes / 2 >= estimate_bytes(recorder);
}

/*
 * Whether the room for a checkpoint is running out. On a small disk, obsolete records may take half of the space that
 * two copies of the items leave. They must amount to a part of the items, or checkpoints would never pause.
 */
static bool
is_space_short(struct recorder *recorder)
{
	const struct log_writer *writer = &recorder->writer;
	uint64_t log_bytes = writer->bytes - recorder->log_bytes_from, needed, available;

	if (writer->bytes < recorder->space_bytes && recorder->now.mono_ns < recorder->space_ns)
		return false;
	recorder->space_bytes = writer->bytes + SPACE_STEP_BYTES;
	recorder->space_ns = recorder->now.mono_ns + NS_PER_SEC;
	needed = estimate_bytes(recorder);
	if (log_bytes < needed + needed / 8 + SPACE_STEP_BYTES)
		return false;
	available = writer->disk->free_bytes(writer->disk);
	if (available < needed)
		return recorder->now.mono_ns >= recorder->retry_ns; /* it fails, which warns the operator */
	return available <= log_bytes && available < 2 * needed + 4ull * RECORDER_SLACK;
}

/* A checkpoint drops the former states of slots (slots.h), so it waits for their resyncs while the disk allows. */
static bool
awaits_resyncs(const struct recorder *recorder)
{
	struct log_disk *disk = recorder->writer.disk;
	struct shard_stats stats;

	if (!recorder->config.slots || recorder->config.slots->former_count == 0)
		return false;
	store_stats(recorder->config.store, &stats);
	return recorder->config.state->log_bytes < 4 * stats.budget_bytes + recorder->config.checkpoint_bytes &&
	    disk->free_bytes(disk) / 2 > estimate_bytes(recorder) + RECORDER_SLACK;
}

/* Fails the checkpoint if the disk lacks the space for it. */
static bool
has_space(struct recorder *recorder)
{
	struct log_disk *disk = recorder->writer.disk;
	uint64_t needed = estimate_bytes(recorder), available = disk->free_bytes(disk);

	recorder->checkpoint.spare_bytes = available - needed;
	if (needed <= available)
		return true;
	error_set(&recorder->error, STATUS_IO, "a checkpoint needs %.1f MB in %s, and %.1f MB are free",
	    (double)needed / 1e6, disk->path, (double)available / 1e6);
	recorder->has_error = true;
	checkpoint_abandon(recorder);
	return false;
}

bool
checkpoint_is_asked_for(const struct recorder *recorder)
{
	return recorder->config.state->tickets[PERSISTENCE_CHECKPOINT].asked > recorder->checkpoint.ticket;
}

static bool
is_due(struct recorder *recorder)
{
	const struct persistence_state *state = recorder->config.state;
	uint64_t now_ns = recorder->now.mono_ns;

	if (recorder->writer.has_leftovers || !log_writer_is_settled(&recorder->writer))
		return false; /* the space of leftovers may be needed */
	if (recorder->stopping)
		return !recorder->has_ended;
	if (checkpoint_is_asked_for(recorder) || (recorder->writer.attached && is_space_short(recorder)))
		return true;
	if (now_ns < recorder->retry_ns)
		return false;
	if (recorder->writer.attached)
		return (is_log_long(recorder) || evictions_are_missing(recorder)) && !awaits_resyncs(recorder);
	return state->failed || recorder->has_lost_files ||
	    (recorder->config.snapshot_ns != 0 && now_ns >= recorder->snapshot_due_ns &&
	    recorder_count_writes(recorder) != recorder->saved_writes);
}

/* An empty job, whose return proves that the worker no longer commits by itself. */
static void
begin_meeting(struct recorder *recorder)
{
	recorder->phase = RECORDER_MEETING;
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		atomic_store(&recorder->config.commits[w], store_committed(recorder->config.store, w));
		recorder->shards[w].job = (struct repl_job){ .kind = REPL_JOB_APPLY };
		recorder_send_job(recorder, w);
	}
}

/* There is no log to continue, and the pages will show what the worker has done so far. */
static void
skip_work(struct recorder *recorder, uint32_t worker)
{
	if (!recorder->config.slots) {
		recorder->shards[worker].logged.write = store_submitted(recorder->config.store, worker);
		CHECK(evictions_log_all(recorder, worker)); /* it writes nothing */
		return;
	}
	CHECK(recorder_log_work(recorder, worker)); /* it writes nothing */
	if (recorder->stopping)
		jobs_give_up_group(recorder, worker);
}

static bool
begin_walk(struct recorder *recorder)
{
	struct recorder_checkpoint *checkpoint = &recorder->checkpoint;
	const struct log_stamp stamp = recorder_stamp(recorder);

	for (uint32_t w = 0; !recorder->writer.attached && w < recorder->worker_count; w++)
		skip_work(recorder, w);
	if (recorder->config.slots)
		log_slots_begin_again(recorder->config.slots);
	memset(recorder->fences, 0, sizeof recorder->fences); /* a flushed write may still be logged from here on */
	evictions_on_checkpoint(recorder);
	recorder->phase = RECORDER_WALKING;
	if (log_writer_roll(&recorder->writer, &stamp, &recorder->error) != STATUS_OK)
		return false;
	checkpoint->segment = recorder->writer.at.segment;
	checkpoint->bytes_from = recorder->writer.bytes;
	checkpoint->writes = recorder_count_writes(recorder);
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		struct recorder_shard *shard = &recorder->shards[w];

		shard->job = (struct repl_job){ .kind = REPL_JOB_READ, .slots = &recorder->slots, .items_only = true,
			.out = shard->page + LOG_HEADER_LEN, .out_size = LOG_BODY_MAX,
			.out_want = recorder->config.page_bytes };
	}
	if (!recorder->writer.attached)
		recorder_on_all_synced(recorder);
	return true;
}

bool
checkpoint_prepare(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;

	if (recorder->phase >= RECORDER_WALKING || recorder_is_any_away(recorder))
		return true;
	if (recorder->phase == RECORDER_MEETING)
		return begin_walk(recorder);
	if (!is_due(recorder))
		return true;
	recorder->checkpoint = (struct recorder_checkpoint){ .ticket = state->tickets[PERSISTENCE_CHECKPOINT].asked,
		.spare_bytes = UINT64_MAX };
	state->checkpointing = true;
	if (recorder->writer.attached)
		return !has_space(recorder) || begin_walk(recorder);
	if (recorder->config.slots)
		return begin_walk(recorder);
	begin_meeting(recorder);
	return true;
}

/* --- the walk --------------------------------------------------------------------------------- */

bool
checkpoint_log_page(struct recorder *recorder, uint32_t worker)
{
	struct recorder_shard *shard = &recorder->shards[worker];
	uint64_t journaled;

	if (!shard->has_page)
		return true;
	journaled = shard->job.journaled;
	shard->has_page = false;
	if (recorder->config.slots && jobs_last_whole(recorder, worker, journaled) < journaled) {
		shard->job.cursor = shard->cursor; /* it shows half a group, and is read again */
		return true;
	}
	recorder->checkpoint.page_bytes += shard->job.out_len;
	return (!recorder->config.slots || jobs_log(recorder, worker, journaled)) &&
	    evictions_log(recorder, worker, shard->job.evicted) &&
	    recorder_log_writes(recorder, worker, shard->job.written) && recorder_end_block(recorder) &&
	    (shard->job.out_len == 0 || recorder_append(recorder, shard->page, shard->job.out_len, false));
}

bool
checkpoint_is_behind(const struct recorder *recorder)
{
	const struct recorder_checkpoint *checkpoint = &recorder->checkpoint;
	uint64_t change_bytes = recorder->writer.bytes - checkpoint->bytes_from - checkpoint->page_bytes;

	return (recorder->phase == RECORDER_WALKING || recorder->phase == RECORDER_PUBLISHING) &&
	    (change_bytes > checkpoint->page_bytes / 2 + RECORDER_SLACK || change_bytes > checkpoint->spare_bytes / 2);
}

/* --- the end ---------------------------------------------------------------------------------- */

static void
on_published(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;
	const struct recorder_checkpoint *checkpoint = &recorder->checkpoint;

	recorder->phase = RECORDER_IDLE;
	recorder->log_bytes_from = checkpoint->bytes_from;
	recorder->saved_writes = checkpoint->writes;
	recorder->snapshot_due_ns = recorder->now.mono_ns + recorder->config.snapshot_ns;
	recorder->retry_ns = recorder->retry_pause_ns = 0;
	state->log_bytes = recorder->writer.bytes - checkpoint->bytes_from;
	state->saved_ms = recorder->writer.manifest.saved_ms;
	recorder->has_lost_files = false;
	state->checkpoints++;
	state->open_ticket = 0;
	recorder->wakes_core = recorder->config.slots != NULL;
	state->failed = state->checkpointing = state->checkpoint_failed = false;
	recorder_answer(recorder, &state->tickets[PERSISTENCE_CHECKPOINT].done, checkpoint->ticket);
}

static bool
publish(struct recorder *recorder)
{
	struct log_writer *writer = &recorder->writer;
	const uint64_t first = recorder->checkpoint.segment;
	const uint16_t flags = recorder->stopping ? LOG_STOPPED : 0;
	const struct log_stamp stamp = recorder_stamp(recorder);

	if (writer->attached && !log_writer_is_settled(writer))
		return true; /* the end of the running sync brings the next step */
	if (flushes_are_early(recorder) && !recorder->stopping)
		return true; /* the pages lack what it has removed, so they need its transaction */
	if (recorder->config.slots && recorder->config.slots->former_count > 0) {
		log_slots_drop_formers(recorder->config.slots);
		if (!recorder_end_block(recorder))
			return false;
	}
	if (writer->attached) {
		log_writer_begin_publish(writer, first, &stamp);
		recorder->phase = RECORDER_PUBLISHING;
		return true;
	}
	if (log_writer_publish(writer, first, &stamp, flags, &recorder->error) != STATUS_OK)
		return false;
	recorder_on_all_synced(recorder);
	on_published(recorder);
	recorder->has_ended = recorder->stopping;
	if (recorder->stopping || !persistence_logs_changes(recorder->config.state))
		recorder_release_workers(recorder);
	return true;
}

bool
checkpoint_await_end(struct recorder *recorder)
{
	if (recorder->phase != RECORDER_PUBLISHING)
		return true;
	if (log_writer_sync(&recorder->writer, &recorder->error) != STATUS_OK)
		return false;
	on_published(recorder);
	return true;
}

/* Whether a snapshot that has all items should wait for the stop. That must hold up neither writes nor a SAVE. */
static bool
stays_open(const struct recorder *recorder)
{
	const struct persistence_state *state = recorder->config.state;

	return !persistence_logs_changes(state) && !recorder->stopping && state->stop_ticket != 0 &&
	    state->stop_ticket == recorder->checkpoint.ticket && recorder->now.mono_ns < state->stop_until_ns &&
	    !checkpoint_is_asked_for(recorder) && !checkpoint_is_behind(recorder);
}

/* Some file systems report a lack of space only at the sync. */
static bool
leave_open(struct recorder *recorder)
{
	if (recorder->config.state->open_ticket != 0)
		return true;
	if (log_writer_sync(&recorder->writer, &recorder->error) != STATUS_OK)
		return false;
	recorder_on_all_synced(recorder);
	recorder->config.state->open_ticket = recorder->checkpoint.ticket;
	return true;
}

bool
checkpoint_continue(struct recorder *recorder)
{
	/* Syncs of live changes must not wait behind many pages. */
	bool is_disk_busy = recorder->writer.bytes - recorder->synced_bytes >= RECORDER_SLACK, is_complete = true;

	if (recorder->phase == RECORDER_PUBLISHING && log_writer_is_settled(&recorder->writer))
		on_published(recorder);
	if (recorder->phase != RECORDER_WALKING)
		return true;
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		const struct recorder_shard *shard = &recorder->shards[w];

		if (!shard->away && shard->job.cursor == REPL_JOB_END) /* `job` is the worker's while it is away */
			continue;
		is_complete = false;
		if (!shard->away && !is_disk_busy)
			recorder_send_job(recorder, w);
	}
	return !is_complete || (stays_open(recorder) ? leave_open(recorder) : publish(recorder));
}

void
checkpoint_abandon(struct recorder *recorder)
{
	struct persistence_state *state = recorder->config.state;

	if (!state->checkpointing)
		return;
	for (uint32_t w = 0; w < recorder->worker_count; w++)
		recorder->shards[w].has_page = false;
	recorder->phase = RECORDER_IDLE;
	recorder->retry_pause_ns =
	    now_earlier(recorder->retry_pause_ns ? 2 * recorder->retry_pause_ns : RETRY_MIN_NS, RETRY_MAX_NS);
	recorder->retry_ns = recorder->now.mono_ns + recorder->retry_pause_ns;
	recorder->has_ended = recorder->stopping;
	state->open_ticket = 0;
	state->checkpointing = false;
	state->checkpoint_failed = true;
	recorder_answer(recorder, &state->tickets[PERSISTENCE_CHECKPOINT].refused, recorder->checkpoint.ticket);
}
