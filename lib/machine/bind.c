#include "machine/bind.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "machine/program.h"
#include "machine/sysfs.h"

enum { TIMEOUT_MS = 5000, POLL_MS = 10 };

/* Returns "pci" or "vmbus", or NULL if there is no such NIC. */
static const char *
bus_of(const char *root, const char *id)
{
	static const char *const buses[] = { "pci", "vmbus" };
	char path[PATH_MAX];

	for (size_t i = 0; i < 2; i++) {
		snprintf(path, sizeof path, "%s/sys/bus/%s/devices/%s", root, buses[i], id);
		if (*id && access(path, F_OK) == 0)
			return buses[i];
	}
	return NULL;
}

bool
bind_folder(const char *root, const char *id, char *path, size_t size)
{
	const char *bus = bus_of(root, id);

	snprintf(path, size, "%s/sys/bus/%s/devices/%s", root, bus ? bus : "pci", id);
	return bus != NULL;
}

void
bind_driver(const char *root, const char *id, char *driver, size_t size)
{
	char path[PATH_MAX];

	bind_folder(root, id, path, sizeof path);
	sysfs_link(driver, size, "%s/driver", path);
}

/* Binding is asynchronous: a driver registers after its module has loaded, and then probes the NIC. */
static bool
wait_for_driver(const char *root, const char *id, const char *wanted)
{
	const struct timespec pause = { .tv_nsec = POLL_MS * 1000000 };
	char driver[64];

	for (int waited = 0; waited < TIMEOUT_MS; waited += POLL_MS) {
		bind_driver(root, id, driver, sizeof driver);
		if (strcmp(driver, wanted) == 0)
			return true;
		nanosleep(&pause, NULL);
	}
	return false;
}

static bool
is_loaded(const char *root, const char *driver)
{
	char path[PATH_MAX];

	for (int i = 0; i < 2; i++) {
		snprintf(path, sizeof path, "%s/sys/bus/%s/drivers/%s", root, i ? "vmbus" : "pci", driver);
		if (access(path, F_OK) == 0)
			return true;
	}
	return false;
}

/* Lines of modules.dep and modules.builtin hold "/NAME.ko"; file names may have - where modules have _. */
static bool
is_listed(const char *path, const char *driver)
{
	char name[80], line[4096];
	bool found = false;

	snprintf(name, sizeof name, "/%s.ko", driver);
	FILE *file = fopen(path, "re");
	while (file && !found && fgets(line, sizeof line, file)) {
		line[strcspn(line, ":")] = '\0';
		found = strstr(line, name) != NULL;
	}
	if (file)
		fclose(file);
	return found;
}

bool
bind_has_driver(const char *root, const char *driver)
{
	char path[PATH_MAX];
	struct utsname kernel;

	if (is_loaded(root, driver))
		return true;
	uname(&kernel);
	snprintf(path, sizeof path, "%s/lib/modules/%s/modules.dep", root, kernel.release);
	if (is_listed(path, driver))
		return true;
	snprintf(path, sizeof path, "%s/lib/modules/%s/modules.builtin", root, kernel.release);
	return is_listed(path, driver);
}

bool
bind_has_unsafe_vfio(const char *root)
{
	char path[PATH_MAX], line[256];
	struct utsname kernel;
	bool found = false;

	snprintf(path, sizeof path, "%s/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", root);
	if (access(path, F_OK) == 0)
		return true;
	uname(&kernel);
	snprintf(path, sizeof path, "%s/boot/config-%s", root, kernel.release);
	FILE *file = fopen(path, "re");
	while (file && !found && fgets(line, sizeof line, file))
		found = strcmp(line, "CONFIG_VFIO_NOIOMMU=y\n") == 0;
	if (file)
		fclose(file);
	return found && bind_has_driver(root, "vfio-pci");
}

bool
bind_is_for_dpdk(const char *driver)
{
	static const char *const drivers[] = { "vfio-pci", "uio_pci_generic", "igb_uio", "uio_hv_generic" };

	for (size_t i = 0; i < sizeof drivers / sizeof *drivers; i++)
		if (strcmp(driver, drivers[i]) == 0)
			return true;
	return false;
}

/* Amazon's ENA needs write combining to be fast. */
static int
load_module(const char *path, const char *driver)
{
	bool combine = strcmp(driver, "igb_uio") == 0 && sysfs_number(0, "%s/vendor", path) == 0x1d0f;

	return program_run("modprobe", driver, combine ? "wc_activate=1" : NULL, NULL);
}

static enum status
release_from_driver(const char *root, const char *id, const char *path, struct error *error)
{
	char driver[64];

	bind_driver(root, id, driver, sizeof driver);
	if (!*driver)
		return STATUS_OK;
	int failed = sysfs_write(id, "%s/driver/unbind", path);
	if (failed || !wait_for_driver(root, id, ""))
		return error_set(error, STATUS_IO, "%s: the driver %s did not release it%s%s", id, driver,
		    failed ? ": " : "", failed ? strerror(failed) : "");
	return STATUS_OK;
}

enum status
bind_to(const char *root, const char *id, const char *driver, bool keep, struct error *error)
{
	const char *bus = bus_of(root, id);
	char path[PATH_MAX], now[64];

	if (!bus)
		return error_set(error, STATUS_UNAVAILABLE, "there is no card %s", id);
	bind_folder(root, id, path, sizeof path);
	bind_driver(root, id, now, sizeof now);
	if (*driver && !is_loaded(root, driver) && (load_module(path, driver) != 0 || !is_loaded(root, driver)))
		return error_set(error, STATUS_UNAVAILABLE,
		    "the kernel's driver %s cannot be loaded: run modprobe %s to see why", driver, driver);
	if (strcmp(now, driver) != 0 && release_from_driver(root, id, path, error) != STATUS_OK)
		return error->status;
	int failed = sysfs_write(*driver ? driver : "\n", "%s/driver_override", path);
	if (!failed && *driver && strcmp(now, driver) != 0)
		failed = sysfs_write(id, "%s/sys/bus/%s/drivers_probe", root, bus);
	if (!failed && !wait_for_driver(root, id, driver))
		return error_set(error, STATUS_IO, "%s: the driver %s did not bind to it; see the kernel log (dmesg)",
		    id, driver);
	if (!failed && !keep)
		failed = sysfs_write("\n", "%s/driver_override", path);
	return failed ? error_set(error, STATUS_IO, "%s: cannot bind it to %s: %s", id, *driver ? driver : "no driver",
	    strerror(failed)) : STATUS_OK;
}
