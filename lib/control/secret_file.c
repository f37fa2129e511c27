#include "control/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/textfile.h"

enum { TEXT_SIZE = TEXTFILE_ROOM(SECRET_FILE_MAX) };

/* Up to one byte more than allowed, which is enough to know. */
static ssize_t
read_all(int fd, char *bytes)
{
	size_t len = 0;
	ssize_t got;

	while ((got = read(fd, bytes + len, SECRET_FILE_MAX + 1 - len)) > 0)
		len += (size_t)got;
	return got < 0 ? got : (ssize_t)len;
}

/* What is wrong with the file, or NULL and its text is there. */
static const char *
read_text(int fd, char *text)
{
	char *bytes = malloc(SECRET_FILE_MAX + 1);
	ssize_t len = bytes ? read_all(fd, bytes) : -1;
	const char *wrong = len < 0 ? "cannot be read" : len > SECRET_FILE_MAX ? "longer than 64 KiB" : NULL;
	size_t text_len;

	if (!wrong)
		wrong = textfile_whole(bytes, (size_t)len, text, &text_len);
	if (!wrong && strlen(text) != text_len)
		wrong = "not a text file";
	if (bytes)
		explicit_bzero(bytes, SECRET_FILE_MAX + 1);
	free(bytes);
	return wrong;
}

/*
 * Kubernetes mounts secrets with mode 0440, owned by root and by a supplementary group of the process (fsGroup).
 * With an access control list the group bits are the list's mask, and may stand for any user (acl(5)).
 */
static bool
is_own_group(int fd, const struct stat *st)
{
	if (fgetxattr(fd, "system.posix_acl_access", NULL, 0) > 0)
		return false;
	return st->st_gid == getegid() || group_member(st->st_gid);
}

/* Returns what the file's mode allows that a secret's must not, or NULL. */
static const char *
exposure(int fd, const struct stat *st)
{
	if (st->st_mode & S_IRWXO || (st->st_mode & S_IRWXG && !is_own_group(fd, st)))
		return "others may read it";
	return st->st_mode & S_IWGRP ? "its group may write it" : NULL;
}

static char *
read_open(int fd, const char *key, const char *path, bool secret, struct error *error)
{
	const char *wrong;
	struct stat st;
	char *text;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) {
		error_set(error, STATUS_INVALID, "%s %s: not a regular file", key, path);
		return NULL;
	}
	wrong = secret ? exposure(fd, &st) : NULL;
	if (wrong) {
		error_set(error, STATUS_INVALID, "%s %s: %s (mode %04o): chmod 600 %s (or 640, with a group of this "
		    "process)", key, path, wrong, st.st_mode & 07777, path);
		return NULL;
	}
	text = malloc(TEXT_SIZE);
	wrong = text ? read_text(fd, text) : "no memory to read it";
	if (!wrong)
		return text;
	error_set(error, STATUS_INVALID, "%s %s: %s", key, path, wrong);
	secret_file_free(text);
	return NULL;
}

char *
secret_file_read(const char *key, const char *path, bool secret, struct error *error)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	char *text;

	if (fd < 0) {
		error_set(error, STATUS_INVALID, "%s %s: %s", key, path, strerror(errno));
		return NULL;
	}
	text = read_open(fd, key, path, secret, error);
	close(fd);
	return text;
}

void
secret_file_free(char *text)
{
	if (text)
		explicit_bzero(text, TEXT_SIZE);
	free(text);
}
