#include "machine/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

static int
create(struct replacement *file)
{
	snprintf(file->temporary, sizeof file->temporary, "%s.%s", file->path,
	    file->flags & REPLACE_SHARED ? "partial-XXXXXX" : "new");
	if (file->flags & REPLACE_SHARED)
		return mkostemp(file->temporary, O_CLOEXEC);
	unlink(file->temporary); /* what a crash has left may be a link, or have other rights */
	return open(file->temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, file->flags & REPLACE_PUBLIC ? 0644 : 0600);
}

bool
replacement_open(struct replacement *file, const char *path, unsigned flags)
{
	*file = (struct replacement){ .flags = flags };
	if (snprintf(file->path, sizeof file->path, "%s", path) >= (int)sizeof file->path) {
		errno = ENAMETOOLONG;
		return false;
	}
	const int fd = create(file);
	if (fd < 0)
		return false;
	file->stream = fdopen(fd, "w+");
	if (!file->stream) {
		close(fd);
		unlink(file->temporary);
		errno = ENOMEM;
	}
	return file->stream;
}

/* A directory that may be written but not read cannot be opened, so then its whole file system is synced. */
static bool
sync_directory(const struct replacement *file)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof copy, "%s", file->path);
	const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return syncfs(fileno(file->stream)) == 0;
	const int failure = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
	close(fd);
	errno = failure;
	return failure == 0;
}

bool
replacement_commit(struct replacement *file)
{
	const bool is_durable = file->flags & REPLACE_DURABLY;

	file->is_renamed = fflush(file->stream) == 0 && !ferror(file->stream) &&
	    (!is_durable || fsync(fileno(file->stream)) == 0) && rename(file->temporary, file->path) == 0;
	return file->is_renamed && (!is_durable || sync_directory(file));
}

void
replacement_close(struct replacement *file)
{
	const int failure = errno;

	if (!file->stream)
		return;
	fclose(file->stream);
	file->stream = nullptr;
	if (!file->is_renamed)
		unlink(file->temporary);
	errno = failure;
}

bool
replace_with_text(const char *path, const char *text, unsigned flags)
{
	struct replacement file;
	const bool is_replaced =
	    replacement_open(&file, path, flags) && fputs(text, file.stream) >= 0 && replacement_commit(&file);

	replacement_close(&file);
	return is_replaced;
}
