/*
 * firmware.h - whether DPDK will find the firmware file that a card needs. Only Intel's E8xx cards need one.
 *
 * The kernel reads compressed firmware, but DPDK does so only with libarchive, which Slipring does not link.
 * Threads: any. Memory: by value.
 */
#ifndef MACHINE_FIRMWARE_H
#define MACHINE_FIRMWARE_H

#include "machine/device.h"

struct firmware_lack {
	const char *reason;
	char command[160]; /* that provides the file */
};

/* `root` is a prefix for /lib and /sys: "" or a test tree. */
bool firmware_is_lacking(const char *root, const struct device *device, struct firmware_lack *lack);

#endif
