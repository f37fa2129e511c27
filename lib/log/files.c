#include "log/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "log/directory.h"
#include "log/format.h"
#include "log/reserve.h"

struct files {
	struct log_disk disk;
	struct log_directory directory;
	struct log_reserve *reserve;
	char path[PATH_MAX];
	/* the background sync */
	pthread_t thread;
	bool has_thread;
	sem_t begun, ended;
	struct log_file syncing; /* a closed one ends the thread */
	struct log_sequel sequel;
	struct error sync_error;
	bool has_sync_failed;
	atomic_bool sync_done;
	void (*wake)(void *context);
	void *wake_context;
};

static struct files *
files_of(struct log_disk *disk)
{
	return (struct files *)disk;
}

static enum status
fail(const struct log_disk *disk, const char *action, const char *name, struct error *error)
{
	return error_set(error, STATUS_IO, "cannot %s %s/%s: %s", action, disk->path, name, strerror(errno));
}

/* --- files ------------------------------------------------------------------------------------ */

static void
close_file(struct log_disk *disk, struct log_file *file)
{
	(void)disk;
	if (file->handle >= 0)
		close(file->handle);
	file->handle = -1;
}

static enum status
open_file(struct log_disk *disk, const char *name, enum log_open_mode mode, struct log_file *file, struct error *error)
{
	int flags = mode == LOG_OPEN_READ ? O_RDONLY : mode == LOG_OPEN_WRITE ? O_WRONLY : O_WRONLY | O_CREAT | O_TRUNC;
	struct files *files = files_of(disk);
	struct stat status;

	snprintf(file->name, sizeof file->name, "%s", name);
	do
		file->handle = log_directory_open_file(&files->directory, name, flags);
	while (file->handle < 0 && log_reserve_release(files->reserve, 0, false));
	if (file->handle < 0 && errno == ENOENT) {
		if (mode != LOG_OPEN_EMPTY)
			return error_set(error, STATUS_UNAVAILABLE, "%s/%s does not exist", disk->path, name);
		if (log_directory_replace(&files->directory, disk->path, error) != STATUS_OK)
			return error->status;
		log_files_use_reserve(disk); /* only a node outlives its directory */
		file->handle = log_directory_open_file(&files->directory, name, flags);
	}
	if (file->handle < 0 || fstat(file->handle, &status) != 0) {
		fail(disk, "open", name, error);
		close_file(disk, file);
		return error->status;
	}
	file->size = (uint64_t)status.st_size;
	return STATUS_OK;
}

static enum status
read_file(struct log_disk *disk, const struct log_file *file, uint64_t offset, uint8_t *bytes, uint32_t len,
    struct error *error)
{
	for (uint32_t done = 0; done < len;) {
		ssize_t got = pread(file->handle, bytes + done, len - done, (off_t)(offset + done));

		if (got == 0)
			return error_set(error, STATUS_IO, "%s/%s shrank while it was read", disk->path, file->name);
		if (got < 0 && errno != EINTR)
			return fail(disk, "read", file->name, error);
		done += got > 0 ? (uint32_t)got : 0;
	}
	return STATUS_OK;
}

static enum status
write_file(struct log_disk *disk, const struct log_file *file, uint64_t offset, struct view bytes, struct error *error)
{
	for (uint32_t done = 0; done < bytes.len;) {
		ssize_t put = pwrite(file->handle, bytes.data + done, bytes.len - done, (off_t)(offset + done));

		if (put < 0 && errno != EINTR &&
		    !log_reserve_release(files_of(disk)->reserve, bytes.len - done, log_segment_of(file->name) != 0))
			return fail(disk, "write", file->name, error);
		done += put > 0 ? (uint32_t)put : 0;
	}
	return STATUS_OK;
}

static enum status
truncate_file(struct log_disk *disk, const struct log_file *file, uint64_t size, struct error *error)
{
	return ftruncate(file->handle, (off_t)size) == 0 ? STATUS_OK : fail(disk, "truncate", file->name, error);
}

/* --- syncs ------------------------------------------------------------------------------------ */

static enum status
sync_file(struct log_disk *disk, const struct log_file *file, struct error *error)
{
	return fdatasync(file->handle) == 0 ? STATUS_OK : fail(disk, "sync", file->name, error);
}

static void
await(sem_t *semaphore)
{
	while (sem_wait(semaphore) != 0)
		continue; /* a signal */
}

static void
run_sync(struct files *files)
{
	files->has_sync_failed = sync_file(&files->disk, &files->syncing, &files->sync_error) != STATUS_OK ||
	    files->sequel.run(files->sequel.context, &files->sync_error) != STATUS_OK;
	atomic_store(&files->sync_done, true);
	sem_post(&files->ended);
	if (files->wake)
		files->wake(files->wake_context);
}

static void *
sync_main(void *argument)
{
	struct files *files = argument;

	pthread_setname_np(pthread_self(), "log-sync");
	for (await(&files->begun); files->syncing.handle >= 0; await(&files->begun))
		run_sync(files);
	return NULL;
}

static void
begin_sync(struct log_disk *disk, const struct log_file *file, struct log_sequel sequel)
{
	struct files *files = files_of(disk);

	files->syncing = *file;
	files->sequel = sequel;
	atomic_store(&files->sync_done, false);
	if (!files->has_thread)
		files->has_thread = pthread_create(&files->thread, NULL, sync_main, files) == 0;
	if (files->has_thread)
		sem_post(&files->begun);
	else
		run_sync(files);
}

static bool
is_sync_done(struct log_disk *disk)
{
	return atomic_load(&files_of(disk)->sync_done);
}

