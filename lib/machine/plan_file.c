/* Saves and loads plans. Each device has one file, which is replaced atomically. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "machine/plan.h"
#include "machine/replace.h"

/* Releases up to 0.3.0 refuse a plan with an unknown setting. So later settings begin as a comment does. */
#define LATER_PREFIX "#+ "

/* A NIC's file is named after its bus address, and that of any other device after its interface. */
static void
path_of(const char *root, const struct plan *plan, char *path, size_t size)
{
	snprintf(path, size, "%s" PLAN_FOLDER "/%s", root, *plan->id ? plan->id : plan->name);
}

int
plan_lock(const char *root, struct error *error)
{
	static const char *const folders[] = { "/var/lib/slipring", PLAN_FOLDER };
	char path[PATH_MAX];
	int fd = -1;

	for (size_t i = 0; i < 2; i++) {
		snprintf(path, sizeof path, "%s%s", root, folders[i]);
		if (mkdir(path, i ? 0755 : 0700) != 0 && errno != EEXIST)
			break;
	}
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0 && flock(fd, LOCK_EX) == 0)
		return fd;
	error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

static void
write_plan(const char *root, FILE *file, const struct plan *plan)
{
	fprintf(file, "# Made by `slipring nic use`, applied again whenever the machine starts.\n"
	    "# `slipring nic release %s` undoes it and removes this file.\n", *plan->name ? plan->name : plan->id);
	fprintf(file, "interface %s\nid %s\nmac %s\nprofile %s\nworkers %u\nnode %d\ntake_nic %s\n",
	    *plan->name ? plan->name : "-", *plan->id ? plan->id : "-", *plan->mac ? plan->mac : "-", plan->profile,
	    plan->workers, plan->node, plan->take_nic ? "yes" : "no");
	fprintf(file, "# setting, target, old value, new value\n");
	for (const struct setting *setting = plan->settings; setting < plan->settings + plan->count; setting++) {
		const bool is_later = setting->kind == SETTING_DEFERRED_IRQS || setting->kind == SETTING_FLUSH_TIMEOUT;

		fprintf(file, "%sset %s %s %s %s\n", is_later ? LATER_PREFIX : "", setting_name(setting->kind),
		    setting->target, setting->former, setting->wanted);
	}
	reservation_write(root, &plan->pages, file);
}

