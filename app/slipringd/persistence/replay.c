#include "slipringd/persistence/replay.h"

#include <signal.h>
#include <time.h>

#include "base/mutation.h"
#include "proto/persistence.h"
#include "serve/load.h"
#include "serve/state.h"
#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"

enum {
	PROGRESS_MS = 2000,
	ROOM_PAUSE_NS = 50 * 1000, /* evicted items are free after a grace period */
	EVICTION_WAIT_MS = 1000,   /* an item is left out if eviction frees no memory for it in this time */
	TICK_STEPS = 64,
	TICK_BYTES = 64 << 10,     /* of records between two ticks */
};

struct replay {
	const struct log_startup *startup;
	struct log_reader *reader;
	struct worker *const *workers;
	uint32_t worker_count;
	struct persistence_state *state;
	struct now now; /* wall_ms stands still, so that no delayed flush takes effect halfway */
	uint64_t bytes, ticked_bytes, total_bytes, begun_ms, report_ms;
};

static ON_WORKER void
tick(struct replay *replay, uint32_t worker)
{
	struct now now;

	io_now(&now);
	replay->now.mono_ns = now.mono_ns;
	serve_tick(replay->workers[worker]->serve, &replay->now, TICK_STEPS);
}

static ON_WORKER void
load_block(struct replay *replay, uint32_t worker, const struct log_block *block)
{
	struct serve_load load = { .changes = block->body,
		.cleared = replay->startup->has_cleared ? &replay->startup->cleared : NULL,
		.expiries_passed = block->number < replay->reader->manifest.expired_below };
	uint64_t stuck_ms = 0;

	for (uint32_t left = load.changes.len; !serve_load(replay->workers[worker]->serve, &replay->now, &load);) {
		if (stuck_ms == 0 || load.changes.len != left || load.cleared)
			stuck_ms = clock_ms();
		left = load.changes.len;
		load.impatient = clock_ms() - stuck_ms >= EVICTION_WAIT_MS;
		tick(replay, worker);
		nanosleep(&(struct timespec){ .tv_nsec = ROOM_PAUSE_NS }, NULL);
	}
}

static bool
is_asked_to_stop(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && (sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT));
}

static void
report_progress(struct replay *replay)
{
	unsigned long long percent = replay->total_bytes ? 100 * replay->bytes / replay->total_bytes : 0;

	replay->state->load_bytes = replay->total_bytes;
	replay->state->loaded_bytes = replay->bytes;
	if (clock_ms() < replay->report_ms)
		return;
	replay->report_ms = clock_ms() + PROGRESS_MS;
	log_info("persistence: loading, %llu %% of %.1f MB", percent, (double)replay->total_bytes / 1e6);
	notify_send("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=loading the data, %llu %%", percent);
}

static void
warn_of_crash(const struct log_reader *reader)
{
	time_t date = (time_t)((reader->stamp.wall_ms + (uint64_t)reader->stamp.stepped_ms) / MS_PER_SEC);
	char text[32] = "";
	struct tm parts;

	if (gmtime_r(&date, &parts))
		strftime(text, sizeof text, "%FT%TZ", &parts);
	log_warn("persistence: the node did not stop cleanly; its data is that of %s%s", text,
	    reader->torn_bytes ? ", and an unfinished write at the end of the log was discarded" : "");
}

static void
report_result(const struct replay *replay, struct store *store)
{
	struct shard_stats stats;

	store_stats(store, &stats);
	log_info("persistence: loaded %llu items from %.1f MB in %.2f s", (unsigned long long)stats.items,
	    (double)replay->total_bytes / 1e6, (double)(clock_ms() - replay->begun_ms) / 1e3);
	if (stats.evictions + stats.refused_memory > 0)
		log_warn("persistence: %llu items of the log did not fit into %.0f MB and were dropped; a higher "
		    "`memory` keeps more", (unsigned long long)(stats.evictions + stats.refused_memory),
		    (double)stats.budget_bytes / 1e6);
	if (!replay->startup->slots && !(replay->reader->manifest.flags & LOG_STOPPED))
		warn_of_crash(replay->reader);
}

void
replay_grade(struct log_startup *startup, uint64_t written)
{
	if (!log_startup_grade(startup, written, MUTATION_NONE) && startup->reader.manifest.first.segment != 0)
		warn_of_crash(&startup->reader);
}

void
replay_advise(const struct log_reader *reader, struct error *error)
{
	struct error cause = *error;

	error_set(error, cause.status, "%s. The node does not start, because old values could return. "
	    "`slipring data repair %s` shows what can be kept", cause.text, reader->disk->path);
}

enum status
replay_log(struct log_startup *startup, struct store *store, struct worker *const *workers, struct error *error)
{
	struct log_reader *reader = &startup->reader;
	struct replay replay = { .startup = startup, .reader = reader, .workers = workers,
		.worker_count = store_shard_count(store),
		.begun_ms = clock_ms(), .report_ms = clock_ms() + PROGRESS_MS,
		.state = workers[0]->serve->config.persistence };
	struct log_block block;
	enum log_read found;

	if (reader->manifest.first.segment == 0)
		return STATUS_OK;
	if (log_size(reader->disk, &reader->manifest, &replay.total_bytes, error) != STATUS_OK)
		return error->status;
	role_worker_begin();
	io_now(&replay.now);
	store_restore_flush(store, reader->stamp.flush);
	while ((found = log_startup_next(startup, &block, error)) == LOG_READ_BLOCK) {
		for (uint32_t w = 0; w < replay.worker_count; w++)
			load_block(&replay, w, &block);
		replay.bytes += LOG_HEADER_LEN + block.body.len;
		if (replay.bytes - replay.ticked_bytes < TICK_BYTES)
			continue;
		replay.ticked_bytes = replay.bytes;
		for (uint32_t w = 0; w < replay.worker_count; w++)
			tick(&replay, w);
		report_progress(&replay);
		if (is_asked_to_stop())
			return error_set(error, STATUS_UNAVAILABLE, "stopped while loading; the data is unchanged");
	}
	if (found == LOG_READ_BAD)
		replay_advise(reader, error);
	if (found != LOG_READ_END)
		return error->status;
	if (!startup->damaged)
		report_result(&replay, store);
	return STATUS_OK;
}
