#include "slipringd/persistence/persistence.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mutation.h"
#include "log/absence_note.h"
#include "log/aside.h"
#include "log/files.h"
#include "log/hang.h"
#include "log/manifest.h"
#include "log/recorder.h"
#include "log/sizes.h"
#include "serve/repl_job.h"
#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "slipringd/memory.h"
#include "slipringd/notify.h"
#include "slipringd/persistence/replay.h"
#include "slipringd/persistence/tail_file.h"
#include "slipringd/persistence/unused.h"
#include "slipringd/persistence/votes_writer.h"

enum { PAGE_BYTES = 128 << 10, MAILBOX_SIZE = 2 * WORKER_MAX, PROGRESS_MS = 2000 };

struct persistence {
	struct persistence_state state;
	_Atomic uint64_t commits[WORKER_MAX];
	struct recorder_config config;
	struct log_disk *disk;
	struct log_startup startup;
	uint32_t worker_count;
	struct worker *const *workers;
	struct mailbox *mailbox;
	struct recorder *recorder;
	struct log_hang hang;
	bool was_full;          /* as last reported */
	/* in a cluster */
	struct votes_writer votes;
	struct tail_file tail;
	struct mailbox *core;
	struct replication *replication; /* used only before the core starts, and after it has stopped */
	char damaged[PATH_MAX]; /* where this start has put a damaged log; "": it has not */
	pthread_t remover;      /* of that log */
	bool has_lost_votes;    /* with that log, so the cluster that resyncs the node may be a new one */
	bool was_in_sync, is_removing;
	pthread_t thread;
	atomic_bool stop;
	bool running, lost_data;
};

/* --- opening ---------------------------------------------------------------------------------- */

enum status
persistence_mark_outdated(const char *path, bool *marked, struct error *error)
{
	struct log_disk *disk;
	bool done;

	*marked = false;
	/* A node without persistence needs no access to state_dir, so EACCES must not stop its start. */
	if (access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR || errno == EACCES))
		return STATUS_OK;
	disk = log_files_open(path, LOG_FILES_WRITE, error);
	done = disk && log_mark_outdated(disk, marked, error) == STATUS_OK;
	log_files_close(disk);
	return done ? STATUS_OK : error->status;
}

enum status
persistence_outdate(const char *path, struct error *error)
{
	struct error cause;
	bool marked;

	if (persistence_mark_outdated(path, &marked, &cause) != STATUS_OK)
		return error_set(error, cause.status, "persistence.mode is off, but earlier data cannot be marked as "
		    "outdated: %s", cause.text);
	if (marked)
		log_warn("persistence.mode is off, so the data in %s is outdated. It is kept, but is loaded again "
		    "only after `slipring data repair`", path);
	return STATUS_OK;
}

/* *error describes the damage. */
static enum status
set_aside(struct persistence *persistence, enum log_aside_kind kind, struct error *error)
{
	const struct error damage = *error;

	if (log_aside_move(persistence->disk, kind, persistence->damaged, error) != STATUS_OK)
		return error->status;
	log_error("persistence: %s. The log is kept in %s until %s", damage.text, persistence->damaged,
	    persistence->has_lost_votes ? "you remove it" : "other nodes have resynced this one");
	return STATUS_OK;
}

static enum status
set_damaged_aside(struct persistence *persistence, struct error *error)
{
	return persistence->startup.damaged && !persistence->damaged[0] ?
	    set_aside(persistence, LOG_ASIDE_DAMAGED, error) : STATUS_OK;
}

/* Only the directory of a cluster node has votes. A single node's log may be the only copy. */
static bool
has_lost_cluster_manifest(const struct persistence *persistence)
{
	struct log_manifest manifest;
	struct error error;

	return persistence->config.slots && log_manifest_read(persistence->disk, &manifest, &error) == STATUS_INVALID &&
	    !log_file_is_missing(persistence->disk, LOG_VOTES_NAME);
}

/* No earlier release has used a new directory. A node works without the mark, only less well. */
static void
mark_new(struct log_disk *disk)
{
	struct error error;

	if (log_small_file_replace(disk, LOG_FITTED_NAME, view_text("\n"), &error) != STATUS_OK)
		log_warn("persistence: %s; in a small container, set `memory` yourself", error.text);
}

