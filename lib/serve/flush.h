/*
 * flush.h - FLUSH: removes all items of the slots that this node serves, or those of one database.
 *
 * Purpose: without replication, one atomic word flushes the whole store (store_flush), and that is not a staged write.
 *   With replication, only the slots that this node leads are flushed, by a replicated write. Its answer waits for the
 *   replicas (commit_wait.h), and so does every answer that may have seen the flush.
 *   A delayed flush is for database 0, and is two writes: its deadline (store/deadline.h), and later the flush itself.
 *   The flush of a database raises its fence (store/fence.h), also without replication.
 * Threads: the worker's lcore; any worker flushes for all of them.
 */
#ifndef SERVE_FLUSH_H
#define SERVE_FLUSH_H

#include "serve/state.h"
#include "store/write_set.h"

/*
 * Flushes at the request's expiry; 0 or a past time means now. `epoch` is the epoch in which the other nodes have
 * flushed (mail.flush_epoch), or 0 if there are none. Returns OP_STATUS_OK or BUSY, or PARTIAL if this node has another
 * epoch, because a slot may then have been flushed by no node.
 */
enum op_status flush_execute(struct serve *serve, const struct now *now, const struct request *request,
    uint64_t epoch) ON_WORKER;
/* The same for a client's request in a frame. */
void flush_answer(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct response *response) ON_WORKER;
/* Carries out the flushes of a single node's prepared write set, which must then be committed, unless this fails. */
enum op_status flush_in_step(struct serve *serve, const struct now *now, struct write_set *writes) ON_WORKER;
/* Before the requests of each burst: carries out the delayed flushes whose time has come. */
void flush_if_due(struct serve *serve, const struct now *now) ON_WORKER;

#endif
