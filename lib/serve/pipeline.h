/*
 * pipeline.h - keeps several passes of one connection in flight, if they have only plain writes.
 *
 * Purpose: with replicas, a pass takes up to two round trips between nodes. If the next pass waited for that, a bulk
 *   load would get 64 writes through in that time. So plain passes are sent ahead. Their asks form a queue, whose head
 *   is stream->ask, and their replies are composed in that order (stream.c).
 * Plain: every request is a numbered write (number.h) with a short reply. Any other pass is parked at the end of the
 *   queue, and starts when all passes before it are answered. So no read overtakes a write.
 * Order: messages overtake each other, and lost writes are repeated (ask_repeat). So each write names its predecessor:
 *   the connection's last unfinished write to the same slot. The slot's leader executes a write only if its
 *   deduplication table (once.h) shows that the predecessor cannot run there any more. That table is replicated with
 *   the writes, so a new leader that has a write also knows that the predecessor has run.
 *   Otherwise the leader answers BUSY_PREDECESSOR, which no client sees. The write is asked for again when its pass is
 *   the head of the queue. It then names no write that has finished, because a failed write is never remembered.
 * Overload: any other write that is refused as busy also gets a second try as the head. So a client gets no error that
 *   is only due to its passes being sent ahead.
 * Rejected: keeping early writes at the leader. That needs memory and timeouts there, for a rare case.
 * Threads: the worker's lcore. Memory: the connection's blocks.
 * Bounds: PIPELINE_PASSES_MAX and PIPELINE_BYTES_MAX for a connection. All of a node's passes behind a head take about
 *   PIPELINE_MAILS_MAX mails at their leaders. The unsettled numbers must also fit the leaders' tables. Beyond these
 *   bounds a connection waits.
 */
#ifndef SERVE_PIPELINE_H
#define SERVE_PIPELINE_H

#include "serve/ask.h"
#include "serve/stream.h"

enum {
	PIPELINE_PASSES_MAX = 64,
	PIPELINE_BYTES_MAX = 2 << 20,
	PIPELINE_MAILS_MAX = 192, /* most of a leader's FORWARD_MAILS_MAX stay for other clients */
};

static inline bool
pipeline_is_open(const struct stream *stream)
{
	return stream->ask && stream->ask->place != ASK_ALONE;
}

/* Whether a pass that has just been parsed and numbered is plain. Computes its slots. */
bool pipeline_admits(const struct serve *serve, const struct turn *turn, const struct stream *stream,
    const struct stream_pass *pass) ON_WORKER;
/* Queues such a pass and starts it. It takes a parsed body along. NULL: there is no memory, and nothing has changed. */
struct ask *pipeline_send(struct serve *serve, const struct turn *turn, struct stream *stream,
    const struct stream_pass *pass) ON_WORKER;
/* Queues any other pass behind those in flight. NULL: there is no memory. */
struct ask *pipeline_park(struct serve *serve, const struct burst *burst, const struct turn *turn,
    struct stream *stream, const struct stream_pass *pass) ON_WORKER;
/* Whether another pass may be parsed behind the queue that begins with `first`. */
bool pipeline_has_room(struct serve *serve, const struct ask *first) ON_WORKER;

/* Whether all mails of a pass are home, and some of its writes must be asked for again. */
static inline bool
pipeline_has_early_writes(const struct ask *ask)
{
	return ask->ready && (uint32_t)__builtin_popcountll(ask->answered) < ask->count;
}

/* Returns the writes among `ops` that were not executed, and get another try when their pass is the head. */
uint64_t pipeline_find_early(const struct ask *ask, uint64_t ops);
/* The head has such writes, and is about to be asked for again. */
void pipeline_renew(const struct serve *serve, struct ask *head) ON_WORKER;
/* Takes the head out of the queue, and returns it. */
struct ask *pipeline_take(struct serve *serve, struct stream *stream) ON_WORKER;

#endif
