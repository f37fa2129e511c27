/* The places are those of ice_load_pkg() in DPDK 22.11 and 24.11. */
#include "machine/firmware.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "machine/sysfs.h"

/* A link whose target was removed or compressed is no file. */
static bool
has_file(const char *root, const char *folder, const char *pattern)
{
	char path[PATH_MAX];
	glob_t found = { 0 };
	bool exists = false;

	snprintf(path, sizeof path, "%s%s/%s", root, folder, pattern);
	if (glob(path, 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			exists = exists || access(found.gl_pathv[i], F_OK) == 0;
	globfree(&found);
	return exists;
}

/* A package for one card has the card's serial number in its name. */
static bool
has_package(const char *root, const char *folder)
{
	return has_file(root, folder, "ice.pkg") || has_file(root, folder, "ice-????????????????.pkg");
}

bool
firmware_is_lacking(const char *root, const struct device *device, struct firmware_lack *lack)
{
	static const char *const folders[] = { "/lib/firmware/updates/intel/ice/ddp", "/lib/firmware/intel/ice/ddp" };
	static const struct {
		const char *name, *program;
	} packed[] = { { "ice.pkg.zst", "zstd" }, { "ice.pkg.xz", "xz" } };
	char custom[256];

	if (!device->pmd || strcmp(device->pmd->name, "net_ice") != 0)
		return false;
	sysfs_text(custom, sizeof custom, "%s/sys/module/firmware_class/parameters/path", root);
	if (has_package(root, folders[0]) || has_package(root, folders[1]) || (*custom && has_package(root, custom)))
		return false;
	for (size_t f = 0; f < sizeof folders / sizeof *folders; f++)
		for (size_t i = 0; i < sizeof packed / sizeof *packed; i++) {
			if (!has_file(root, folders[f], packed[i].name))
				continue;
			lack->reason = "DPDK cannot read the card's compressed firmware";
			snprintf(lack->command, sizeof lack->command, "%s -dc <%s/%s >%s/ice.pkg", packed[i].program,
			    folders[f], packed[i].name, folders[f]);
			return true;
		}
	*lack = (struct firmware_lack){ "the card needs its firmware (section non-free-firmware)",
		"apt-get install firmware-misc-nonfree" };
	return true;
}
