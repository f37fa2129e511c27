/*
 * merging.h - interface features that merge received segments into larger packets, such as GRO and LRO.
 *
 * Purpose: with these features an AF_PACKET socket gets packets of up to 64 KiB, which fit no frame buffer.
 * How: ethtool ioctls, like `ethtool -K`. XDP is not affected: it runs before GRO, and the kernel turns LRO off for it.
 * Threads: any. Memory: none.
 */
#ifndef MACHINE_MERGING_H
#define MACHINE_MERGING_H

#include <stdint.h>

enum { MERGING_COUNT = 5 };
/* The names that ethtool -k uses. Bit i of a set stands for name i. */
extern const char *const merging_names[MERGING_COUNT];

/* Reads the set of features that are on and can be turned off. Returns 0 or an errno. */
int merging_read(const char *interface, uint32_t *on);
/* Turns the features in `which` on or off. Returns 0 or an errno. */
int merging_set(const char *interface, uint32_t which, int on);

#endif
