/*
 * run_handler.h - runs a handler (call.h) within an attempt (attempt.h).
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_RUN_HANDLER_H
#define SERVE_REDIS_RUN_RUN_HANDLER_H

#include "serve/redis/run/attempt.h"
#include "serve/redis/run/call.h"

/* Runs the only request of a nested connection's pass, and writes its reply. Returns OK, or the reason to abort. */
enum op_status handler_run(struct attempt *attempt, struct resp_nested *nested, struct writer *out) ON_WORKER;
/* The same in two steps, for a command that has no text. The caller sets the arguments between them. */
void handler_begin(struct call *call, struct attempt *attempt, enum resp_verb verb, uint8_t database);
enum op_status handler_call(struct call *call, struct writer *out) ON_WORKER;

#endif
