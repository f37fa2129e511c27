/*
 * pmd.h - maps a PCI device to its DPDK poll mode driver (PMD), and to the kernel drivers that this PMD works with.
 *
 * Purpose: a NIC can be checked before DPDK starts, and by programs that do not link DPDK.
 * How: the build extracts the drivers' own tables (scripts/pmds), so the list always matches the linked drivers.
 * Threads: any. Memory: constant.
 */
#ifndef MACHINE_PMD_H
#define MACHINE_PMD_H

#include <stdbool.h>
#include <stdint.h>

struct pmd {
	uint16_t vendor, device;
	const char *name;    /* DPDK's driver, such as "net_ice" */
	const char *modules; /* Compatible kernel drivers, the best one last: "igb_uio uio_pci_generic vfio-pci". */
	bool keeps_kernel;   /* the card's own kernel driver stays bound, and `modules` names it (mlx5) */
};

/* Returns NULL if no linked driver supports the device. */
const struct pmd *pmd_find(uint16_t vendor, uint16_t device);
/* Whether a driver's name is one of `names`, which are separated by blanks. */
bool pmd_is_listed(const char *names, const char *name);
/* Whether the driver works while the device is bound to this kernel driver. */
bool pmd_works_with(const struct pmd *pmd, const char *kernel_driver);

#endif
