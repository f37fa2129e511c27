/*
 * scratch.h - a temporary folder for a test program that writes files.
 *
 * Threads: one. Memory: static.
 */
#ifndef TESTS_SUPPORT_SCRATCH_H
#define TESTS_SUPPORT_SCRATCH_H

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char scratch[] = "/tmp/slipring-test-XXXXXX";

/* Group setup and teardown for cmocka: create the folder, and remove it with its files. */
static inline int
scratch_begin(void **state)
{
	(void)state;
	return mkdtemp(scratch) ? 0 : -1;
}

static inline int
scratch_end(void **state)
{
	DIR *folder = opendir(scratch);

	(void)state;
	for (struct dirent *entry; folder && (entry = readdir(folder));)
		unlinkat(dirfd(folder), entry->d_name, 0);
	if (folder)
		closedir(folder);
	return rmdir(scratch);
}

/* The path of a file in the folder. The last two results are valid. */
static inline const char *
scratch_path(const char *name)
{
	static char paths[2][96];
	static unsigned turn;

	snprintf(paths[++turn % 2], sizeof paths[0], "%s/%s", scratch, name);
	return paths[turn % 2];
}

static inline void
scratch_put(const char *name, const char *text)
{
	FILE *file = fopen(scratch_path(name), "w");

	if (!file || fputs(text, file) < 0 || fclose(file) != 0)
		abort();
}

#endif
