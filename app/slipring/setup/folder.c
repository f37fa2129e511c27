#include "slipring/setup/folder.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "machine/replace.h"
#include "machine/user_dirs.h"

static const char *
path_of(const struct folder *folder, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", folder->path, name);
	return path;
}

bool
folder_fail(struct folder *folder, const char *name, const char *why)
{
	if (!folder->has_failed)
		cli_fail(folder->cli, EXIT_USAGE, "%s/%s: %s", folder->path, name, why);
	folder->has_failed = true;
	return false;
}

bool
folder_has(const struct folder *folder, const char *name)
{
	char path[PATH_MAX];

	return access(path_of(folder, name, path), F_OK) == 0;
}

bool
folder_replace(struct folder *folder, const char *name, const char *text)
{
	char path[PATH_MAX], directory[PATH_MAX];

	if (folder->has_failed)
		return false;
	path_of(folder, name, directory);
	*strrchr(directory, '/') = '\0';
	if (!user_make_dirs(directory) || !replace_with_text(path_of(folder, name, path), text, REPLACE_DURABLY))
		return folder_fail(folder, name, strerror(errno));
	folder->written++;
	return true;
}

bool
folder_add(struct folder *folder, const char *name, const char *text)
{
	return folder_has(folder, name) ? !folder->has_failed : folder_replace(folder, name, text);
}

bool
folder_read(struct folder *folder, const char *name, char text[SMALL_TEXT_SIZE])
{
	char path[PATH_MAX];

	folder->has_failed =
	    folder->has_failed || !small_text_read(folder->cli, "setup:", path_of(folder, name, path), text);
	if (folder->has_failed)
		text[0] = '\0';
	return !folder->has_failed;
}
