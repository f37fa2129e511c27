/*
 * flush.h - FLUSH: everything that this node executes requests for is gone.
 *
 * Purpose: without copies the whole store is flushed by one word (store_flush), which is no write. With copies only the slots that this node leads
 *   are, and that is a write: replicas do the same, and the answer waits for them (commit_wait.h).
 *   So does every answer that may have seen the flush.
 *   A delayed flush is two writes: its deadline (store/deadline.h), and later the flush itself.
 * Threads: the worker's lcore; any worker flushes for all of them.
 */
#ifndef SERVE_FLUSH_H
#define SERVE_FLUSH_H

#include "serve/state.h"

/*
 * When: wall ms; 0, or what is past, is now. OP_STATUS_OK or BUSY; PARTIAL if other nodes have flushed under the table of another epoch, so that
 * a slot may have been flushed by nobody (mail.flush_epoch; 0: there are no others).
 */
enum op_status flush_execute(struct serve *serve, const struct now *now, uint64_t when_ms, uint64_t epoch) ON_WORKER;
/* With replicas, before the requests of each burst: flushes the slots of this node whose deadline has passed. */
void flush_if_due(struct serve *serve, const struct now *now) ON_WORKER;

#endif
