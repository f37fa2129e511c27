/*
 * state.h - what the files of this folder share: forward.c (jobs), calls.c, life.c (start and end), post.c (messages
 *   out), memcached.c (jobs of memcached frames), ask.c (jobs of connections' asks), flow.c and held.c (flow control),
 *   owner.c (other nodes' frames), flushed.c and repair.c.
 *
 * Threads: none. Memory: struct forward's. Nobody else includes this.
 */
#ifndef FORWARD_STATE_H
#define FORWARD_STATE_H

#include "forward/forward.h"
#include "proto/answers.h"
#include "proto/native/native.h"
#include "proto/peer/batch.h"

/* forward.c */

/* The mail's operations parsed into forward->requests; false: not a frame that can be run. */
bool forward_parse(struct forward *forward, struct now now, struct mail *mail, uint32_t *count);
/* The results of the next response frame in an answer, whose frames have been found to fit. */
static inline struct reader
forward_next_results(struct reader *frames)
{
	uint16_t len = reader_le16(frames);
	struct view frame = reader_view(frames, len);

	return reader_of(frame.data + NATIVE_HEADER_LEN, frame.len - NATIVE_HEADER_LEN);
}

/* What a member says to a call; `from` must be whom it asked. */
void forward_answer(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
void forward_mail_to(struct forward *forward, struct mail *mail, uint8_t to);

/* As forward_call_take(), but answers `ops` by BUSY if there is no call left. */
struct forward_call *forward_call_new(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Operations of a call that are answered by a status of this node; a range that fails is a matter of its round. */
void forward_call_fail(struct forward *forward, const struct forward_call *call, uint64_t ops, enum op_status status);
/* The mail goes home when all calls of the job have ended, and none follow. */
void forward_finish_if_done(struct forward *forward, struct now now, struct forward_job *job);
/* Operations of a job that are answered by a status of this node. */
void forward_fail(struct forward_job *job, uint64_t ops, enum op_status status);
/* Operations that were run and whose results are lost: of what only reads `status` says why; of all else, OWNER_TIMEOUT that it may have happened. */
void forward_results_lost(struct forward_job *job, uint64_t ops, enum op_status status);
/* A call to be posted, appended to the queue; when there is none left, BUSY. */
struct forward_call *forward_call_add(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Calls to the owners of the operations named, requests [0, count) being in forward->requests. */
void forward_ask_owners(struct forward *forward, struct forward_job *job, uint32_t count, uint64_t ops);
void forward_note_kinds(struct forward *forward, struct forward_job *job, uint32_t count);
/* Calls to one member, in the job's protocol. */
void forward_ask_one(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Sets the status of operations, whatever it was before. */
void forward_set_status(struct forward_job *job, uint64_t ops, enum op_status status);
/* Bits of a record as operations of the call. */
uint64_t forward_ops_of(const struct forward_call *call, uint64_t bits);
/* From now on for another FORWARD_PATIENCE_NS. */
void forward_extend(struct forward *forward, struct now now, struct forward_job *job);

/* calls.c */

struct forward_call *forward_queue_take(struct forward_queue *queue);
/* The call with this number if it was asked and has not ended, or NULL. */
struct forward_call *forward_call_find(struct forward *forward, uint64_t id);
/* A new call of a job, in no queue yet. NULL: there is none left. */
struct forward_call *forward_call_take(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Appends a call to those that are to be posted. */
void forward_call_queue(struct forward *forward, struct forward_call *call);
/* Asked again soon, of whom the table names then; `why` is the answer if the job's time ends before. */
void forward_wait(struct forward *forward, struct now now, struct forward_job *job, uint64_t member, uint64_t ops,
    enum op_status why);
/* The number before the first one of the call at `index`, in a life of the node. */
uint64_t forward_call_first(uint64_t boot, uint32_t index);
/* Back to the free ones; its number is another one then. */
void forward_call_release(struct forward *forward, struct forward_call *call);
/* Out of its job; while it stands in a queue, the queue lets go of it later. */
void forward_call_end(struct forward *forward, struct forward_call *call);

/* memcached.c */

bool forward_memcached_init(struct forward *forward);
void forward_memcached_deinit(struct forward *forward);
/* Requests of the frame into forward->requests; returns how many. */
uint32_t forward_memcached_parse(struct forward *forward, struct now now, const struct forward_job *job);
/* A place for the answers of a mail, in the mail. */
void forward_memcached_open(struct forward_job *job);
void forward_memcached_start(struct forward *forward, struct now now, struct forward_job *job);
void forward_memcached_set_status(struct forward_job *job, uint64_t ops, enum op_status status);
/* Calls for operations of one owner: as many as there are frames. */
void forward_memcached_ask(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* Appends a queued call's record to a message, in native words; false: no room. */
bool forward_memcached_compose(struct forward *forward, struct now now, const struct forward_call *call,
    struct writer *out);
/* What a record's bits say of a call's frame as the job's operations (or ranges). */
uint64_t forward_memcached_ops(const struct forward_call *call, uint64_t bits);
/* Takes results out of response frames; which of the call's ops had one. */
uint64_t forward_memcached_results(struct forward *forward, struct now now, struct forward_call *call, struct view body);
/* Takes responses out of a batch; which of `ops` had one. */
uint64_t forward_memcached_batch(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops,
    struct view body);
/* All calls of the job have ended: whether there are others now. */
bool forward_memcached_next(struct forward *forward, struct now now, struct forward_job *job);
/* The job ends before its time: what has no answer yet. */
void forward_memcached_cut(struct forward_job *job);
/* The mail takes the answers home. */
void forward_memcached_finish(const struct forward_job *job);

/* post.c */

/* Queues a record without a body. False: too many are queued. */
bool forward_notify(struct forward *forward, struct forward_notice notice);
/* Answers for this member wait, and others' pass them. */
bool forward_is_clogged(const struct forward *forward, uint64_t member);

/* ask.c */

bool forward_ask_init(struct forward *forward);
void forward_ask_deinit(struct forward *forward);
/* The mail's requests into forward->requests; returns how many. */
uint32_t forward_ask_parse(struct forward *forward, const struct forward_job *job);
void forward_ask_set_status(struct forward_job *job, uint64_t ops, enum op_status status);
/* A call for requests of one owner; what does not fit its message comes later. */
void forward_ask_member(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* A call's record, in forward->batch: of a connection's requests, or of a memcached frame's. */
struct call_record forward_ask_compose(struct forward *forward, struct now now, const struct forward_call *call);
/* Takes responses out of an answer; which of `ops` had one. */
uint64_t forward_ask_results(struct forward *forward, struct now now, struct forward_job *job, uint64_t ops, struct view body);
/* All calls of the job have ended: whether there was something left. */
bool forward_ask_next(struct forward *forward, struct now now, struct forward_job *job);
/* The job ends before its time. */
void forward_ask_cut(struct forward_job *job);
/* The mail takes the responses' values home. */
void forward_ask_finish(struct forward *forward, struct forward_job *job);
/* Runs requests here: for another member, or for ourselves. */
void forward_ask_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* A worker has run its part. */
void forward_ask_ran(struct forward *forward, struct now now, struct mail *mail);
/* Frees another node's ask, with its pins and mails. */
void forward_ask_give(struct forward *forward, struct forward_ask *own);
/* Frees the blocks that workers have returned. */
void forward_take_back(struct forward *forward);

/* working.c */

/* Owner: tells the askers of batches that wait for their turns at a worker. */
void forward_working_report(struct forward *forward, struct now now);
/* Asker: the deadline of the call's job starts again. */
void forward_working_on_report(struct forward *forward, struct now now, uint64_t from, uint64_t id);

/* held.c */

void forward_asks_add(struct forward_asks *line, struct forward_ask *own);
/* The next answer of an ask, in forward->batch. Its `ops` are 0 if all responses wait for a pull. */
struct call_record forward_answer_compose(struct forward *forward, struct now now, const struct forward_ask *own);
/* Whether there is an answer that the link may take; it is the first one then. */
bool forward_ask_due(struct forward *forward);
/* Those that were put off are due, too. */
void forward_ask_again(struct forward *forward);
/* The next message of the first one, in forward->batch. */
struct view forward_ask_answer(struct forward *forward, struct now now);
/* It was taken, or its asker is gone. */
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
/* Runs a frame here: for another member, or for ourselves when the slots have become ours meanwhile. */
void forward_run(struct forward *forward, struct now now, uint64_t from, const struct call_record *record);
/* A worker has run it. */
void forward_ran(struct forward *forward, struct now now, struct mail *mail);
/* Refuses a caller, who may be this node. */
void forward_refuse_call(struct forward *forward, struct now now, uint64_t from, const struct call_record *record,
    uint64_t ops, enum op_status status);
/* A mail for an asker's call, forwarded; NULL: there is none. */
struct mail *forward_slot_take(struct forward *forward, uint64_t from, const struct call_record *record);
/* Whether the asker has another epoch than this node. */
bool forward_tables_differ(const struct forward *forward, const struct call_record *record);
/*
 * Whether that keeps a request from being run. A newer table may give us slots that were another node's meanwhile, of
 * which we have only old values (store/fence.h). Leaders flush their slots only under the asker's epoch (flushed.c).
 */
bool forward_needs_table(const struct forward *forward, const struct call_record *record,
    const struct request *request);
/* The worker of a request: its shard's owner; what has none goes to any. */
uint32_t forward_worker_of(const struct forward *forward, const struct request *request);

/* flushed.c */

/* Starts a round of flushes with the other members. */
void forward_ask_all(struct forward *forward, struct forward_job *job, uint64_t ops);
void forward_flush_answer(struct forward *forward, struct now now, const struct forward_call *call, uint64_t ops,
    const struct call_record *record);
/* The member will not answer. True: the call is a flush, and its job waits for the next epoch instead of failing. */
bool forward_flush_lost(struct forward *forward, const struct forward_call *call);
/* A call has waited (forward_wait). */
void forward_flush_retry(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops);
/* All calls of job->flush_round have ended: makes further calls, or ends the round. */
void forward_flush_next(struct forward *forward, struct now now, struct forward_job *job);
/* There is a new table: rounds of earlier epochs stop waiting for answers. */
void forward_flush_follow(struct forward *forward, struct now now);
/* A job ends: its flushes are PARTIAL unless they were carried out under one epoch. */
void forward_flush_finish(struct forward *forward, struct forward_job *job);
void forward_note_absent(struct forward *forward, uint64_t member);

/* refused.c */

/* Whether the body of an answer refuses a write because of its consistency level. */
bool forward_has_level_refusal(struct now now, const struct forward_job *job, struct view body);

/* repair.c */

/* Keeps a frame that a worker has given back, until replicas were asked. */
void forward_repair_hold(struct forward *forward, struct mail *mail);

/* settled.c, of the requests parsed last */

/* Of these, all but those in front of a write to the same slot: it may have happened, and they must not see it. */
uint64_t forward_repeatable(const struct forward *forward, uint32_t count, uint64_t ops);

/* Whether all writes among these are numbered, so that they may be asked for again. */
bool forward_is_numbered(const struct forward *forward, uint32_t count, uint64_t ops);
/* Native frames say below which number their client has settled everything. */
void forward_note_settled(struct forward *forward, uint32_t count);
/* Those that a later frame has settled, by index. */
uint64_t forward_settled(struct forward *forward, uint32_t count);

#endif
