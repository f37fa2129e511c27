/*
 * needs.h - finds out how the system uses its interfaces: addresses, routes, ssh sessions and file systems.
 *
 * Threads: any. Memory: the list's.
 */
#ifndef MACHINE_NEEDS_H
#define MACHINE_NEEDS_H

#include "machine/device.h"

/* Fills `needs` of all devices with their addresses and default routes only. */
void needs_read_ip(struct devices *devices);
/* Fills `needs` of all devices; `root` as for devices_read. */
void needs_read(const char *root, struct devices *devices, const struct link *links, size_t link_count);

#endif
