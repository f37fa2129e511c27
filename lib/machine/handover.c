#include "machine/handover.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "machine/bind.h"

enum { PCI_INTERRUPT_PIN = 0x3d, PCI_VENDOR_INTEL = 0x8086 };

/*
 * DPDK's drivers name the kernel drivers that they work with; those that name none work with all. Two of them name
 * uio_pci_generic wrongly. It passes on legacy (INTx) interrupts only, and net_ena waits for others. The cards of
 * net_i40e (X710, XL710, XXV710, X722) cannot mask legacy interrupts, so the kernel refuses to bind them.
 */
static bool
works_with(const struct pmd *pmd, const char *driver)
{
	if (!pmd || !*pmd->modules)
		return true;
	if (strcmp(driver, "uio_pci_generic") == 0 && pmd_is_listed("net_ena net_i40e", pmd->name))
		return false;
	return pmd_works_with(pmd, driver);
}

/* The X550 family lacks the status bit by which uio_pci_generic recognises an interrupt (DPDK's guide to ixgbe). */
static bool
is_x550(const struct device *device)
{
	static const uint16_t ids[] = { 0x1563, 0x15d1, 0x15aa, 0x15ab, 0x15ac, 0x15ad, 0x15ae, 0x15b0, 0x15c2, 0x15c3,
		0x15c4, 0x15c6, 0x15c7, 0x15c8, 0x15ca, 0x15cc, 0x15ce, 0x15e4, 0x15e5 };

	for (size_t i = 0; i < sizeof ids / sizeof *ids; i++)
		if (device->vendor == PCI_VENDOR_INTEL && device->device == ids[i])
			return true;
	return false;
}

/*
 * A virtual function has no interrupt pin, which also shows inside a virtual machine. Some share their DPDK driver with
 * physical cards (bnxt, enic, sfc), so the driver's list is no help. Any user can read this configuration byte.
 */
static bool
lacks_interrupt_pin(const char *root, const struct device *device)
{
	char path[PATH_MAX];
	bool lacks;

	snprintf(path, sizeof path, "%s/sys/bus/pci/devices/%s/config", root, device->id);
	FILE *file = fopen(path, "re");
	if (!file)
		return false;
	lacks = fseek(file, PCI_INTERRUPT_PIN, SEEK_SET) == 0 && fgetc(file) == 0;
	fclose(file);
	return lacks;
}

/* Stricter than handover_fits(): a card that is bound already works by polling, but its driver gets no events. */
static bool
suits_uio_generic(const char *root, const struct device *device)
{
	return device->pmd && works_with(device->pmd, "uio_pci_generic") && !is_x550(device) &&
	    !lacks_interrupt_pin(root, device);
}

bool
handover_fits(const struct device *device)
{
	if (device->bus == DEVICE_VMBUS)
		return strcmp(device->driver, "uio_hv_generic") == 0;
	return device_is_bound_for_dpdk(device) && works_with(device->pmd, device->driver);
}

/* Without an IOMMU vfio needs a mode that Debian's kernels lack. */
enum status
handover_choose(const char *root, const struct device *device, struct handover *handover, struct error *error)
{
	bool vfio = works_with(device->pmd, "vfio-pci");

	*handover = (struct handover){ 0 };
	if (device->bus == DEVICE_VMBUS)
		handover->driver = "uio_hv_generic";
	else if (vfio && device->iommu_group >= 0)
		handover->driver = "vfio-pci";
	else if (suits_uio_generic(root, device) && bind_has_driver(root, "uio_pci_generic"))
		handover->driver = "uio_pci_generic";
	else if (device->pmd && works_with(device->pmd, "igb_uio") && bind_has_driver(root, "igb_uio"))
		handover->driver = "igb_uio";
	else if (vfio && bind_has_unsafe_vfio(root))
		*handover = (struct handover){ "vfio-pci", true };
	else
		return error_set(error, STATUS_UNAVAILABLE,
		    "%s has no IOMMU, and this kernel has no other driver "
		    "that passes it to DPDK. Turn the IOMMU on (BIOS: VT-d or AMD-Vi; kernel: intel_iommu=on), or "
		    "apt-get install dpdk-kmods-dkms, or leave it to the kernel with profile af_xdp",
		    device_name(device));
	return STATUS_OK;
}
