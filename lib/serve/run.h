/*
 * run.h - the state of serve_run() within one burst, which serve_run.c and run_pace.c share.
 *
 * Threads: the worker's lcore. Memory: its stack.
 */
#ifndef SERVE_RUN_H
#define SERVE_RUN_H

#include "serve/hand_over.h"
#include "serve/read.h"
#include "serve/redis/run/command.h"

/*
 * The burst is taken in batches of LOOKUP_BATCH_MAX requests: one bulk lookup for
 * the keys a batch reads, then its requests in order. A read that follows a write
 * of the same key finds it: in a later batch by itself, in the same batch by
 * looking up again (`written` names the digests in doubt), and when the write was
 * mailed to another worker by being mailed after it (`mailed`).
 */
struct run {
	struct serve *serve;
	struct burst *burst;
	const struct now *now;
	struct frame *frame;  /* of the request at hand */
	struct frame *next;   /* the frame after it */
	uint32_t frame_end;   /* behind its last request */
	uint32_t from;        /* its requests before this one have been answered in an earlier slice */
	uint64_t written;     /* digests written in this batch, one bit each of 64 */
	bool tight;           /* the burst's datagrams may want more than is free */
	bool watched;         /* somebody is told which keys change, and by whom */
	bool rare;            /* tight, watched, copied or beside a long step: see run_begin_rare_frame() */
	bool in_step;         /* between shard_begin_step() and shard_end_step() */
	uint32_t overlapped;  /* shards whose lookups have overlapped a step; their reads go to the owner */
	uint64_t careful;     /* not 0: all reads take read_again(), as for `overlapped` or staged writes */
	uint32_t wait_from;   /* writes from this request on wait for room or budget, in a mail to this worker itself */
	uint32_t planned_end; /* the budget was planned for the requests before this one */
	uint32_t barred;      /* requests before this one are not run: their guard has failed, */
	bool has_turn;        /* the frame's mail has just left the budget's queue */
	uint8_t why;          /* with this status; OK: they wait behind a request that is deferred */
	uint64_t mailed;      /* digests of this frame's mailed writes, likewise */
	uint32_t lengths;     /* of all values so far, joined by OR */
	struct hand_over over; /* their mails */
	struct command_turn commands;
	struct read_tally tally;
	uint64_t mis_steered, mail_run;
};

/* Plans a native frame from the wire when its first rewrite is reached, so that GET and SET pay nothing for that. */
void run_plan_datagram(struct run *run, uint32_t place) ON_WORKER;
/* The mail runs up to request `end` now, and continues later. */
void run_pause_mail(struct run *run, struct mail *mail, uint32_t end);
/*
 * The mail has just committed a large step. Its requests from `end` on wait until that is installed. So does its reply,
 * here or in commit_wait.h, because the invalidations of tracked keys must not follow it.
 */
void run_await_installation(struct run *run, uint32_t end);
/* Before the first request of a mail, or of any frame while `rare` is set. */
void run_begin_rare_frame(struct run *run, struct mail *mail) ON_WORKER;

#endif
