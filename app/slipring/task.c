#include "task.h"

#include <sodium.h>
#include <string.h>

#include "clock.h"
#include "control.h"

enum { REPORT_SIZE = 200 };

static void
send_report(struct task *task, double fraction, uint64_t items, bool ended)
{
	static const char *const headers[] = { "Content-Type: application/json", NULL };
	struct complaint ignored = { .hold = true }, *complaint = task->cli->complaint;
	char body[REPORT_SIZE];
	struct control_request request = { "POST", "/v1/progress", headers, body, 0, 0 };
	struct control_answer answer;

	if (task->is_refused)
		return;
	request.body_len = (size_t)snprintf(body, sizeof body,
	    "{\"id\":%llu,\"task\":\"%s\",\"fraction\":%.4f,\"items\":%llu,\"ended\":%s}", (unsigned long long)task->id,
	    task->name, fraction, (unsigned long long)items, ended ? "true" : "false");
	cli_flush(task->cli);
	task->cli->complaint = &ignored;
	if (control_send(task->cli, &request, &answer) == EXIT_OK)
		task->is_refused = answer.status / 100 == 4;
	control_free(&answer);
	task->cli->complaint = complaint;
	task->report_ns = clock_ns() + NS_PER_SEC;
}

void
task_begin(struct task *task, struct cli *cli)
{
	*task = (struct task){ .cli = cli, .id = randombytes_random(), .begin_ns = clock_ns() };
	cli->complaint = cli_alloc(cli, sizeof *cli->complaint);
	cli->complaint->hold = true;
	interrupt_catch();
}

void
task_step(struct task *task, const char *name, const char *done)
{
	task->name = name;
	task->report_ns = 0;
	progress_start(&task->bar, done, !task->cli->json);
}

void
task_show(struct task *task, uint64_t done, uint64_t total, uint64_t items)
{
	progress_show(&task->bar, done, total, items);
	if (clock_ns() >= task->report_ns)
		send_report(task, progress_fraction(done, total), items, false);
}

const char *
task_end(struct task *task)
{
	progress_end(&task->bar);
	if (task->name)
		send_report(task, 1, 0, true);
	task->cli->complaint->hold = false;
	return task->cli->complaint->text;
}

double
task_seconds(const struct task *task)
{
	return (double)(clock_ns() - task->begin_ns) / 1e9;
}
