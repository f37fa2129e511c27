#include "interface_lock.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "machine/holder.h"
#include "usocket.h"

enum { LISTEN_BACKLOG = 64 };

/*
 * Both ends of a vhost-user socket use the same path, so their lock names include the driver. A kernel interface has
 * one lock for all drivers.
 */
static socklen_t
lock_address(const struct io_profile *profile, const char *interface, struct sockaddr_un *address)
{
	bool user = strcmp(profile->driver, "net_vhost") == 0 || strcmp(profile->driver, "net_virtio_user") == 0;

	*address = (struct sockaddr_un){ .sun_family = AF_UNIX };
	/* The first byte stays NUL: an abstract name. */
	int len = snprintf(address->sun_path + 1, sizeof address->sun_path - 1, HOLDER_LOCK,
	    user ? profile->driver : "interface", interface);

	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

pid_t
interface_lock_holder(const struct io_profile *profile, const char *interface)
{
	struct sockaddr_un address;
	socklen_t len = lock_address(profile, interface, &address);

	return usocket_owner(&address, len);
}

int
interface_lock(const struct io_profile *profile, const char *interface, struct error *error)
{
	struct sockaddr_un address;
	socklen_t len = lock_address(profile, interface, &address);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && bind(fd, (struct sockaddr *)&address, len) == 0 && listen(fd, LISTEN_BACKLOG) == 0)
		return fd;
	int why = errno;
	if (fd >= 0)
		close(fd);
	if (why == EADDRINUSE)
		error_set(error, STATUS_UNAVAILABLE, INTERFACE_IN_USE, interface, (int)usocket_owner(&address, len));
	else
		error_set(error, STATUS_IO, "cannot lock interface %s: %s", interface, strerror(why));
	return -1;
}

void
interface_lock_answer(int fd)
{
	for (int client; (client = accept4(fd, NULL, NULL, SOCK_CLOEXEC)) >= 0;)
		close(client);
}
