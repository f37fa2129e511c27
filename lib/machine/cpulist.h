/*
 * cpulist.h - sets of CPUs as the kernel writes them: "0-3,8".
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_CPULIST_H
#define MACHINE_CPULIST_H

#include <sched.h>
#include <stddef.h>

/* Ignores CPUs that do not fit into a cpu_set_t, and stops at the first character that is not part of a list. */
void cpulist_parse(const char *text, cpu_set_t *cpus);
/* Prints "" for an empty set. */
void cpulist_print(const cpu_set_t *cpus, char *text, size_t size);
/* How many CPUs are in both. */
int cpulist_common(const cpu_set_t *a, const cpu_set_t *b);
/* The lowest CPU, or -1. */
int cpulist_first(const cpu_set_t *cpus);

#endif
