/*
 * driver_sockets.h - finds the AF_XDP and AF_PACKET sockets of DPDK's drivers; private to lib/io.
 *
 * Purpose: a worker sleeps on its port's socket, and no driver reveals the descriptor. So the process's descriptors
 *   are listed before and after a port is set up.
 * Threads: main thread. Memory: by value.
 */
#ifndef IO_DRIVER_SOCKETS_H
#define IO_DRIVER_SOCKETS_H

#include <stdint.h>

#include "base/limits.h"

enum { DRIVER_SOCKETS_MAX = 8 * WORKER_MAX }; /* a port has at most two */

struct driver_sockets {
	uint32_t count;
	int fds[DRIVER_SOCKETS_MAX]; /* ascending */
};

/* The list is empty if /proc is not mounted. */
struct driver_sockets driver_sockets_list(void);
/* A socket that was opened since `before` was listed, or -1. */
int driver_sockets_find_new(const struct driver_sockets *before);

#endif
