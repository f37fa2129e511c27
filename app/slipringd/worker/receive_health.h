/*
 * receive_health.h - detects receive queues that have stalled.
 *
 * Purpose: a receive queue can stall although its worker polls: the kernel was given no buffers, the XDP program was
 *   detached, or no worker reads the queue. Such a node looks healthy but serves nobody.
 * How: each step compares the frames received with the frames offered, in three ways.
 * 1. All workers of a DPDK port together, with the frames that its driver dropped. A PCI card counts those only for all
 *   queues together.
 * 2. A worker that has run out of packet buffers, with the same count: its queue is one that drops frames.
 * 3. All workers of an interface together, with the frames that the kernel saw arrive there.
 * Workers are compared in groups because the NIC chooses between them, and may send nothing to one of them. A group has
 *   stalled if it received nothing for RECEIVE_STALL_STEPS steps in which at least RECEIVE_STALL_FRAMES were offered.
 *   One received frame ends the stall. A port without traffic or without a network is only idle.
 * Threads: one thread steps it. Memory: fixed.
 */
#ifndef SLIPRINGD_WORKER_RECEIVE_HEALTH_H
#define SLIPRINGD_WORKER_RECEIVE_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

enum { RECEIVE_STALL_STEPS = 2, RECEIVE_STALL_FRAMES = 8 };

/* One worker's counters since it started. */
struct receive_counts {
	uint64_t received;     /* frames that it received; read this after the other counters */
	uint64_t missed;    /* frames that its port's driver dropped; read only from the port's first worker */
	uint64_t arrived;   /* frames that the kernel counted on its interface, or 0 if unknown */
	uint32_t interface; /* index of the first worker on the same interface */
	bool shares_port;   /* it serves a further queue of that worker's port */
	bool out_of_buffers;
};

struct receive_monitor {
	uint64_t received, offered; /* the counters when it last received a frame */
	uint32_t idle_steps;         /* steps since then */
	bool known;              /* it has a first reading; frames before that do not count as missed */
};

struct receive_health {
	struct receive_monitor workers[WORKER_MAX];
	struct receive_monitor ports[WORKER_MAX], interfaces[WORKER_MAX]; /* indexed by their first worker */
	uint32_t worker_count;
};

void receive_health_init(struct receive_health *health, uint32_t worker_count);

/* Returns a mask in which bit i means that worker i's receive queue has stalled. */
uint32_t receive_health_step(struct receive_health *health, const struct receive_counts *counts);

#endif
