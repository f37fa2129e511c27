/*
 * task.h - shows the progress of a backup or restore on the terminal, and reports it to the control plane's node.
 *
 * How: the node forgets a report after a few seconds (slipringd/api/progress.h), so one is sent every second. A node
 *   that refuses a report gets no more, and the command goes on: its release is older, or the token may only read.
 * Errors: while a task runs, cli_fail() only stores its message, because most failures are tried again.
 * Threads: one. Memory: the caller's.
 */
#ifndef SLIPRING_TASK_H
#define SLIPRING_TASK_H

#include "transfer.h"

struct task {
	struct cli *cli;
	const char *name; /* of the step, as the node knows it */
	struct progress bar;
	uint64_t id, report_ns, begin_ns;
	bool is_refused;
};

void task_begin(struct task *task, struct cli *cli);
/* Begins a step: "backup", "verify" or "restore". `done` names the items on the terminal, such as "saved". */
void task_step(struct task *task, const char *name, const char *done);
/* `done` and `total` have any unit. It waits for the native operations in flight whenever it sends a report. */
void task_show(struct task *task, uint64_t done, uint64_t total, uint64_t items);
/* Removes the bar and the node's entry. Returns the last error message. */
const char *task_end(struct task *task);
double task_seconds(const struct task *task);

#endif
