/*
 * run_handler.h - runs a handler (call.h) within an attempt (attempt.h).
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_REDIS_RUN_RUN_HANDLER_H
#define SERVE_REDIS_RUN_RUN_HANDLER_H

#include "serve/redis/run/attempt.h"
#include "serve/redis/run/call.h"

/* Runs a command for the attempt's client, and writes its reply. Returns OK, or the reason to abort. */
enum op_status handler_run(struct attempt *attempt, const struct resp_command *command, const struct resp_args *args,
    struct writer *out) ON_WORKER;
/* The same in two steps, for a command that has no text. The caller sets the arguments between them. */
void handler_begin(struct call *call, struct attempt *attempt, enum resp_verb verb, uint8_t database);
enum op_status handler_call(struct call *call, struct writer *out) ON_WORKER;
/* Instead of handler_call(): only calls the handler, whose reply is in call->out. All arguments are held. */
void handler_invoke(struct call *call, const struct resp_args *args, bool resp3, const struct writer *out) ON_WORKER;

#endif
