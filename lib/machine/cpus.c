#include "machine/cpus.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/sysfs.h"

static void
read_list(cpu_set_t *cpus, const char *root, const char *path)
{
	char text[1024];

	sysfs_text(text, sizeof text, "%s%s", root, path);
	cpulist_parse(text, cpus);
}

/* Copies the rest of the first line that begins with `name`, or "" if there is none. */
static void
find_line(const char *root, const char *path, const char *name, char *value, size_t size)
{
	char file_name[256], line[4096];
	size_t len = strlen(name);

	snprintf(file_name, sizeof file_name, "%s%s", root, path);
	FILE *file = fopen(file_name, "re");
	value[0] = '\0';
	while (file && !value[0] && fgets(line, sizeof line, file))
		if (strncmp(line, name, len) == 0)
			snprintf(value, size, "%.*s", (int)strcspn(line + len, "\n"), line + len);
	if (file)
		fclose(file);
}

/* Reads a CPU list from the kernel's command line, such as rcu_nocbs=1-3. */
static void
read_parameter(const char *root, const char *name, cpu_set_t *cpus)
{
	char text[4096];
	const char *at;

	sysfs_text(text, sizeof text, "%s/proc/cmdline", root);
	at = strstr(text, name);
	cpulist_parse(at ? at + strlen(name) : "", cpus);
}

/* Adds the CPUs that systemd's standard slices may not use (AllowedCPUs=). A node there has its own slice. */
static void
add_systemd_isolated(const char *root, const cpu_set_t *online, cpu_set_t *isolated)
{
	static const char *const slices[] = { "init.scope", "system.slice", "user.slice" };
	cpu_set_t used, one;
	int found = 0;

	CPU_ZERO(&used);
	for (size_t i = 0; i < sizeof slices / sizeof *slices; i++) {
		char text[1024];

		sysfs_text(text, sizeof text, "%s/sys/fs/cgroup/%s/cpuset.cpus.effective", root, slices[i]);
		cpulist_parse(text, &one);
		CPU_OR(&used, &used, &one);
		found += text[0] != '\0';
	}
	for (int cpu = 0; found && CPU_COUNT(&used) && cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, online) && !CPU_ISSET(cpu, &used))
			CPU_SET(cpu, isolated);
}

static void
read_nodes(const char *root, struct cpus *cpus)
{
	cpu_set_t nodes, members;
	char path[64];

	read_list(&nodes, root, "/sys/devices/system/node/online");
	cpus->node_count = CPU_COUNT(&nodes) ? CPU_COUNT(&nodes) : 1;
	for (int node = 0; node < CPU_SETSIZE; node++) {
		if (!CPU_ISSET(node, &nodes))
			continue;
		snprintf(path, sizeof path, "/sys/devices/system/node/node%d/cpulist", node);
		read_list(&members, root, path);
		for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
			if (CPU_ISSET(cpu, &members))
				cpus->list[cpu].node = node;
	}
}

static void
read_states(const char *root, int number, struct cpu *cpu)
{
	static const char format[] = "%s/sys/devices/system/cpu/cpu%d/cpuidle/state%u/%s";

	for (uint32_t i = 0; i < CPU_STATES_MAX; i++) {
		struct cpu_state *state = &cpu->states[i];
		long wake_us = sysfs_number(-1, format, root, number, i, "latency");

		if (wake_us < 0)
			return;
		state->wake_us = (uint32_t)wake_us;
		state->off = sysfs_number(0, format, root, number, i, "disable") != 0;
		sysfs_text(state->name, sizeof state->name, format, root, number, i, "name");
		cpu->state_count++;
	}
}

static void
read_cpu(const char *root, int number, struct cpu *cpu)
{
	char text[1024];
	cpu_set_t siblings;

	sysfs_text(text, sizeof text, "%s/sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", root, number);
	cpulist_parse(text, &siblings);
	cpu->core = CPU_COUNT(&siblings) ? cpulist_first(&siblings) : number;
	sysfs_text(cpu->governor, sizeof cpu->governor, "%s/sys/devices/system/cpu/cpu%d/cpufreq/scaling_governor",
	    root, number);
	sysfs_text(cpu->preference, sizeof cpu->preference,
	    "%s/sys/devices/system/cpu/cpu%d/cpufreq/energy_performance_preference", root, number);
	read_states(root, number, cpu);
}

