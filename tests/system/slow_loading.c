/*
 * A preloaded library that holds a node in the middle of its loading while the file $HOLD_LOADING exists. The loader
 * calls sigpending() after each part of the log, and passes as many of these calls as the file has bytes.
 */
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int
sigpending(sigset_t *set)
{
	const char *path = getenv("HOLD_LOADING");
	static off_t calls;
	struct stat file;

	while (path && stat(path, &file) == 0 && file.st_size <= calls)
		usleep(10000);
	calls++;
	sigemptyset(set);
	return (int)syscall(SYS_rt_sigpending, set, _NSIG / 8);
}
