#include "machine/device.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/bind.h"
#include "machine/choice.h"
#include "machine/needs.h"
#include "machine/sysfs.h"

enum { PCI_CLASS_NETWORK = 0x02 };
/* Hyper-V's synthetic network card. */
static const char vmbus_network[] = "{f8615163-df3e-46c5-913f-f2d2f965ed0e}";

/* Appends an entry to the list. Returns NULL if there is no memory. */
static struct device *
append_device(struct devices *devices)
{
	struct device *list = realloc(devices->list, (devices->count + 1) * sizeof *list);

	if (!list)
		return NULL;
	devices->list = list;
	memset(&list[devices->count], 0, sizeof *list);
	list[devices->count].numa_node = list[devices->count].iommu_group = -1;
	return &list[devices->count++];
}

/* --- cards, by their bus ------------------------------------------------------------ */

/* Finds the first name in a directory that begins with `start`, or "" if there is none. */
static void
first_name(const char *folder, const char *start, char *name, size_t size)
{
	DIR *list = opendir(folder);
	struct dirent *entry;

	name[0] = '\0';
	while (list && !*name && (entry = readdir(list)))
		if (entry->d_name[0] != '.' && strncmp(entry->d_name, start, strlen(start)) == 0)
			snprintf(name, size, "%.*s", (int)size - 1, entry->d_name);
	if (list)
		closedir(list);
}

/* Reads the interface name from /sys, below the NIC or below its virtio device. */
static void
read_interface(const char *card, struct device *device)
{
	char folder[PATH_MAX], child[32];

	snprintf(folder, sizeof folder, "%s/net", card);
	first_name(folder, "", device->link.name, sizeof device->link.name);
	if (*device->link.name)
		return;
	first_name(card, "virtio", child, sizeof child);
	snprintf(folder, sizeof folder, "%s/%s/net", card, child);
	if (*child)
		first_name(folder, "", device->link.name, sizeof device->link.name);
}

/* A virtio NIC uses the IOMMU only if it offers VIRTIO_F_ACCESS_PLATFORM. Otherwise vfio's mappings do not apply. */
static bool
ignores_iommu(const char *card)
{
	enum { ACCESS_PLATFORM = 33 };
	char child[32], features[72];

	first_name(card, "virtio", child, sizeof child);
	sysfs_text(features, sizeof features, "%s/%s/features", card, child);
	return strlen(features) > ACCESS_PLATFORM && features[ACCESS_PLATFORM] == '0';
}

/* Returns -1 without a real IOMMU group. A group of vfio's no-IOMMU mode does not count. */
static int
read_iommu_group(const char *card)
{
	char group[16], name[32];

	sysfs_link(group, sizeof group, "%s/iommu_group", card);
	sysfs_text(name, sizeof name, "%s/iommu_group/name", card);
	return *group && strcmp(name, "vfio-noiommu") != 0 && !ignores_iommu(card) ? atoi(group) : -1;
}

static bool
is_network(const char *card, enum device_bus bus)
{
	char class[64];

	if (bus == DEVICE_PCI)
		return sysfs_number(0, "%s/class", card) >> 16 == PCI_CLASS_NETWORK;
	sysfs_text(class, sizeof class, "%s/class_id", card);
	return strcmp(class, vmbus_network) == 0;
}

static bool
read_card(const char *card, const char *id, enum device_bus bus, struct devices *devices)
{
	struct device *device;

	if (!is_network(card, bus))
		return true;
	if (!(device = append_device(devices)))
		return false;
	device->bus = bus;
	snprintf(device->id, sizeof device->id, "%.*s", (int)sizeof device->id - 1, id);
	sysfs_link(device->driver, sizeof device->driver, "%s/driver", card);
	device->numa_node = (int)sysfs_number(-1, "%s/numa_node", card);
	device->iommu_group = read_iommu_group(card);
	read_interface(card, device);
	if (bus == DEVICE_PCI) {
		device->vendor = (uint16_t)sysfs_number(0, "%s/vendor", card);
		device->device = (uint16_t)sysfs_number(0, "%s/device", card);
		device->pmd = pmd_find(device->vendor, device->device);
	}
	return true;
}

static bool
read_bus(const char *root, const char *name, enum device_bus bus, struct devices *devices)
{
	char path[PATH_MAX];
	struct dirent **entries;
	bool good = true;

	snprintf(path, sizeof path, "%s/sys/bus/%s/devices", root, name);
	int count = scandir(path, &entries, NULL, alphasort);
	for (int i = 0; i < count; i++) {
		snprintf(path, sizeof path, "%s/sys/bus/%s/devices/%s", root, name, entries[i]->d_name);
		if (entries[i]->d_name[0] != '.')
			good = good && read_card(path, entries[i]->d_name, bus, devices);
		free(entries[i]);
	}
	if (count >= 0)
		free(entries);
	return good;
}

/* --- interfaces ------------------------------------------------------------------------- */

/* ethtool truncates a VMBus address to 31 characters. */
static bool
same_id(const char *id, const char *bus_id)
{
	return *id && *bus_id && strncmp(id, bus_id, 31) == 0;
}

/* Finds an interface's NIC by ethtool's bus address or by the name in /sys. Returns NULL if it is not listed. */
static struct device *
card_of(const struct devices *devices, const struct link *link)
{
	for (size_t i = 0; i < devices->count; i++)
		if (same_id(devices->list[i].id, link->bus_id))
			return &devices->list[i];
	for (size_t i = 0; i < devices->count; i++)
		if (!*link->bus_id && strcmp(devices->list[i].link.name, link->name) == 0)
			return &devices->list[i];
	return NULL;
}

