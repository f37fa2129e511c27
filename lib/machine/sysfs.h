/*
 * sysfs.h - small files and links below /sys and /proc.
 *
 * Threads: any. Memory: the caller's. Paths are formats, so that callers need not build them.
 */
#ifndef MACHINE_SYSFS_H
#define MACHINE_SYSFS_H

#include <stddef.h>

/* Reads the first line without its newline, or "" if there is none. */
void sysfs_text(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Reads a decimal or hexadecimal (0x) number. Returns `missing` if there is none. */
long sysfs_number(long missing, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reads the last component of a symbolic link's target, or "" if there is no link. */
void sysfs_link(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Writes `text` to an existing file with one write(2). Returns 0 or an errno. */
int sysfs_write(const char *text, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
