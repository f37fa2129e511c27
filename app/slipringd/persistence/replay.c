#include "slipringd/persistence/replay.h"

#include <time.h>
#include <unistd.h>

#include "log/replay.h"
#include "machine/cgroup.h"
#include "proto/persistence.h"
#include "serve/state.h"
#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"
#include "slipringd/startup.h"

enum { PROGRESS_MS = 2000, LOADER_BYTES = 16 << 20 /* that the process needs beside its store */ };

struct replay {
	struct log_replay log;
	struct persistence_state *state;
	uint64_t total_bytes, begun_ms, report_ms;
};

static void
report_progress(struct replay *replay)
{
	unsigned long long percent = replay->total_bytes ? 100 * replay->log.bytes / replay->total_bytes : 0;

	replay->state->load_bytes = replay->total_bytes;
	replay->state->loaded_bytes = replay->log.bytes;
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

enum status
replay_log(struct log_startup *startup, struct store *store, struct worker *const *workers, struct error *error)
{
	struct log_reader *reader = &startup->reader;
	struct replay replay = { .log = { .startup = startup, .store = store }, .begun_ms = clock_ms(),
		.report_ms = clock_ms() + PROGRESS_MS, .state = workers[0]->serve->config.persistence };
	enum log_read found;

	if (reader->manifest.first.segment == 0)
		return STATUS_OK;
	if (log_size(reader->disk, &reader->manifest, &replay.total_bytes, error) != STATUS_OK)
		return error->status;
	replay.log.bytes_max = read_ram_bytes() - LOADER_BYTES;
	role_worker_begin();
	io_now(&replay.log.now);
	for (uint32_t w = 0; w < store_shard_count(store); w++)
		replay.log.serves[w] = workers[w]->serve;
	while ((found = log_replay_step(&replay.log, error)) == LOG_READ_BLOCK) {
		report_progress(&replay);
		if (startup_is_interrupted())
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
