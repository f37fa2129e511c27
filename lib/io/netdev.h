/*
 * netdev.h - the kernel's interface behind a port; private to lib/io.
 *
 * Purpose: AF_XDP and AF_PACKET ports have one, and so have cards that their kernel driver keeps (mlx4, mlx5). It is asked
 *   for all frames, and it is given back as it was.
 * How: a packet socket that receives nothing asks for promiscuous mode and for the node's address (packet(7),
 *   PACKET_ADD_MEMBERSHIP), so the kernel ends both with the process, however that ends. DPDK sets the interface's flags,
 *   which stay; and it clears promiscuous mode when a port starts. netdev_close() puts back what differs.
 * Threads: the main one; netdev_is_running on any.
 */
#ifndef IO_NETDEV_H
#define IO_NETDEV_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>

struct netdev {
	int socket; /* -1: the port has no kernel interface */
	char name[IFNAMSIZ];
	/* as it was */
	int mtu;
	short flags;
	uint8_t mac[6];
	bool restores; /* netdev_close() puts that back */
};

/*
 * `index` as the port's driver tells it; 0: it has no interface. Of several ports on one interface the first returns it:
 * the others find it as that one has left it.
 */
void netdev_open(struct netdev *netdev, unsigned index, bool restores);
void netdev_close(struct netdev *netdev);

/* All frames, and those for `mac` also where the card cannot be promiscuous. False: refused. */
bool netdev_receive_all(const struct netdev *netdev, const uint8_t mac[6]);

/* Whether there is a carrier; drivers of software devices always say so. */
bool netdev_is_running(const struct netdev *netdev);

/*
 * Whether there is a card behind the interface, as opposed to a veth, bridge or tap. The kernel's driver may then read
 * and write AF_XDP's packet buffers by DMA ("zero copy").
 */
bool netdev_is_nic(const char *name);

#endif