static enum status
open_directory(struct persistence *persistence, const struct config *config, const char *path, struct error *error)
{
	char outdated[PATH_MAX];

	persistence->disk = log_files_open(path, LOG_FILES_CREATE, error);
	if (!persistence->disk && error->status == STATUS_UNAVAILABLE)
		snprintf(error->text + strlen(error->text), sizeof error->text - strlen(error->text),
		    "; give a second node its own state_dir (--dir) or node_id");
	if (!persistence->disk)
		return error->status;
	log_files_use_reserve(persistence->disk);
	unused_warn_of_folders(path);
	if (has_lost_cluster_manifest(persistence)) {
		error_set(error, STATUS_INVALID, "%s/" LOG_MANIFEST_NAME " is damaged or missing", path);
		persistence->has_lost_votes = true;
		return set_aside(persistence, LOG_ASIDE_UNREADABLE, error);
	}
	if (log_aside_move_outdated(persistence->disk, outdated, error) != STATUS_OK)
		return error->status;
	if (outdated[0]) {
		log_warn("persistence: the node starts empty, because its data is outdated. To bring that back, stop "
		    "the node and run `slipring data repair %s`", outdated);
	} else if (log_file_is_missing(persistence->disk, LOG_MANIFEST_NAME)) {
		log_info("persistence: %s has no data yet", path);
		unused_warn_of_other_places(config, path);
		mark_new(persistence->disk);
	}
	return STATUS_OK;
}

static enum status
open_log(struct persistence *persistence, const struct config *config, const char *path, struct error *error)
{
	struct log_startup *startup = &persistence->startup;
	uint64_t disk_id;

	if (open_directory(persistence, config, path, error) != STATUS_OK)
		return error->status;
	CHECK(getrandom(&disk_id, sizeof disk_id, 0) == (ssize_t)sizeof disk_id);
	if (log_startup_open(startup, persistence->disk, clock_now_ms(CLOCK_REALTIME), disk_id,
	    persistence->config.slots, MUTATION_NONE, error) != STATUS_OK) {
		if (startup->damaged)
			replay_advise(&startup->reader, error);
		return error->status;
	}
	if (startup->downtime_unknown)
		log_warn("persistence: the date has gone back or jumped since the data was written, so items with an "
		    "expiry are dropped");
	return set_damaged_aside(persistence, error);
}

static enum status
open_in_cluster(struct persistence *persistence, const struct config *config, const char *path, struct error *error)
{
	const struct log_manifest *manifest = &persistence->startup.reader.manifest;
	struct journal *journal = aligned_alloc(_Alignof(struct journal), sizeof *journal);

	persistence->state.journal = journal;
	persistence->config.slots = calloc(1, sizeof *persistence->config.slots);
	if (!journal || !persistence->config.slots)
		return error_set(error, STATUS_NO_MEMORY, "no memory for persistence");
	memset(journal, 0, sizeof *journal);
	if (open_log(persistence, config, path, error) != STATUS_OK)
		return error->status;
	persistence->config.written =
	    tail_file_open(&persistence->tail, config->run_dir, config->node_id, manifest->disk_id);
	if (votes_writer_open(&persistence->votes, persistence->disk, manifest->disk_id, error) != STATUS_OK)
		return error->status;
	persistence->has_lost_votes = persistence->votes.file.starts == 0;
	if (!persistence->has_lost_votes || manifest->first.segment == 0)
		return STATUS_OK;
	log_startup_discard(&persistence->startup); /* without them, nothing says of which history the log is */
	error_set(error, STATUS_INVALID, "%s has a log without its votes", path);
	return set_damaged_aside(persistence, error);
}

enum status
persistence_open(const struct config *config, struct persistence **result, struct error *error)
{
	struct persistence *persistence;
	char path[CONFIG_DATA_PATH_SIZE];

	*result = NULL;
	if (config->persistence_mode == PERSISTENCE_OFF)
		return STATUS_OK;
	config_data_path(config, path);
	*result = persistence = calloc(1, sizeof *persistence);
	if (!persistence)
		return error_set(error, STATUS_NO_MEMORY, "no memory for persistence");
	persistence->state.mode = (enum persistence_mode)config->persistence_mode;
	persistence->config = (struct recorder_config){ .state = &persistence->state, .commits = persistence->commits,
		.sync_changes = config->persistence_sync_changes, .sync_ns = config->persistence_sync_interval,
		.snapshot_ns = config->persistence_snapshot_interval,
		.checkpoint_bytes = config->persistence_checkpoint_size, .page_bytes = PAGE_BYTES };
	if (config->cluster_enabled)
		return open_in_cluster(persistence, config, path, error);
	return open_log(persistence, config, path, error);
}

