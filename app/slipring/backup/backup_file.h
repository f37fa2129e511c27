/*
 * backup_file.h - the file of an archive: replaced only by a complete one, and opened for reading.
 *
 * How: a backup is written to FILE.partial-XXXXXX, which is synced and then renamed. If FILE is a symbolic link, its
 *   target is replaced. Only the owner can read the new file.
 * Errors: the functions return EXIT_OK, or what to exit with after complaining.
 * Threads: one. Memory: the caller's.
 */
#ifndef SLIPRING_BACKUP_FILE_H
#define SLIPRING_BACKUP_FILE_H

#include "machine/replace.h"
#include "slipring/cli.h"

int backup_file_create(const struct cli *cli, struct replacement *file, const char *path);
/* Discards what has been written. */
int backup_file_rewind(const struct cli *cli, struct replacement *file);
/* Syncs the stream, and gives the file its name. replacement_close() must follow in any case. */
int backup_file_commit(const struct cli *cli, struct replacement *file);

/* Opens a regular file for reading. */
int backup_file_open(const struct cli *cli, const char *path, FILE **stream, uint64_t *size);

#endif
