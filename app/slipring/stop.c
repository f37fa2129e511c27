/*
 * slipring stop: has a node of this machine save its data, sends it SIGTERM, and waits until its process has ended.
 *
 * The kernel says which process listens on the control socket, so this needs no pid file and works with every release.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "clock.h"
#include "control.h"
#include "last_save.h"
#include "machine/sysfs.h"

enum { POLL_US = 20000, PROGRESS_MS = 5000 };

/* Returns the process that listens at the path, 0 if that is in another pid namespace, or -1 with errno set. */
static pid_t
find_listener(const char *path)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct ucred peer = { .pid = -1 };
	socklen_t len = sizeof peer;
	int failure;

	snprintf(address.sun_path, sizeof address.sun_path, "%.107s", path);
	if (fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0)
		getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	failure = errno;
	if (fd >= 0)
		close(fd);
	errno = failure;
	return peer.pid;
}

/* A process stays a zombie until its parent asks for it. Its ports and files are free once no other thread is left. */
static bool
has_ended(pid_t pid)
{
	char stat[1024], state = 0, threads[16] = "";
	const char *after_name;

	if (kill(pid, 0) != 0)
		return errno == ESRCH;
	sysfs_text(stat, sizeof stat, "/proc/%d/stat", (int)pid);
	after_name = strrchr(stat, ')');
	if (after_name) /* fields 3 and 20 of proc(5) */
		sscanf(after_name + 1, " %c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %15s",
		    &state, threads);
	return state == 'Z' && strcmp(threads, "1") == 0;
}

static int
wait_for_end(const struct cli *cli, pid_t pid)
{
	const uint64_t start_ns = clock_ns();
	uint64_t progress_ms = PROGRESS_MS;

	while (!has_ended(pid)) {
		const uint64_t waited_ms = (clock_ns() - start_ns) / NS_PER_MS;

		if (cli->timeout_ms != 0 && waited_ms >= cli->timeout_ms)
			return cli_fail(cli, EXIT_NO, "process %d was asked to stop, and still runs after %s", (int)pid,
			    cli->timeout);
		if (waited_ms >= progress_ms) {
			cli_warn("still stopping after %llu s: a node first hands over or saves its keys, and answers "
			    "its clients. A second `slipring stop` hurries it",
			    (unsigned long long)waited_ms / MS_PER_SEC);
			progress_ms *= 2;
		}
		usleep(POLL_US);
	}
	return EXIT_OK;
}

static int
signal_node(const struct cli *cli, pid_t pid, int number)
{
	return kill(pid, number) == 0 ? EXIT_OK : cli_fail(cli, EXIT_REFUSED, "cannot signal process %d: %s; run this "
	    "as the node's user or as root", (int)pid, strerror(errno));
}

/* A forced stop must also end a node that does not answer. */
static int
prepare_stop(struct cli *cli, pid_t pid, int *directory)
{
	struct complaint ignored = { .hold = true };
	bool is_unprepared; /* then only the directory tells */
	int code;

	if (cli->force) {
		cli->complaint = &ignored;
		last_save_find(cli, pid, directory);
		cli->complaint = NULL;
		return EXIT_OK;
	}
	code = last_save_find(cli, pid, directory);
	if (code == EXIT_OK && *directory >= 0)
		code = last_save_prepare(cli, false, &is_unprepared);
	if (code == EXIT_UNREACHABLE)
		cli_warn("nothing was stopped; --force also signals a node that does not answer");
	return code;
}

static int
stop_node(struct cli *cli, pid_t pid)
{
	int directory = -1, code = signal_node(cli, pid, 0);

	if (code == EXIT_OK)
		code = prepare_stop(cli, pid, &directory);
	if (code == EXIT_OK)
		code = signal_node(cli, pid, SIGTERM);
	if (code == EXIT_OK)
		code = wait_for_end(cli, pid);
	if (code == EXIT_OK && directory >= 0 && !last_save_is_whole(directory))
		code = cli_fail(cli, EXIT_REFUSED, "process %d has stopped without saving its latest data. Its log has "
		    "the cause", (int)pid);
	if (directory >= 0)
		close(directory);
	return code;
}

int
command_stop(struct cli *cli, int argc, char **argv)
{
	int code = control_open(cli);
	const char *place;
	pid_t pid;

	(void)argc;
	(void)argv;
	if (code != EXIT_OK)
		return code;
	place = control_place(cli);
	if (strncmp(place, "http://", 7) == 0 || strncmp(place, "https://", 8) == 0)
		return cli_fail(cli, EXIT_USAGE, "%s: stop needs the control socket of a node of this machine; give -H "
		    "the NAME of a file %s/NAME.sock", place, local_run_dir());
	pid = find_listener(place);
	if (pid < 0)
		return cli_fail(cli, EXIT_UNREACHABLE, "%s: %s", place,
		    errno == ECONNREFUSED ? "the node is not running" : strerror(errno));
	/* kill(0) would signal this program's own process group. */
	if (pid == 0)
		return cli_fail(cli, EXIT_REFUSED, "%s: the node runs in another container; stop that container",
		    place);
	code = stop_node(cli, pid);
	if (code == EXIT_OK && cli->json)
		json_print(json_pack("{s:b, s:i}", "stopped", true, "pid", (int)pid));
	else if (code == EXIT_OK)
		printf("stopped process %d\n", (int)pid);
	return code;
}
