/*
 * holder.h - the process that uses a card or an interface now.
 *
 * Purpose: a NIC must not be unbound while a node uses it, because the kernel would wait for that node forever.
 * Threads: any. Memory: by value.
 */
#ifndef MACHINE_HOLDER_H
#define MACHINE_HOLDER_H

#include <sys/types.h>

#include "machine/device.h"

struct holder {
	pid_t pid;       /* 0: nobody; -1: a process that cannot be seen from here */
	char name[32];   /* program name */
	char unit[64];   /* systemd unit, such as "slipring.service", or "" */
};

/*
 * Name of the abstract socket with which slipringd locks a device. The first part is "interface" for kernel interfaces
 * and NICs, or the driver for a vhost-user socket. The second part is the device's name.
 */
#define HOLDER_LOCK "slipring/%s/%s"

/* Finds the process that has locked the device by name or address, or has its /dev/vfio or /dev/uio file open. */
void holder_find(const char *root, const struct device *device, struct holder *holder);

#endif
