/*
 * handover.h - chooses the kernel driver that passes a NIC to DPDK: vfio-pci, uio_pci_generic, igb_uio or
 *   uio_hv_generic.
 *
 * Purpose: `slipring nic use` binds the NIC to this driver, and slipringd checks the binding by the same rule.
 * Threads: any. Memory: none. `root` is as for devices_read().
 */
#ifndef MACHINE_HANDOVER_H
#define MACHINE_HANDOVER_H

#include "machine/device.h"

struct handover {
	const char *driver;
	bool unsafe; /* vfio's no-IOMMU mode must be enabled first */
};

/* Whether DPDK's driver works while the card is bound as it is now. */
bool handover_fits(const struct device *device);
/* Chooses among the drivers that this machine has. If none fits, the error says what is missing. */
enum status handover_choose(const char *root, const struct device *device, struct handover *handover,
    struct error *error) MUST_USE;

#endif