enum status
plan_save(const char *root, const struct plan *plan, struct error *error)
{
	struct replacement file;
	char path[PATH_MAX];

	path_of(root, plan, path, sizeof path);
	if (replacement_open(&file, path, REPLACE_DURABLY | REPLACE_PUBLIC))
		write_plan(root, file.stream, plan);
	const bool is_saved = file.stream && replacement_commit(&file);
	replacement_close(&file);
	return is_saved ? STATUS_OK : error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

enum status
plan_remove(const char *root, const struct plan *plan, struct error *error)
{
	char path[PATH_MAX];

	path_of(root, plan, path, sizeof path);
	if (unlink(path) == 0 || errno == ENOENT)
		return STATUS_OK;
	return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

/* --- reading --------------------------------------------------------------------------------- */

static bool
read_setting(const char *root, struct plan *plan, const char *line)
{
	struct setting *setting = &plan->settings[plan->count];
	char kind[32];

	if (strncmp(line, RESERVATION_PREFIX, strlen(RESERVATION_PREFIX)) == 0)
		return reservation_parse(root, plan->node, plan->workers, line, &plan->pages);
	if (plan->count == PLAN_SETTINGS_MAX ||
	    sscanf(line, "set %31s %39s %31s %31s", kind, setting->target, setting->former, setting->wanted) != 4 ||
	    (setting->kind = setting_kind(kind)) == SETTING_KINDS)
		return false;
	plan->count++;
	return true;
}

static bool
read_fact(struct plan *plan, const char *line)
{
	struct {
		const char *name;
		char *to;
		size_t size;
	} texts[] = {
		{ "interface", plan->name, sizeof plan->name },
		{ "id", plan->id, sizeof plan->id },
		{ "mac", plan->mac, sizeof plan->mac },
		{ "profile", plan->profile, sizeof plan->profile },
	};
	char name[16], value[64];

	if (sscanf(line, "%15s %63s", name, value) != 2)
		return false;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		if (strcmp(name, texts[i].name) == 0) {
			snprintf(texts[i].to, texts[i].size, "%s", strcmp(value, "-") == 0 ? "" : value);
			return strlen(value) < texts[i].size;
		}
	if (strcmp(name, "node") == 0)
		plan->node = (int)strtol(value, NULL, 10);
	else if (strcmp(name, "take_nic") == 0)
		plan->take_nic = strcmp(value, "yes") == 0;
	else
		return strcmp(name, "workers") == 0 && (plan->workers = (uint32_t)strtoul(value, NULL, 10)) > 0 &&
		    plan->workers <= WORKER_MAX;
	return true;
}

static enum status
read_plan(const char *root, const char *path, struct plan *plan, struct error *error)
{
	char line[256];
	int number = 0;

	memset(plan, 0, sizeof *plan);
	plan->node = -1;
	FILE *file = fopen(path, "re");
	if (!file)
		return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
	error->status = STATUS_OK;
	while (error->status == STATUS_OK && fgets(line, sizeof line, file)) {
		number++;
		if (strncmp(line, LATER_PREFIX, strlen(LATER_PREFIX)) == 0)
			read_setting(root, plan, line + strlen(LATER_PREFIX)); /* an unknown one is skipped */
		if (line[strspn(line, " \t\r\n")] == '\0' || line[0] == '#')
			continue;
		if (!(strncmp(line, "set ", 4) == 0 ? read_setting(root, plan, line) : read_fact(plan, line)))
			error_set(error, STATUS_INVALID, "%s:%d: not understood; `slipring nic use` writes these files",
			    path, number);
	}
	if (ferror(file) && error->status == STATUS_OK)
		error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
	fclose(file);
	if (error->status == STATUS_OK && (!*plan->profile || (!*plan->id && !*plan->name)))
		error_set(error, STATUS_INVALID, "%s: names no device or no profile", path);
	return error->status;
}

void
plan_each(const char *root, void (*each)(const struct plan *plan, const struct error *error, void *context),
    void *context)
{
	char path[PATH_MAX];
	struct dirent **entries;
	struct error error;
	struct plan plan;

	snprintf(path, sizeof path, "%s" PLAN_FOLDER, root);
	int count = scandir(path, &entries, NULL, alphasort);
	for (int i = 0; i < count; i++) {
		const char *name = entries[i]->d_name, *end = strrchr(name, '.');

		snprintf(path, sizeof path, "%s" PLAN_FOLDER "/%s", root, name);
		if (name[0] != '.' && !(end && strcmp(end, ".new") == 0)) {
			bool good = read_plan(root, path, &plan, &error) == STATUS_OK;

			each(good ? &plan : NULL, good ? NULL : &error, context);
		}
		free(entries[i]);
	}
	if (count >= 0)
		free(entries);
}

struct search {
	const struct device *device;
	struct plan *found;
	bool sure; /* it is the device's own plan */
};

static void
compare(const struct plan *plan, const struct error *error, void *context)
{
	struct search *search = context;
	const struct device *device = search->device;

	if (error || search->sure)
		return;
	search->sure =
	    *device->id ? strcmp(plan->id, device->id) == 0 : !*plan->id && strcmp(plan->name, device->link.name) == 0;
	bool along = false;
	for (uint32_t i = 0; i < plan->count && !search->sure; i++)
		along = along || (plan->settings[i].kind == SETTING_DRIVER && *device->id &&
		    strcmp(plan->settings[i].target, device->id) == 0);
	if (search->sure || along)
		*search->found = *plan;
}

bool
plan_of(const char *root, const struct device *device, struct plan *plan)
{
	struct search search = { device, plan, false };

	memset(plan, 0, sizeof *plan);
	plan_each(root, compare, &search);
	return *plan->profile != '\0';
}
