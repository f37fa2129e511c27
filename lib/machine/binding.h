/*
 * binding.h - checks that a NIC is bound to the kernel driver that its DPDK driver needs.
 *
 * Purpose: DPDK skips a wrongly bound NIC without a useful message. Our error names the command that fixes it.
 * How: pmd.h has the rule for each NIC. Mellanox NICs keep their own kernel driver, and the others are bound to vfio or
 *   uio (handover.h).
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_BINDING_H
#define MACHINE_BINDING_H

#include "machine/device.h"

/* `root` as for devices_read(). The error says what to run. */
enum status binding_check(const char *root, const struct device *device, struct error *error) MUST_USE;

/* How a process accesses the NIC, which determines the privileges that it needs. */
enum binding_way {
	BINDING_VFIO,      /* through the IOMMU */
	BINDING_PHYSICAL,  /* by physical addresses: uio, or vfio without an IOMMU */
	BINDING_PORTS,     /* the same, with port I/O for registers: legacy virtio (before 1.0) under uio */
	BINDING_VERBS,     /* through the card's own kernel driver */
};
enum binding_way binding_way(const char *root, const struct device *device);

#endif
