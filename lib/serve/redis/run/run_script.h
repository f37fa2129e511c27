/*
 * run_script.h - runs a script within an attempt (attempt.h), and executes its commands; private to this folder.
 *
 * A script's commands have a nested connection of their own, and write to the attempt's write set. So a script that
 * exceeds a limit changes nothing. One that fails by an error of its own keeps its earlier writes, as in Redis.
 * Threads: the owner, or its step thread. Memory: the interpreter is created for a worker's first script.
 */
#ifndef SERVE_REDIS_RUN_RUN_SCRIPT_H
#define SERVE_REDIS_RUN_RUN_SCRIPT_H

#include "serve/redis/run/attempt.h"

/* Runs the script that attempt->nested has parsed, and appends its reply. Returns OK, or the reason to abort. */
enum op_status run_script(struct attempt *attempt) ON_WORKER;

#endif
