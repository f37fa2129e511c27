#include "log/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { WHOLE_MIN = 2 << 20, WHOLE_MAX = 16 << 20, KEPT_PART = 4, EXTRA_BYTES = 16 << 10 /* for whole blocks */ };

struct log_reserve {
	pthread_mutex_t lock;
	int fd; /* -1: there is no file */
	uint64_t size, whole_size, kept_size; /* segments leave kept_size */
};

static uint64_t
choose_size(uint64_t volume_bytes)
{
	const uint64_t part = volume_bytes / 128, least = volume_bytes / 8 < WHOLE_MIN ? volume_bytes / 8 : WHOLE_MIN;

	return part < least ? least : part > WHOLE_MAX ? WHOLE_MAX : part;
}

static bool
means_full(int failure)
{
	return failure == ENOSPC || failure == EDQUOT;
}

struct log_reserve *
log_reserve_create(void)
{
	struct log_reserve *reserve = malloc(sizeof *reserve);

	if (reserve)
		*reserve = (struct log_reserve){ .lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1 };
	return reserve;
}

void
log_reserve_destroy(struct log_reserve *reserve)
{
	log_reserve_set_file(reserve, -1);
	free(reserve);
}

void
log_reserve_set_file(struct log_reserve *reserve, int fd)
{
	struct statvfs volume;
	struct stat status;

	pthread_mutex_lock(&reserve->lock);
	if (reserve->fd >= 0)
		close(reserve->fd);
	reserve->fd = fd;
	reserve->size = reserve->whole_size = 0;
	if (fd >= 0 && fstatvfs(fd, &volume) == 0 && fstat(fd, &status) == 0) {
		const uint64_t held = (uint64_t)status.st_blocks * 512; /* a copy of the file may be sparse */

		reserve->whole_size = choose_size((uint64_t)volume.f_blocks * volume.f_frsize);
		reserve->size = held < (uint64_t)status.st_size ? held : (uint64_t)status.st_size;
	}
	reserve->kept_size = reserve->size / KEPT_PART;
	pthread_mutex_unlock(&reserve->lock);
}

static void
grow(struct log_reserve *reserve)
{
	const uint64_t wanted = reserve->whole_size - reserve->size + reserve->whole_size / KEPT_PART;
	struct statvfs volume;
	int failure;

	if (fstatvfs(reserve->fd, &volume) != 0 ||
	    (uint64_t)(geteuid() == 0 ? volume.f_bfree : volume.f_bavail) * volume.f_frsize < wanted)
		return;
	failure = posix_fallocate(reserve->fd, 0, (off_t)reserve->whole_size);
	if (failure == 0) {
		reserve->size = reserve->whole_size;
		reserve->kept_size = reserve->size / KEPT_PART;
	} else if (ftruncate(reserve->fd, (off_t)reserve->size) != 0 || !means_full(failure)) {
		reserve->whole_size = reserve->size; /* the log may still be writable, and will tell if it is not */
	}
}

bool
log_reserve_refill(struct log_reserve *reserve)
{
	bool is_whole;

	pthread_mutex_lock(&reserve->lock);
	if (reserve->size < reserve->whole_size)
		grow(reserve);
	is_whole = reserve->size >= reserve->whole_size;
	pthread_mutex_unlock(&reserve->lock);
	return is_whole;
}

bool
log_reserve_release(struct log_reserve *reserve, uint64_t len, bool is_for_segment)
{
	const int failure = errno;
	uint64_t least, size;
	bool has_released;

	pthread_mutex_lock(&reserve->lock);
	least = is_for_segment ? reserve->kept_size : 0;
	size = reserve->size > least + len + EXTRA_BYTES ? reserve->size - len - EXTRA_BYTES : least;
	has_released = means_full(failure) && size < reserve->size && ftruncate(reserve->fd, (off_t)size) == 0;
	if (has_released)
		reserve->size = size;
	pthread_mutex_unlock(&reserve->lock);
	errno = failure;
	return has_released;
}

uint64_t
log_reserve_available(struct log_reserve *reserve)
{
	uint64_t bytes;

	pthread_mutex_lock(&reserve->lock);
	bytes = reserve->size > reserve->kept_size ? reserve->size - reserve->kept_size : 0;
	pthread_mutex_unlock(&reserve->lock);
	return bytes;
}
