#include "slipring/backup/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int
fail_errno(const struct cli *cli, int code, const char *path)
{
	return cli_fail(cli, code, "%s: %s", path, strerror(errno));
}

/* A backup may have to start again, and a restore reads its archive twice. */
static int
require_regular(const struct cli *cli, const char *path)
{
	struct stat facts;

	if (strcmp(path, "-") == 0 || (stat(path, &facts) == 0 && !S_ISREG(facts.st_mode)))
		return cli_fail(cli, EXIT_USAGE,
		    "%s: an archive must be a regular file, not a directory, pipe or device", path);
	return EXIT_OK;
}

int
backup_file_create(const struct cli *cli, struct backup_file *file, const char *path)
{
	int code = require_regular(cli, path), fd;

	file->stream = NULL;
	if (code != EXIT_OK)
		return code;
	if (!realpath(path, file->path) && (errno != ENOENT || !path[0] ||
	    snprintf(file->path, sizeof file->path, "%s", path) >= (int)sizeof file->path))
		return fail_errno(cli, EXIT_USAGE, path);
	snprintf(file->partial_path, sizeof file->partial_path, "%s.partial-XXXXXX", file->path);
	fd = mkostemp(file->partial_path, O_CLOEXEC);
	if (fd < 0)
		return cli_fail(cli, EXIT_USAGE, "cannot create a file beside %s: %s", path, strerror(errno));
	signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files then is an error like a full disk */
	file->stream = fdopen(fd, "w");
	if (file->stream)
		return EXIT_OK;
	code = fail_errno(cli, EXIT_REFUSED, path);
	close(fd);
	unlink(file->partial_path);
	return code;
}

int
backup_file_rewind(const struct cli *cli, struct backup_file *file)
{
	if (fseeko(file->stream, 0, SEEK_SET) != 0 || ftruncate(fileno(file->stream), 0) != 0)
		return fail_errno(cli, EXIT_REFUSED, file->path);
	return EXIT_OK;
}

/* A directory that may be written but not read cannot be opened, so then its whole file system is synced. */
static int
sync_directory(const struct cli *cli, const struct backup_file *file)
{
	char copy[PATH_MAX];
	int fd, code = EXIT_OK;

	snprintf(copy, sizeof copy, "%s", file->path);
	fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 ? syncfs(fileno(file->stream)) != 0 : fsync(fd) != 0 && errno != EINVAL)
		code = cli_fail(cli, EXIT_REFUSED, "%s is written, but a power loss may undo that, because its "
		    "directory cannot be synced: %s", file->path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return code;
}

int
backup_file_commit(const struct cli *cli, struct backup_file *file)
{
	if (fsync(fileno(file->stream)) != 0 || rename(file->partial_path, file->path) != 0)
		return fail_errno(cli, EXIT_REFUSED, file->path);
	file->partial_path[0] = '\0';
	return sync_directory(cli, file);
}

void
backup_file_close(struct backup_file *file)
{
	if (!file->stream)
		return;
	fclose(file->stream);
	file->stream = NULL;
	if (file->partial_path[0])
		unlink(file->partial_path);
}

int
backup_file_open(const struct cli *cli, const char *path, FILE **stream, uint64_t *size)
{
	int code = require_regular(cli, path);
	struct stat facts;

	if (code != EXIT_OK)
		return code;
	*stream = fopen(path, "re");
	if (!*stream)
		return fail_errno(cli, EXIT_USAGE, path);
	*size = fstat(fileno(*stream), &facts) == 0 ? (uint64_t)facts.st_size : 0;
	return EXIT_OK;
}
