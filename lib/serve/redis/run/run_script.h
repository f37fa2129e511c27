/*
 * run_script.h - runs a script within an attempt (attempt.h), and executes its commands; private to this folder.
 *
 * A script's commands write to the attempt's write set. So a script that exceeds a limit changes nothing. One that
 * fails by an error of its own keeps its earlier writes, as in Redis.
 * With resp.scripts off, only the node's own texts run (proto/resp/script_text.h).
 * Threads: the owner, or its step thread. Memory: the interpreter is created for a worker's first script.
 */
#ifndef SERVE_REDIS_RUN_RUN_SCRIPT_H
#define SERVE_REDIS_RUN_RUN_SCRIPT_H

#include "serve/redis/run/attempt.h"

/* Runs an expanded command (proto/resp/delegate/eval.h), and appends its reply. Returns OK, or the reason to abort. */
enum op_status run_script(struct attempt *attempt, const struct resp_command *command,
    const struct resp_args *args) ON_WORKER;

#endif
