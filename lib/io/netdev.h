/*
 * netdev.h - the kernel interface behind a port; private to lib/io.
 *
 * Purpose: AF_XDP and AF_PACKET ports have a kernel interface, and so do NICs that keep their kernel driver (mlx4,
 *   mlx5). This module makes the interface receive all frames, and restores its settings at the end.
 * How: a packet socket that receives nothing requests promiscuous mode and the node's MAC address (packet(7),
 *   PACKET_ADD_MEMBERSHIP). The kernel undoes both when the process ends, even after a crash. DPDK instead sets the
 *   interface's flags, which persist, and clears promiscuous mode when a port starts. netdev_close() restores the
 *   settings that differ.
 * Threads: the main thread; netdev_is_running() on any thread.
 */
#ifndef IO_NETDEV_H
#define IO_NETDEV_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>

struct netdev {
	int socket; /* -1: the port has no kernel interface */
	char name[IFNAMSIZ];
	/* the original settings */
	int mtu;
	short flags;
	uint8_t mac[6];
	bool restores; /* netdev_close() restores them */
};

/*
 * `index` is the interface index that the port's driver reports, or 0 if it has none. If several ports share an
 * interface, only the first one restores it, because the others see settings that the first has changed.
 */
void netdev_open(struct netdev *netdev, unsigned index, bool restores);
void netdev_close(struct netdev *netdev);

/* Enables promiscuous mode, and adds `mac` in case the NIC does not support that mode. Returns false on failure. */
bool netdev_receive_all(const struct netdev *netdev, const uint8_t mac[6]);

/* Whether the interface has a carrier. DPDK's drivers for software devices always report one. */
bool netdev_is_running(const struct netdev *netdev);

/*
 * Whether the interface is a physical NIC, as opposed to a veth, bridge or tap. The kernel's driver may then access
 * AF_XDP's packet buffers by DMA ("zero copy").
 */
bool netdev_is_nic(const char *name);
bool netdev_is_veth(const char *name);

#endif