static void
close_log(struct persistence *persistence)
{
	votes_writer_close(&persistence->votes);
	log_reader_close(&persistence->startup.reader);
	log_files_close(persistence->disk);
	persistence->disk = NULL;
}

void
persistence_close(struct persistence *persistence)
{
	if (!persistence)
		return;
	if (persistence->is_removing)
		pthread_join(persistence->remover, NULL);
	close_log(persistence);
	tail_file_close(&persistence->tail, !persistence->running || persistence->lost_data);
	free(persistence->state.journal);
	free(persistence->config.slots);
	free(persistence);
}

uint64_t
persistence_least_ms(const struct persistence *persistence)
{
	return persistence->startup.least_ms;
}

struct persistence_state *
persistence_state(struct persistence *persistence)
{
	return &persistence->state;
}

const _Atomic uint64_t *
persistence_commit(const struct persistence *persistence, uint32_t worker)
{
	return &persistence->commits[worker];
}

/* --- in a cluster ----------------------------------------------------------------------------- */

void
persistence_connect_core(struct persistence *persistence, struct cluster_config *cluster,
    struct node_logic_config *logic)
{
	cluster->disk = persistence->votes.file.disk_id;
	cluster->starts = (uint32_t)persistence->votes.file.starts;
	logic->persistence = &persistence->state;
	logic->logged = persistence->commits;
	logic->votes = &persistence->votes.shared;
}

void
persistence_connect_replication(struct persistence *persistence, struct replication *replication)
{
	persistence->replication = replication;
}

enum status
persistence_restore_votes(const struct persistence *persistence, struct cluster *cluster, struct error *error)
{
	const struct view votes = log_votes_body(&persistence->votes.file);

	if (votes.len == 0 || cluster_votes_restore(cluster, votes))
		return STATUS_OK;
	return error_set(error, STATUS_INVALID, "%s/" LOG_VOTES_NAME " has a table that this node cannot use. "
	    "Remove the file to join as a node with a new disk", persistence->disk->path);
}

enum status
persistence_start_votes(struct persistence *persistence, const char *floor_file, struct mailbox *core,
    struct error *error)
{
	persistence->core = core;
	return votes_writer_start(&persistence->votes, floor_file, core, error);
}

static void *
remove_folder(void *folder)
{
	struct error error;

	if (log_aside_remove(folder, &error) == STATUS_OK)
		log_info("persistence: the node is in sync again, and has removed its damaged log");
	else
		log_warn("persistence: %s", error.text);
	return NULL;
}

void
persistence_on_in_sync(struct persistence *persistence, bool has_lost_slots)
{
	if (!persistence->damaged[0] || persistence->has_lost_votes || persistence->was_in_sync)
		return;
	persistence->was_in_sync = true;
	if (has_lost_slots)
		log_warn("persistence: slots were emptied or rolled back, so the damaged log stays in %s",
		    persistence->damaged);
	else /* removing a long log would keep the caller from its watchdog */
		persistence->is_removing =
		    pthread_create(&persistence->remover, NULL, remove_folder, persistence->damaged) == 0;
}

void
persistence_save_votes(struct persistence *persistence)
{
	votes_writer_wake(&persistence->votes);
}

void
persistence_wake_log(struct persistence *persistence)
{
	mailbox_kick(persistence->mailbox);
}

/* --- the thread ------------------------------------------------------------------------------- */

static void
report_error(struct persistence *persistence)
{
	const char *result = "the snapshot was abandoned, and an earlier one stays";

	if (persistence->state.failed && persistence->core)
		result = "the node leaves its slots to others, or refuses writes, until it has written a new log";
	else if (persistence->state.failed)
		result = "writes are refused until a new log has been written, which the node keeps trying";
	else if (persistence_logs_changes(&persistence->state))
		result = "the log keeps growing, and writes will be refused when the disk is full";
	else if (persistence->recorder->has_lost_files)
		result = "the node keeps trying to write a new snapshot";
	log_error("persistence: %s; %s", persistence->recorder->error.text, result);
	persistence->recorder->has_error = false;
}

