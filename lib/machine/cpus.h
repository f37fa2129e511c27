/*
 * cpus.h - the machine's CPUs: where they sit, what is kept off them, how fast they may run and how deep they sleep.
 *
 * Purpose: facts for programs that pin threads, and for those that judge where they are pinned.
 * Threads: any. Memory: the caller's; some 250 KB, so not on a small stack.
 */
#ifndef MACHINE_CPUS_H
#define MACHINE_CPUS_H

#include <stdbool.h>
#include <stdint.h>

#include "machine/cpulist.h"

enum { CPU_STATES_MAX = 10 }; /* as many as the kernel has */

struct cpu {
	int node;            /* of NUMA; 0 where the kernel knows none */
	int core;            /* the lowest CPU of its physical core */
	char governor[20];   /* of its frequency; "" where the machine leaves it to others */
	char preference[24]; /* energy_performance_preference; "" where there is none */
	uint32_t state_count; /* idle states, the lightest first; 0 none is known */
	struct cpu_state {
		uint32_t wake_us; /* how long it takes to wake from it */
		bool off;
		char name[12];    /* "C6" */
	} states[CPU_STATES_MAX];
};

struct cpus {
	cpu_set_t online;
	cpu_set_t allowed;   /* to this process */
	cpu_set_t isolated;  /* isolcpus=, or no slice of systemd may use them */
	cpu_set_t tickless;  /* nohz_full= */
	cpu_set_t rcu_offloaded; /* rcu_nocbs= */
	int node_count;
	char turbo_switch[64]; /* file below /sys that turned turbo off; "" it is on, or there is none */
	bool virtual_machine, intel;
	bool giant_pages;    /* it knows pages of 1 GiB */
	struct cpu list[CPU_SETSIZE];
};

/* `root` goes before /sys and /proc: "" or a tree that looks like them. */
void cpus_read(const char *root, struct cpus *cpus);
/*
 * CPUs that threads of this process may be pinned to: those it runs on, and with them isolated ones (isolcpus=), which
 * the kernel leaves out of every process's set until it asks. Who was given isolated CPUs gets no more than these.
 * False, with errno: the kernel does not say. For programs of one thread so far.
 */
bool cpus_usable(const char *root, cpu_set_t *cpus);

#endif
