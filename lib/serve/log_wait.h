/*
 * log_wait.h - OP_PERSIST: a connection asks for a sync or a checkpoint, and may wait for it (proto/persistence.h).
 *
 * How: running the request takes a ticket. If the request is to wait, the commit wait queue (commit_wait.h) keeps its
 *   frame apart, and asks log_wait_is_over() in every round. The parser puts such a request into a pass of its own.
 * Request: `handle` is the enum persistence_task. `expiry_ms` is the wall_ms at which the wait ends: 0 does not wait,
 *   and UINT64_MAX has no limit.
 * Response: OK, DISK_FAILED or, when the time is over, OWNER_TIMEOUT. `number` is the ticket.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_LOG_WAIT_H
#define SERVE_LOG_WAIT_H

#include "serve/state.h"

void log_wait_begin(struct serve *serve, const struct request *request, struct response *response) ON_WORKER;

static inline bool
log_wait_is_wanted(const struct request *request)
{
	return request->op == OP_PERSIST && request->expiry_ms != 0;
}

/* If so, sets the response's status. */
bool log_wait_is_over(const struct serve *serve, const struct now *now, const struct request *request,
    struct response *response);
/* Begins the save for a stop, unless it has begun. Returns "saving", "ready" or "failed". */
const char *log_wait_prepare_stop(struct serve *serve, const struct now *now) ON_WORKER;

#endif
