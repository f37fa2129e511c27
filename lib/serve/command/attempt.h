/*
 * attempt.h - executes a delegated request's commands under an open write set; for this folder and handlers.
 *
 * Work is counted as in serve/budget.h, with WORK_PER_REQUEST for each request. A unit is about a nanosecond.
 * Threads: the owner. Memory: mapped on first use.
 */
#ifndef SERVE_COMMAND_ATTEMPT_H
#define SERVE_COMMAND_ATTEMPT_H

#include "proto/resp/delegate.h"
#include "proto/resp/nested.h"
#include "serve/read.h"
#include "store/write_set.h"

enum { WORK_PER_REQUEST = 512, LENT_REPLIES_MAX = 32 };

/* Each worker has one. */
struct attempt {
	struct serve *serve;
	struct write_set *writes;
	const struct request *delegated;
	int64_t work_left;      /* the caller sets it; negative: the attempt has ended for that reason */
	/* command.c */
	struct item *lent[LENT_REPLIES_MAX]; /* replies of earlier attempts; further ones are retired */
	enum { WAIT_NONE, WAIT_TURN, WAIT_MEMORY, WAIT_ENTRIES } wait;
	uint64_t work;          /* that it has done */
	bool has_turn;          /* it may be heavy */
	bool may_wait;          /* for memory or entries */
	/* results */
	bool read_staged;       /* it may have seen an uncommitted write */
	enum step_limit limit;  /* other than work and writes, that has ended it */
	uint32_t scripts;       /* that it has run */
	uint8_t *reply;         /* VALUE_LEN_MAX bytes */
	struct writer out;      /* into `reply` */
	uint8_t *messages;      /* VALUE_LEN_MAX bytes, for what it publishes (proto/resp/pubsub.h) */
	struct writer collected;
	struct read_tally tally;
	struct counters *counters; /* what the writes have counted */
	struct blocks blocks;
	struct resp_nested nested;
	/* scripts and handlers */
	uint64_t seed;
	bool acts_on_misses; /* the script or handler that reads may write */
	uint8_t *workspace;  /* of handlers */
	struct script_vm *vm;
	struct resp_nested calls;
	uint8_t page[KEYS_WIDE_MAX]; /* of a listing */
};

static inline struct view
attempt_reply(const struct attempt *attempt)
{
	return view_of(attempt->reply, (uint32_t)(attempt->out.at - attempt->reply));
}

/* Returns OK, CHANGED if a watched key has changed, or the reason to abort. */
enum op_status attempt_run(struct attempt *attempt, const struct now *now, const struct request *delegated) ON_WORKER;
/* Executes the rest of a connection's text, and writes the replies. Returns OK, or the reason to abort. */
enum op_status attempt_execute(struct attempt *attempt, struct resp_nested *nested, struct writer *out) ON_WORKER;
/* Executes one request of a handler. Returns OK, or the reason to abort. */
enum op_status attempt_request(struct attempt *attempt, struct request *request, struct response *response) ON_WORKER;
/* Another random number for each script or handler. */
uint64_t attempt_draw_seed(struct attempt *attempt);
/* Adds an attempt that was not aborted to the worker's counters. */
void attempt_count(const struct attempt *attempt);
enum op_status attempt_status_of(enum write_set_state state);

#endif
