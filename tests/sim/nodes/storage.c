#include "tests/sim/nodes/storage.h"

#include "log/absence_note.h"
#include "log/manifest.h"
#include "log/replay.h"
#include "serve/repl_job.h"

enum { STEPS_MAX = 100000, PAGE_BYTES = 2048 };

/* --- the disk --------------------------------------------------------------------------------- */

static uint64_t
draw_sync_ns(struct storage *storage)
{
	return storage->sync_min_ns + prng_below(&storage->disk.prng, storage->sync_max_ns - storage->sync_min_ns + 1);
}

static void
begin_sync(struct log_disk *ops, const struct log_file *file, struct log_sequel sequel)
{
	struct storage *storage = (struct storage *)ops;

	disk_begin_sync(ops, file, sequel);
	storage->process.sync_end_ns = storage->process.now_ns + draw_sync_ns(storage);
}

static bool
is_sync_done(struct log_disk *ops)
{
	const struct storage *storage = (struct storage *)ops;

	return storage->process.now_ns >= storage->process.sync_end_ns;
}

struct storage *
storage_create(uint64_t seed)
{
	struct storage *storage = calloc(1, sizeof *storage);

	CHECK(storage);
	disk_reset(&storage->disk, seed);
	storage->disk.keeps_failed_pages = seed % 2;
	storage->disk.ops.sync_begin = begin_sync;
	storage->disk.ops.sync_is_done = is_sync_done;
	return storage;
}

void
storage_destroy(struct storage *storage)
{
	if (storage)
		disk_reset(&storage->disk, 0);
	free(storage);
}

void
storage_lose_power(struct storage *storage)
{
	disk_lose_power(&storage->disk);
	storage->tail_id = 0;
}

static bool
is_clearing(const struct log_block *block)
{
	struct reader in = reader_of(block->body.data, block->body.len);
	struct log_record first;

	return log_record_next(&in, &first) && first.kind == LOG_CLEAR;
}

bool
storage_damage(struct storage *storage, bool hits_clearing)
{
	struct log_reader reader;
	struct log_block block;
	struct disk_file *file;
	char name[LOG_NAME_SIZE];
	struct error error;
	bool found = log_reader_open(&reader, &storage->disk.ops, &error) == STATUS_OK && reader.at.segment != 0;
	uint64_t at = reader.at.offset;

	while (hits_clearing && found && (found = log_next(&reader, &block, &error) == LOG_READ_BLOCK)) {
		at = reader.at.offset - block.body.len - LOG_HEADER_LEN;
		if (reader.at.segment == reader.manifest.last_segment && is_clearing(&block))
			break;
	}
	log_reader_close(&reader);
	if (!found)
		return false;
	file = &storage->disk.files[disk_name_of(&storage->disk, log_segment_name(reader.at.segment, name))->file];
	at += prng_below(&storage->disk.prng, LOG_HEADER_LEN);
	file->stored[at] = file->cached[at] ^= 4;
	return true;
}

/* --- the start -------------------------------------------------------------------------------- */

static void
open_votes(struct storage *storage, uint64_t log_id)
{
	struct storage_process *process = &storage->process;
	struct log_votes *file = &process->votes_file;
	struct error error;
	bool was_damaged;

	*file = (struct log_votes){ .log_id = log_id, .disk_id = prng_next(&storage->disk.prng) | 1,
		.size = LOG_VOTES_HEADER_LEN + CLUSTER_VOTES_LEN_MAX };
	file->bytes = malloc(file->size);
	CHECK(file->bytes && log_votes_read(&storage->disk.ops, file, &was_damaged, &error) == STATUS_OK);
	CHECK(!was_damaged && log_votes_write(&storage->disk.ops, file, &error) == STATUS_OK);
	process->votes.bytes = file->bytes + LOG_VOTES_HEADER_LEN;
}

void
storage_open(struct storage *storage, uint64_t date_ms, struct cluster_config *cluster)
{
	struct storage_process *process = &storage->process;
	struct journal *journal = aligned_alloc(_Alignof(struct journal), sizeof *journal);
	struct error error;
	uint64_t log_id;

	storage->disk.dead = false;
	storage->disk.operations_left = storage->disk.error_percent = 0;
	storage->config.slots = calloc(1, sizeof *storage->config.slots);
	CHECK(journal && storage->config.slots);
	memset(journal, 0, sizeof *journal);
	*process = (struct storage_process){ .state = { .mode = storage->mode, .journal = journal } };
	CHECK(log_startup_open(&process->startup, &storage->disk.ops, date_ms, prng_next(&storage->disk.prng),
	    storage->config.slots, cluster->mutation, &error) == STATUS_OK);
	log_id = process->startup.reader.manifest.disk_id;
	if (storage->tail_id != log_id)
		storage->written = UINT64_MAX;
	storage->tail_id = log_id;
	open_votes(storage, log_id);
	cluster->disk = process->votes_file.disk_id;
	cluster->starts = (uint32_t)process->votes_file.starts;
}

void
storage_connect(struct storage *storage, struct node_logic_config *logic)
{
	const struct view votes = log_votes_body(&storage->process.votes_file);

	CHECK(votes.len == 0 || cluster_votes_restore(logic->cluster, votes));
	logic->persistence = &storage->process.state;
	logic->logged = storage->process.commits;
	logic->votes = &storage->process.votes;
}

