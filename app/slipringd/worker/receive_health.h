/*
 * receive_health.h - does what reaches a worker's port reach the worker?
 *
 * Purpose: a port can be deaf though its worker polls: no buffers offered to the kernel, a program
 *   detached from the interface, a queue that nobody reads. Such a node is no use to anybody, and looks well.
 * How: each step compares the frames received with the frames offered, in three ways.
 *   1. All workers of a DPDK port together, with the frames that its driver dropped. A PCI card counts those only for
 *      all queues together.
 *   2. A worker that has run out of packet buffers, with the same count: its queue is one that drops frames.
 *   3. All workers of an interface together, with the frames that the kernel saw arrive there.
 *   Workers are compared in groups because the card chooses between them, and may send nothing to one of them.
 *   A group has stalled if it received nothing for RECEIVE_STALL_STEPS steps in which at least RECEIVE_STALL_FRAMES were offered.
 *   One received frame ends that. A port to which nothing is sent is idle, and so is one whose network is cut.
 * Threads: one thread steps it. Memory: fixed.
 */
#ifndef SLIPRINGD_WORKER_RECEIVE_HEALTH_H
#define SLIPRINGD_WORKER_RECEIVE_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

enum { RECEIVE_STALL_STEPS = 2, RECEIVE_STALL_FRAMES = 8 };

/* Of one worker, since it started. */
struct receive_counts {
	uint64_t received;     /* frames that it received; read after the others */
	uint64_t missed;    /* frames that its port's driver dropped; read only from the port's first worker */
	uint64_t arrived;   /* frames that came to its interface, as the kernel counts them; 0: it does not tell */
	uint32_t interface; /* the first worker on it */
	bool shares_port;   /* it serves a further queue of that worker's port */
	bool out_of_buffers;
};

struct receive_monitor {
	uint64_t received, offered; /* when it last heard something */
	uint32_t idle_steps;         /* steps since */
	bool known;              /* there was a first reading: what came before it is not missed */
};

struct receive_health {
	struct receive_monitor workers[WORKER_MAX];
	struct receive_monitor ports[WORKER_MAX], interfaces[WORKER_MAX]; /* indexed by their first worker */
	uint32_t worker_count;
};

void receive_health_init(struct receive_health *health, uint32_t worker_count);

/* Bit i of the result: worker i is deaf. */
uint32_t receive_health_step(struct receive_health *health, const struct receive_counts *counts);

#endif
