#include "slipringd/persistence/votes_writer.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "base/check.h"
#include "log/manifest.h"
#include "slipringd/core/floor.h"
#include "slipringd/log.h"

enum status
votes_writer_open(struct votes_writer *writer, struct log_disk *disk, uint64_t log_id, struct error *error)
{
	uint64_t drawn;
	bool was_damaged;

	CHECK(getrandom(&drawn, sizeof drawn, 0) == (ssize_t)sizeof drawn);
	writer->disk = disk;
	writer->file = (struct log_votes){ .log_id = log_id, .disk_id = drawn | 1,
		.size = LOG_VOTES_HEADER_LEN + CLUSTER_VOTES_LEN_MAX };
	writer->file.bytes = malloc(writer->file.size + CLUSTER_VOTES_LEN_MAX);
	if (!writer->file.bytes)
		return error_set(error, STATUS_NO_MEMORY, "no memory for the votes");
	writer->shared.bytes = writer->file.bytes + writer->file.size;
	if (log_votes_read(disk, &writer->file, &was_damaged, error) != STATUS_OK)
		return error->status;
	if (was_damaged)
		log_error("persistence: %s/" LOG_VOTES_NAME " is damaged, so the cluster takes this disk for a new one",
		    disk->path);
	return log_votes_write(disk, &writer->file, error);
}

static void
save(struct votes_writer *writer)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	struct node_votes *shared = &writer->shared;
	const uint64_t wanted = shared->wanted;
	struct error error;

	if (wanted == shared->saved)
		return;
	writer->file.body_len = shared->len;
	memcpy(writer->file.bytes + LOG_VOTES_HEADER_LEN, shared->bytes, shared->len);
	/* On a full disk the votes use the reserve, and their former file leaves room for the floor. */
	if (log_votes_write(writer->disk, &writer->file, &error) != STATUS_OK ||
	    (!cluster_memo_equal(&shared->memo, &writer->memo) &&
	    floor_write(writer->floor_file, &shared->memo, &error) != STATUS_OK)) {
		log_limited(&limit, LOG_LEVEL_ERROR, "persistence: %s; this node cannot vote meanwhile", error.text);
		return;
	}
	writer->memo = shared->memo;
	shared->saved = wanted;
	mailbox_kick(writer->core);
}

/* The core may be composing new votes, so this uses the copy of the last ones. */
static void
replace_if_removed(struct votes_writer *writer)
{
	struct error error;

	if (log_file_is_missing(writer->disk, LOG_VOTES_NAME) &&
	    log_votes_write(writer->disk, &writer->file, &error) == STATUS_OK)
		log_warn("persistence: %s/" LOG_VOTES_NAME " was removed, and is written again", writer->disk->path);
}

static void *
writer_main(void *argument)
{
	struct votes_writer *writer = argument;

	pthread_setname_np(pthread_self(), "votes");
	while (!writer->stop) {
		struct timespec until;

		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec++;
		sem_clockwait(&writer->wanted, CLOCK_MONOTONIC, &until);
		save(writer);
		replace_if_removed(writer);
	}
	return NULL;
}

enum status
votes_writer_start(struct votes_writer *writer, const char *floor_file, struct mailbox *core, struct error *error)
{
	int failure;

	writer->floor_file = floor_file;
	writer->core = core;
	sem_init(&writer->wanted, 0, 0);
	failure = pthread_create(&writer->thread, NULL, writer_main, writer);
	writer->running = failure == 0;
	return writer->running ? STATUS_OK :
	    error_set(error, STATUS_UNAVAILABLE, "persistence: cannot start a thread: %s", strerror(failure));
}

void
votes_writer_wake(struct votes_writer *writer)
{
	sem_post(&writer->wanted);
}

void
votes_writer_close(struct votes_writer *writer)
{
	if (writer->running) {
		writer->stop = true;
		votes_writer_wake(writer);
		pthread_join(writer->thread, NULL);
		sem_destroy(&writer->wanted);
	}
	writer->running = false;
	free(writer->file.bytes);
	writer->file.bytes = NULL;
}
