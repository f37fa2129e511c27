#include "slipringd/persistence/loaders.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "io/io.h"

static void
await_post(sem_t *semaphore)
{
	while (sem_wait(semaphore) != 0)
		CHECK(errno == EINTR);
}

static void *
loader_main(void *argument)
{
	struct loader *loader = argument;
	struct loaders *all = loader->all;
	const uint32_t shard = (uint32_t)(loader - all->each);

	role_worker_begin();
	pthread_setname_np(pthread_self(), "load");
	io_run_beside(shard);
	for (await_post(&loader->go); all->part; await_post(&loader->go)) {
		log_replay_apply(all->replay, all->part, shard);
		sem_post(&all->done);
	}
	return NULL;
}

enum status
loaders_start(struct loaders *loaders, struct log_replay *replay, struct error *error)
{
	*loaders = (struct loaders){ .replay = replay };
	sem_init(&loaders->done, 0, 0);
	for (; loaders->count < store_writer_count(replay->store); loaders->count++) {
		struct loader *loader = &loaders->each[loaders->count];
		int failure;

		loader->all = loaders;
		sem_init(&loader->go, 0, 0);
		failure = pthread_create(&loader->thread, NULL, loader_main, loader);
		if (failure != 0) {
			loaders_stop(loaders);
			return error_set(error, STATUS_UNAVAILABLE, "persistence: cannot start a thread: %s",
			    strerror(failure));
		}
	}
	return STATUS_OK;
}

void
loaders_begin(struct loaders *loaders, struct log_part *part)
{
	loaders->part = part;
	for (uint32_t i = 0; i < loaders->count; i++)
		sem_post(&loaders->each[i].go);
}

void
loaders_wait(struct loaders *loaders)
{
	for (uint32_t i = 0; i < loaders->count; i++)
		await_post(&loaders->done);
}

void
loaders_stop(struct loaders *loaders)
{
	loaders_begin(loaders, NULL);
	for (uint32_t i = 0; i < loaders->count; i++) {
		pthread_join(loaders->each[i].thread, NULL);
		sem_destroy(&loaders->each[i].go);
	}
	sem_destroy(&loaders->done);
}
