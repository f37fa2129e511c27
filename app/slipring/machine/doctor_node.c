/* Collects the node's facts for `slipring doctor`: its plan from slipringd, and the running node's drop counters. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "machine/self.h"
#include "machine/user_dirs.h"
#include "slipring/control.h"
#include "doctor.h"

enum { ARGUMENTS_MAX = 32, ARGUMENT_SIZE = 1088, ANSWER_SIZE = 16384 };

/* Arguments of slipringd. */
struct arguments {
	int count;
	char *list[ARGUMENTS_MAX];
	char texts[ARGUMENTS_MAX][ARGUMENT_SIZE];
};

static void __attribute__((format(printf, 2, 3)))
add_argument(struct arguments *arguments, const char *format, ...)
{
	int i = arguments->count;
	va_list values;

	if (i == ARGUMENTS_MAX - 1) /* the last one stays NULL */
		return;
	va_start(values, format);
	vsnprintf(arguments->texts[i], ARGUMENT_SIZE, format, values);
	va_end(values);
	arguments->list[i] = arguments->texts[i];
	arguments->count++;
}

/* --- slipringd --print-plan ------------------------------------------------------------------ */

/* Looks for slipringd next to this program (a source tree), then in ../sbin (an installation), then in $PATH. */
static void
find_daemon(char *path, size_t size)
{
	static const char *const places[] = { "slipringd", "../sbin/slipringd" };
	char program[PATH_MAX];

	self_path(program);
	char *slash = strrchr(program, '/');
	for (size_t i = 0; slash && i < sizeof places / sizeof *places; i++) {
		snprintf(path, size, "%.*s/%s", (int)(slash - program), program, places[i]);
		if (access(path, X_OK) == 0)
			return;
	}
	snprintf(path, size, "slipringd");
}

/* Reads until end of file and closes fd. Input that does not fit is discarded. */
static void
read_all(int fd, char *text, size_t size)
{
	char rest[512];
	size_t at = 0;
	ssize_t got;

	while ((got = at + 1 < size ? read(fd, text + at, size - 1 - at) : read(fd, rest, sizeof rest)) > 0)
		at += at + 1 < size ? (size_t)got : 0;
	text[at] = '\0';
	close(fd);
}

/* Copies the environment without the caller's SLIPRING_ settings, because the node has its own environment. */
static void
fill_environment(char **variables, size_t size)
{
	size_t count = 0;

	for (char **variable = environ; *variable && count + 1 < size; variable++)
		if (strncmp(*variable, "SLIPRING_", 9) != 0 || strncmp(*variable, "SLIPRING_CONFIG=", 16) == 0 ||
		    strncmp(*variable, "SLIPRING_PROFILES=", 18) == 0)
			variables[count++] = *variable;
	variables[count] = NULL;
}

/* Runs slipringd; true when it exits with 0. */
static bool
run_daemon(struct arguments *arguments, char answer[ANSWER_SIZE], char *errors_text, size_t errors_size)
{
	posix_spawn_file_actions_t actions;
	int out[2], errors[2], status = -1, failed;
	char path[PATH_MAX + 32], *variables[1024];
	pid_t child;

	answer[0] = errors_text[0] = '\0';
	find_daemon(path, sizeof path);
	fill_environment(variables, sizeof variables / sizeof *variables);
	if (pipe2(out, O_CLOEXEC) != 0)
		return false;
	if (pipe2(errors, O_CLOEXEC) != 0) {
		close(out[0]);
		close(out[1]);
		return false;
	}
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, errors[1], STDERR_FILENO);
	failed = posix_spawnp(&child, path, &actions, NULL, arguments->list, variables);
	posix_spawn_file_actions_destroy(&actions);
	close(out[1]);
	close(errors[1]);
	/* Both outputs fit into a pipe's buffer, so reading them in turn cannot deadlock. */
	read_all(out[0], answer, ANSWER_SIZE);
	read_all(errors[0], errors_text, errors_size);
	if (failed) {
		snprintf(errors_text, errors_size, "cannot run %.300s (%s)", path, strerror(failed));
		return false;
	}
	waitpid(child, &status, 0);
	return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

