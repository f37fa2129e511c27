/*
 * activity.h - finds other work on a set of CPUs: foreign threads, interrupts, and time stolen by the hypervisor.
 *
 * Purpose: two samples, about 100 ms apart, show what currently uses time on these CPUs.
 * Threads: any. Memory: activity_sample() allocates, activity_free() frees.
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
	int cpu;             /* the CPU on which it last ran */
	uint64_t run_ns;     /* CPU time since its start, or between two samples */
	char name[ACTIVITY_NAME_SIZE];
	char unit[64];       /* systemd unit, such as "cron.service", or "" */
	bool kernel;         /* a thread of the kernel */
};

struct activity_irq {
	int number;
	cpu_set_t cpus;      /* where it may fire */
	uint64_t count;      /* how often it fired on the watched CPUs since boot */
	char name[ACTIVITY_NAME_SIZE];
};

struct activity {
	double seconds, seconds_lately;  /* since boot, and between two samples */
	uint64_t steal_ticks, ticks;     /* stolen and total time of the watched CPUs since boot */
	uint64_t steal_lately, ticks_lately;
	struct activity_thread *threads;
	struct activity_irq *irqs;
	size_t thread_count, irq_count;
};

/*
 * Lists the threads that last ran on a CPU in `watched`, and the interrupts that may fire there and have done so.
 * `root` is a prefix for /proc: "" or a test tree. If memory runs out, the lists are incomplete.
 */
void activity_sample(const char *root, const cpu_set_t *watched, struct activity *activity);
/* Turns `now` into the difference from `before`. It keeps threads that are in both and have run, busiest first. */
void activity_since(const char *root, struct activity *now, const struct activity *before);
void activity_free(struct activity *activity);

#endif
