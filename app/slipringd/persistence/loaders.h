/*
 * loaders.h - the threads that apply the parts of a log (log/replay.h), one for each writing shard.
 *
 * Each runs on its worker's CPU, so a shard's memory comes from that CPU's socket. The workers' own lcores are not free
 * for this, because on a card they refuse clients meanwhile.
 * Threads: one caller. Memory: the caller's.
 */
#ifndef SLIPRINGD_PERSISTENCE_LOADERS_H
#define SLIPRINGD_PERSISTENCE_LOADERS_H

#include <pthread.h>
#include <semaphore.h>

#include "log/replay.h"

struct loaders {
	struct log_replay *replay;
	struct log_part *part; /* NULL: the threads are to end */
	sem_t done;
	uint32_t count;
	struct loader {
		struct loaders *all;
		pthread_t thread;
		sem_t go;
	} each[WORKER_MAX];
};

enum status loaders_start(struct loaders *loaders, struct log_replay *replay, struct error *error) MUST_USE;
/* Has all shards apply a part. loaders_wait() must follow. */
void loaders_begin(struct loaders *loaders, struct log_part *part);
void loaders_wait(struct loaders *loaders);
void loaders_stop(struct loaders *loaders);

#endif
