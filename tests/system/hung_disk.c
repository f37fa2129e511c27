/* A preloaded library that keeps a node's writes to its files from returning while the file $HANG_DISK exists. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t
pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	const char *path = getenv("HANG_DISK");

	while (path && access(path, F_OK) == 0)
		usleep(10000);
	return syscall(SYS_pwrite64, fd, buf, n, offset);
}