/* Keeps the sentences about ports (slipringd's config/doors.h), of a list that may have other warnings too. */
static void
take_open_ports(const json_t *warnings, struct doctor_node *node)
{
	const json_t *warning;
	size_t i;

	node->open_ports[0] = '\0';
	json_array_foreach(warnings, i, warning) {
		const size_t len = strlen(node->open_ports);
		const char *text = json_string_value(warning);

		if (text && strstr(text, " asks for no secret"))
			snprintf(node->open_ports + len, sizeof node->open_ports - len, "%s%s", len ? " " : "", text);
	}
}

static void
take_plan(const json_t *plan, struct doctor_node *node)
{
	const json_t *workers = json_object_get(plan, "workers"), *worker;
	size_t i;

	snprintf(node->id, sizeof node->id, "%s", json_text(plan, "node_id"));
	snprintf(node->driver, sizeof node->driver, "%s", json_text(plan, "driver"));
	if (!node->file[0] && !node->assumed)
		snprintf(node->file, sizeof node->file, "%s", json_text(plan, "configuration"));
	if (!node->control_socket[0])
		snprintf(node->control_socket, sizeof node->control_socket, "%s", json_text(plan, "control_socket"));
	take_open_ports(json_object_get(plan, "open_ports"), node);
	snprintf(node->spare, sizeof node->spare, "%s", json_text(plan, "spare_interface"));
	node->floats = json_is_true(json_object_get(plan, "float_lcores"));
	node->busy = json_is_true(json_object_get(plan, "busy"));
	node->huge_pages = json_is_true(json_object_get(plan, "huge_pages"));
	node->dpdk_bytes = (uint64_t)json_integer_value(json_object_get(plan, "dpdk_bytes"));
	node->control_cpu = (int)json_integer_value(json_object_get(plan, "control_cpu")) % CPU_SETSIZE;
	node->worker_count = 0;
	json_array_foreach(workers, i, worker) {
		if (i == WORKER_MAX)
			break;
		node->workers[i].cpu = (int)json_integer_value(json_object_get(worker, "cpu")) % CPU_SETSIZE;
		snprintf(node->workers[i].interface, sizeof node->workers[i].interface, "%s",
		    json_text(worker, "interface"));
		node->worker_count++;
	}
}

/* Returns false if the node would not start with these arguments, and writes the reason to config_error. */
static bool
read_plan(struct arguments *arguments, struct doctor_node *node, char *config_error, size_t size)
{
	static const char prefix[] = "slipringd: ";
	char answer[ANSWER_SIZE], errors_text[2048] = "";
	bool good = run_daemon(arguments, answer, errors_text, sizeof errors_text);
	const char *text = errors_text + (strncmp(errors_text, prefix, sizeof prefix - 1) == 0 ? sizeof prefix - 1 : 0);
	json_t *plan = good ? json_loads(answer, 0, NULL) : NULL;

	if (plan)
		take_plan(plan, node);
	else
		snprintf(config_error, size, "%.*s", text[0] ? (int)strcspn(text, "\n") : 64,
		    text[0] ? text : "slipringd printed no plan");
	json_decref(plan);
	return plan != NULL;
}

/* --- the running node ---------------------------------------------------------------------------- */

/* Finds out whether a process listens on the control socket, and which one. */
static void
find_process(struct doctor_node *node)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct ucred peer = { 0 };
	socklen_t size = sizeof peer;

	if (strlen(node->control_socket) >= sizeof address.sun_path)
		return;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	memcpy(address.sun_path, node->control_socket, strlen(node->control_socket) + 1);
	node->running = connect(fd, (const struct sockaddr *)&address, sizeof address) == 0;
	if (node->running && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0)
		node->process = peer.pid;
	else
		node->running = node->hidden = errno == EACCES;
	close(fd);
}

