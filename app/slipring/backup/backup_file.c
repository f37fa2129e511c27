#include "slipring/backup/backup_file.h"

#include <errno.h>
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
backup_file_create(const struct cli *cli, struct replacement *file, const char *path)
{
	const int code = require_regular(cli, path);
	char target[PATH_MAX];

	file->stream = NULL;
	if (code != EXIT_OK)
		return code;
	const bool exists = realpath(path, target);
	if (!exists && (errno != ENOENT || !path[0]))
		return fail_errno(cli, EXIT_USAGE, path);
	if (!replacement_open(file, exists ? target : path, REPLACE_DURABLY | REPLACE_SHARED))
		return cli_fail(cli, EXIT_USAGE, "cannot create a file beside %s: %s", path, strerror(errno));
	signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files then is an error like a full disk */
	return EXIT_OK;
}

int
backup_file_rewind(const struct cli *cli, struct replacement *file)
{
	if (fseeko(file->stream, 0, SEEK_SET) != 0 || ftruncate(fileno(file->stream), 0) != 0)
		return fail_errno(cli, EXIT_REFUSED, file->path);
	return EXIT_OK;
}

int
backup_file_commit(const struct cli *cli, struct replacement *file)
{
	if (replacement_commit(file))
		return EXIT_OK;
	if (!file->is_renamed)
		return fail_errno(cli, EXIT_REFUSED, file->path);
	return cli_fail(cli, EXIT_REFUSED, "%s is written, but a power loss may undo that, because its directory "
	    "cannot be synced: %s", file->path, strerror(errno));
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
