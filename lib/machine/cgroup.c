/* The formats are those of cgroups(7), proc(5) and the kernel's admin-guide/cgroup-v2.rst. */
#include "machine/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/sysfs.h"

/* Version 1 shows "no limit" as the largest multiple of the page size. */
#define UNLIMITED_MIN (1ll << 62)

/* A line of mountinfo; the texts point into it. */
struct mount {
	char *group; /* the group that is visible at `point` */
	char *point, *type, *options;
};

typedef void read_group_fn(const char *folder, struct cgroup_limits *limits);

static void
lower(uint64_t *limit, long long value)
{
	if (value > 0 && value < UNLIMITED_MIN && (*limit == 0 || (uint64_t)value < *limit))
		*limit = (uint64_t)value;
}

static void
lower_quota(struct cgroup_limits *limits, long long quota_us, long long period_us)
{
	if (quota_us > 0 && quota_us < LLONG_MAX / 2000 && period_us > 0)
		lower(&limits->cpu_millis, (quota_us * 1000 - 1) / period_us + 1);
}

static FILE *
open_file(const char *folder, const char *name)
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof path, "%s/%s", folder, name) >= (int)sizeof path)
		return NULL;
	return fopen(path, "re");
}

static void
read_huge_limits(const char *folder, const char *name, struct cgroup_limits *limits)
{
	const long huge = sysfs_number(-1, "%s/hugetlb.2MB.%s", folder, name);
	const long giant = sysfs_number(-1, "%s/hugetlb.1GB.%s", folder, name);

	lower(&limits->huge_bytes, huge == 0 ? 1 : huge);
	lower(&limits->giant_bytes, giant == 0 ? 1 : giant);
}

static void
read_v1_huge(const char *folder, struct cgroup_limits *limits)
{
	read_huge_limits(folder, "limit_in_bytes", limits);
}

/* Each file holds "max" if there is no limit. */
static void
read_v2(const char *folder, struct cgroup_limits *limits)
{
	char text[64], *period;
	long long quota_us;

	lower(&limits->memory_bytes, sysfs_number(0, "%s/memory.max", folder));
	lower(&limits->memory_bytes, sysfs_number(0, "%s/memory.high", folder));
	read_huge_limits(folder, "max", limits);
	sysfs_text(text, sizeof text, "%s/cpu.max", folder);
	quota_us = strtoll(text, &period, 10);
	lower_quota(limits, quota_us, strtoll(period, NULL, 10));
}

static void
read_v1_memory(const char *folder, struct cgroup_limits *limits)
{
	static const char inherited[] = "hierarchical_memory_limit ";
	FILE *file = open_file(folder, "memory.stat");
	char line[128];

	lower(&limits->memory_bytes, sysfs_number(0, "%s/memory.limit_in_bytes", folder));
	if (!file)
		return;
	while (fgets(line, sizeof line, file))
		if (strncmp(line, inherited, sizeof inherited - 1) == 0)
			lower(&limits->memory_bytes, strtoll(line + sizeof inherited - 1, NULL, 10));
	fclose(file);
}

static void
read_v1_cpu(const char *folder, struct cgroup_limits *limits)
{
	lower_quota(limits, sysfs_number(0, "%s/cpu.cfs_quota_us", folder),
	    sysfs_number(0, "%s/cpu.cfs_period_us", folder));
}

/* Whether a comma-separated list has the word. The empty word is in the empty list only. */
static bool
is_listed(const char *list, const char *word)
{
	for (;;) {
		size_t len = strcspn(list, ",");

		if (len == strlen(word) && strncmp(list, word, len) == 0)
			return true;
		if (list[len] == '\0')
			return false;
		list += len + 1;
	}
}

/* Finds the process's group for a controller in lines of ID:CONTROLLERS:PATH. Version 2 has the controller "". */
static bool
find_group(const char *root, const char *controller, char *group, size_t size)
{
	FILE *file = open_file(root, "proc/self/cgroup");
	char line[PATH_MAX];
	bool found = false;

	if (!file)
		return false;
	while (!found && fgets(line, sizeof line, file)) {
		char *rest = line, *controllers;

		strsep(&rest, ":");
		controllers = strsep(&rest, ":");
		found = rest && is_listed(controllers, controller);
		if (found)
			snprintf(group, size, "%s", strsep(&rest, "\n"));
	}
	fclose(file);
	return found;
}

/* Paths in mountinfo have blanks and backslashes as a backslash and three octal digits. */
static void
unescape(char *path)
{
	char *to = path;

	for (const char *from = path; *from; to++) {
		if (from[0] == '\\' && strspn(from + 1, "01234567") >= 3) {
			*to = (char)((from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0'));
			from += 4;
		} else {
			*to = *from++;
		}
	}
	*to = '\0';
}

/* Example: "40 36 0:36 /docker/1f /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory". */
static bool
parse_mount(char *line, struct mount *mount)
{
	char *rest = strstr(line, " - ");

	if (!rest)
		return false;
	*rest = '\0';
	rest += strlen(" - ");
	for (int field = 0; field < 4; field++)
		mount->group = strsep(&line, " ");
	mount->point = strsep(&line, " ");
	mount->type = strsep(&rest, " ");
	strsep(&rest, " ");
	mount->options = strsep(&rest, "\n");
	if (!mount->group || !mount->point || !mount->options)
		return false;
	unescape(mount->group);
	unescape(mount->point);
	return true;
}

/* Reads the process's group and each ancestor that the mount shows. */
static void
read_ancestors(const char *root, const struct mount *mount, const char *controller, read_group_fn *read_group,
    struct cgroup_limits *limits)
{
	size_t hidden_len = strcmp(mount->group, "/") == 0 ? 0 : strlen(mount->group);
	size_t top_len = strlen(root) + strlen(mount->point);
	char group[PATH_MAX], folder[PATH_MAX];

	if (!find_group(root, controller, group, sizeof group) || strncmp(group, mount->group, hidden_len) != 0)
		return;
	const char *below = group + hidden_len;

	/* The mount may show a sibling whose name is a prefix, or a namespace that the process is outside of. */
	if ((*below != '\0' && *below != '/') || strncmp(below, "/../", 4) == 0 || strcmp(below, "/..") == 0)
		return;
	if (snprintf(folder, sizeof folder, "%s%s%s", root, mount->point, below) >= (int)sizeof folder)
		return;
	for (;;) {
		char *slash = strrchr(folder + top_len, '/');

		read_group(folder, limits);
		if (!slash)
			return;
		*slash = '\0';
	}
}

struct cgroup_limits
cgroup_limits_read(const char *root)
{
	FILE *file = open_file(root, "proc/self/mountinfo");
	struct cgroup_limits limits = { 0 };
	char *line = NULL;
	size_t size = 0;

	if (!file)
		return limits;
	while (getline(&line, &size, file) > 0) {
		struct mount mount;

		if (!parse_mount(line, &mount))
			continue;
		if (strcmp(mount.type, "cgroup2") == 0)
			read_ancestors(root, &mount, "", read_v2, &limits);
		if (strcmp(mount.type, "cgroup") == 0 && is_listed(mount.options, "memory"))
			read_ancestors(root, &mount, "memory", read_v1_memory, &limits);
		if (strcmp(mount.type, "cgroup") == 0 && is_listed(mount.options, "cpu"))
			read_ancestors(root, &mount, "cpu", read_v1_cpu, &limits);
		if (strcmp(mount.type, "cgroup") == 0 && is_listed(mount.options, "hugetlb"))
			read_ancestors(root, &mount, "hugetlb", read_v1_huge, &limits);
	}
	free(line);
	fclose(file);
	return limits;
}
