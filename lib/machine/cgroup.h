/*
 * cgroup.h - the memory and CPU limits that control groups, version 1 or 2, put on this process.
 *
 * Purpose: in a container or a systemd unit, the machine's RAM and CPU count say little about what a process may use.
 *   A limit applies to a whole subtree, so the lowest one among the process's group and its ancestors counts. A
 *   cgroup namespace hides the ancestors; only version 1 still reports their memory limit. Cpusets need no reading,
 *   because the kernel applies them to the affinity mask.
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_CGROUP_H
#define MACHINE_CGROUP_H

#include <stdint.h>

/* 0 means that there is no limit. */
struct cgroup_limits {
	uint64_t memory_bytes; /* the lower of the hard limit and memory.high, above which the process is throttled */
	uint64_t cpu_millis;   /* quota in thousandths of a CPU */
	/* Of huge pages of 2 MiB and of 1 GiB. A limit of 0, as Kubernetes sets it by default, is stored as 1. */
	uint64_t huge_bytes, giant_bytes;
};

/* `root` is a prefix for /sys and /proc: "" or a test tree. Files that cannot be read set no limit. */
struct cgroup_limits cgroup_limits_read(const char *root);

#endif
