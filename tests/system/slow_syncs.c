/* A preloaded library that makes each sync of a node's log take 200 ms longer. */
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int
fdatasync(int fildes)
{
	char link[32], path[512] = "";

	snprintf(link, sizeof link, "/proc/self/fd/%d", fildes);
	if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".log"))
		usleep(200000);
	return (int)syscall(SYS_fdatasync, fildes);
}
