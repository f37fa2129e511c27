#include "machine/plan.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/table_size.h"
#include "machine/bind.h"
#include "machine/choice.h"
#include "machine/handover.h"
#include "machine/placement.h"
#include "machine/sysfs.h"
#include "machine/xdp.h"

struct maker {
	const char *root;
	const struct devices *devices;
	const struct device *device;
	const struct plan_options *options;
	struct plan *plan;
	struct error *error;
};

/*
 * Adds a setting and records its current value. If `wanted` is NULL, the setting is only restored on undo. A setting
 * that cannot be read is left out.
 */
static void
add_setting(struct maker *m, enum setting_kind kind, const char *target, const char *wanted)
{
	const struct place place = { m->root, m->device->link.name };
	struct setting *setting = &m->plan->settings[m->plan->count];

	if (m->plan->count == PLAN_SETTINGS_MAX || !setting_read(&place, kind, target, setting->former))
		return;
	setting->kind = kind;
	snprintf(setting->target, sizeof setting->target, "%s", target);
	snprintf(setting->wanted, sizeof setting->wanted, "%s", wanted ? wanted : "-");
	m->plan->count++;
}

static void
add_number(struct maker *m, enum setting_kind kind, uint32_t number)
{
	char value[SETTING_VALUE_SIZE];

	snprintf(value, sizeof value, "%u", number);
	add_setting(m, kind, "-", value);
}

/* --- checks --------------------------------------------------------------------------------- */

static enum status
check_needs(const struct maker *m, const struct device *device)
{
	char needs[160];

	if (!device_is_needed(device) || m->options->take_nic)
		return STATUS_OK;
	device_needs_text(device, needs, sizeof needs);
	return error_set(m->error, STATUS_UNAVAILABLE, "%s is used by this machine (%s), and taking it would cut that "
	    "off. Choose another device, or pass --take-nic%s%s", device_name(device), needs,
	    device == m->device ? "" : ". It shares an IOMMU group with ",
	    device == m->device ? "" : device_name(m->device));
}

static bool
is_kernel_profile(const char *profile)
{
	return strcmp(profile, "af_xdp") == 0 || strcmp(profile, "af_packet") == 0;
}

/* Checks that the device supports the requested profile. */
static enum status
check_profile(const struct maker *m, const char *profile)
{
	const struct device *device = m->device;
	const char *own = device->bus == DEVICE_VMBUS ? "netvsc" : device->pmd ? profile_of_pmd(device->pmd->name) : "";
	bool can_kernel = *device->link.name != '\0', can_pci = *own != '\0';

	if (is_kernel_profile(profile) && can_kernel)
		return STATUS_OK;
	if (can_pci && (strcmp(profile, own) == 0 || (strcmp(profile, "pci") == 0 && device->bus == DEVICE_PCI)))
		return STATUS_OK;
	if (is_kernel_profile(profile))
		return error_set(m->error, STATUS_INVALID,
		    "profile %s needs a kernel interface, and %s has none here%s%s", profile, device_name(device),
		    *device->driver ? ": it is bound to " : "", device->driver);
	return error_set(m->error, STATUS_INVALID, "profile %s does not fit %s, which supports: %s%s%s", profile,
	    device_name(device), own, can_pci && can_kernel ? ", " : "", can_kernel ? "af_xdp, af_packet" : "");
}

/* --- cards that DPDK drives itself --------------------------------------------------------------- */

/* Checks a member of the NIC's IOMMU group that is not a network device. */
static enum status
check_non_nic_member(const struct maker *m, const char *id)
{
	char path[PATH_MAX], driver[64];

	bind_folder(m->root, id, path, sizeof path);
	bind_driver(m->root, id, driver, sizeof driver);
	/* A PCI bridge (class 0x06) in the group does not stop vfio. */
	if (!*driver || strncmp(driver, "vfio", 4) == 0 || sysfs_number(0, "%s/class", path) >> 16 == 0x06)
		return STATUS_OK;
	return error_set(m->error, STATUS_UNAVAILABLE, "%s is in one IOMMU group (%d) with %s, which is not a "
	    "network card and is bound to %s: vfio needs the whole group. Put the card into another PCI slot, or "
	    "pass --profile af_xdp", device_name(m->device), m->device->iommu_group, id, driver);
}

