/*
 * run_handler.h - runs a handler (call.h) within an attempt (attempt.h).
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_RUN_HANDLER_H
#define SERVE_REDIS_RUN_RUN_HANDLER_H

#include "serve/redis/run/attempt.h"

/* Runs the only request of a nested connection's pass, and writes its reply. Returns OK, or the reason to abort. */
enum op_status handler_run(struct attempt *attempt, struct resp_nested *nested, struct writer *out) ON_WORKER;

#endif