/*
 * Enters the node's network namespace, where its interfaces are. That needs root and affects only this process. The
 * control socket stays reachable because it has a path.
 */
static void
enter_network(struct doctor_node *node)
{
	struct stat theirs, ours;
	char path[64];

	snprintf(path, sizeof path, "/proc/%d/ns/net", node->process);
	if (node->process == 0 || stat(path, &theirs) != 0 || stat("/proc/self/ns/net", &ours) != 0 ||
	    theirs.st_ino == ours.st_ino)
		return;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	node->elsewhere = fd < 0 || setns(fd, CLONE_NEWNET) != 0;
	if (fd >= 0)
		close(fd);
}

/* Bytes of huge pages that the process holds. */
static uint64_t
huge_bytes_of(int process)
{
	unsigned long long kb = 0;
	char path[64], line[256];

	snprintf(path, sizeof path, "/proc/%d/status", process);
	FILE *file = fopen(path, "re");
	while (file && fgets(line, sizeof line, file) && sscanf(line, "HugetlbPages: %llu kB", &kb) != 1)
		;
	if (file)
		fclose(file);
	return kb * 1024;
}

/* Converts a list to flag syntax: ["0000:03:00.0", e0] becomes 0000:03:00.0,e0. */
static void
print_flag_value(const char *value, char *text, size_t size)
{
	size_t at = 0;

	for (; *value && at + 1 < size; value++)
		if (!strchr("[]\"' ", *value))
			text[at++] = *value;
	text[at] = '\0';
}

/* Converts the running node's settings into flags for slipringd. */
static void
add_settings(const json_t *settings, struct arguments *arguments, struct doctor_node *node)
{
	static const char wanted[] = " node_id run_dir interfaces profile ipv4 workers worker_cpus control_cpu "
				     "float_lcores idle memory table items_max expected_item_size huge_pages "
				     "resp.enabled resp.page_size ";
	const json_t *setting;
	size_t i;

	add_argument(arguments, "--config=/dev/null");
	add_argument(arguments, "--sockets.insecure"); /* in place of its secrets */
	json_array_foreach(settings, i, setting) {
		const char *key = json_text(setting, "key"), *origin = json_text(setting, "origin"),
			   *end = strstr(origin, ".yaml:");
		char name[64], value[1000];

		if (end && !node->file[0])
			snprintf(node->file, sizeof node->file, "%.*s", (int)(end + 5 - origin), origin);
		snprintf(name, sizeof name, " %s ", key);
		print_flag_value(json_text(setting, "value"), value, sizeof value);
		if (strcmp(key, "profile") == 0 && strcmp(origin, "default") == 0)
			continue; /* an explicit profile would select a network card */
		if (strstr(wanted, name) && value[0])
			add_argument(arguments, "--%s=%s", key, value);
	}
}

/* Fetches the settings of a running node whose control socket is accessible. */
static int
ask_settings(struct cli *cli, struct arguments *arguments, struct doctor_node *node)
{
	struct control_answer answer;
	int code;

	cli->control_at = node->control_socket;
	code = control_open(cli);
	if (code == EXIT_OK)
		code = control_ask(cli, "GET", "/config", NULL, &answer);
	if (code != EXIT_OK)
		return code;
	add_settings(answer.json, arguments, node);
	control_free(&answer);
	return EXIT_OK;
}

/* The plan of a running node is made from settings that do not include its secrets, so the node itself is asked. */
static int
ask_open_ports(struct cli *cli, struct doctor_node *node)
{
	struct control_answer answer;
	const int code = control_ask(cli, "GET", "/cluster/status", NULL, &answer);

	if (code != EXIT_OK)
		return code;
	take_open_ports(json_object_get(answer.json, "warnings"), node);
	control_free(&answer);
	return EXIT_OK;
}

