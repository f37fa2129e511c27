/*
 * device.h - the machine's network devices: their drivers, their use by the system, and the best profile for each.
 *
 * Purpose: one list for `slipring nic` and `slipring doctor`. NICs that are bound to vfio or uio have no interface, and
 *   are listed by their bus address.
 * Threads: any. Memory: devices_read() allocates the list, devices_free() frees it.
 */
#ifndef MACHINE_DEVICE_H
#define MACHINE_DEVICE_H

#include "base/status.h"
#include "machine/link.h"
#include "machine/pmd.h"

enum device_bus { DEVICE_VIRTUAL, DEVICE_PCI, DEVICE_VMBUS, DEVICE_OTHER /* USB and the like */ };

/* How the system uses an interface. An empty string or false means that it is not used in that way. */
struct device_needs {
	char address[64];             /* first address that is not IPv6 link-local */
	bool default_route;
	char member_of[LINK_NAME_SIZE]; /* bridge, bond or other interface that is stacked on it */
	bool ssh;                     /* it carries the current user's ssh session */
	bool storage;                 /* it carries a network file system or an iSCSI connection */
};

struct device {
	struct link link;             /* link.name is "" when the kernel has no interface for it here */
	enum device_bus bus;
	char id[LINK_BUS_SIZE];       /* "0000:03:00.0"; "" for virtual ones */
	char driver[32];              /* the kernel driver, which may be "vfio-pci"; "" if unbound */
	uint16_t vendor, device;      /* PCI ids */
	const struct pmd *pmd;        /* DPDK's driver, or NULL if there is none */
	int numa_node, iommu_group;   /* -1: none */
	struct device_needs needs;
	bool elsewhere;               /* a network driver has it, but its interface is in another network namespace */
	char profile[16];             /* profile in drivers-config; "" if Slipring cannot use the device */
	char reason[160];             /* why that profile was chosen */
};

struct devices {
	struct device *list;
	size_t count;
	bool iommu;                   /* the machine has an enabled IOMMU */
};

/* `root` is a prefix for /sys and /proc: "" or a test tree. */
enum status devices_read(const char *root, struct devices *devices, struct error *error) MUST_USE;
void devices_free(struct devices *devices);
/* Finds a device by interface name or bus address, which may be short ("03:00.0"). Returns NULL if there is none. */
struct device *device_find(const struct devices *devices, const char *name);
/* Copies a NIC's interface name to `name` (LINK_NAME_SIZE). Returns false and "" if it has none in this namespace. */
bool device_interface(const char *root, const char *id, char *name);
/* Returns the interface name, or else the bus address. */
const char *device_name(const struct device *device);
/* Whether the machine itself depends on it. */
bool device_is_needed(const struct device *device);
/* Describes how the machine uses the device, such as "address 10.0.0.2, default route"; "" if it does not. */
void device_needs_text(const struct device *device, char *text, size_t size);
/* Whether it is bound to a driver for user-space access: vfio-pci, uio_pci_generic, igb_uio or uio_hv_generic. */
bool device_is_bound_for_dpdk(const struct device *device);

#endif
