/*
 * run.h - runs a handler (call.h) within an attempt (serve/command/attempt.h).
 *
 * Threads: the owner. Memory: the attempt's workspace.
 */
#ifndef SERVE_HANDLER_RUN_H
#define SERVE_HANDLER_RUN_H

#include "serve/command/attempt.h"

/* Runs the only request of a nested connection's pass, and writes its reply. Returns OK, or the reason to abort. */
enum op_status handler_run(struct attempt *attempt, struct resp_nested *nested, struct writer *out) ON_WORKER;

#endif
