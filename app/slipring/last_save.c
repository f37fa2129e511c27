#include "last_save.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "control.h"
#include "log/format.h"

enum { POLL_US = 50000, PROGRESS_MS = 5000, NOT_FOUND = 404, UNAVAILABLE = 503 };

/* --- before the stop -------------------------------------------------------------------------- */

/* A node that is loading has changed nothing. */
static bool
is_loading(const struct control_answer *answer)
{
	return answer->status == UNAVAILABLE && strcmp(json_text(answer->json, "code"), "loading") == 0;
}

/* `ready` has the nodes that have said so. Sets *awaited to the name of another one, or to NULL. */
static int
judge_nodes(struct cli *cli, const json_t *answer, json_t *ready, const char **awaited, bool *unknown)
{
	const char *name, *state;
	json_t *node;
	size_t index;

	*awaited = NULL;
	json_array_foreach(json_object_get(answer, "absent"), index, node) {
		name = json_text(node, "node_id");
		state = json_text(node, "status");
		if (strcmp(state, "older_release") == 0)
			*unknown = true;
		else if (strcmp(state, "owner_dead") != 0 && !json_object_get(ready, name))
			*awaited = name;
	}
	json_array_foreach(json_object_get(answer, "nodes"), index, node) {
		name = json_text(node, "node_id");
		state = json_text(node, "state");
		if (strcmp(state, "failed") == 0)
			return cli_fail(cli, EXIT_REFUSED, "%s cannot save its data, so nothing was stopped. Its log "
			    "has the cause. Free space on its disk, or use --force to stop and lose that data", name);
		if (strcmp(state, "ready") == 0)
			json_object_set_new(ready, name, json_true());
		else if (!json_object_get(ready, name))
			*awaited = name;
	}
	return EXIT_OK;
}

static int
wait_for_node(struct cli *cli, const char *name, uint64_t waited_ms, uint64_t *progress_ms)
{
	if (cli->timeout_ms != 0 && waited_ms >= cli->timeout_ms)
		return cli_fail(cli, EXIT_NO, "%s has not saved its data after %s, so nothing was stopped", name,
		    cli->timeout);
	if (waited_ms >= *progress_ms) {
		cli_warn("waiting for %s to save its data, for %llu s now. It still serves; --force does not wait",
		    name, (unsigned long long)waited_ms / MS_PER_SEC);
		*progress_ms *= 2;
	}
	usleep(POLL_US);
	return EXIT_OK;
}

int
last_save_prepare(struct cli *cli, bool is_for_all, bool *unknown)
{
	const struct control_request request = { .method = "POST", .body = "",
		.path = is_for_all ? "/v1/prepare-stop?all=true" : "/v1/prepare-stop" };
	const uint64_t start_ns = clock_ns();
	uint64_t progress_ms = PROGRESS_MS;
	json_t *ready = json_object();
	bool is_over = false;
	int code = EXIT_OK;

	*unknown = false;
	while (code == EXIT_OK && !is_over) {
		struct control_answer answer;
		const char *awaited = NULL;

		code = control_send(cli, &request, &answer);
		*unknown |= answer.status == NOT_FOUND;
		if (code == EXIT_OK && answer.status != NOT_FOUND && !is_loading(&answer))
			code = control_require_success(cli, &answer);
		if (code == EXIT_OK)
			code = judge_nodes(cli, answer.json, ready, &awaited, unknown);
		if (code == EXIT_OK && awaited)
			code = wait_for_node(cli, awaited, (clock_ns() - start_ns) / NS_PER_MS, &progress_ms);
		is_over = !awaited;
		control_free(&answer);
	}
	json_decref(ready);
	return code;
}

/* --- the data directory ----------------------------------------------------------------------- */

/* Returns the value, to be released. The answer has it as YAML, which quotes texts as JSON does. */
static json_t *
find_setting(const json_t *settings, const char *key)
{
	json_t *setting, *text;
	size_t index;

	json_array_foreach(settings, index, setting) {
		if (strcmp(json_text(setting, "key"), key) != 0)
			continue;
		text = json_text(setting, "value")[0] == '"' ?
		    json_loads(json_text(setting, "value"), JSON_DECODE_ANY, NULL) : NULL;
		return text ? text : json_string(json_text(setting, "value"));
	}
	return json_string("");
}

static int
open_directory(struct cli *cli, const json_t *settings, pid_t pid, int *directory)
{
	json_t *parent = find_setting(settings, "state_dir"), *name = find_setting(settings, "node_id");
	char base[32] = "", path[512];

	if (json_string_value(parent)[0] != '/')
		snprintf(base, sizeof base, "/proc/%d/cwd/", (int)pid);
	snprintf(path, sizeof path, "%s%s/%s.data", base, json_string_value(parent), json_string_value(name));
	json_decref(parent);
	json_decref(name);
	*directory = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return *directory >= 0 || cli->force ? EXIT_OK : cli_fail(cli, EXIT_REFUSED, "%s: %s, so the node's save "
	    "could not be checked. Run this as the node's user or as root, or use --force", path, strerror(errno));
}

int
last_save_find(struct cli *cli, pid_t pid, int *directory)
{
	struct control_answer answer;
	int code = control_send(cli, &(struct control_request){ .method = "GET", .path = "/config" }, &answer);
	json_t *mode;

	*directory = -1;
	if (code == EXIT_OK && !is_loading(&answer))
		code = control_require_success(cli, &answer);
	mode = find_setting(answer.json, "persistence.mode");
	if (code == EXIT_OK && !is_loading(&answer) && strcmp(json_string_value(mode), "off") != 0)
		code = open_directory(cli, answer.json, pid, directory);
	json_decref(mode);
	control_free(&answer);
	return code;
}

/* It takes no lock, which would make a node fail that is starting again. */
bool
last_save_is_whole(int directory)
{
	const int fd = openat(directory, LOG_MANIFEST_NAME, O_RDONLY | O_CLOEXEC);
	uint8_t bytes[LOG_MANIFEST_CLUSTER_LEN];
	const ssize_t len = fd >= 0 ? read(fd, bytes, sizeof bytes) : -1;
	struct log_manifest manifest;

	if (fd >= 0)
		close(fd);
	return len > 0 && log_manifest_parse(view_of(bytes, (uint32_t)len), &manifest) == LOG_PARSED &&
	    (manifest.flags & LOG_STOPPED);
}
