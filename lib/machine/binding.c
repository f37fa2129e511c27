#include "machine/binding.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "machine/handover.h"
#include "machine/sysfs.h"

/* --- cards that stay with their own driver ------------------------------------------------ */

/* Picks the module that the NIC itself is bound to, such as mlx5_core from "ib_uverbs mlx5_core mlx5_ib". */
static void
core_module(const struct pmd *pmd, char *name, size_t size)
{
	const char *end = strstr(pmd->modules, "_core"), *start = end;

	while (start && start > pmd->modules && start[-1] != ' ')
		start--;
	snprintf(name, size, "%.*s_core", start ? (int)(end - start) : 0, start ? start : "");
}

static enum status
check_kept(const char *root, const struct device *device, struct error *error)
{
	char path[PATH_MAX], core[32];

	core_module(device->pmd, core, sizeof core);
	if (!pmd_works_with(device->pmd, device->driver))
		return error_set(error, STATUS_UNAVAILABLE,
		    "card %s %s%s, but %s needs the card's own kernel driver: modprobe %s; dpdk-devbind.py -b %s %s",
		    device->id, *device->driver ? "is bound to " : "has no kernel driver",
		    device->driver, device->pmd->name, core, core, device->id);
	snprintf(path, sizeof path, "%s/sys/bus/pci/devices/%s/infiniband", root, device->id);
	DIR *verbs = opendir(path);
	if (!verbs)
		return error_set(error, STATUS_UNAVAILABLE,
		    "card %s has no RDMA verbs device, which %s needs: modprobe -a %s", device->id, device->pmd->name,
		    device->pmd->modules);
	closedir(verbs);
	if (device->elsewhere)
		return error_set(error, STATUS_UNAVAILABLE, "the interface of card %s is in another network "
		    "namespace: run slipringd there, or move the interface back", device->id);
	return STATUS_OK;
}

/* --- cards that are handed over -------------------------------------------------------------- */

/* vfio takes only whole IOMMU groups. PCI bridges may keep their driver. */
static enum status
check_group(const char *root, const struct device *device, struct error *error)
{
	char path[PATH_MAX], driver[32];
	enum status status = STATUS_OK;
	struct dirent *entry;

	snprintf(path, sizeof path, "%s/sys/kernel/iommu_groups/%d/devices", root, device->iommu_group);
	DIR *group = opendir(path);
	while (group && status == STATUS_OK && (entry = readdir(group))) {
		sysfs_link(driver, sizeof driver, "%s/sys/bus/pci/devices/%s/driver", root, entry->d_name);
		if (entry->d_name[0] != '.' && *driver && strncmp(driver, "vfio", 4) != 0 &&
		    strcmp(driver, "pci-stub") != 0 && strcmp(driver, "pcieport") != 0)
			status = error_set(error, STATUS_UNAVAILABLE, "card %s shares IOMMU group %d with %s, "
			    "which the kernel's driver %s has, and vfio needs the whole group: take all of it with "
			    "slipring nic use %s --yes, or use another PCI slot",
			    device->id, device->iommu_group, entry->d_name, driver, device->id);
	}
	if (group)
		closedir(group);
	return status;
}

static enum status
check_handed_over(const char *root, const struct device *device, struct error *error)
{
	struct handover handover;

	if (handover_fits(device))
		return device->iommu_group >= 0 && strcmp(device->driver, "vfio-pci") == 0 ?
		    check_group(root, device, error) : STATUS_OK;
	if (handover_choose(root, device, &handover, error) != STATUS_OK)
		return error->status;
	if (device_is_bound_for_dpdk(device))
		return error_set(error, STATUS_UNAVAILABLE,
		    "card %s is bound to %s, with which %s does not work; "
		    "it needs %s: slipring nic use %s --yes",
		    device->id, device->driver, device->pmd ? device->pmd->name : "its driver", handover.driver,
		    device->id);
	return error_set(error, STATUS_UNAVAILABLE,
	    "card %s belongs to %s%s, and a node needs it bound to %s: slipring nic use %s --yes", device->id,
	    *device->driver ? "the kernel's driver " : "no driver", device->driver, handover.driver, device->id);
}

enum status
binding_check(const char *root, const struct device *device, struct error *error)
{
	if (!device->pmd && device->bus != DEVICE_VMBUS)
		return error_set(error, STATUS_UNAVAILABLE,
		    "DPDK has no driver for card %s (%04x:%04x): leave it "
		    "to the kernel, and give its interface with profile: af_xdp",
		    device->id, device->vendor, device->device);
	return device->pmd && device->pmd->keeps_kernel ? check_kept(root, device, error) :
	    check_handed_over(root, device, error);
}

/* --- access method --------------------------------------------------------------------------------- */

enum {
	PCI_STATUS = 0x06,
	PCI_STATUS_CAPABILITIES = 0x10,
	PCI_CAPABILITIES = 0x34,
	PCI_CAPABILITY_VENDOR = 0x09,
	PCI_CONFIG_SIZE = 256,
	VIRTIO_TRANSITIONAL_MAX = 0x103f,
};

/* A virtio 1.0 device describes its registers in vendor capabilities. A device without them is a legacy one. */
static bool
is_legacy_virtio(const char *root, const struct device *device)
{
	uint8_t config[PCI_CONFIG_SIZE] = { 0 };
	char path[PATH_MAX];

	if (!device->pmd || strcmp(device->pmd->name, "net_virtio") != 0 || device->device > VIRTIO_TRANSITIONAL_MAX)
		return false;
	snprintf(path, sizeof path, "%s/sys/bus/pci/devices/%s/config", root, device->id);
	FILE *file = fopen(path, "r");
	size_t len = file ? fread(config, 1, sizeof config, file) : 0;
	if (file)
		fclose(file);
	if (len < sizeof config) /* users other than root can read only the first 64 bytes */
		return false;
	uint8_t at = config[PCI_STATUS] & PCI_STATUS_CAPABILITIES ? config[PCI_CAPABILITIES] : 0;
	for (int steps = 0; at >= 64 && at < PCI_CONFIG_SIZE - 1 && steps < 48; steps++, at = config[at + 1])
		if (config[at] == PCI_CAPABILITY_VENDOR)
			return false;
	return true;
}

enum binding_way
binding_way(const char *root, const struct device *device)
{
	if (device->pmd && device->pmd->keeps_kernel)
		return BINDING_VERBS;
	if (strncmp(device->driver, "vfio", 4) == 0)
		return device->iommu_group >= 0 ? BINDING_VFIO : BINDING_PHYSICAL;
	return is_legacy_virtio(root, device) ? BINDING_PORTS : BINDING_PHYSICAL;
}
