/*
 * bind.h - reads and changes the kernel driver that a NIC is bound to.
 *
 * Threads: any. Memory: none. `root` is as for devices_read(). `id` is an address on the PCI bus or Hyper-V's VMBus.
 */
#ifndef MACHINE_BIND_H
#define MACHINE_BIND_H

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

/* Writes the NIC's directory in /sys to `path`. Returns false if there is no such NIC. */
bool bind_folder(const char *root, const char *id, char *path, size_t size);
/* Reads the name of the NIC's current driver, or "" if it has none. */
void bind_driver(const char *root, const char *id, char *driver, size_t size);
/*
 * Unbinds the NIC, and binds it to `driver`, whose module is loaded first. "" leaves it unbound. With `keep` the kernel
 * binds it to no other driver until the next reboot.
 */
enum status bind_to(const char *root, const char *id, const char *driver, bool keep, struct error *error) MUST_USE;
/* Whether the driver passes a NIC to user space: vfio-pci, uio_pci_generic, igb_uio or uio_hv_generic. */
bool bind_is_for_dpdk(const char *driver);
/* Whether this kernel has the driver, loaded or as a module. */
bool bind_has_driver(const char *root, const char *driver);
/* Whether this kernel's vfio supports the no-IOMMU mode. */
bool bind_has_unsafe_vfio(const char *root);

#endif
