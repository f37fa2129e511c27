/*
 * replace.h - replaces a file, so that readers see the old one or the whole new one.
 *
 * How: the new file is written beside the old one, and then renamed.
 * Errors: the functions return false, and errno says why.
 * Threads: any, one for each path. Memory: the caller's.
 */
#ifndef MACHINE_REPLACE_H
#define MACHINE_REPLACE_H

#include <limits.h>
#include <stdio.h>

enum replace_flag {
	REPLACE_DURABLY = 1, /* the new file also survives a power loss */
	/* Several processes may write at once. Each uses PATH.partial-XXXXXX, which a crash leaves behind. */
	REPLACE_SHARED = 2,
	REPLACE_PUBLIC = 4, /* others may read the file; without this flag only its owner may */
};

struct replacement {
	FILE *stream; /* open for reading too; NULL: it is closed */
	unsigned flags;
	bool is_renamed;
	char path[PATH_MAX], temporary[PATH_MAX + 16];
};

bool replacement_open(struct replacement *file, const char *path, unsigned flags);
/* If it fails with is_renamed set, the directory could not be synced. */
bool replacement_commit(struct replacement *file);
/* Removes the new file, unless it was renamed. Keeps errno. */
void replacement_close(struct replacement *file);

/* All three, for a text. */
bool replace_with_text(const char *path, const char *text, unsigned flags);

#endif
