/*
 * script.h - runs Redis clients' Lua 5.1 scripts in a sandbox, within limits of work, memory and depth.
 *
 * Purpose: the interpreter is Debian's, unchanged. This folder adds what makes it safe on a worker: an environment that
 *   reaches no file and that no script can change (sandbox.c), and a meter (meter.c). The caller executes the commands
 *   of redis.call(), and undoes them if the script exceeds a limit (serve/redis/run/run_script.h).
 * Threads: one at a time. Memory: malloc. The interpreter keeps compiled scripts, and is replaced when it has grown.
 * Invariants: 1. No Lua error passes through the caller's code. 2. A script cannot catch the end of its limits.
 *   3. A script's result depends on no earlier script.
 * Bounds: script_run.memory for a run, and SCRIPT_KEPT_MAX between runs.
 */
#ifndef SCRIPT_SCRIPT_H
#define SCRIPT_SCRIPT_H

#include "base/allowance.h"
#include "base/bytes.h"
#include "proto/resp/delegate/eval.h"

enum { SCRIPT_KEPT_MAX = 4 << 20 };

/* A command of a script. */
struct script_call {
	const struct resp_args *args;
	bool resp3, read_only;
	struct view reply; /* set by `execute`; it lasts until the next command */
};

struct script_run {
	struct resp_eval eval;
	bool resp3;     /* of the client */
	bool clustered;
	bool timed;     /* CPU time counts as work too; without it a run is deterministic */
	uint64_t seed;  /* of math.random() */
	struct allowance *allowance;
	struct step_memory *memory; /* the interpreter may grow by `heap`, and raises that */
	struct writer *reply;
	/* Executes a command. Returns false to end the script. */
	bool (*execute)(void *context, struct script_call *call);
	/* Whether the script's user may run a command. NULL: it may. */
	bool (*permits)(void *context, const struct resp_command *command, const struct resp_args *args);
	/* With eval.lacks_text, for a script that must be compiled. Returns COMPOSED, or the script's reply. */
	enum resp_reply_code (*fetch_text)(void *context, struct view digest, struct view *text);
	void *context;
};

struct script_vm;

/* Returns NULL if memory is short. */
struct script_vm *script_create(void);
void script_destroy(struct script_vm *vm);

/*
 * Returns STEP_WITHIN_LIMITS once the reply is written, which may be the script's error. Otherwise the reply is void.
 * The end of a script by `execute` counts as STEP_LIMIT_WRITES.
 */
enum step_limit script_run(struct script_vm *vm, const struct script_run *run);

#endif