static void
report_space(struct persistence *persistence)
{
	if (persistence->state.full == persistence->was_full)
		return;
	persistence->was_full = persistence->state.full;
	if (persistence->was_full)
		log_error("persistence: %s: %s; %swrites are refused until space is freed or the cache is flushed",
		    persistence->disk->path, strerror(ENOSPC),
		    persistence->core ? "the node leaves its slots to others, or " : "");
	else
		log_info("persistence: the disk has space again");
}

bool
persistence_watch(struct persistence *persistence)
{
	const bool has_changed = log_hang_look(&persistence->hang, &persistence->state, clock_ms());

	if (has_changed && persistence->state.hung)
		log_error("persistence: the disk of %s has not answered for %d s; %swrites wait, and so would a stop",
		    persistence->disk->path, LOG_HANG_LOOKS * LOG_HANG_LOOK_MS / 1000,
		    persistence->core ? "the node leaves its slots to others, or " : "");
	else if (has_changed)
		log_info("persistence: the disk answers again");
	return !persistence->state.hung;
}

/* Runs the recorder once, and logs what has happened. */
static void
step(struct persistence *persistence)
{
	struct persistence_state *state = &persistence->state;
	struct recorder *recorder = persistence->recorder;
	uint64_t checkpoints = state->checkpoints;
	bool had_failed = state->failed;
	struct now now;

	io_now(&now);
	recorder_step(recorder, now);
	if (recorder->has_error)
		report_error(persistence);
	else if (recorder->has_reload_error)
		log_error("persistence: %s; the former state of dormant slots was not loaded. %s", recorder->error.text,
		    recorder->reload_failures > 0 ? "The node tries again" : "Restart the node to try again");
	recorder->has_reload_error = false;
	report_space(persistence);
	if (state->checkpoints != checkpoints)
		log_sizes_write(persistence->disk, &recorder->writer.manifest, persistence->config.store);
	if (had_failed && !state->failed)
		log_info("persistence: a new log has been written, and writes are accepted again");
	else if (state->checkpoints != checkpoints)
		log_write(persistence_logs_changes(state) ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO,
		    "persistence: saved %.1f MB", (double)state->log_bytes / 1e6);
}

static void
await_work(const struct persistence *persistence)
{
	uint64_t deadline_ns = persistence->recorder->deadline_ns;
	struct now now;

	io_now(&now);
	if (deadline_ns > now.mono_ns)
		io_wait_us(NULL, persistence->mailbox, (uint32_t)((deadline_ns - now.mono_ns) / NS_PER_US + 1));
}

static void *
log_main(void *argument)
{
	struct persistence *persistence = argument;
	struct recorder *recorder = persistence->recorder;
	void *mails[WORKER_MAX];

	pthread_setname_np(pthread_self(), "log");
	while (!atomic_load(&persistence->stop)) {
		for (uint32_t n = mailbox_receive(persistence->mailbox, mails, WORKER_MAX); n > 0; n--)
			recorder_on_mail(recorder, mails[n - 1]);
		step(persistence);
		for (uint32_t w = 0; w < persistence->worker_count; w++)
			if (recorder->sending >> w & 1)
				CHECK(mailbox_send(persistence->workers[w]->mailbox, recorder->shards[w].mail));
			else if (recorder->waking >> w & 1)
				mailbox_kick(persistence->workers[w]->mailbox);
		if (recorder->wakes_core)
			mailbox_kick(persistence->core);
		recorder->sending = recorder->waking = 0;
		recorder->wakes_core = false;
		await_work(persistence);
	}
	return NULL;
}

static void
wake_thread(void *mailbox)
{
	mailbox_kick(mailbox);
}

enum status
persistence_start(struct persistence *persistence, struct store *store, struct worker *const *workers,
    struct error *error)
{
	struct log_reader *reader = &persistence->startup.reader;
	struct now now;
	int failure;

