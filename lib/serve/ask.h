/*
 * ask.h - passes (pass.h) that others are to run in part (proto/ask.h), at home and where they are asked.
 *
 * Purpose: sends one mail to each worker that executes some of a pass's requests, and one to the control core for other
 *   nodes' (ask_plan.h says which). When all mails are home, the connection's worker runs the rest and answers.
 *   A worker that gets such a mail runs its requests as one more frame of its burst.
 * Rounds: most passes need one round of mails, and another one when a leader dies (ask_repeat). A flush needs more: first everything before it is executed, also in this
 *   worker's own shard, then the flush, then the rest. Another round follows if slots have moved to other nodes before the rest is run.
 *   On a node with one writer, that worker executes a flush like any other write.
 *   If writes of this worker's shard have to wait for room (room.h), it sends the mail to itself.
 * Threads: the worker's lcore; see proto/ask.h. Memory: the connection's blocks.
 * Bounds: no block: BUSY. No mail: it waits; mails for other nodes are MAIL_FOREIGN_MAX at most. No more datagrams wait
 *   than there are mails for them.
 */
#ifndef SERVE_ASK_H
#define SERVE_ASK_H

#include "proto/ask.h"
#include "serve/serve.h"

struct asks {
	struct ask_line {
		struct ask *first, *last;
	} local, foreign; /* wait for mails */
	struct ask_line held; /* wait for blocked clients (notify/blocked.h) */
	uint32_t near;    /* mails at workers of this node */
	uint32_t datagrams; /* asks with `is_counted` */
};

/* Where answers wait for commits (commit_wait.h), so many mails at most are at workers of this node: a silent replica leaves the rest to other nodes' keys. */
enum { ASKS_NEAR_MAX = MAILS_MAX / 4 };
/* A pass waits for its answers again so often: each time for as long as forwarding has patience, so for three seconds in all. */
enum { ASK_REPEATS_MAX = 3 };

/* Who waits for a pass. */
struct asker {
	struct blocks *blocks;
	struct connection id; /* all zero for a datagram */
	uint8_t service;
};

static inline struct asker
asker_of_turn(const struct turn *turn)
{
	return (struct asker){ turn->blocks, turn->id, turn->service };
}

void ask_line_add(struct ask_line *line, struct ask *ask);
/* The line must not be empty. */
struct ask *ask_line_take(struct ask_line *line);

/* At home. */

/*
 * A pass that has been parsed, its requests behind the burst's. NULL: it is to be run now; what nobody can be asked for is
 * answered BUSY. Else it waits, and the connection with it. So many of its first requests as `held` says have their items already.
 * `deferred`: its writes are too much work for this round (budget.h), so this worker is asked like another one.
 */
struct ask *ask_pass(struct serve *serve, struct burst *burst, const struct asker *asker, struct view input,
    uint32_t count, uint32_t held, bool deferred) ON_WORKER;
/* Copies a pass, with the responses of its OP_ANSWERED requests, and starts nothing. NULL: no block. */
struct ask *ask_of_pass(const struct asker *asker, struct view input, const struct request *requests,
    const struct response *responses, uint32_t count);
/* Sends what waits for a mail, as far as there are any, or flushes. Once a burst, behind its requests, which may be of the same connection. */
void asks_start(struct serve *serve, struct burst *burst) ON_WORKER;
/* A mail came home. When it was the last one, the connection is resumed. */
void ask_home(struct serve *serve, struct burst *burst, struct mail *mail) ON_WORKER;
/*
 * The connection has a turn, and the ask is ready: puts the requests behind the burst's, with the responses that are there.
 * False: others are to be asked first, because of a flush, or because slots have moved to other nodes meanwhile. Then the connection waits again.
 */
bool ask_restore(struct serve *serve, struct burst *burst, struct ask *ask) ON_WORKER;
/* Copies the values that are in the control core's memory, and returns that memory. */
void ask_return_loan(struct ask *ask);
/* Lets go of all that it has: blocks, pins, what the core has lent. */
void ask_release(struct serve *serve, struct ask *ask) ON_WORKER;

/* Answers that wait (commit_wait.h). */

/* Copies requests with the bytes that they refer to, `input`. NULL: no block. The caller says who waits: id and service. */
struct ask *ask_take(struct blocks *blocks, struct view input, const struct request *requests, uint32_t count);
/* Keeps the responses of requests `ops` beyond the burst: values stay in their items, pinned, or are copied. */
void ask_keep(struct ask *ask, const struct response *responses, uint64_t ops);
/* An answer that did not come in time, or a value without room: "busy", but for a write, which may have happened. */
void ask_lose(struct response *response, const struct request *request, enum op_status busy);
/* ... for all requests of an ask that this worker has run. */
void ask_time_out(struct ask *ask);
/*
 * Asks once more for requests whose answers were lost with their slots' leader: writes under their numbers, as whoever leads the slots now knows what was
 * executed. The connection goes on waiting. False: there are none, or that was done often enough.
 */
bool ask_repeat(struct serve *serve, struct ask *ask) ON_WORKER;
/* Of a write that was asked for again, "nothing was executed" is true of the last try only. */
void ask_doubt(const struct ask *ask, struct response *responses);
/* Nothing is left to be asked or waited for: the asker is resumed. If it is gone, the ask is released. */
void ask_finish(struct serve *serve, struct burst *burst, struct ask *ask) ON_WORKER;

/* Where asked. */

/* Starts to load the requests that a mail names, or their responses if it is done. */
void ask_prefetch(const struct mail *mail);
/* Puts the requests that the frame's mail names behind the burst's. */
void ask_parse(struct burst *burst, struct frame *frame);
/* Starts to load the memory that ask_answer() will write. */
void ask_prefetch_answers(const struct mail *mail);
/* Writes the responses of the frame's requests into the ask. */
void ask_answer(struct burst *burst, const struct frame *frame);

#endif
