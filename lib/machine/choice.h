/*
 * choice.h - chooses the profile in drivers-config that suits a device, and gives the reason.
 *
 * Threads: any. Memory: the device's.
 */
#ifndef MACHINE_CHOICE_H
#define MACHINE_CHOICE_H

#include "machine/device.h"

/* Sets device->profile and device->reason from the device's other fields. */
void choose_profile(struct device *device);
/* Returns the profile for a DPDK driver, or "pci" if the driver has none of its own. */
const char *profile_of_pmd(const char *pmd_name);

#endif
