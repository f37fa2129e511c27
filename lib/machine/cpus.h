/*
 * cpus.h - the machine's CPUs: topology, isolation, frequency settings and idle states.
 *
 * Purpose: information for programs that pin threads, or that check where threads are pinned.
 * Threads: any. Memory: the caller's; about 250 KB, so do not put it on a small stack.
 */
#ifndef MACHINE_CPUS_H
#define MACHINE_CPUS_H

#include <stdbool.h>
#include <stdint.h>

#include "machine/cpulist.h"

enum { CPU_STATES_MAX = 10 }; /* as many as the kernel has */

struct cpu {
	int node;            /* NUMA node; 0 if the kernel knows none */
	int core;            /* the lowest CPU of its physical core */
	char governor[20];   /* cpufreq governor; "" if the kernel does not control the frequency */
	char preference[24]; /* energy_performance_preference; "" where there is none */
	uint32_t state_count; /* idle states, the shallowest first; 0 if none is known */
	struct cpu_state {
		uint32_t wake_us; /* how long it takes to wake from it */
		bool off;
		char name[12];    /* "C6" */
	} states[CPU_STATES_MAX];
};

struct cpus {
	cpu_set_t online;
	cpu_set_t allowed;   /* this process's affinity mask */
	cpu_set_t isolated;  /* isolcpus=, or no slice of systemd may use them */
	cpu_set_t tickless;  /* nohz_full= */
	cpu_set_t rcu_offloaded; /* rcu_nocbs= */
	int node_count;
	char turbo_switch[64]; /* the file in /sys that disables turbo; "" if turbo is on or absent */
	bool virtual_machine, intel, arm;
	bool giant_pages;    /* the CPU supports 1 GiB pages */
	struct cpu list[CPU_SETSIZE];
};

/* `root` is a prefix for /sys and /proc: "" or a test tree. */
void cpus_read(const char *root, struct cpus *cpus);
/*
 * Finds the CPUs to which this process may pin threads: its affinity mask plus the isolated CPUs (isolcpus=), which the
 * kernel leaves out of the default mask. If the mask already has isolated CPUs, nothing is added. Returns false and
 * sets errno on failure. Call it before the process starts other threads.
 */
bool cpus_usable(const char *root, cpu_set_t *cpus);

#endif
