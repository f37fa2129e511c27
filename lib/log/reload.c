/*
 * Loads the former state of slots from the running log again, because their resync has lost its source (slots.h).
 *
 * The workers get the slots' old records page by page. Each page is then appended to the log, so that the next start
 * and a checkpoint need to know nothing of this. The slots get their grade at the end. A new table ends the reload
 * early, because it may begin another resync; the core then asks again if the slots are still dormant.
 */
#include "log/recorder_state.h"

#include "base/check.h"
#include "proto/request.h"

enum { ATTEMPTS_MAX = 4 }; /* a second apart; the node reports none of its slots meanwhile */

void
reload_end(struct recorder *recorder)
{
	if (recorder->phase != RECORDER_RELOADING)
		return;
	log_reader_close(&recorder->reload.reader);
	recorder->phase = RECORDER_IDLE;
	recorder->config.state->journal->reload.is_asked = false;
	recorder->reload_failures = 0;
	recorder->wakes_core = true;
}

/* An I/O error may pass, so the request stays open for another attempt. */
static void
fail_attempt(struct recorder *recorder)
{
	recorder->has_reload_error = true;
	if (++recorder->reload_failures == ATTEMPTS_MAX) {
		reload_end(recorder);
		return;
	}
	log_reader_close(&recorder->reload.reader);
	recorder->phase = RECORDER_IDLE;
	recorder->reload_retry_ns = recorder->now.mono_ns + NS_PER_SEC;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Those of some slots, which need not be aligned, that the current block counts for. */
static struct slot_set
select_slots(const struct recorder *recorder, const void *bytes)
{
	struct slot_set slots;

	memcpy(&slots, bytes, sizeof slots);
	slot_set_keep_all(&slots, &recorder->reload.slots);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (recorder->config.slots->former_ends[slot] <= recorder->reload.block.number)
			slot_set_remove(&slots, slot);
	return slots;
}

static void
add_to_page(struct recorder_shard *shard, const struct change *change)
{
	struct writer out = writer_of(shard->page + shard->job.out_len, LOG_BLOCK_MAX - shard->job.out_len);

	change_compose(&out, change);
	shard->job.out_len = (uint32_t)(out.at - shard->page);
}

static void
distribute_block(struct recorder *recorder)
{
	const struct recorder_reload *reload = &recorder->reload;
	struct reader in = reader_of(reload->block.body.data, reload->block.body.len);
	struct change change;

	while (change_next(&in, &change)) {
		CHECK(recorder->worker_count > 0);
		if (change_is_flush(change.kind)) {
			const struct slot_set selected = select_slots(recorder, change.key.data);

			for (uint32_t w = 0; slot_set_any(&selected) && w < recorder->worker_count; w++) {
				const struct slot_set own = jobs_own_part(recorder, w, &selected);

				change.key = view_of(&own, sizeof own);
				add_to_page(&recorder->shards[w], &change);
			}
		} else if (slot_set_has(&reload->slots, change.slot) &&
		    reload->block.number < recorder->config.slots->former_ends[change.slot]) {
			if (change.expiry_ms != 0 && reload->block.number < reload->reader.manifest.expired_below)
				change.expiry_ms = 1;
			add_to_page(&recorder->shards[slot_worker(change.slot, recorder->worker_count)], &change);
		}
	}
}

/* Fills the workers' pages from the next blocks. A block that clears slots must be the first of them. */
static enum log_read
read_pages(struct recorder *recorder)
{
	struct recorder_reload *reload = &recorder->reload;

	for (uint32_t bytes = 0;; reload->has_block = false) {
		enum log_read found =
		    reload->has_block ? LOG_READ_BLOCK : log_next(&reload->reader, &reload->block, &recorder->error);
		struct reader in = reader_of(reload->block.body.data, reload->block.body.len);
		struct log_record first;
		bool clears;

		if (found != LOG_READ_BLOCK)
			return found == LOG_READ_END && bytes > 0 ? LOG_READ_BLOCK : found;
		reload->has_block = true;
		clears = log_record_next(&in, &first) && first.kind == LOG_CLEAR;
		if (bytes > 0 && (clears || bytes + reload->block.body.len > LOG_BODY_WANT))
			return LOG_READ_BLOCK;
		if (clears && !slot_set_any(&reload->cleared))
			reload->cleared = select_slots(recorder, first.body.data);
		distribute_block(recorder);
		bytes += LOG_HEADER_LEN + reload->block.body.len;
	}
}

/* --- steps ------------------------------------------------------------------------------------ */

static void
grade_slots(struct recorder *recorder)
{
	struct log_slots *slots = recorder->config.slots;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(&recorder->reload.slots, slot))
			log_slots_set(slots, slot, (struct slot_state){ slots->states[slot].position, SLOT_PREFIX });
}