/* In the daemon the shards have threads, so here any one of them begins. */
static void
replay_log(struct storage *storage, struct workers *workers, struct now now)
{
	struct log_replay replay = { .startup = &storage->process.startup, .store = workers->store, .now = now };
	const uint32_t writers = store_writer_count(workers->store);
	enum log_read found = LOG_READ_BLOCK;
	struct error error;

	for (uint32_t w = 0; w < workers->count; w++)
		replay.serves[w] = workers->at[w]->s.serve;
	CHECK(log_replay_begin(&replay, &error) == STATUS_OK);
	for (uint64_t first = now.mono_ns; found == LOG_READ_BLOCK; first++) {
		struct log_part *part = log_replay_read(&replay);

		for (uint32_t n = 0; n < writers; n++)
			log_replay_apply(&replay, part, (uint32_t)((first + n) % writers));
		found = log_replay_finish(&replay, part, &error);
	}
	CHECK(found == LOG_READ_END);
	log_replay_end(&replay);
}

void
storage_load(struct storage *storage, struct workers *workers, struct replication *repl, struct now now)
{
	struct storage_process *process = &storage->process;
	struct log_reader *reader = &process->startup.reader;
	struct error error;

	if (reader->manifest.first.segment != 0)
		replay_log(storage, workers, now);
	log_startup_grade(&process->startup, storage->written, storage->config.mutation);
	absence_note_load(&storage->disk.ops, &process->startup, repl);
	log_reader_close(reader);
	storage->config.store = workers->store;
	storage->config.state = &process->state;
	storage->config.commits = process->commits;
	storage->config.written = &storage->written;
	storage->config.page_bytes = PAGE_BYTES;
	process->now_ns = now.mono_ns;
	process->recorder =
	    recorder_create(&storage->config, &storage->disk.ops, &reader->manifest, reader->end, now, &error);
	CHECK(process->recorder);
}

/* --- the threads ------------------------------------------------------------------------------ */

void
storage_save_votes(struct storage *storage, struct now now)
{
	storage->process.votes_due_ns =
	    now.mono_ns + storage->votes_ns + now_earlier(draw_sync_ns(storage), 20 * NS_PER_MS);
}

static void
write_votes(struct storage *storage, struct workers *workers)
{
	struct storage_process *process = &storage->process;
	struct error error;

	process->votes_file.body_len = process->votes.len;
	if (process->votes.memo.floor > storage->floor)
		storage->floor = process->votes.memo.floor;
	process->votes_due_ns = process->now_ns + NS_PER_SEC;
	if (log_votes_write(&storage->disk.ops, &process->votes_file, &error) != STATUS_OK)
		return;
	process->votes_due_ns = 0;
	process->votes.saved = process->votes.wanted;
	workers->core_woken = true;
}

uint64_t
storage_ready_ns(const struct storage *storage, const struct workers *workers)
{
	const struct storage_process *process = &storage->process;
	uint64_t at = workers->log_woken || workers->log.count > 0 ? 0 : process->recorder->deadline_ns;

	if (process->recorder->writer.is_syncing)
		at = now_earlier(at, process->sync_end_ns);
	return process->votes_due_ns != 0 ? now_earlier(at, process->votes_due_ns) : at;
}

void
storage_step(struct storage *storage, struct workers *workers, struct now now)
{
	struct storage_process *process = &storage->process;
	struct recorder *recorder = process->recorder;

	process->now_ns = now.mono_ns;
	log_hang_look(&process->hang, &process->state, now.mono_ns / NS_PER_MS);
	if (process->votes_due_ns != 0 && now.mono_ns >= process->votes_due_ns) {
		write_votes(storage, workers);
		return;
	}
	workers->log_woken = false;
	for (; workers->log.count > 0; workers->log.count--)
		recorder_on_mail(recorder, workers->log.mails[workers->log.count - 1]);
	recorder_step(recorder, now);
	for (uint32_t w = 0; w < workers->count; w++) {
		if (recorder->sending >> w & 1)
			workers_send(workers, recorder->shards[w].mail, w);
		workers->at[w]->woken |= recorder->waking >> w & 1;
	}
	workers->core_woken |= recorder->wakes_core;
	recorder->sending = recorder->waking = 0;
	recorder->wakes_core = recorder->has_error = recorder->has_reload_error = false;
}

/* --- the end ---------------------------------------------------------------------------------- */

void
storage_save(struct storage *storage, struct workers *workers, struct replication *repl, struct now now)
{
	struct recorder *recorder = storage->process.recorder;
	struct error ignored;

	recorder_stop(recorder);
	for (uint32_t steps = 0; !recorder_has_stopped(recorder); steps++) {
		CHECK(steps < STEPS_MAX);
		storage->process.sync_end_ns = 0;
		recorder_step(recorder, now);
		for (; recorder->sending != 0; recorder->sending &= recorder->sending - 1) {
			uint32_t w = (uint32_t)__builtin_ctz(recorder->sending);

			serve_repl_job(workers->at[w]->s.serve, &now, recorder->shards[w].mail);
			recorder_on_mail(recorder, recorder->shards[w].mail);
		}
	}
	if (recorder->writer.manifest.flags & LOG_STOPPED)
		storage->tail_id = 0;
	log_sizes_write(&storage->disk.ops, &recorder->writer.manifest, workers->store);
	(void)!absence_note_save(&storage->disk.ops, &recorder->writer.manifest, repl, &ignored);
}

/* A process that is killed does nothing more to its disk. */
void
storage_close(struct storage *storage)
{
	storage->disk.dead = true;
	recorder_destroy(storage->process.recorder);
	storage->disk.dead = false;
	storage->disk.operations_left = storage->disk.error_percent = 0;
	free(storage->process.votes_file.bytes);
	free(storage->process.state.journal);
	free(storage->config.slots);
}
