/*
 * Reads a node's statistics from its control plane and gives them the native protocol's names. On the node's own
 * machine this is the only way, because the kernel cannot reach an address on a network card that the node drives.
 */
#include <stdio.h>
#include <string.h>

#include "base/counters.h"
#include "control.h"

enum { HTTP_OK = 200, HTTP_NOT_FOUND = 404 };

/* On failure, the message is stored in cli->complaint for the caller to report. `allowed` is an HTTP status. */
static json_t *
fetch_allowing(struct cli *cli, const char *path, long allowed, enum slipring_status *status)
{
	struct control_answer answer;
	json_t *json;

	cli->complaint->hold = true;
	*status = control_ask_allowing(cli, path, allowed, &answer) == EXIT_OK ? SLIPRING_OK : SLIPRING_UNREACHABLE;
	cli->complaint->hold = false;
	if (*status != SLIPRING_OK)
		return NULL;
	json = json_incref(answer.json);
	control_free(&answer);
	return json;
}

static json_t *
fetch(struct cli *cli, const char *path, enum slipring_status *status)
{
	return fetch_allowing(cli, path, HTTP_OK, status);
}

/* Copies the members of `from` into `object`, with a prefix before each name. */
static void
add_all(json_t *object, const char *prefix, const json_t *from)
{
	const char *name;
	json_t *value;
	char text[128];

	json_object_foreach((json_t *)from, name, value) {
		snprintf(text, sizeof text, "%s%s", prefix, name);
		json_object_set(object, text, value);
	}
}

static void
add_node(struct cli *cli, json_t *object, const json_t *stats)
{
	enum slipring_status ignored;
	json_t *cluster = fetch(cli, "/cluster/status", &ignored);

	json_object_set(object, "version", json_object_get(stats, "version"));
	json_object_set(object, "uptime_seconds", json_object_get(stats, "uptime_seconds"));
	json_set_number(object, "workers", json_array_size(json_object_get(stats, "workers")));
	json_object_set(object, "epoch", json_object_get(cluster, "epoch"));
	add_all(object, "", json_object_get(stats, "counters"));
	json_decref(cluster);
}

static json_t *
workers_group(struct cli *cli, enum slipring_status *status)
{
	json_t *workers = stats_control_workers(cli, status), *object = workers ? json_object() : NULL, *worker;
	char prefix[32];
	size_t i;

	json_array_foreach(workers, i, worker) {
		snprintf(prefix, sizeof prefix, "worker%zu_", i);
		add_all(object, prefix, worker);
	}
	json_decref(workers);
	return object;
}

json_t *
stats_control_object(struct cli *cli, const char *group, enum slipring_status *status)
{
	bool all = !*group;
	json_t *stats, *object;

	if (strcmp(group, "workers") == 0)
		return workers_group(cli, status);
	if (!all && strcmp(group, "drops") != 0 && strcmp(group, "refusals") != 0 && strcmp(group, "store") != 0) {
		*status = SLIPRING_NOT_FOUND;
		return NULL;
	}
	stats = fetch(cli, "/stats", status);
	if (!stats)
		return NULL;
	if (strcmp(group, "refusals") == 0 && !json_object_get(stats, "refusals")) {
		json_decref(stats);
		*status = SLIPRING_NOT_FOUND;
		return NULL;
	}
	object = json_object();
	if (all)
		add_node(cli, object, stats);
	if (all || strcmp(group, "drops") == 0)
		add_all(object, "drop_", json_object_get(stats, "drops"));
	if (strcmp(group, "refusals") == 0)
		add_all(object, "refusal_", json_object_get(stats, "refusals"));
	if (all || strcmp(group, "store") == 0)
		add_all(object, "", json_object_get(stats, "store"));
	json_decref(stats);
	return object;
}

json_t *
stats_control_workers(struct cli *cli, enum slipring_status *status)
{
	json_t *workers = fetch(cli, "/workers", status), *stats = workers ? fetch(cli, "/stats", status) : NULL,
	       *worker;
	size_t i;

	json_array_foreach(workers, i, worker) {
		json_t *counters = json_object_get(json_array_get(json_object_get(stats, "workers"), i), "counters");

		json_object_del(worker, "worker");
		for (int c = 0; c < COUNTER_COUNT; c++)
			if (!counter_is_core(c) && json_object_get(counters, counter_name(c)))
				json_object_set(worker, counter_name(c), json_object_get(counters, counter_name(c)));
	}
	if (!stats) {
		json_decref(workers);
		return NULL;
	}
	json_decref(stats);
	return workers;
}

json_t *
stats_control_sockets(struct cli *cli, enum slipring_status *status)
{
	return fetch(cli, "/sockets", status);
}

/* Why a node's figures are missing or incomplete, or NULL. */
static const char *
find_absence(const json_t *answer, const json_t *node)
{
	const json_t *absent;
	size_t i;

	json_array_foreach(json_object_get(answer, "absent"), i, absent)
		if (strcmp(json_text(absent, "node_id"), json_text(node, "node_id")) == 0)
			return absence_text(json_text(absent, "status"));
	return json_object_get(node, "stats") ? NULL : "no answer";
}

json_t *
stats_control_nodes(struct cli *cli, enum slipring_status *status)
{
	json_t *answer = fetch_allowing(cli, "/cluster/stats", HTTP_NOT_FOUND, status);
	json_t *nodes = json_object_get(answer, "nodes"), *node;
	size_t i;

	json_array_foreach(nodes, i, node) {
		const char *absence = find_absence(answer, node);

		json_set_text(node, "node", "%s", json_text(node, "node_id"));
		json_object_set(node, "taken_ns", json_object_get(json_object_get(node, "stats"), "clock_ns"));
		if (absence) {
			json_set_text(node, "error", "%s", absence);
			json_object_del(node, "stats");
		}
	}
	nodes = json_array_size(nodes) > 1 ? json_incref(nodes) : NULL;
	json_decref(answer);
	return nodes;
}

/* Any route that responds immediately works as a ping. */
enum slipring_status
stats_control_ping(struct cli *cli)
{
	enum slipring_status status;

	json_decref(fetch(cli, "/v1/me", &status));
	return status;
}
