#include "usocket.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool
fill_address(const char *path, struct sockaddr_un *address)
{
	size_t len = strlen(path);

	*address = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (len >= sizeof address->sun_path)
		return false;
	memcpy(address->sun_path, path, len + 1);
	return true;
}

bool
usocket_is_listening(const char *path)
{
	struct sockaddr_un address;
	bool listening = false;

	if (!fill_address(path, &address))
		return false;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return false;
	/* EAGAIN: somebody listens, and the queue of who wants in is full. */
	listening = connect(fd, (struct sockaddr *)&address, sizeof address) == 0 || errno == EAGAIN;
	close(fd);
	return listening;
}

pid_t
usocket_owner(const struct sockaddr_un *address, socklen_t len)
{
	struct ucred peer = { 0 };
	socklen_t size = sizeof peer;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && connect(fd, (const struct sockaddr *)address, len) == 0)
		getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
	if (fd >= 0)
		close(fd);
	return peer.pid;
}

pid_t
usocket_owner_of(const char *path)
{
	struct sockaddr_un address;

	return fill_address(path, &address) ? usocket_owner(&address, sizeof address) : 0;
}

enum status
usocket_check(const char *path, struct error *error)
{
	struct stat st;

	if (lstat(path, &st) != 0)
		return STATUS_OK;
	if (!S_ISSOCK(st.st_mode))
		return error_set(error, STATUS_UNAVAILABLE,
		    "%s exists and is not a socket; remove it or give another path", path);
	if (usocket_is_listening(path))
		return error_set(error, STATUS_UNAVAILABLE, "another process listens on %s; stop it or give another "
		    "path or node_id", path);
	return STATUS_OK;
}

enum status
usocket_clear(const char *path, struct error *error)
{
	if (usocket_check(path, error) != STATUS_OK)
		return error->status;
	if (unlink(path) != 0 && errno != ENOENT)
		return error_set(error, STATUS_IO, "cannot remove the stale socket %s: %s", path, strerror(errno));
	return STATUS_OK;
}

int
usocket_listen(const char *path, struct error *error)
{
	struct sockaddr_un address;

	if (usocket_clear(path, error) != STATUS_OK)
		return -1;
	int fd = fill_address(path, &address) ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
	/* bind(2) makes the file with 0777 less the umask, and nobody may slip in before chmod(2). */
	mode_t mask = umask(0177);
	bool bound = fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0;
	umask(mask);
	if (bound && listen(fd, 64) == 0)
		return fd;
	error_set(error, STATUS_IO, "cannot listen on %s: %s", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}
