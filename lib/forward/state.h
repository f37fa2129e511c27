/*
 * state.h - internal interface of lib/forward: forward.c (jobs), calls.c, init.c (setup and teardown), post.c (outgoing
 *   messages), ask.c (jobs of asks), flow.c and held.c (flow control), parts.c (long values), owner.c (other nodes'
 *   frames), flushed.c and repair.c. forward.h defines *job* and *call*.
 *
 * Threads: none. Memory: struct forward's. Only this folder includes this header.
 */
#ifndef FORWARD_STATE_H
#define FORWARD_STATE_H

#include "forward/forward.h"
#include "proto/native/native.h"
#include "proto/peer/batch.h"

/* forward.c */

/* Parses the mail's operations into forward->requests. Returns false if the frame cannot be run. */
bool forward_parse(struct forward *forward, struct now now, struct mail *mail, uint32_t *count);
/* Returns the results of the next response frame in an answer. The frames' lengths must have been validated. */
static inline struct reader
forward_next_results(struct reader *frames)
{
	uint16_t len = reader_le16(frames);
	struct view frame = reader_view(frames, len);

	return reader_of(frame.data + NATIVE_HEADER_LEN, frame.len - NATIVE_HEADER_LEN);
}

/* Handles a member's answer to a call. `from` must be the member that was asked. */
void forward_answer(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
void forward_mail_to(struct forward *forward, struct mail *mail, uint8_t to);

/* Like forward_call_take(), but answers `ops` with BUSY if no call is free. */
struct forward_call *forward_call_new(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Fails operations of a call with a local status. */
void forward_call_fail(struct forward *forward, const struct forward_call *call, uint64_t ops, enum op_status status);
/* Sends the mail home if all calls of the job have ended and no further calls follow. */
void forward_finish_if_done(struct forward *forward, struct now now, struct forward_job *job);
/* Fails operations of a job with a local status. */
void forward_fail(struct forward_job *job, uint64_t ops, enum op_status status);
/*
 * Fails operations that were run but whose results are lost. Reads get `status`. All others get OWNER_TIMEOUT, because
 * they may have taken effect.
 */
void forward_results_lost(struct forward_job *job, uint64_t ops, enum op_status status);
/* Takes a call and queues it for sending. Answers `ops` with BUSY if no call is free. */
struct forward_call *forward_call_add(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Makes calls to the owners of `ops`. The job's `count` requests must be in forward->requests. */
void forward_ask_owners(struct forward *forward, struct now now, struct forward_job *job, uint32_t count,
    uint64_t ops);
/* Makes calls to one member, in the job's protocol. */
void forward_ask_one(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Sets the status of operations, whatever it was before. */
void forward_set_status(struct forward_job *job, uint64_t ops, enum op_status status);
/* Fails the operations that have not been sent yet, when a job ends early. */
void forward_fail_later(struct forward_job *job);
/* Restarts the job's timeout. */
void forward_extend(struct forward *forward, struct now now, struct forward_job *job);

/* calls.c */

struct forward_call *forward_queue_take(struct forward_queue *queue);
/* Returns the call with this id if it was sent and has not ended, or NULL. */
struct forward_call *forward_call_find(struct forward *forward, uint64_t id);
/* Takes a new call for a job, without queueing it. Returns NULL if no call is free. */
struct forward_call *forward_call_take(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Queues a call for sending. */
void forward_call_queue(struct forward *forward, struct forward_call *call);
/* Retries `ops` soon, at the owner that the table names then. `why` is their status if the job times out first. */
void forward_wait(struct forward *forward, struct now now, struct forward_job *job, uint64_t member, uint64_t ops,
    enum op_status why);
/* The initial id of the call at `index`, which depends on the boot id. Its first use has the next id. */
uint64_t forward_call_first(uint64_t boot, uint32_t index);
/* Returns a call to the free list, and gives it a new id. */
void forward_call_release(struct forward *forward, struct forward_call *call);
/* Removes a call from its job. If the call is in a queue, the queue frees it later. */
void forward_call_end(struct forward *forward, struct forward_call *call);

/* post.c */

/* Queues a record without a body. False: too many are queued. */
bool forward_notify(struct forward *forward, struct forward_notice notice);
/* Whether the link takes no answers for this member now. Answers for other members overtake them. */
bool forward_is_clogged(const struct forward *forward, uint64_t member);

/* ask.c */

bool forward_ask_init(struct forward *forward);
void forward_ask_deinit(struct forward *forward);
/* Copies the mail's requests into forward->requests, and returns their number. */
uint32_t forward_ask_parse(struct forward *forward, const struct forward_job *job);
void forward_ask_set_status(struct forward_job *job, uint64_t ops, enum op_status status);
/* Makes a call for the requests of one owner. Requests that do not fit its message are sent later. */
void forward_ask_member(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Composes a call's record in forward->batch. */
struct call_record forward_ask_compose(struct forward *forward, struct now now, const struct forward_call *call);
/* Reads the responses from an answer. Returns those of `ops` that had one. */
uint64_t forward_ask_results(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops,
    struct view body);
/* Call when all calls of the job have ended. Returns whether requests were left to send. */
bool forward_ask_next(struct forward *forward, struct now now, struct forward_job *job);
/* Lends the responses' values to the mail before it returns home. */
void forward_ask_finish(struct forward *forward, struct forward_job *job);
/* Runs requests on this node, for another member or for this node itself. */
void forward_ask_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* Call when a worker has run its part of an ask. */
void forward_ask_ran(struct forward *forward, struct now now, struct mail *mail);
/* Frees another node's ask, with its pins and mails. */
void forward_ask_give(struct forward *forward, struct forward_ask *own);
/* Frees the blocks that workers have returned. */
void forward_take_back(struct forward *forward);

/* parts.c */

static inline bool
forward_has_parts_left(const struct forward_call *call)
{
	return call->parts_taken < call->parts_len;
}

/* The bytes of the long values among these requests. */
uint64_t forward_parts_len(const struct ask *ask, uint64_t ops);
/* Composes the next part of a call. */
void forward_parts_post(struct forward *forward, const struct forward_call *call, struct forward_post *post);
/* In place of that, for a call to this node itself. */
void forward_parts_copy(struct forward *forward, struct now now, struct forward_call *call);
/* A CALL_PART_TAKEN, or a CALL_PART, has arrived. */
void forward_parts_on_taken(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
void forward_parts_take(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* The parts of a batch that has not come yet, or NULL. */
struct forward_arrival *forward_parts_find(struct forward *forward, uint64_t from, uint64_t call);
void forward_parts_drop(struct forward *forward, struct forward_arrival *arrival);
/* Drops those whose askers have fallen silent; with `now` NULL, all. */
void forward_parts_expire(struct forward *forward, const struct now *now);

/* working.c */

/* Owner: reports progress to the senders of batches that are queued at a worker. */
void forward_working_report(struct forward *forward, struct now now);
/* Asking node: restarts the timeout of the call's job. */
void forward_working_on_report(struct forward *forward, struct now now, uint64_t from, uint64_t id);

/* held.c */

void forward_asks_add(struct forward_asks *line, struct forward_ask *own);
/* Composes the next answer of an ask in forward->batch. Its `ops` are 0 if all responses wait for a pull. */
struct call_record forward_answer_compose(struct forward *forward, struct now now, const struct forward_ask *own);
/* Whether an ask has an answer that the link may take. That ask is then first in forward->asks. */
bool forward_ask_due(struct forward *forward);
/* Requeues the asks that were set aside for clogged members. */
void forward_ask_again(struct forward *forward);
/* Composes the next message of the first ask in forward->batch. */
struct view forward_ask_answer(struct forward *forward, struct now now);
/* Call when the link has taken that message, or the asking node is `gone`. */
void forward_ask_answered(struct forward *forward, struct now now, bool gone);
/* A CALL_PULL has arrived. */
void forward_held_pull(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* Drops the answers that their askers no longer want. */
void forward_held_expire(struct forward *forward, struct now now);

/* flow.c */

/* Holds a new call, whose request has `bytes`, until its turn. */
void forward_flow_request(struct forward *forward, struct forward_call *call, uint32_t bytes);
/* Whether the call waits for its turn, and so does not fail at its job's deadline. */
bool forward_flow_outlives_deadline(const struct forward_call *call);
/* Results of the call have arrived: restarts deadlines. */
void forward_flow_on_results(struct forward *forward, struct now now, struct forward_call *call);
/* A CALL_HELD has arrived. */
void forward_flow_held(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* Takes the call out of its window and out of the held calls. */
void forward_flow_leave(struct forward *forward, struct forward_call *call);
/* The call has timed out. If it was a transfer, the calls that are held for its member fail in the next step. */
void forward_flow_timed_out(struct forward *forward, const struct forward_call *call);
/* Gives held calls their turns. */
void forward_flow_step(struct forward *forward, struct now now);
/* There is a new table: requests that were not sent yet go to the waiting calls, which are routed again. */
void forward_flow_reroute(struct forward *forward, struct now now);

/* owner.c */
/* Runs a frame on this node, for another member, or for this node if it has become the slots' leader meanwhile. */
void forward_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* Call when a worker has run such a frame. */
void forward_ran(struct forward *forward, struct now now, struct mail *mail);
/* Refuses a call, which may come from this node itself. */
void forward_refuse_call(struct forward *forward, struct now now, uint64_t from, const struct call_record *record,
    uint64_t ops, enum op_status status);
/* Takes a mail for a call that a node has forwarded. Returns NULL if no mail is free. */
struct mail *forward_slot_take(struct forward *forward, uint64_t from, const struct call_record *record);
/* Whether the asker has another epoch than this node. */
bool forward_tables_differ(const struct forward *forward, const struct call_record *record);
/*
 * Whether the different epoch prevents a request from running. A newer table may give this node slots that another node
 * led meanwhile, and for which it has only old values (store/fence.h). Leaders flush their slots only in the asking
 * node's epoch (flushed.c).
 */
bool forward_needs_table(const struct forward *forward, const struct call_record *record,
    const struct request *request);
/* Returns the worker that owns the request's shard. A request without a shard goes to any worker. */
uint32_t forward_worker_of(const struct forward *forward, const struct request *request);

/* flushed.c */

/* Starts a round of flushes with the other members. */
void forward_ask_all(struct forward *forward, struct forward_job *job, uint64_t ops);
void forward_flush_answer(struct forward *forward, struct now now, const struct forward_call *call, uint64_t ops,
    const struct call_record *record);
/* The member will not answer. True: the call is a flush, and its job waits for the next epoch instead of failing. */
bool forward_flush_lost(struct forward *forward, const struct forward_call *call);
/* Retries a flush after forward_wait(). */
void forward_flush_retry(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* All calls of job->flush_round have ended: makes further calls, or ends the round. */
void forward_flush_next(struct forward *forward, struct now now, struct forward_job *job);
/* There is a new table: rounds of earlier epochs stop waiting for answers. */
void forward_flush_follow(struct forward *forward, struct now now);
/* A job ends: its flushes are PARTIAL unless they were carried out under one epoch. */
void forward_flush_finish(struct forward *forward, struct forward_job *job);
void forward_note_absent(struct forward *forward, uint64_t member);

/* refused.c */

/* Whether the response frames of an answer refuse a write because of its consistency level. */
bool forward_has_level_refusal(struct view body);

/* repair.c */

/* Holds a frame that a worker has returned, until the replicas have been asked for its missing keys. */
void forward_repair_hold(struct forward *forward, struct mail *mail);

/* settled.c: these work on the requests that were parsed last */

/*
 * Returns `ops` without the reads that precede a write to the same slot. That write may have been executed, and a
 * retried read must not see it.
 */
uint64_t forward_repeatable(const struct forward *forward, uint32_t count, uint64_t ops);

/* Whether all writes among `ops` are numbered, so that they can be retried. */
bool forward_is_numbered(const struct forward *forward, uint32_t count, uint64_t ops);
/* Records the floors in native frames: their client has settled all writes with lower numbers. */
void forward_note_settled(struct forward *forward, uint32_t count);
/* Returns the requests that a later frame of their client has settled, as bits by index. */
uint64_t forward_settled(struct forward *forward, uint32_t count);

#endif
