#include "machine/sysfs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void
read_line(const char *path, char *text, size_t size)
{
	FILE *file = fopen(path, "re");

	if (!file || !fgets(text, (int)size, file))
		text[0] = '\0'; // NOLINT(clang-analyzer-core.NullDereference): fgets() fails with a valid buffer too
	text[strcspn(text, "\n")] = '\0';
	if (file)
		fclose(file);
}

void
sysfs_text(char *text, size_t size, const char *format, ...)
{
	char path[PATH_MAX];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(path, sizeof path, format, arguments);
	va_end(arguments);
	read_line(path, text, size);
}

long
sysfs_number(long missing, const char *format, ...)
{
	char path[PATH_MAX], text[64], *end;
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(path, sizeof path, format, arguments);
	va_end(arguments);
	read_line(path, text, sizeof text);
	long number = strtol(text, &end, 0);
	return end == text ? missing : number;
}

void
sysfs_link(char *text, size_t size, const char *format, ...)
{
	char path[PATH_MAX], target[PATH_MAX];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(path, sizeof path, format, arguments);
	va_end(arguments);
	ssize_t len = readlink(path, target, sizeof target - 1);
	target[len > 0 ? len : 0] = '\0';
	const char *slash = strrchr(target, '/');
	snprintf(text, size, "%s", slash ? slash + 1 : target);
}

int
sysfs_write(const char *text, const char *format, ...)
{
	char path[PATH_MAX];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(path, sizeof path, format, arguments);
	va_end(arguments);
	int fd = open(path, O_WRONLY | O_CLOEXEC | O_TRUNC);
	if (fd < 0)
		return errno;
	/* One write(2): the kernel takes each as a command. */
	int failed = write(fd, text, strlen(text)) < 0 ? errno : 0;
	close(fd);
	return failed;
}
