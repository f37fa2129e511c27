/*
 * votes_writer.h - the thread that saves the votes of a cluster node (log/votes.h), and its epoch floor.
 *
 * Purpose: a vote must be on the disk before it leaves, but the control core must not wait for the disk: it sends the
 *   heartbeats, and may share its CPU with worker 0. Nor must a failover wait behind the log.
 * Errors: the write is repeated every second. Until it succeeds, the node has no vote.
 * Threads: main opens, starts and closes it. Memory: CLUSTER_VOTES_LEN_MAX, of which little is touched.
 */
#ifndef SLIPRINGD_VOTES_WRITER_H
#define SLIPRINGD_VOTES_WRITER_H

#include <pthread.h>
#include <semaphore.h>

#include "io/io.h"
#include "log/votes.h"
#include "node/logic.h"

struct votes_writer {
	struct node_votes shared; /* with the control core */
	struct log_votes file;
	struct log_disk *disk;
	const char *floor_file;
	struct cluster_memo memo; /* in that file; zero: not known */
	struct mailbox *core;
	pthread_t thread;
	sem_t wanted;
	atomic_bool stop;
	bool running;
};

/* Reads the votes that belong to this log, or makes up a new disk id, and counts this start on the disk. */
enum status votes_writer_open(struct votes_writer *writer, struct log_disk *disk, uint64_t log_id,
    struct error *error) MUST_USE;
/* `core` is woken after each write. */
enum status votes_writer_start(struct votes_writer *writer, const char *floor_file, struct mailbox *core,
    struct error *error) MUST_USE;
/* For NODE_SAVE_VOTES. */
void votes_writer_wake(struct votes_writer *writer);
/* After the core has stopped. Also of a writer that was never opened, or is closed. */
void votes_writer_close(struct votes_writer *writer);

#endif
