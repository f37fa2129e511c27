/*
 * replay.h - loads a log into the shards of workers that do not run yet.
 *
 * Use: after log_startup_open(), fill in a struct log_replay. Call log_replay_step() while it returns LOG_READ_BLOCK.
 * Threads: one, as the owner of all shards. Nobody else reads them. Memory: the store's. Pure.
 */
#ifndef LOG_REPLAY_H
#define LOG_REPLAY_H

#include "log/startup.h"
#include "log/strays.h"
#include "serve/serve.h"

struct log_replay {
	struct log_startup *startup;
	struct store *store;              /* empty */
	struct serve *serves[WORKER_MAX]; /* of each shard */
	struct now now;                   /* it stands still, so that no delayed flush takes effect halfway */
	uint64_t bytes_max;               /* that the store can take before the process is killed; 0: unknown */
	uint64_t bytes;                   /* read so far; 0 at first */
	struct log_strays strays;         /* likewise */
	bool is_surveyed;                 /* `strays` is complete */
};

/* Loads the next 64 KiB or so. Any other result than LOG_READ_BLOCK is that of log_startup_next(), and the end. */
enum log_read log_replay_step(struct log_replay *replay, struct error *error) MUST_USE ON_WORKER;

#endif
