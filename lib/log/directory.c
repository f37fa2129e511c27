#include "log/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "log/format.h"

/* A file system without owners refuses this, and does not need it. */
static bool
give_to_owner(const struct log_directory *directory, int fd)
{
	return geteuid() == 0 && directory->user != 0 && fchown(fd, directory->user, directory->group) == 0;
}

/*
 * O_NONBLOCK has no effect on a regular file, and keeps a FIFO of the same name from blocking. Without O_NOFOLLOW, a
 * link could make root give another file away.
 */
int
log_directory_open_file(const struct log_directory *directory, const char *name, int flags)
{
	int fd = openat(directory->fd, name, flags | O_CLOEXEC | O_NONBLOCK | (flags & O_CREAT ? O_NOFOLLOW : 0), 0600);

	if (fd >= 0 && (flags & O_CREAT))
		give_to_owner(directory, fd);
	return fd;
}

/* The directory itself may be a mount point of root's. A log that is set aside gets the owner of its former place. */
static void
find_owner(struct log_directory *directory, bool is_new)
{
	struct stat status;

	if (fstatat(directory->fd, is_new ? "../" LOG_MANIFEST_NAME : LOG_MANIFEST_NAME, &status, 0) != 0 &&
	    fstat(directory->fd, &status) != 0)
		return;
	directory->user = status.st_uid;
	directory->group = status.st_gid;
	if (is_new)
		give_to_owner(directory, directory->fd);
}

/* The directory's own name must be on the disk before anything in it counts. */
static bool
sync_parent(int directory)
{
	int parent = openat(directory, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool synced = parent >= 0 && fsync(parent) == 0;

	if (parent >= 0)
		close(parent);
	return synced;
}

/* Only a node creates the file, so that a tool leaves none in a wrong directory. Returns false with errno set. */
static bool
take_locks(struct log_directory *directory, enum log_files_access access)
{
	static const int flags[] = { [LOG_FILES_READ] = O_RDONLY, [LOG_FILES_WRITE] = O_RDWR,
		[LOG_FILES_CREATE] = O_RDWR | O_CREAT };
	const int how = (access == LOG_FILES_READ ? LOCK_SH : LOCK_EX) | LOCK_NB;
	const bool has_directory = flock(directory->fd, how) == 0;

	if (!has_directory && errno == EWOULDBLOCK)
		return false;
	directory->lock = log_directory_open_file(directory, LOG_LOCK_NAME, flags[access]);
	if (directory->lock < 0)
		return has_directory && (errno == ENOENT || errno == ENOSPC || errno == EDQUOT);
	return flock(directory->lock, how) == 0;
}

/* The parent is synced at each start, because an earlier attempt may have failed. */
enum status
log_directory_open(struct log_directory *directory, const char *path, enum log_files_access access,
    struct error *error)
{
	const bool creates = access == LOG_FILES_CREATE, is_new = creates && mkdir(path, 0700) == 0;

	*directory = (struct log_directory){ .fd = -1, .lock = -1 };
	if (creates && !is_new && errno != EEXIST)
		return error_set(error, STATUS_IO, "cannot create %s: %s", path, strerror(errno));
	directory->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (is_new ? O_NOFOLLOW : 0));
	if (directory->fd < 0 || (creates && !sync_parent(directory->fd) && (is_new || errno == EIO)))
		return error_set(error, STATUS_IO, "cannot open %s: %s", path, strerror(errno));
	find_owner(directory, is_new);
	if (take_locks(directory, access))
		return STATUS_OK;
	if (errno == EWOULDBLOCK)
		return error_set(error, STATUS_UNAVAILABLE, "%s is in use by a running node or by `slipring data`",
		    path);
	return error_set(error, STATUS_IO, "cannot lock %s/" LOG_LOCK_NAME ": %s", path, strerror(errno));
}

/* The descriptors keep their numbers, because another thread may be using them. */
enum status
log_directory_replace(const struct log_directory *directory, const char *path, struct error *error)
{
	struct log_directory fresh;
	enum status status = log_directory_open(&fresh, path, LOG_FILES_CREATE, error);

	if (status == STATUS_OK && (dup3(fresh.fd, directory->fd, O_CLOEXEC) < 0 ||
	    (fresh.lock >= 0 && directory->lock >= 0 && dup3(fresh.lock, directory->lock, O_CLOEXEC) < 0)))
		status = error_set(error, STATUS_IO, "cannot open %s: %s", path, strerror(errno));
	log_directory_close(&fresh);
	return status;
}

void
log_directory_close(struct log_directory *directory)
{
	if (directory->lock >= 0)
		close(directory->lock);
	if (directory->fd >= 0)
		close(directory->fd);
	directory->fd = directory->lock = -1;
}