static enum status
end_sync(struct log_disk *disk, struct error *error)
{
	struct files *files = files_of(disk);

	await(&files->ended);
	if (!files->has_sync_failed)
		return STATUS_OK;
	*error = files->sync_error;
	return error->status;
}

/* --- names ------------------------------------------------------------------------------------ */

static enum status
rename_file(struct log_disk *disk, const char *from, const char *to, struct error *error)
{
	int directory = files_of(disk)->directory.fd;

	return renameat(directory, from, directory, to) == 0 ? STATUS_OK : fail(disk, "replace", to, error);
}

static enum status
remove_file(struct log_disk *disk, const char *name, struct error *error)
{
	return unlinkat(files_of(disk)->directory.fd, name, 0) == 0 ? STATUS_OK : fail(disk, "remove", name, error);
}

static enum status
sync_names(struct log_disk *disk, struct error *error)
{
	return fsync(files_of(disk)->directory.fd) == 0 ? STATUS_OK : fail(disk, "sync", ".", error);
}

static uint64_t
free_bytes(struct log_disk *disk)
{
	struct statvfs figures;

	if (fstatvfs(files_of(disk)->directory.fd, &figures) != 0 || figures.f_blocks == 0)
		return UINT64_MAX;
	return (uint64_t)figures.f_bavail * figures.f_frsize + log_reserve_available(files_of(disk)->reserve);
}

static bool
keep_reserve(struct log_disk *disk)
{
	return log_reserve_refill(files_of(disk)->reserve);
}

/* Finds the lowest segment from `first` to `last`. With `bytes` it also adds up their sizes. */
static enum status
list_segments(struct log_disk *disk, uint64_t first, uint64_t last, uint64_t *lowest, uint64_t *bytes,
    struct error *error)
{
	int fd = openat(files_of(disk)->directory.fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *listing = fd >= 0 ? fdopendir(fd) : NULL;
	const struct dirent *entry;
	enum status result;
	struct stat status;

	*lowest = 0;
	while (listing && (errno = 0, entry = readdir(listing)) != NULL) {
		uint64_t found = log_segment_of(entry->d_name);

		if (found == 0 || found < first || found > last)
			continue;
		if (*lowest == 0 || found < *lowest)
			*lowest = found;
		if (bytes && fstatat(fd, entry->d_name, &status, 0) != 0)
			break;
		if (bytes)
			*bytes += (uint64_t)status.st_size;
	}
	result = errno == 0 ? STATUS_OK : fail(disk, "list", "", error);
	if (listing)
		closedir(listing);
	else if (fd >= 0)
		close(fd);
	return result;
}

static enum status
next_segment(struct log_disk *disk, uint64_t segment, uint64_t *next, struct error *error)
{
	return list_segments(disk, segment + 1, segment == UINT64_MAX ? 0 : UINT64_MAX, next, NULL, error);
}

static enum status
measure(struct log_disk *disk, uint64_t first, uint64_t last, uint64_t *bytes, struct error *error)
{
	uint64_t lowest;

	*bytes = 0;
	return list_segments(disk, first, last, &lowest, bytes, error);
}

enum status
log_files_move(struct log_disk *from, struct log_disk *to, const char *name, struct error *error)
{
	if (renameat(files_of(from)->directory.fd, name, files_of(to)->directory.fd, name) == 0 || errno == ENOENT)
		return STATUS_OK;
	return fail(from, "move", name, error);
}

/* --- the directory ---------------------------------------------------------------------------- */

struct log_disk *
log_files_open(const char *path, enum log_files_access access, struct error *error)
{
	struct files *files = calloc(1, sizeof *files);

	if (!files || !(files->reserve = log_reserve_create())) {
		free(files);
		error_set(error, STATUS_NO_MEMORY, "no memory to open %s", path);
		return NULL;
	}
	files->disk = (struct log_disk){ .path = files->path, .open = open_file, .close = close_file, .read = read_file,
		.write = write_file, .truncate = truncate_file, .sync = sync_file, .sync_begin = begin_sync,
		.sync_is_done = is_sync_done, .sync_end = end_sync, .rename = rename_file, .remove = remove_file,
		.sync_names = sync_names, .free_bytes = free_bytes, .keep_reserve = keep_reserve,
		.next_segment = next_segment, .measure = measure };
	snprintf(files->path, sizeof files->path, "%s", path);
	sem_init(&files->begun, 0, 0);
	sem_init(&files->ended, 0, 0);
	if (log_directory_open(&files->directory, files->path, access, error) == STATUS_OK)
		return &files->disk;
	log_files_close(&files->disk);
	return NULL;
}

void
log_files_close(struct log_disk *disk)
{
	struct files *files = files_of(disk);

	if (!files)
		return;
	if (files->has_thread) {
		files->syncing.handle = -1;
		sem_post(&files->begun);
		pthread_join(files->thread, NULL);
	}
	log_reserve_destroy(files->reserve);
	log_directory_close(&files->directory);
	sem_destroy(&files->begun);
	sem_destroy(&files->ended);
	free(files);
}

void
log_files_on_sync(struct log_disk *disk, void (*wake)(void *context), void *context)
{
	files_of(disk)->wake = wake;
	files_of(disk)->wake_context = context;
}

void
log_files_use_reserve(struct log_disk *disk)
{
	struct files *files = files_of(disk);
	const int fd = log_directory_open_file(&files->directory, LOG_RESERVE_NAME, O_RDWR | O_CREAT);

	log_reserve_set_file(files->reserve, fd);
}

bool
log_files_keep_owner(struct log_disk *disk)
{
	return geteuid() == 0 || geteuid() == files_of(disk)->directory.user;
}
