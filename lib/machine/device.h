/*
 * device.h - the machine's network devices: who drives each, who needs it, and how Slipring would best take it.
 *
 * Purpose: one list for `slipring nic` and `slipring doctor`. Cards that the kernel has given away (vfio-pci) have
 *   no interface and are listed by their address on the bus.
 * Threads: any. Memory: devices_read allocates the list, devices_free frees it.
 */
#ifndef MACHINE_DEVICE_H
#define MACHINE_DEVICE_H

#include "base/status.h"
#include "machine/link.h"
#include "machine/pmd.h"

enum device_bus { DEVICE_VIRTUAL, DEVICE_PCI, DEVICE_VMBUS, DEVICE_OTHER /* USB and the like */ };

/* What this machine does with the interface; an empty text or false: nothing. */
struct device_needs {
	char address[64];             /* first address that is not IPv6 link-local */
	bool default_route;
	char member_of[LINK_NAME_SIZE]; /* bridge, bond or other interface that stands on it */
	bool ssh;                     /* the way to who is logged in here */
	bool storage;                 /* the way to a file system of the root, or of another mount, over the network */
};

struct device {
	struct link link;             /* link.name is "" when the kernel has no interface for it here */
	enum device_bus bus;
	char id[LINK_BUS_SIZE];       /* "0000:03:00.0"; "" for virtual ones */
	char driver[32];              /* the kernel's driver, "vfio-pci" as well; "" none */
	uint16_t vendor, device;      /* of PCI */
	const struct pmd *pmd;        /* DPDK's driver, NULL: none knows it */
	int numa_node, iommu_group;   /* -1: none */
	struct device_needs needs;
	bool elsewhere;               /* a network driver has it, but its interface is in another network namespace */
	char profile[16];             /* of drivers-config; "" when Slipring cannot use it */
	char reason[160];             /* for the profile, in words */
};

struct devices {
	struct device *list;
	size_t count;
	bool iommu;                   /* the machine has one, and it is on */
};

/* `root` goes before /sys and /proc: "" or a tree that looks like them. */
enum status devices_read(const char *root, struct devices *devices, struct error *error) MUST_USE;
void devices_free(struct devices *devices);
/* By interface name or address on the bus ("03:00.0" as well); NULL: none. */
struct device *device_find(const struct devices *devices, const char *name);
/* The kernel's interface for the card of this address, LINK_NAME_SIZE; false and "" when it has none here. */
bool device_interface(const char *root, const char *id, char *name);
/* The name to call it by: the interface's, else its address on the bus. */
const char *device_name(const struct device *device);
/* Whether the machine itself depends on it. */
bool device_is_needed(const struct device *device);
/* "address 10.0.0.2, default route, ssh": why, in words; "" when it does not. */
void device_needs_text(const struct device *device, char *text, size_t size);
/* Whether it is bound to a driver that hands cards to programs: vfio-pci, uio_pci_generic, igb_uio, uio_hv_generic. */
bool device_is_bound_for_dpdk(const struct device *device);

#endif
