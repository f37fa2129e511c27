/*
 * activity.h - what runs on some CPUs beside the threads that are meant to: other threads, interrupts, the host.
 *
 * Purpose: two looks, some 100 ms apart, show what takes time there now.
 * Threads: any. Memory: activity_sample allocates, activity_free frees.
 */
#ifndef MACHINE_ACTIVITY_H
#define MACHINE_ACTIVITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "machine/cpulist.h"

enum { ACTIVITY_NAME_SIZE = 32 };

struct activity_thread {
	int process, thread;
	int cpu;             /* on which it ran last */
	uint64_t run_ns;     /* since it began, or between two looks */
	char name[ACTIVITY_NAME_SIZE];
	char unit[64];       /* of systemd, such as "cron.service"; "" none */
	bool kernel;         /* a thread of the kernel */
};

struct activity_irq {
	int number;
	cpu_set_t cpus;      /* where it may fire */
	uint64_t count;      /* how often it fired on the watched CPUs since the machine's start */
	char name[ACTIVITY_NAME_SIZE];
};

struct activity {
	double seconds, seconds_lately;  /* since the machine's start, and between two looks */
	uint64_t steal_ticks, ticks;     /* of the watched CPUs' time since the machine's start */
	uint64_t steal_lately, ticks_lately;
	struct activity_thread *threads;
	struct activity_irq *irqs;
	size_t thread_count, irq_count;
};

/*
 * Threads that ran last on one of `watched`, and interrupts that may fire there and did. `root` goes before /proc:
 * "" or a tree that looks like it. Without memory the lists are shorter.
 */
void activity_sample(const char *root, const cpu_set_t *watched, struct activity *activity);
/* Turns `now` into what happened since `before`: threads that were there both times and ran, the busiest first. */
void activity_since(const char *root, struct activity *now, const struct activity *before);
void activity_free(struct activity *activity);

#endif