/* --- entry points ------------------------------------------------------------------------------------ */

/* Reads the plan of a node with only the mandatory settings. */
static void
assume_node(struct doctor_node *node)
{
	struct arguments arguments = { 0 };
	char config_error[sizeof node->config_error];

	add_argument(&arguments, "slipringd");
	add_argument(&arguments, "--print-plan");
	add_argument(&arguments, "--config=/dev/null");
	add_argument(&arguments, "--ipv4=192.0.2.1/24");
	add_argument(&arguments, "--sockets.insecure");
	node->assumed = true;
	/* e.g. slipringd is not installed */
	if (!read_plan(&arguments, node, config_error, sizeof config_error) && !node->config_error[0])
		memcpy(node->config_error, config_error, sizeof config_error);
}

static bool
is_configured(const struct cli *cli)
{
	const char *variable = getenv("SLIPRING_CONFIG");

	return cli->config || (variable && variable[0]) || access(default_config_file, F_OK) == 0;
}

int
node_read(struct cli *cli, struct doctor_node *node)
{
	struct arguments *arguments = cli_alloc(cli, sizeof *arguments);
	int code;

	if (cli->config && access(cli->config, R_OK) != 0)
		return cli_fail(cli, EXIT_USAGE, "--config %s: %s", cli->config, strerror(errno));
	add_argument(arguments, "slipringd");
	add_argument(arguments, "--print-plan");
	if (!cli->config && control_find_socket(cli, node->control_socket, sizeof node->control_socket))
		find_process(node);
	else if (cli->host || cli->control_at)
		return cli_fail(
		    cli, EXIT_UNREACHABLE, "%s: no control socket of a node on this machine", node->control_socket);
	else
		node->control_socket[0] = '\0';
	if (node->running && !node->hidden) {
		code = ask_settings(cli, arguments, node);
		if (code != EXIT_OK)
			return code;
	} else if (cli->config) {
		add_argument(arguments, "--config=%s", cli->config);
		snprintf(node->file, sizeof node->file, "%s", cli->config);
	} else if (!is_configured(cli)) {
		assume_node(node);
		return EXIT_OK;
	}
	if (!read_plan(arguments, node, node->config_error, sizeof node->config_error))
		assume_node(node);
	else if (!node->running)
		find_process(node); /* --config may name the file of a running node */
	node->huge_bytes = huge_bytes_of(node->process);
	enter_network(node);
	return cli->control ? ask_open_ports(cli, node) : EXIT_OK;
}

static void
take_workers(const json_t *workers, struct doctor_losses *losses)
{
	static const char *const names[] = { "rx_missed", "rx_nombuf", "tx_errors" };
	const json_t *worker;
	size_t i;

	losses->received = 0;
	for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
		uint64_t sum = 0;

		json_array_foreach(workers, i, worker)
			sum += (uint64_t)json_integer_value(json_object_get(worker, names[n]));
		losses_put(losses, names[n], sum);
	}
	json_array_foreach(workers, i, worker)
		losses->received += (uint64_t)json_integer_value(json_object_get(worker, "rx_frames"));
	losses->again = true;
}

void
node_read_losses(struct cli *cli, struct doctor_node *node)
{
	struct control_answer answer;
	const char *name;
	json_t *count;

	if (!node->running || node->hidden)
		return;
	cli->control_at = node->control_socket;
	if (!cli->control && control_open(cli) != EXIT_OK)
		return;
	if (control_ask(cli, "GET", "/workers", NULL, &answer) == EXIT_OK) {
		take_workers(answer.json, &node->ports);
		control_free(&answer);
	}
	if (control_ask(cli, "GET", "/stats", NULL, &answer) == EXIT_OK) {
		json_object_foreach(json_object_get(answer.json, "drops"), name, count)
			losses_put(&node->drops, name, (uint64_t)json_integer_value(count));
		node->drops.received = node->ports.received;
		node->drops.again = true;
		control_free(&answer);
	}
}