static void
send_pages(struct recorder *recorder)
{
	struct recorder_reload *reload = &recorder->reload;
	enum log_read found;

	for (uint32_t w = 0; w < recorder->worker_count; w++)
		recorder->shards[w].job = (struct repl_job){ .kind = REPL_JOB_RELOAD,
			.epoch = recorder->config.state->journal->reload.epoch };
	found = read_pages(recorder);
	if (found == LOG_READ_END) {
		grade_slots(recorder);
		reload_end(recorder);
		return;
	}
	if (found != LOG_READ_BLOCK) {
		fail_attempt(recorder);
		return;
	}
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		struct recorder_shard *shard = &recorder->shards[w];

		shard->job.changes = view_of(shard->page, shard->job.out_len);
		shard->job.slots = slot_set_any(&reload->cleared) ? &reload->cleared : NULL;
		recorder_send_job(recorder, w);
	}
}

static void
begin(struct recorder *recorder)
{
	const uint64_t *ends = recorder->config.slots->former_ends;
	struct recorder_reload *reload = &recorder->reload;
	uint64_t end = 0;

	recorder->phase = RECORDER_RELOADING;
	*reload = (struct recorder_reload){ .slots = recorder->config.state->journal->reload.slots };
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (ends[slot] == 0)
			slot_set_remove(&reload->slots, slot);
		else if (slot_set_has(&reload->slots, slot) && ends[slot] > end)
			end = ends[slot];
	if (!recorder->writer.attached) {
		reload_end(recorder);
		return;
	}
	if (log_reader_open(&reload->reader, recorder->writer.disk, &recorder->error) != STATUS_OK) {
		fail_attempt(recorder);
		return;
	}
	reload->reader.end.number = end;
	reload->cleared = reload->slots; /* of what the resync has brought */
	send_pages(recorder);
}

/* Flushes need no record here, because log_slots_compose_fence() finds them. */
static bool
log_pages(struct recorder *recorder)
{
	if (slot_set_any(&recorder->reload.cleared) && !jobs_log_cleared(recorder, &recorder->reload.cleared))
		return false;
	recorder->reload.cleared = (struct slot_set){ { 0 } };
	for (uint32_t w = 0; w < recorder->worker_count; w++) {
		struct reader in = reader_of(recorder->shards[w].page, recorder->shards[w].job.out_len);
		struct change change;

		if (!evictions_log(recorder, w, recorder->shards[w].job.evicted))
			return false;
		while (change_next(&in, &change))
			if (change.kind != CHANGE_FLUSH_SLOTS && !recorder_put_change(recorder, &change))
				return false;
	}
	return true;
}

bool
reload_continue(struct recorder *recorder)
{
	const struct journal *journal = recorder->config.state->journal;

	if (!journal || !journal->reload.is_asked || recorder->stopping || recorder_is_any_away(recorder))
		return true;
	if (recorder->phase == RECORDER_IDLE) {
		if (recorder->now.mono_ns >= recorder->reload_retry_ns)
			begin(recorder);
		return true;
	}
	for (uint32_t w = 0; recorder->phase == RECORDER_RELOADING && w < recorder->worker_count; w++)
		if (recorder->shards[w].job.is_void)
			reload_end(recorder);
		else if (recorder->shards[w].job.cursor != REPL_JOB_END)
			recorder_send_job(recorder, w);
	if (recorder->phase != RECORDER_RELOADING || recorder_is_any_away(recorder) ||
	    recorder->writer.bytes - recorder->synced_bytes >= RECORDER_SLACK)
		return true;
	if (!log_pages(recorder))
		return false;
	send_pages(recorder);
	return recorder_end_block(recorder);
}
