/*
 * A preloaded library that holds a node in the middle of its loading while the file $HOLD_LOADING exists. The loader
 * calls sigpending() after each 64 KiB of the log.
 */
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int
sigpending(sigset_t *set)
{
	const char *path = getenv("HOLD_LOADING");

	while (path && access(path, F_OK) == 0)
		usleep(10000);
	sigemptyset(set);
	return (int)syscall(SYS_rt_sigpending, set, _NSIG / 8);
}
