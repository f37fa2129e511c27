#include "machine/holder.h"

#include <ctype.h>
#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/bind.h"
#include "machine/sysfs.h"

/* Finds the NIC's device file, such as "/dev/vfio/17", "/dev/vfio/noiommu-0" or "/dev/uio0"; "" if it has none. */
static void
file_of(const char *root, const struct device *device, char *file, size_t size)
{
	char path[PATH_MAX], group[16], kind[32];
	struct dirent *entry;

	file[0] = '\0';
	if (!bind_folder(root, device->id, path, sizeof path))
		return;
	if (strcmp(device->driver, "vfio-pci") == 0) {
		sysfs_link(group, sizeof group, "%s/iommu_group", path);
		sysfs_text(kind, sizeof kind, "%s/iommu_group/name", path);
		snprintf(file, size, "/dev/vfio/%s%s", strcmp(kind, "vfio-noiommu") == 0 ? "noiommu-" : "", group);
		return;
	}
	strncat(path, "/uio", sizeof path - strlen(path) - 1);
	DIR *folder = opendir(path);
	while (folder && !*file && (entry = readdir(folder)))
		if (strncmp(entry->d_name, "uio", 3) == 0)
			snprintf(file, size, "/dev/%.16s", entry->d_name);
	if (folder)
		closedir(folder);
}

static bool
has_open(const char *root, const char *pid, const char *file)
{
	char path[PATH_MAX], target[64];
	struct dirent *entry;
	bool found = false;

	snprintf(path, sizeof path, "%s/proc/%s/fd", root, pid);
	DIR *folder = opendir(path);
	while (folder && !found && (entry = readdir(folder))) {
		ssize_t len = readlinkat(dirfd(folder), entry->d_name, target, sizeof target - 1);

		target[len > 0 ? len : 0] = '\0';
		found = strcmp(target, file) == 0;
	}
	if (folder)
		closedir(folder);
	return found;
}

static pid_t
find_pid_with_file(const char *root, const char *file)
{
	char path[PATH_MAX];
	struct dirent *entry;
	pid_t pid = 0;

	snprintf(path, sizeof path, "%s/proc", root);
	DIR *folder = opendir(path);
	while (folder && !pid && (entry = readdir(folder)))
		if (isdigit((unsigned char)entry->d_name[0]) && has_open(root, entry->d_name, file))
			pid = (pid_t)strtol(entry->d_name, NULL, 10);
	if (folder)
		closedir(folder);
	return pid;
}

/* Searches /proc instead of connecting to the socket: a busy node does not accept, and its backlog is short. */
static pid_t
find_pid_with_lock(const char *name)
{
	char wanted[128], socket[64] = "", line[256];
	unsigned long inode;
	int at;

	snprintf(wanted, sizeof wanted, "@" HOLDER_LOCK, "interface", name);
	FILE *file = fopen("/proc/self/net/unix", "re");
	while (file && !*socket && fgets(line, sizeof line, file)) {
		line[strcspn(line, "\n")] = '\0';
		if (sscanf(line, "%*s %*s %*s %*s %*s %*s %lu %n", &inode, &at) == 1 && strcmp(line + at, wanted) == 0)
			snprintf(socket, sizeof socket, "socket:[%lu]", inode);
	}
	if (file)
		fclose(file);
	if (!*socket)
		return 0;
	pid_t pid = find_pid_with_file("", socket);
	return pid ? pid : -1;
}

/* Reads the last component of the process's cgroup path, if that is a systemd service. */
static void
read_unit(const char *root, struct holder *holder)
{
	char line[512];

	sysfs_text(line, sizeof line, "%s/proc/%d/cgroup", root, (int)holder->pid);
	const char *slash = strrchr(line, '/'), *end = strstr(slash ? slash : "", ".service");
	if (end && end[strlen(".service")] == '\0')
		snprintf(holder->unit, sizeof holder->unit, "%.63s", slash + 1);
}

void
holder_find(const char *root, const struct device *device, struct holder *holder)
{
	char file[64] = "";

	memset(holder, 0, sizeof *holder);
	if (*device->link.name)
		holder->pid = find_pid_with_lock(device->link.name);
	if (!holder->pid && *device->id)
		holder->pid = find_pid_with_lock(device->id);
	if (!holder->pid && device_is_bound_for_dpdk(device)) {
		file_of(root, device, file, sizeof file);
		holder->pid = *file ? find_pid_with_file(root, file) : 0;
	}
	if (holder->pid <= 0)
		return;
	sysfs_text(holder->name, sizeof holder->name, "%s/proc/%d/comm", root, (int)holder->pid);
	read_unit(root, holder);
}
