/*
 * device.h - names and arguments of the devices behind workers; private to lib/io.
 *
 * A vdev has one queue, so each worker has a device of its own (measured: AF_XDP
 * on veth refuses queue_count=2). A PCI device named by several workers is
 * shared: one port, a queue each.
 */
#ifndef IO_DEVICE_H
#define IO_DEVICE_H

#include <stddef.h>

#include <rte_ethdev.h>

#include "io/io.h"

enum { DEVICE_NAME_SIZE = 64, DEVICE_RSS_KEY_MAX = 64 };

/* Below what a card of profile driver "pci" is, in the kernel. */
enum device_binding {
	DEVICE_KERNEL,   /* the kernel's own driver, beside which DPDK's works (mlx4, mlx5), or none */
	DEVICE_VFIO,     /* with an IOMMU: the card knows the process's own addresses */
	DEVICE_NOIOMMU,  /* vfio without: physical addresses */
	DEVICE_UIO,      /* likewise, and no MSI-X */
	DEVICE_VMBUS,    /* Hyper-V's; likewise */
};
#define DEVICE_PCI_FOLDER "/sys/bus/pci/devices"
enum device_binding device_binding(const char *pci_folder, const char *address);
/* Whether DMA needs physical addresses, which only huge pages have for good. */
bool device_is_physical(enum device_binding binding);
/* Why a card of this DPDK driver must run without receive interrupts, or NULL. */
const char *device_interrupt_obstacle(const char *pci_folder, const char *address, const char *driver, uint32_t queues);
/* Hyper-V's cards are named by a UUID. */
bool device_is_vmbus(const char *address);

/* Whether the profile is for cards that DPDK drives. */
bool device_is_pci(const struct io_config *config);
/* Tells worker i's port from all others of the process, also from its spare. */
uint32_t device_port_number(const struct io_config *config, uint32_t worker);
/* DPDK's name of worker i's device. */
void device_dpdk_name(const struct io_config *config, uint32_t worker, char name[DEVICE_NAME_SIZE]);
/* Its arguments of the profile, with {interface} and {queue} filled in. */
void device_arguments(const struct io_config *config, uint32_t worker, char *out, size_t size);
/* Whether an earlier worker opened the same PCI device. */
bool device_is_shared(const struct io_config *config, uint32_t worker);
/* Queues that the device of worker i is to have. */
uint32_t device_queues(const struct io_config *config, uint32_t worker);
/* Its port; false: there is none. Drivers name ports by the device, some with more behind it. */
bool device_find_port(const char *name, uint16_t *port);
/*
 * How the device spreads flows over its queues: by ports, where it can (rss_hf is 0 where it cannot spread at all), under a key that is drawn and written to `key`, which has to live as long
 * as the device. Who knows the key can send all his connections to one worker; drivers come with one that everybody knows,
 * which stays where the device does not say how long its key is.
 */
struct rte_eth_rss_conf device_rss(const struct rte_eth_dev_info *info, uint8_t key[DEVICE_RSS_KEY_MAX]);

#endif
