/*
 * commands.h - runs the commands of a step, one after the other, within an attempt (attempt.h).
 *
 * How: each command is read, judged, and given to its handler (call.h). Those of a transaction come as a text
 *   (proto/resp/delegate/step_text.h), and those of a script as arguments.
 * Threads: the owner, or its step thread. Memory: the attempt's.
 */
#ifndef SERVE_REDIS_RUN_COMMANDS_H
#define SERVE_REDIS_RUN_COMMANDS_H

#include "script/script.h"
#include "serve/redis/run/attempt.h"

/* Runs the delegated text, and appends its replies to the attempt's. Returns OK, or the reason to abort. */
enum op_status commands_run(struct attempt *attempt) ON_WORKER;
/* The same for one command of a script. If the script may not call it, the reply is an error. */
enum op_status commands_call(struct attempt *attempt, const struct script_call *call, struct writer *out) ON_WORKER;
/* Whether the step's user may run a command. */
bool commands_permit(const struct attempt *attempt, const struct resp_command *command, const struct resp_args *args);

#endif
