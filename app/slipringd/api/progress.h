/*
 * progress.h - the progress of long tasks, as the control plane reports it; private to the control plane.
 *
 * Purpose: the node loads its own data. Backups and restores run in the command line tool, which reports their
 *   progress with POST /v1/progress. A report expires, so a command that was killed does not stay in the list.
 * Threads: the HTTP thread. Memory: fixed; the caller owns the JSON results.
 * Bounds: API_TASKS_MAX tasks. A further one replaces the task whose last report is oldest.
 */
#ifndef SLIPRINGD_API_PROGRESS_H
#define SLIPRINGD_API_PROGRESS_H

#include "control/http.h"
#include "slipringd/api/api.h"

enum { API_TASKS_MAX = 8, API_TASK_EXPIRY_MS = 5000 };

struct api_task {
	const char *name; /* static */
	json_int_t id, items;
	double fraction;
	uint64_t expiry_ms; /* clock_ms() */
};

struct api_progress {
	struct api_task tasks[API_TASKS_MAX];
};

/* The member `progress` of /cluster/status. */
json_t *api_progress_list(const struct api_progress *progress, uint64_t now_ms);
void api_progress_post(struct api_progress *progress, uint64_t now_ms, const struct http_request *request,
    struct http_reply *reply);
/* Answers any request that needs the workers or the cluster, and /readyz, while the node loads its data. */
void api_progress_answer_loading(const struct api_config *config, const struct http_request *request,
    struct http_reply *reply);

#endif
