/*
 * link.h - reads and configures the kernel's network interfaces with rtnetlink and ethtool ioctls.
 *
 * Rejected: /sys, which shows the interfaces of the network namespace in which it was mounted, not ours.
 * Threads: any. Memory: by value; link_list() allocates.
 */
#ifndef MACHINE_LINK_H
#define MACHINE_LINK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { LINK_NAME_SIZE = 16, LINK_BUS_SIZE = 40, LINK_MAC_LEN = 6 };

struct link {
	int index;
	char name[LINK_NAME_SIZE];
	char kind[16];          /* "veth", "bridge", "vlan"...; "" for cards */
	char driver[32];        /* as ethtool reports it */
	char bus_id[LINK_BUS_SIZE]; /* "0000:03:00.0", "" for virtual ones */
	uint8_t mac[LINK_MAC_LEN];
	bool ethernet, loopback, up, carrier;
	uint32_t mtu, speed_mbps; /* 0: unknown */
	uint32_t queues, queues_max; /* active and maximum number of receive queues */
	bool separate_queues;   /* receive and transmit queues are counted separately (veth) */
	int master;             /* index of its bridge or bond, or 0 */
	int below;              /* index of its parent interface (vlan, macvlan), or 0 */
	uint32_t xdp_program;   /* id of the attached XDP program, or 0 */
	uint64_t received;      /* frames since the interface was created */
};

/* Lists all interfaces of this network namespace. The caller frees the list. Returns 0 or an errno. */
int link_list(struct link **links, size_t *count);
/* Reads one interface, except for its driver, bus and speed. Returns 0 or an errno. */
int link_read(const char *name, struct link *link);
/* Adds the driver and the bus to what link_read() has found. */
void link_read_driver(struct link *link);
/* Each changes one setting of an interface and returns 0 or errno. */
int link_set_up(const char *name, bool up);
int link_set_mtu(const char *name, uint32_t mtu);
/* Detaches whatever XDP program is attached. */
int link_detach_xdp(const char *name);
/* Sets the number of receive queues, and of transmit queues if they are counted separately. */
int link_set_queues(const char *name, uint32_t queues);
/* Offloads that change received frames: ethtool's gro, lro and rxvlan. */
enum link_offload { LINK_GRO, LINK_LRO, LINK_VLAN };
int link_get_offload(const char *name, enum link_offload offload, bool *on);
int link_set_offload(const char *name, enum link_offload offload, bool on);

#endif
