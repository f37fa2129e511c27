#include "machine/program.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 8 };

/* Searches only the system directories and ignores PATH, because the program runs as root. */
static void
find_program(const char *name, char *path, size_t size)
{
	static const char *const folders[] = { "/usr/sbin", "/usr/bin", "/sbin", "/bin" };

	for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
		snprintf(path, size, "%s/%s", folders[i], name);
		if (access(path, X_OK) == 0)
			return;
	}
}

int
program_run(const char *name, ...)
{
	char variable[] = "PATH=/usr/sbin:/usr/bin:/sbin:/bin", path[64];
	char *environment[] = { variable, NULL }, *arguments[ARGUMENTS_MAX + 2] = { path };
	posix_spawn_file_actions_t files;
	int status = -1;
	va_list list;
	pid_t pid;

	find_program(name, path, sizeof path);
	va_start(list, name);
	for (int i = 1; i <= ARGUMENTS_MAX && (arguments[i] = va_arg(list, char *)); i++)
		;
	va_end(list);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
	posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	if (posix_spawn(&pid, path, &files, NULL, arguments, environment) == 0 && waitpid(pid, &status, 0) == pid)
		status = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
	posix_spawn_file_actions_destroy(&files);
	return status;
}
