#include "machine/choice.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *
profile_of_pmd(const char *pmd_name)
{
	static const char *const profiles[][2] = {
		{ "mlx5_eth", "mlx5" },
		{ "net_ice", "ice" },
		{ "net_i40e", "i40e" },
		{ "net_iavf", "iavf" },
		{ "net_ixgbe", "ixgbe" },
		{ "net_ixgbe_vf", "ixgbe" },
		{ "net_e1000_igb", "igb" },
		{ "net_e1000_igb_vf", "igb" },
		{ "net_igc", "igb" },
		{ "net_e1000_em", "e1000" },
		{ "net_ena", "ena" },
		{ "net_gve", "gve" },
		{ "net_bnxt", "bnxt" },
		{ "net_virtio", "virtio" },
		{ "net_vmxnet3", "vmxnet3" },
	};

	for (size_t i = 0; i < sizeof profiles / sizeof *profiles; i++)
		if (strcmp(profiles[i][0], pmd_name) == 0)
			return profiles[i][1];
	return "pci";
}

static void __attribute__((format(printf, 3, 4)))
choose(struct device *device, const char *profile, const char *format, ...)
{
	va_list arguments;

	snprintf(device->profile, sizeof device->profile, "%s", profile);
	va_start(arguments, format);
	vsnprintf(device->reason, sizeof device->reason, format, arguments);
	va_end(arguments);
}

static void
choose_for_card(struct device *device)
{
	const char *driver = device->bus == DEVICE_VMBUS ? "net_netvsc" : device->pmd ? device->pmd->name : "";
	const char *profile = device->bus == DEVICE_VMBUS ? "netvsc" : profile_of_pmd(driver);

	if (!*driver && *device->link.name)
		choose(device, "af_xdp", "DPDK has no driver for the card, so frames come through the kernel");
	else if (!*driver)
		choose(device, "", "DPDK has no driver for the card");
	else if (device_is_bound_for_dpdk(device))
		choose(device, profile, "%s, ready for DPDK: bound to %s", driver, device->driver);
	else if (device->pmd && device->pmd->keeps_kernel)
		choose(device, profile, "%s, unused; the kernel's driver stays", driver);
	else if (device->bus == DEVICE_VMBUS)
		choose(device, profile, "%s, unused", driver);
	else
		choose(device, profile, "%s, unused, %s", driver, device->iommu_group >= 0 ? "IOMMU on" : "no IOMMU");
}

void
choose_profile(struct device *device)
{
	const char *kind = device->link.kind;
	char needs[120];

	device_needs_text(device, needs, sizeof needs);
	if (device->elsewhere)
		choose(device, "", "its interface is in another network namespace");
	else if (*device->needs.member_of)
		choose(device, "", "the machine uses it: %s", needs);
	else if (device->bus == DEVICE_VIRTUAL && strcmp(kind, "veth") != 0 && strcmp(kind, "tun") != 0)
		choose(device, "af_packet", "virtual%s%s", *needs ? "; the machine uses it: " : "", needs);
	else if (*needs)
		choose(device, "af_xdp", "the machine uses %s: %s", device->bus == DEVICE_VIRTUAL ? "it" : "the card",
		    needs);
	else if (device->bus == DEVICE_VIRTUAL)
		choose(device, "af_xdp", "virtual");
	else if (device->bus == DEVICE_OTHER)
		choose(device, "af_xdp", "not on the PCI bus, so frames come through the kernel");
	else
		choose_for_card(device);
}