static const struct device *
network_card(const struct devices *devices, const char *id)
{
	for (size_t i = 0; i < devices->count; i++)
		if (strcmp(devices->list[i].id, id) == 0)
			return &devices->list[i];
	return NULL;
}

/* vfio takes only whole IOMMU groups, so the other NICs in the group are bound as well. */
static enum status
add_group(struct maker *m, const char *driver)
{
	char path[PATH_MAX];
	struct dirent *entry;
	enum status status = STATUS_OK;

	bind_folder(m->root, m->device->id, path, sizeof path);
	strncat(path, "/iommu_group/devices", sizeof path - strlen(path) - 1);
	DIR *folder = m->device->iommu_group >= 0 ? opendir(path) : NULL;
	while (folder && status == STATUS_OK && (entry = readdir(folder))) {
		const struct device *member = network_card(m->devices, entry->d_name);

		if (entry->d_name[0] == '.' || strcmp(entry->d_name, m->device->id) == 0)
			continue;
		status = member ? check_needs(m, member) : check_non_nic_member(m, entry->d_name);
		if (status == STATUS_OK && member && *member->driver)
			add_setting(m, SETTING_DRIVER, member->id, driver);
	}
	if (folder)
		closedir(folder);
	return status;
}

/* Unbinding a NIC destroys its virtual functions, even while virtual machines use them. */
static enum status
check_functions(const struct maker *m)
{
	char path[PATH_MAX];

	bind_folder(m->root, m->device->id, path, sizeof path);
	long count = sysfs_number(0, "%s/sriov_numvfs", path);
	if (count == 0 || m->options->take_nic)
		return STATUS_OK;
	return error_set(m->error, STATUS_UNAVAILABLE, "%s has %ld virtual functions (SR-IOV), which may be in use and "
	    "would be removed: take one of them instead, or pass --take-nic", device_name(m->device), count);
}

static enum status
plan_card(struct maker *m)
{
	struct handover handover = { .driver = m->device->driver };

	if ((!handover_fits(m->device) && handover_choose(m->root, m->device, &handover, m->error) != STATUS_OK) ||
	    check_functions(m) != STATUS_OK)
		return m->error->status;
	add_setting(m, SETTING_QUEUES, "-", NULL);
	add_setting(m, SETTING_MTU, "-", NULL);
	add_setting(m, SETTING_UP, "-", "down");
	if (handover.unsafe)
		add_setting(m, SETTING_NOIOMMU, "-", "Y");
	add_setting(m, SETTING_DRIVER, m->device->id, handover.driver);
	return strcmp(handover.driver, "vfio-pci") == 0 ? add_group(m, handover.driver) : STATUS_OK;
}

/* --- interfaces that stay with the kernel ------------------------------------------------------------ */

static enum status
plan_interface(struct maker *m)
{
	const struct link *link = &m->device->link;
	bool xdp = strcmp(m->plan->profile, "af_xdp") == 0;

	if (xdp && m->plan->workers > link->queues_max)
		return error_set(m->error, STATUS_INVALID,
		    "%s has at most %u receive queues, and each worker needs one", link->name, link->queues_max);
	if (xdp && xdp_check(m->device->driver, link, xdp_read_offer(link), m->plan->workers, m->error) != STATUS_OK)
		return m->error->status;
	if (xdp)
		add_number(m, SETTING_QUEUES, m->plan->workers);
	if (link->mtu > MTU)
		add_number(m, SETTING_MTU, MTU);
	if (is_kernel_profile(m->plan->profile)) {
		add_setting(m, SETTING_GRO, "-", "off");
		add_setting(m, SETTING_LRO, "-", "off");
	}
	if (xdp)
		add_setting(m, SETTING_VLAN, "-", "off");
	if (xdp && m->device->bus != DEVICE_VIRTUAL) {
		add_number(m, SETTING_DEFERRED_IRQS, XDP_DEFERRED_IRQS);
		add_number(m, SETTING_FLUSH_TIMEOUT, XDP_FLUSH_TIMEOUT_NS);
	}
	if (!device_is_needed(m->device))
		add_setting(m, SETTING_IPV6, "-", "off");
	add_setting(m, SETTING_UP, "-", "up");
	return STATUS_OK;
}

/* --- workers and memory ----------------------------------------------------------------------------------- */