/* Whether Slipring can receive frames from this kind of virtual interface. Tunnels, for example, are excluded. */
static bool
is_usable_kind(const struct link *link)
{
	static const char *const kinds[] = { "veth", "tun", "bridge", "bond", "team", "vlan", "macvlan", "dummy" };

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (strcmp(link->kind, kinds[i]) == 0)
			return link->ethernet;
	return false;
}

static bool
add_link(struct devices *devices, const struct link *link)
{
	struct device *card = card_of(devices, link), *device = card;

	if (link->loopback || (!card && !is_usable_kind(link) && !(link->ethernet && !*link->kind)))
		return true;
	if (!card || card->link.index) { /* a card may have several ports, and so interfaces */
		struct device copy = card ? *card : (struct device){ .numa_node = -1, .iommu_group = -1 };

		if (!(device = append_device(devices)))
			return false;
		*device = copy;
		if (!card)
			device->bus = *link->kind ? DEVICE_VIRTUAL : DEVICE_OTHER;
	}
	device->link = *link;
	if (!*device->driver)
		snprintf(device->driver, sizeof device->driver, "%s", link->driver);
	return true;
}

/* Whether a kernel network driver has the NIC. Virtio needs two drivers, and the second may be missing. */
static bool
is_driven(const char *root, const struct device *device)
{
	char card[PATH_MAX], child[32], driver[32];

	if (!*device->driver || device_is_bound_for_dpdk(device) || !bind_folder(root, device->id, card, sizeof card))
		return false;
	first_name(card, "virtio", child, sizeof child);
	sysfs_link(driver, sizeof driver, "%s/%s/driver", card, child);
	return !*child || *driver;
}

/* Flags the NICs whose interface is in another network namespace. */
static void
mark_elsewhere(const char *root, struct devices *devices)
{
	for (size_t i = 0; i < devices->count; i++) {
		struct device *device = &devices->list[i];

		if (device->link.index)
			continue;
		device->elsewhere = *device->link.name || is_driven(root, device);
		device->link.name[0] = '\0';
	}
}

enum status
devices_read(const char *root, struct devices *devices, struct error *error)
{
	struct link *links;
	size_t count;
	bool good;

	memset(devices, 0, sizeof *devices);
	int failed = link_list(&links, &count);
	if (failed)
		return error_set(error, STATUS_IO, "cannot list the network interfaces: %s", strerror(failed));
	good = read_bus(root, "pci", DEVICE_PCI, devices) && read_bus(root, "vmbus", DEVICE_VMBUS, devices);
	for (size_t i = 0; good && i < count; i++)
		good = add_link(devices, &links[i]);
	if (!good) {
		free(links);
		devices_free(devices);
		return error_set(error, STATUS_NO_MEMORY, "out of memory");
	}
	mark_elsewhere(root, devices);
	needs_read(root, devices, links, count);
	for (size_t i = 0; i < devices->count; i++) {
		devices->iommu = devices->iommu || devices->list[i].iommu_group >= 0;
		choose_profile(&devices->list[i]);
	}
	free(links);
	return STATUS_OK;
}

void
devices_free(struct devices *devices)
{
	free(devices->list);
	memset(devices, 0, sizeof *devices);
}

/* --- queries -------------------------------------------------------------------------------- */

struct device *
device_find(const struct devices *devices, const char *name)
{
	for (size_t i = 0; *name && i < devices->count; i++) {
		struct device *device = &devices->list[i];
		const char *colon = strchr(device->id, ':');

		if (strcmp(device->link.name, name) == 0 || strcasecmp(device->id, name) == 0 ||
		    (device->bus == DEVICE_PCI && strncmp(device->id, "0000:", 5) == 0 &&
			strcasecmp(colon + 1, name) == 0))
			return device;
	}
	return NULL;
}

bool
device_interface(const char *root, const char *id, char *name)
{
	struct device device = { 0 };
	char card[PATH_MAX];
	struct link *links;
	size_t count;

	name[0] = '\0';
	if (link_list(&links, &count) != 0)
		return false;
	if (bind_folder(root, id, card, sizeof card))
		read_interface(card, &device);
	for (size_t i = 0; i < count && !*name; i++)
		if (same_id(id, links[i].bus_id) || (!*links[i].bus_id && strcmp(device.link.name, links[i].name) == 0))
			snprintf(name, LINK_NAME_SIZE, "%s", links[i].name);
	free(links);
	return *name != '\0';
}

const char *
device_name(const struct device *device)
{
	return *device->link.name ? device->link.name : device->id;
}

bool
device_is_needed(const struct device *device)
{
	const struct device_needs *needs = &device->needs;

	return *needs->address || needs->default_route || *needs->member_of || needs->ssh || needs->storage;
}

void
device_needs_text(const struct device *device, char *text, size_t size)
{
	const struct device_needs *needs = &device->needs;
	const char *parts[][2] = {
		{ "address ", needs->address },
		{ "default route", needs->default_route ? " " : "" },
		{ "part of ", needs->member_of },
		{ "your ssh session", needs->ssh ? " " : "" },
		{ "a file system over the network", needs->storage ? " " : "" },
	};
	size_t at = 0;

	text[0] = '\0';
	for (size_t i = 0; i < sizeof parts / sizeof *parts && at < size; i++)
		if (*parts[i][1])
			at += (size_t)snprintf(text + at, size - at, "%s%s%s", at ? ", " : "", parts[i][0],
			    *parts[i][1] == ' ' ? "" : parts[i][1]);
}

bool
device_is_bound_for_dpdk(const struct device *device)
{
	return bind_is_for_dpdk(device->driver);
}
