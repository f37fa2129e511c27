#include "io/driver_sockets.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>

/* The packet sockets of netdev.c are not raw. */
static bool
is_driver_socket(int fd)
{
	int domain, type;
	socklen_t len = sizeof domain;

	return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &len) == 0 && (domain == AF_PACKET || domain == AF_XDP) &&
	    getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) == 0 && type == SOCK_RAW;
}

struct driver_sockets
driver_sockets_list(void)
{
	struct driver_sockets sockets = { 0 };
	DIR *folder = opendir("/proc/self/fd");
	const struct dirent *entry;

	if (!folder)
		return sockets;
	while (sockets.count < DRIVER_SOCKETS_MAX && (entry = readdir(folder))) {
		const int fd = (int)strtol(entry->d_name, NULL, 10);

		if (entry->d_name[0] != '.' && is_driver_socket(fd))
			sockets.fds[sockets.count++] = fd;
	}
	closedir(folder);
	return sockets;
}

int
driver_sockets_find_new(const struct driver_sockets *before)
{
	const struct driver_sockets now = driver_sockets_list();

	for (uint32_t i = now.count; i-- > 0;) {
		bool is_known = false;

		for (uint32_t k = 0; k < before->count; k++)
			is_known = is_known || before->fds[k] == now.fds[i];
		if (!is_known)
			return now.fds[i];
	}
	return -1;
}
