/* log_rig.h - a single node with persistence on a simulated disk: the real workers, store, recorder and loader. */
#ifndef TESTS_LOG_RIG_H
#define TESTS_LOG_RIG_H

#define RIG_STAGED_MAX 1024
#define RIG_MEMORY (64ull << 20)
#include "tests/unit/stream_rig.h"

#include "log/recorder.h"
#include "log/replay.h"
#include "serve/repl_job.h"
#include "tests/support/sim_disk.h"

static struct sim_disk disk;

enum { NODE_CLIENTS = 3 };

static struct logged_node {
	struct persistence_state state;
	_Atomic uint64_t commits[RIG_WORKERS];
	struct recorder *recorder;
	struct log_startup startup;
	struct error error; /* of the last start */
	uint64_t date_ms;   /* while it is down */
} node;

static inline void
configure_log(struct serve_config *config)
{
	rig_stream_config(config);
	config->persistence = &node.state;
	config->commit = node.commits;
}

/* A fresh disk, for a node that has never run. */
static inline void
node_reset(uint64_t seed)
{
	disk_reset(&disk, seed);
	node.date_ms = 1700000000000;
}

/* Ends the process. Whatever it has not written to the disk is lost. */
static inline void
node_kill(void)
{
	node.date_ms = now_date_of(&rig.now, rig.now.wall_ms) + 1;
	disk.dead = true;
	for (uint32_t w = 0; w < rig.worker_count; w++) {
		struct rig_worker *worker = rig.workers[w];
		uint32_t kept = 0;

		node.commits[w] = UINT64_MAX;
		for (uint32_t i = 0; i < worker->inbox_count; i++)
			if (worker->inbox[i]->service != SERVICE_COPY)
				worker->inbox[kept++] = worker->inbox[i];
		worker->inbox_count = kept;
	}
	recorder_destroy(node.recorder);
	node.recorder = NULL;
	rig_streams_stop();
	disk.dead = false;
	disk.operations_left = disk.error_percent = 0;
}

static inline bool
node_load(void)
{
	struct log_replay replay = { .startup = &node.startup, .store = rig.store, .now = rig.now };
	enum log_read found;

	if (node.startup.reader.manifest.first.segment == 0)
		return true;
	for (uint32_t w = 0; w < rig.worker_count; w++)
		replay.serves[w] = rig.workers[w]->s.serve;
	found = log_replay_begin(&replay, &node.error) == STATUS_OK ? LOG_READ_BLOCK : LOG_READ_FAILED;
	while (found == LOG_READ_BLOCK) {
		struct log_part *part = log_replay_read(&replay);

		for (uint32_t w = 0; w < store_writer_count(rig.store); w++)
			log_replay_apply(&replay, part, w);
		found = log_replay_finish(&replay, part, &node.error);
	}
	log_replay_end(&replay);
	return found == LOG_READ_END;
}

/* Returns false, with node.error, if the node does not start. Clients 0 to NODE_CLIENTS - 1 are connected. */
static inline bool
node_start(enum persistence_mode mode, uint32_t workers, uint64_t snapshot_ms)
{
	struct recorder_config config = { .state = &node.state, .commits = node.commits, .sync_changes = 8,
		.sync_ns = 20 * NS_PER_MS, .snapshot_ns = snapshot_ms * NS_PER_MS, .checkpoint_bytes = 64 << 10,
		.page_bytes = 200 };
	struct log_reader *reader = &node.startup.reader;
	bool loaded = log_startup_open(&node.startup, &disk.ops, node.date_ms, prng_next(&disk.prng), NULL, 0,
	    &node.error) == STATUS_OK;

	memset(&node.state, 0, sizeof node.state);
	memset(node.commits, 0, sizeof node.commits);
	node.state.mode = mode;
	rig_streams_start_with(workers, configure_log);
	rig.now.wall_ms = node.date_ms > node.startup.least_ms ? node.date_ms : node.startup.least_ms;
	rig.now.stepped_ms = (int64_t)(node.date_ms - rig.now.wall_ms);
	config.store = rig.store;
	loaded = loaded && node_load();
	log_reader_close(reader);
	if (loaded)
		node.recorder =
		    recorder_create(&config, &disk.ops, &reader->manifest, reader->end, rig.now, &node.error);
	if (!node.recorder) {
		node_kill();
		return false;
	}
	for (uint32_t c = 0; c < NODE_CLIENTS; c++)
		rig_connect(c < workers ? c : 0, c)->service = SERVICE_RESP;
	return true;
}

/* One step of the log's thread. Its mails are sent with the next one, so that workers can write in between. */
static inline void
node_record(void)
{
	struct recorder *recorder = node.recorder;

	for (uint32_t w = 0; w < rig.worker_count; w++)
		if (recorder->sending >> w & 1)
			rig.workers[w]->inbox[rig.workers[w]->inbox_count++] = recorder->shards[w].mail;
		else if (recorder->shards[w].away && recorder->shards[w].mail->done)
			recorder_on_mail(recorder, recorder->shards[w].mail);
	recorder->sending = recorder->waking = 0;
	recorder_step(recorder, rig.now);
}

/* Stops the node in order. Returns whether it has saved its data. */
static inline bool
node_stop(void)
{
	struct recorder *recorder = node.recorder;
	bool saved;

	recorder_stop(recorder);
	for (uint32_t steps = 0; !recorder_has_stopped(recorder); steps++) {
		assert_true(steps < 100000);
		recorder_step(recorder, rig.now);
		for (uint32_t w = 0; w < rig.worker_count; w++)
			if (recorder->sending >> w & 1) {
				serve_repl_job(rig.workers[w]->s.serve, &rig.now, recorder->shards[w].mail);
				recorder_on_mail(recorder, recorder->shards[w].mail);
			}
		recorder->sending = 0;
	}
	saved = recorder->writer.manifest.flags & LOG_STOPPED;
	node_kill();
	return saved;
}

/* What the key's worker has, committed or not; NULL: nothing. */
static inline const struct item *
node_item(const char *name)
{
	struct view key = view_text(name);

	return shard_now(store_shard(rig.store, slot_worker(slot_of_key(key), rig.worker_count)), &rig.now, key,
	    store_digest(rig.store, key));
}

static inline void
node_run(uint32_t rounds)
{
	for (; rounds > 0; rounds--) {
		for (uint32_t w = 0; w < rig.worker_count; w++)
			rig_poll(w);
		node_record();
	}
}

/* Sends commands on connection 0, runs the node for a while without passing time, and compares the replies. */
static inline void
node_talk(const char *commands, const char *replies)
{
	rig_write(&rig_streams[0], commands);
	node_run(150);
	assert_string_equal(rig_read(&rig_streams[0]), replies);
}

static inline int
fresh_disk(void **state)
{
	(void)state;
	node_reset(1);
	return 0;
}

static inline int
end_node(void **state)
{
	(void)state;
	if (node.recorder)
		node_kill();
	disk_reset(&disk, 0);
	return 0;
}

#endif
