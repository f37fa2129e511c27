#include "slipringd/api/progress.h"

#include <stdio.h>
#include <string.h>

#include "proto/persistence.h"
#include "slipringd/persistence/status.h"

static json_t *
task_object(const char *name, double fraction, json_int_t items)
{
	return json_pack("{s:s, s:f, s:I}", "task", name, "fraction", fraction, "items", items);
}

json_t *
api_progress_list(const struct api_progress *progress, uint64_t now_ms)
{
	json_t *list = json_array();

	for (const struct api_task *task = progress->tasks; task < progress->tasks + API_TASKS_MAX; task++)
		if (task->expiry_ms > now_ms)
			json_array_append_new(list, task_object(task->name, task->fraction, task->items));
	return list;
}

static bool
parse_report(const struct http_request *request, struct api_task *task)
{
	static const char *const names[] = { "backup", "verify", "restore" };
	json_t *body = json_loadb(request->body, request->body_len, 0, NULL);
	const char *name;
	int ended = 0;

	if (body && json_unpack(body, "{s:I, s:s, s:F, s:I, s?b}", "id", &task->id, "task", &name, "fraction",
	    &task->fraction, "items", &task->items, "ended", &ended) == 0)
		for (size_t i = 0; i < sizeof names / sizeof *names; i++)
			if (strcmp(name, names[i]) == 0)
				task->name = names[i];
	if (ended)
		task->expiry_ms = 0;
	json_decref(body);
	return task->name && task->fraction >= 0 && task->fraction <= 1 && task->items >= 0;
}

/* The entry with this id, or else the one that expires first. */
static struct api_task *
find_entry(struct api_progress *progress, json_int_t id)
{
	struct api_task *oldest = progress->tasks;

	for (struct api_task *task = progress->tasks; task < progress->tasks + API_TASKS_MAX; task++) {
		if (task->name && task->id == id)
			return task;
		if (task->expiry_ms < oldest->expiry_ms)
			oldest = task;
	}
	return oldest;
}

void
api_progress_post(struct api_progress *progress, uint64_t now_ms, const struct http_request *request,
    struct http_reply *reply)
{
	struct api_task task = { .expiry_ms = now_ms + API_TASK_EXPIRY_MS };

	if (!parse_report(request, &task)) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "the body must have id, task (backup, verify or restore), "
		    "fraction (0 to 1) and items");
		return;
	}
	*find_entry(progress, task.id) = task;
	reply->json = json_pack("{s:o}", "progress", api_progress_list(progress, now_ms));
}

void
api_progress_answer_loading(const struct api_config *config, const struct http_request *request,
    struct http_reply *reply)
{
	const struct persistence_state *state = node_config(config->node)->serve.persistence;
	const char *node = config->config->node_id;
	char progress[LOADING_TEXT_SIZE], text[LOADING_TEXT_SIZE + 24];
	const double fraction = persistence_status_loading(state, progress);
	struct shard_stats stats;

	snprintf(text, sizeof text, "loading its data: %s", progress);
	if (request->route == ROUTE_READYZ) {
		reply->status = refusals[REFUSAL_LOADING].status;
		reply->json = json_pack("{s:s, s:s, s:[s]}", "status", "unready", "node", node, "reasons", text);
		return;
	}
	store_stats(node_store(config->node), &stats);
	http_refuse(reply, REFUSAL_LOADING, text);
	json_object_set_new(reply->json, "node_id", json_string(node));
	json_object_set_new(reply->json, "progress",
	    json_pack("[o]", task_object("load", fraction, (json_int_t)stats.items)));
}