/* Returns one worker for each physical core on the NIC's NUMA node, minus one core for the node's other threads. */
static uint32_t
default_workers(const struct maker *m, const struct cpus *cpus)
{
	const struct device *device = m->device;
	const uint32_t queues = strcmp(m->plan->profile, "af_xdp") == 0 ?
	    xdp_queues_advised(device->driver, &device->link) : device->link.queues_max;
	uint32_t count = placement_workers_max(cpus, m->plan->node);

	if (strcmp(m->plan->profile, "af_packet") == 0)
		return 1;
	if (device->bus == DEVICE_VIRTUAL) /* more queues would also have to be set on the peer interface */
		count = device->link.queues;
	if (device->link.index && count > queues)
		count = queues;
	count = count > WORKER_MAX ? WORKER_MAX : count ? count : 1;
	while (strcmp(m->plan->profile, "vmxnet3") == 0 && count & (count - 1)) /* it takes powers of two only */
		count--;
	return count;
}

/*
 * An upper bound of what slipringd asks for (io_memory_mb) with the profiles that are shipped and the default
 * expected_item_size: 12 MiB for DPDK itself, 8192 packet buffers of 4.2 KiB for each queue, and an rte_hash for each
 * worker, or a compact table in the largest nodes, with the margin that the node adds. A system test compares the two.
 */
static uint64_t
bytes_needed(uint32_t workers, uint32_t ports, uint64_t memory)
{
	const uint64_t item_bytes = 329; /* 256 with header, rounding and a word of the table */
	const uint64_t compact_bytes = memory / workers / 21, compact_max = 2ull << 30;
	uint64_t table_bytes = table_bytes_of(table_entries_for_budget(memory / workers, item_bytes));

	if (workers * table_bytes > TABLES_BYTES_MAX)
		table_bytes = compact_bytes < compact_max ? compact_bytes : compact_max;
	return (12ull << 20) + workers * (ports * (34ull << 20) + table_bytes + table_bytes / 8);
}

static enum status
plan_pages(struct maker *m)
{
	struct pages pages;

	huge_pages_read(m->root, &pages);
	if (pages.machine_bytes > 0 && m->options->memory > pages.machine_bytes)
		return error_set(m->error, STATUS_INVALID,
		    "--memory: %lluM is more than the %lluM that this machine has",
		    (unsigned long long)m->options->memory >> 20, (unsigned long long)pages.machine_bytes >> 20);
	m->plan->pages = reservation_create(&pages, m->plan->node,
	    m->options->is_spare ? 0 : bytes_needed(m->plan->workers, 1u + m->options->has_spare, m->options->memory));
	return STATUS_OK;
}

enum status
plan_create(const char *root, const struct devices *devices, const struct device *device,
    const struct plan_options *options, struct plan *plan, struct error *error)
{
	struct maker m = { root, devices, device, options, plan, error };
	const char *profile = options->profile ? options->profile : device->profile;
	const uint8_t *mac = device->link.mac;
	struct cpus cpus;

	cpus_read(root, &cpus);
	memset(plan, 0, sizeof *plan);
	if (!*profile)
		return error_set(error, STATUS_UNAVAILABLE, "Slipring cannot use %s: %s", device_name(device),
		    device->reason);
	if (check_profile(&m, profile) != STATUS_OK || check_needs(&m, device) != STATUS_OK)
		return error->status;
	snprintf(plan->interface, sizeof plan->interface, "%s", device->link.name);
	snprintf(plan->name, sizeof plan->name, "%s", device->link.name);
	snprintf(plan->id, sizeof plan->id, "%s", device->id);
	snprintf(plan->profile, sizeof plan->profile, "%s", profile);
	if (device->link.index)
		snprintf(plan->mac, sizeof plan->mac, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
		    mac[4], mac[5]);
	plan->take_nic = options->take_nic && device_is_needed(device);
	plan->node = cpus.node_count > 1 ? device->numa_node : -1;
	plan->workers = options->workers ? options->workers : default_workers(&m, &cpus);
	bool stays = is_kernel_profile(profile) || (device->pmd && device->pmd->keeps_kernel);
	if ((stays ? plan_interface(&m) : plan_card(&m)) != STATUS_OK || plan_pages(&m) != STATUS_OK)
		return error->status;
	if (plan->count == PLAN_SETTINGS_MAX)
		return error_set(error, STATUS_UNAVAILABLE,
		    "%s: more than %d settings, because its IOMMU group has too many cards",
		    device_name(device), PLAN_SETTINGS_MAX - 1);
	return STATUS_OK;
}
