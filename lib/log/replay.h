/*
 * replay.h - loads a log into the shards of workers that do not run yet.
 *
 * Use: after log_startup_open(), fill in a struct log_replay and call log_replay_begin(). The log then comes in
 *   *parts* of many blocks. Each part passes three stages, until log_replay_finish() returns something else than
 *   LOG_READ_BLOCK. Call log_replay_end() in any case.
 *     log_replay_read()     one thread, also while the part before it is in the second stage
 *     log_replay_apply()    for each writing shard, on any threads at the same time
 *     log_replay_finish()   one thread, while no shard is in the second stage
 * Fences: all shards share them. So a block with a flush or a LOG_CLEAR ends its part, and the last stage applies it.
 * Threads: see above. Nobody else reads the shards. Memory: the store's, and two parts of up to 3.5 MiB. Pure.
 */
#ifndef LOG_REPLAY_H
#define LOG_REPLAY_H

#include "log/sizes.h"
#include "log/startup.h"
#include "log/strays.h"
#include "serve/serve.h"

enum { LOG_PART_BLOCKS = 4096 };

enum log_shard_result { LOG_SHARD_LOADED = 0, LOG_SHARD_LACKS_BASE, LOG_SHARD_OVERFLOWS };

struct log_part {
	enum log_read found; /* LOG_READ_BLOCK: more parts follow */
	struct error error;
	uint8_t *bodies;
	uint32_t len, count;
	struct log_part_block {
		struct view body;
		uint64_t number;
		bool expiries_passed;
	} blocks[LOG_PART_BLOCKS];
	bool ends_with_fence, has_cleared; /* the last block */
	struct slot_set cleared;
	struct log_part_shard {
		uint8_t result; /* enum log_shard_result */
		uint64_t block; /* at which the shard has stopped */
	} shards[WORKER_MAX];
};

struct log_replay {
	/* set by the caller */
	struct log_startup *startup;
	struct store *store;              /* empty */
	struct serve *serves[WORKER_MAX]; /* of each shard */
	struct now now;                   /* it stands still, so that no delayed flush takes effect halfway */
	uint64_t bytes_max;               /* that the store can take before the process is killed; 0: unknown */
	/* results */
	uint64_t total_bytes, bytes;      /* of the log; loaded so far */
	/* private; 0 at first */
	struct log_part *parts[2];
	uint32_t parts_read;
	struct shard_size sizes[WORKER_MAX];
	struct log_strays strays;
	bool is_surveyed;                 /* `strays` is complete */
	bool may_lack_bases;              /* LOG_LACKS_BASES */
};

/* The log must have a first segment. */
enum status log_replay_begin(struct log_replay *replay, struct error *error) MUST_USE ON_WORKER;
void log_replay_end(struct log_replay *replay);

/* The part stays valid until the second call after this one. Call it again only if part->found is LOG_READ_BLOCK. */
struct log_part *log_replay_read(struct log_replay *replay);
void log_replay_apply(struct log_replay *replay, struct log_part *part, uint32_t shard) ON_WORKER;
/* Any other result than LOG_READ_BLOCK is the end, and means the same as that of log_startup_next(). */
enum log_read log_replay_finish(struct log_replay *replay, struct log_part *part,
    struct error *error) MUST_USE ON_WORKER;

#endif