	memory_start_unlock(); /* other nodes of this machine need not wait for the loading */
	persistence->config.store = store;
	persistence->workers = workers;
	persistence->worker_count = store_shard_count(store);
	persistence->mailbox = mailbox_create("log", MAILBOX_SIZE, error);
	if (!persistence->mailbox || replay_log(&persistence->startup, store, workers, error) != STATUS_OK ||
	    set_damaged_aside(persistence, error) != STATUS_OK)
		return error->status;
	if (persistence->config.slots) {
		log_startup_grade(&persistence->startup, *persistence->config.written, MUTATION_NONE);
		absence_note_load(persistence->disk, &persistence->startup, persistence->replication);
	}
	log_reader_close(reader);
	log_files_on_sync(persistence->disk, wake_thread, persistence->mailbox);
	io_now(&now);
	persistence->recorder =
	    recorder_create(&persistence->config, persistence->disk, &reader->manifest, reader->end, now, error);
	if (!persistence->recorder)
		return error->status;
	for (uint32_t w = 0; w < persistence->worker_count; w++)
		worker_connect_log(workers[w], persistence->mailbox);
	failure = pthread_create(&persistence->thread, NULL, log_main, persistence);
	persistence->running = failure == 0;
	return persistence->running ? STATUS_OK :
	    error_set(error, STATUS_UNAVAILABLE, "persistence: cannot start a thread: %s", strerror(failure));
}

/* --- the stop --------------------------------------------------------------------------------- */

static ON_WORKER void
run_jobs(struct persistence *persistence)
{
	struct recorder *recorder = persistence->recorder;

	for (; recorder->sending != 0; recorder->sending &= recorder->sending - 1) {
		uint32_t worker = (uint32_t)__builtin_ctz(recorder->sending);

		serve_repl_job(persistence->workers[worker]->serve, &recorder->now, recorder->shards[worker].mail);
		recorder_on_mail(recorder, recorder->shards[worker].mail);
	}
}

static void
save_at_stop(struct persistence *persistence)
{
	struct recorder *recorder = persistence->recorder;
	uint64_t report_ms = clock_ms() + PROGRESS_MS, bytes_before = recorder->writer.bytes;

	role_worker_begin();
	recorder_stop(recorder);
	for (step(persistence); !recorder_has_stopped(recorder); step(persistence)) {
		double megabytes = (double)(recorder->writer.bytes - bytes_before) / 1e6;

		if (recorder->sending != 0)
			run_jobs(persistence);
		else
			await_work(persistence);
		if (clock_ms() < report_ms || !persistence_watch(persistence)) /* a hung disk gets no more time */
			continue;
		report_ms = clock_ms() + PROGRESS_MS;
		log_info("persistence: saving, %.0f MB so far", megabytes);
		notify_send("WATCHDOG=1\nEXTEND_TIMEOUT_USEC=60000000\nSTATUS=saving the data, %.0f MB so far",
		    megabytes);
	}
	persistence->lost_data = !(recorder->writer.manifest.flags & LOG_STOPPED);
	if (persistence->lost_data)
		log_error("persistence: the node stops without having saved its data; the disk has what was written "
		    "before the error");
	else
		log_sizes_write(persistence->disk, &recorder->writer.manifest, persistence->config.store);
}

static void
leave_note(struct persistence *persistence)
{
	struct error error;

	if (persistence->replication && absence_note_save(persistence->disk, &persistence->recorder->writer.manifest,
	    persistence->replication, &error) != STATUS_OK)
		log_warn("persistence: %s; the next start needs a full resync", error.text);
}

void
persistence_stop(struct persistence *persistence)
{
	void *mails[WORKER_MAX];

	if (persistence->running) {
		atomic_store(&persistence->stop, true);
		mailbox_kick(persistence->mailbox);
		pthread_join(persistence->thread, NULL);
		mailbox_receive(persistence->mailbox, mails, WORKER_MAX); /* or they would end every wait */
		save_at_stop(persistence);
		leave_note(persistence);
	}
	recorder_destroy(persistence->recorder);
	close_log(persistence); /* the thread of its syncs uses the mailbox */
	if (persistence->mailbox)
		mailbox_destroy(persistence->mailbox);
}

bool
persistence_has_lost_data(const struct persistence *persistence)
{
	return persistence && persistence->lost_data;
}