static void
read_turbo(const char *root, struct cpus *cpus)
{
	static const char intel[] = "/sys/devices/system/cpu/intel_pstate/no_turbo";
	static const char others[] = "/sys/devices/system/cpu/cpufreq/boost";

	if (sysfs_number(0, "%s%s", root, intel) == 1)
		snprintf(cpus->turbo_switch, sizeof cpus->turbo_switch, "%s", intel);
	else if (sysfs_number(1, "%s%s", root, others) == 0)
		snprintf(cpus->turbo_switch, sizeof cpus->turbo_switch, "%s", others);
}

/* ARM has no such flags, so the firmware's names tell a virtual machine, and the kernel which pages it has. */
static void
read_arm(const char *root, struct cpus *cpus)
{
	static const char *const hosts[] = { "QEMU", "KVM", "Amazon EC2", "Google", "Virtual", "VMware", "OpenStack" };
	char vendor[128], product[128];

	cpus->arm = true;
	cpus->giant_pages = sysfs_number(-1, "%s/sys/kernel/mm/hugepages/hugepages-1048576kB/nr_hugepages", root) >= 0;
	sysfs_text(vendor, sizeof vendor, "%s/sys/class/dmi/id/sys_vendor", root);
	sysfs_text(product, sizeof product, "%s/sys/class/dmi/id/product_name", root);
	for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
		cpus->virtual_machine |= (strstr(vendor, hosts[i]) || strstr(product, hosts[i])) &&
		    !strstr(product, "metal");
}

void
cpus_read(const char *root, struct cpus *cpus)
{
	char text[4096];

	memset(cpus, 0, sizeof *cpus);
	read_list(&cpus->online, root, "/sys/devices/system/cpu/online");
	find_line(root, "/proc/self/status", "Cpus_allowed_list:\t", text, sizeof text);
	cpulist_parse(text, &cpus->allowed);
	read_list(&cpus->isolated, root, "/sys/devices/system/cpu/isolated");
	add_systemd_isolated(root, &cpus->online, &cpus->isolated);
	read_list(&cpus->tickless, root, "/sys/devices/system/cpu/nohz_full");
	read_parameter(root, "rcu_nocbs=", &cpus->rcu_offloaded);
	read_nodes(root, cpus);
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, &cpus->online))
			read_cpu(root, cpu, &cpus->list[cpu]);
	read_turbo(root, cpus);
	find_line(root, "/proc/cpuinfo", "flags", text, sizeof text);
	cpus->virtual_machine = strstr(text, " hypervisor") != NULL;
	cpus->giant_pages = strstr(text, " pdpe1gb") != NULL;
	find_line(root, "/proc/cpuinfo", "vendor_id", text, sizeof text);
	cpus->intel = strstr(text, "GenuineIntel") != NULL;
	find_line(root, "/proc/cpuinfo", "CPU implementer", text, sizeof text);
	if (text[0])
		read_arm(root, cpus);
}

bool
cpus_usable(const char *root, cpu_set_t *cpus)
{
	cpu_set_t isolated, more;

	if (sched_getaffinity(0, sizeof *cpus, cpus) != 0)
		return false;
	read_list(&isolated, root, "/sys/devices/system/cpu/isolated");
	if (CPU_COUNT(&isolated) == 0 || cpulist_common(&isolated, cpus) > 0)
		return true;
	/* The kernel drops the requested CPUs that the cpuset does not allow. */
	CPU_OR(&more, cpus, &isolated);
	if (sched_setaffinity(0, sizeof more, &more) != 0)
		return true;
	bool known = sched_getaffinity(0, sizeof more, &more) == 0;
	if (sched_setaffinity(0, sizeof *cpus, cpus) != 0)
		return false;
	if (known)
		*cpus = more;
	return true;
}
