#include "slipringd/persistence/replay.h"

#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "log/replay.h"
#include "machine/cgroup.h"
#include "proto/persistence.h"
#include "serve/state.h"
#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"
#include "slipringd/persistence/loaders.h"
#include "slipringd/persistence/status.h"
#include "slipringd/startup.h"

enum { PROGRESS_MS = 2000, LOADER_BYTES = 24 << 20 /* that the process needs beside its store */ };

struct replay {
	struct log_replay log;
	struct persistence_state *state;
	uint64_t begun_ms, report_ms;
	uint64_t first_bytes, first_ms; /* when the first part was loaded, which also makes the tables */
};

/* Returns 0 until there is a rate to go by. */
static uint64_t
estimate_left_ms(struct replay *replay, uint64_t now_ms)
{
	const struct log_replay *log = &replay->log;

	if (replay->first_bytes == 0) {
		replay->first_bytes = log->bytes;
		replay->first_ms = now_ms;
	}
	if (log->bytes == replay->first_bytes || log->bytes >= log->total_bytes)
		return 0;
	return 1 + (uint64_t)((double)(now_ms - replay->first_ms) * (double)(log->total_bytes - log->bytes) /
	    (double)(log->bytes - replay->first_bytes));
}

static void
report_progress(struct replay *replay)
{
	const uint64_t now_ms = clock_ms();
	char text[LOADING_TEXT_SIZE];

	replay->state->load_bytes = replay->log.total_bytes;
	replay->state->loaded_bytes = replay->log.bytes;
	replay->state->load_left_ms = estimate_left_ms(replay, now_ms);
	if (now_ms < replay->report_ms)
		return;
	replay->report_ms = now_ms + PROGRESS_MS;
	persistence_status_loading(replay->state, text);
	log_info("persistence: loading, %s", text);
	notify_send("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=loading the data, %s", text);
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
	    (double)replay->log.total_bytes / 1e6, (double)(clock_ms() - replay->begun_ms) / 1e3);
	if (stats.evictions + stats.refused_memory > 0)
		log_warn("persistence: %llu items of the log did not fit into %.0f MB and were dropped; a higher "
		    "`memory` keeps more", (unsigned long long)(stats.evictions + stats.refused_memory),
		    (double)stats.budget_bytes / 1e6);
	if (stats.protected_bytes + stats.table_bytes > stats.budget_bytes)
		log_warn("persistence: the data takes %.0f MB, and `memory` is %.0f MB; writes that add data are "
		    "refused until enough keys are removed or evicted",
		    (double)(stats.protected_bytes + stats.table_bytes) / 1e6, (double)stats.budget_bytes / 1e6);
	if (!(replay->log.startup->reader.manifest.flags & LOG_STOPPED))
		warn_of_crash(&replay->log.startup->reader);
}

void
replay_advise(const struct log_reader *reader, struct error *error)
{
	struct error cause = *error;

	error_set(error, cause.status, "%s. The node does not start, because old values could return. "
	    "`slipring data repair %s` shows what can be kept", cause.text, reader->disk->path);
}

static uint64_t
read_ram_bytes(void)
{
	const uint64_t bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	const uint64_t limit = cgroup_limits_read("").memory_bytes;

	return limit != 0 && limit < bytes ? limit : bytes;
}

/* The shards' threads apply one part, while this thread reads the next. */
static ON_WORKER enum log_read
load_parts(struct replay *replay, struct loaders *loaders, struct error *error)
{
	struct log_part *part = log_replay_read(&replay->log), *next;

	for (;; part = next) {
		enum log_read found;

		loaders_begin(loaders, part);
		next = part->found == LOG_READ_BLOCK ? log_replay_read(&replay->log) : NULL;
		loaders_wait(loaders);
		found = log_replay_finish(&replay->log, part, error);
		if (found != LOG_READ_BLOCK)
			return found;
		CHECK(next); /* only a part that is not the last one can have this result */
		report_progress(replay);
		if (startup_is_interrupted()) {
			error_set(error, STATUS_UNAVAILABLE, "stopped while loading; the data is unchanged");
			return LOG_READ_FAILED;
		}
	}
}

enum status
replay_log(struct log_startup *startup, struct store *store, struct worker *const *workers, struct error *error)
{
	struct replay replay = { .log = { .startup = startup, .store = store }, .begun_ms = clock_ms(),
		.report_ms = clock_ms() + PROGRESS_MS, .state = workers[0]->serve->config.persistence };
	enum log_read found = LOG_READ_FAILED;
	struct loaders loaders;

	if (startup->reader.manifest.first.segment == 0)
		return STATUS_OK;
	replay.log.bytes_max = read_ram_bytes() - LOADER_BYTES;
	role_worker_begin();
	io_now(&replay.log.now);
	for (uint32_t w = 0; w < store_shard_count(store); w++)
		replay.log.serves[w] = workers[w]->serve;
	if (log_replay_begin(&replay.log, error) == STATUS_OK &&
	    loaders_start(&loaders, &replay.log, error) == STATUS_OK) {
		found = load_parts(&replay, &loaders, error);
		loaders_stop(&loaders);
	}
	log_replay_end(&replay.log);
	if (found == LOG_READ_BAD)
		replay_advise(&startup->reader, error);
	if (found != LOG_READ_END)
		return error->status;
	if (!startup->damaged)
		report_result(&replay, store);
	return STATUS_OK;
}
