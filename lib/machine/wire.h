/*
 * wire.h - the health of an interface's link: its best possible speed, and its counters of lost frames.
 *
 * How: rtnetlink and ethtool ioctls, as in link.h, so that the results are correct in any network namespace.
 * Threads: any. Memory: the caller's.
 */
#ifndef MACHINE_WIRE_H
#define MACHINE_WIRE_H

#include <stdbool.h>
#include <stdint.h>

enum { WIRE_LOSSES_MAX = 48, WIRE_LOSS_SIZE = 33 };

/* A nonzero counter of lost or damaged frames, under the name that the kernel or the driver gives it. */
struct wire_loss {
	char name[WIRE_LOSS_SIZE];
	uint64_t count;
};

struct wire {
	bool half_duplex;
	uint32_t best_mbps;      /* the highest speed that NIC and transceiver support; 0 if unknown */
	uint32_t ring, ring_max; /* receive descriptors; 0 unknown */
	uint64_t received;       /* frames since the interface was created, like the losses below */
	uint32_t loss_count;
	struct wire_loss losses[WIRE_LOSSES_MAX];
};

/* `index` and `name` identify the interface (struct link). Values that the driver does not report stay 0. */
void wire_read(int index, const char *name, struct wire *wire);

#endif
