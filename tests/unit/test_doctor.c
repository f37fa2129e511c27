/*
 * The findings of `slipring doctor` for a server with two NUMA nodes, a small virtual machine and a laptop. Each
 * machine is a tree of files.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "slipring/machine/doctor.h"

enum { MIB = 1 << 20 };

static char root[32];
static struct facts facts;
static struct finding finding;

/* --- machines ------------------------------------------------------------------------------- */

static void __attribute__((format(printf, 2, 3)))
put(const char *path, const char *format, ...)
{
	char name[512], command[1100];
	va_list arguments;

	snprintf(name, sizeof name, "%s%s", root, path);
	snprintf(command, sizeof command, "mkdir -p $(dirname %s)", name);
	assert_int_equal(system(command), 0);
	FILE *file = fopen(name, "w");
	CHECK(file);
	va_start(arguments, format);
	vfprintf(file, format, arguments);
	va_end(arguments);
	fputc('\n', file);
	fclose(file);
}

static void __attribute__((format(printf, 3, 4)))
put_cpu(int cpu, const char *file, const char *format, ...)
{
	char path[128], value[128];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(value, sizeof value, format, arguments);
	va_end(arguments);
	snprintf(path, sizeof path, "/sys/devices/system/cpu/cpu%d/%s", cpu, file);
	put(path, "%s", value);
}

/* Sets the number of 2 MiB huge pages, in total and on one NUMA node. */
static void
put_pages(int node, int all, int on_node)
{
	char path[128];

	put("/proc/meminfo", "MemTotal: 268435456 kB\nHugepagesize: 2048 kB");
	put("/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages", "%d", all);
	put("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages", "%d", all);
	snprintf(path, sizeof path, "/sys/devices/system/node/node%d/hugepages/hugepages-2048kB/nr_hugepages", node);
	put(path, "%d", on_node);
	snprintf(path, sizeof path, "/sys/devices/system/node/node%d/hugepages/hugepages-2048kB/free_hugepages", node);
	put(path, "%d", on_node);
}

static void
put_thread(int process, const char *name, int cpu, long long run_ns)
{
	char path[128];

	snprintf(path, sizeof path, "/proc/%d/task/%d/stat", process, process);
	put(path,
	    "%d (%s) S 1 1 1 0 -1 4194304 0 0 0 0 5 5 0 0 20 0 1 0 100 1000 10 1 1 1 1 1 1 0 0 0 0 0 0 0 17 %d 0 0",
	    process, name, cpu);
	snprintf(path, sizeof path, "/proc/%d/task/%d/schedstat", process, process);
	put(path, "%lld 0 1", run_ns);
	snprintf(path, sizeof path, "/proc/%d/comm", process);
	put(path, "%s", name);
	snprintf(path, sizeof path, "/proc/%d/cgroup", process);
	put(path, "0::/system.slice/%s.service", name);
}

/* CPUs 0-3 on node 0 and 4-7 on node 1; 2 and 3, 6 and 7 are threads of one core. */
static void
put_server(void)
{
	put("/sys/devices/system/cpu/online", "0-7");
	put("/proc/self/status", "Name:\tx\nCpus_allowed_list:\t0-7");
	put("/proc/cpuinfo", "vendor_id\t: GenuineIntel\nflags\t\t: fpu pdpe1gb vmx");
	put("/proc/cmdline", "root=/dev/sda1 isolcpus=managed_irq,domain,4-5 nohz_full=4-5 rcu_nocbs=4-5");
	put("/sys/devices/system/cpu/isolated", "4-5");
	put("/sys/devices/system/cpu/nohz_full", "4-5");
	put("/sys/devices/system/node/online", "0-1");
	put("/sys/devices/system/node/node0/cpulist", "0-3");
	put("/sys/devices/system/node/node1/cpulist", "4-7");
	for (int cpu = 0; cpu < 8; cpu++) {
		int core = cpu % 4 == 3 ? cpu - 1 : cpu;

		put_cpu(cpu, "topology/thread_siblings_list", core % 4 == 2 ? "%d-%d" : "%d", core, core + 1);
		put_cpu(cpu, "cpufreq/scaling_governor", "performance");
		put_cpu(cpu, "cpufreq/energy_performance_preference", "performance");
		put_cpu(cpu, "cpuidle/state0/latency", "0");
		put_cpu(cpu, "cpuidle/state0/name", "POLL");
		put_cpu(cpu, "cpuidle/state1/latency", "2");
		put_cpu(cpu, "cpuidle/state1/name", "C1");
	}
	put_pages(1, 512, 512);
	put("/proc/uptime", "1000.00 1");
	put("/proc/stat", "cpu 1\ncpu4 100 0 100 99000 0 0 0 0 0 0\ncpu5 100 0 100 99000 0 0 0 0 0 0");
	put("/proc/interrupts", "  CPU0 CPU1 CPU2 CPU3 CPU4 CPU5 CPU6 CPU7\n"
	    " 24: 9 0 0 0 900000 0 0 0 PCI-MSI 1-edge nvme0q5\n 25: 9 0 0 0 3 0 0 0 PCI-MSI 2-edge ahci\n"
	    "NMI: 1 1 1 1 1 1 1 1 Non");
	put("/proc/irq/24/smp_affinity_list", "0");
	put("/proc/irq/25/smp_affinity_list", "4");
}

/* Two CPUs of a virtual machine, of which the host takes a third. */
static void
put_virtual_machine(void)
{
	put("/sys/devices/system/cpu/online", "0-1");
	put("/proc/self/status", "Cpus_allowed_list:\t0-1");
	put("/proc/cpuinfo", "vendor_id\t: AuthenticAMD\nflags\t\t: fpu hypervisor");
	put("/proc/stat", "cpu1 100 0 100 400 0 0 0 300 0 0");
	put_pages(0, 0, 0);
}

/* Four CPUs that save energy. */
static void
put_laptop(void)
{
	put("/sys/devices/system/cpu/online", "0-3");
	put("/proc/self/status", "Cpus_allowed_list:\t0-3");
	put("/proc/cpuinfo", "vendor_id\t: GenuineIntel\nflags\t\t: fpu");
	put("/sys/devices/system/cpu/intel_pstate/no_turbo", "1");
	for (int cpu = 0; cpu < 4; cpu++) {
		put_cpu(cpu, "topology/thread_siblings_list", "%d-%d", cpu & ~1, cpu | 1);
		put_cpu(cpu, "cpufreq/scaling_governor", "powersave");
		put_cpu(cpu, "cpufreq/energy_performance_preference", "balance_power");
		put_cpu(cpu, "cpuidle/state0/latency", "2");
		put_cpu(cpu, "cpuidle/state1/latency", "260");
		put_cpu(cpu, "cpuidle/state1/name", "C8");
	}
	put("/proc/uptime", "1000.00 1");
	put("/proc/interrupts", "  CPU0 CPU1 CPU2 CPU3\n 16: 0 100000 0 0 IO-APIC 16-edge i915");
	put("/proc/irq/16/smp_affinity_list", "0-3");
	put("/proc/irq/16/effective_affinity_list", "1");
	put_thread(70, "irqbalance", 0, 1000);
	put_thread(71, "cron", 1, 1000000);
}

/* Builds a machine and reads its facts, for a node whose one or two workers run on CPUs `first` and `second`. */
static void
read_machine(void (*machine)(void), int workers, int first, int second)
{
	snprintf(root, sizeof root, "/tmp/slipring-doctor-XXXXXX");
	assert_non_null(mkdtemp(root));
	memset(&facts, 0, sizeof facts);
	facts.node.dpdk_bytes = 80 * MIB;
	facts.node.huge_pages = true;
	facts.node.worker_count = (uint32_t)workers;
	facts.node.workers[0].cpu = first;
	facts.node.workers[1].cpu = second;
	machine();
	facts_read(root, &facts);
}

static int
remove_machine(void **state)
{
	char command[64];

	(void)state;
	facts_free(&facts);
	snprintf(command, sizeof command, "rm -rf %s", root);
	return system(command);
}

/* --- findings ------------------------------------------------------------------------------------ */

static enum verdict
run_check(enum verdict (*check)(const struct facts *, struct finding *))
{
	finding = (struct finding){ .text = "" };
	return check(&facts, &finding);
}

static enum verdict
run_card_check(enum verdict (*check)(const struct facts *, const struct doctor_card *, struct finding *),
    const struct doctor_card *card)
{
	finding = (struct finding){ .text = "" };
	return check(&facts, card, &finding);
}

#define EXPECT_TEXT(field, text)                                                                   \
	do {                                                                                \
		if (!strstr(finding.field, text))                                           \
			fail_msg("'%s' is not in '%s'", text, finding.field);                \
	} while (0)

static void
a_server_set_up_well_has_no_findings(void **state)
{
	static const struct {
		enum verdict (*check)(const struct facts *, struct finding *);
		enum verdict verdict;
	} wanted[] = {
		{ check_huge_pages, VERDICT_GOOD }, { check_huge_spread, VERDICT_GOOD },
		{ check_huge_size, VERDICT_NONE }, { check_distance, VERDICT_GOOD }, { check_cores, VERDICT_GOOD },
		{ check_isolation, VERDICT_GOOD }, { check_threads, VERDICT_NONE }, { check_interrupts, VERDICT_GOOD },
		{ check_irqbalance, VERDICT_NONE }, { check_governor, VERDICT_GOOD }, { check_energy, VERDICT_NONE },
		{ check_turbo, VERDICT_NONE }, { check_sleep, VERDICT_GOOD }, { check_steal, VERDICT_NONE },
		{ check_port_drops, VERDICT_NONE },
	};

	(void)state;
	read_machine(put_server, 2, 4, 5);
	facts.node.control_cpu = 6;
	for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
		if (run_check(wanted[i].check) != wanted[i].verdict)
			fail_msg("check %zu: %s", i, finding.text);
}

static void
workers_far_from_their_card_and_pages_are_found(void **state)
{
	(void)state;
	read_machine(put_server, 2, 2, 3);
	facts.cards[0] = (struct doctor_card){ .name = "eth1", .found = true, .device = { .numa_node = 1 } };
	facts.card_count = 1;
	for (int i = 0; i < 2; i++)
		snprintf(facts.node.workers[i].interface, sizeof facts.node.workers[i].interface, "eth1");
	assert_int_equal(run_check(check_distance), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "worker 0 runs on CPU 2 of NUMA node 0, and its card eth1 is on node 1");
	EXPECT_TEXT(permanent, "workers: 2\\ncontrol_cpu: 6\\nworker_cpus: [4, 5]'");
	assert_int_equal(run_check(check_cores), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "share one physical core");
	assert_int_equal(run_check(check_huge_spread), VERDICT_GOOD);
	facts.cards[0].device.numa_node = 0; /* a node without huge pages */
	assert_int_equal(run_check(check_huge_spread), VERDICT_PROBLEM);
	EXPECT_TEXT(now, "echo 40 >/sys/devices/system/node/node0/hugepages/hugepages-2048kB/nr_hugepages\n");
	EXPECT_TEXT(permanent, "/etc/tmpfiles.d/slipring-node0.conf");
}

static void
the_control_cpu_gets_a_core_of_its_own_beside_the_workers(void **state)
{
	(void)state;
	read_machine(put_server, 2, 4, 7);
	assert_int_equal(run_check(check_cores), VERDICT_GOOD);
	assert_int_equal(run_check(check_distance), VERDICT_HINT);
	EXPECT_TEXT(text, "control_cpu 0 is on NUMA node 0");
	facts.node.control_cpu = 6;
	assert_int_equal(run_check(check_distance), VERDICT_GOOD);
	assert_int_equal(run_check(check_cores), VERDICT_HINT);
	EXPECT_TEXT(permanent, "control_cpu: 6\\nworker_cpus: [4, 5]");
}

static void
with_too_few_cores_the_fix_has_fewer_workers(void **state)
{
	char command[FINDING_SIZE + 256];

	(void)state;
	read_machine(put_laptop, 2, 2, 3);
	put("/node.yaml", "workers: 2\nmemory: 1G\nworker_cpus: [2, 3]");
	put("/fixed.yaml", "memory: 1G\nworkers: 1\ncontrol_cpu: 0\nworker_cpus: [2]");
	snprintf(facts.node.file, sizeof facts.node.file, "%s/node.yaml", root);
	assert_int_equal(run_check(check_cores), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "the machine has cores for 1 worker");
	snprintf(command, sizeof command, "%.*s && diff %s/*.yaml", (int)strcspn(finding.permanent, "\n"),
	    finding.permanent, root);
	assert_int_equal(system(command), 0);
}

static void
large_tables_get_a_hint_to_use_1_gib_pages(void **state)
{
	(void)state;
	read_machine(put_server, 1, 4, 0);
	facts.node.dpdk_bytes = 5000ull * MIB;
	assert_int_equal(run_check(check_huge_size), VERDICT_HINT);
	EXPECT_TEXT(permanent, "$GRUB_CMDLINE_LINUX hugepagesz=1G hugepages=1:5\"");
	EXPECT_TEXT(permanent, "rm -f /etc/sysctl.d/80-slipring.conf /etc/tmpfiles.d/slipring-node*.conf\n");
	assert_int_equal(run_check(check_huge_pages), VERDICT_PROBLEM);
	assert_string_equal(finding.permanent, "echo 'w /sys/devices/system/node/node1/hugepages/hugepages-2048kB/"
	    "nr_hugepages - - - - 2500' >/etc/tmpfiles.d/slipring-node1.conf\n");
	put("/sys/kernel/mm/hugepages/hugepages-1048576kB/nr_hugepages", "5");
	put("/sys/kernel/mm/hugepages/hugepages-1048576kB/free_hugepages", "5");
	huge_pages_read(root, &facts.pages);
	assert_int_equal(run_check(check_huge_size), VERDICT_GOOD);
	assert_int_equal(run_check(check_huge_pages), VERDICT_GOOD);
	facts.node.dpdk_bytes = 150000ull * MIB;
	assert_int_equal(run_check(check_huge_size), VERDICT_NONE);
	assert_int_equal(run_check(check_huge_pages), VERDICT_PROBLEM);
	assert_string_equal(finding.permanent, "");
}

static void
earlier_advice_that_takes_all_memory_is_found(void **state)
{
	(void)state;
	read_machine(put_server, 1, 4, 0);
	put(DOCTOR_SYSCTL_FILE, "vm.nr_hugepages=3760");
	facts_free(&facts);
	facts_read(root, &facts);
	assert_int_equal(run_check(check_huge_boot), VERDICT_NONE);
	put(DOCTOR_GRUB_FILE, "GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX default_hugepagesz=1G hugepages=16\"");
	facts_free(&facts);
	facts_read(root, &facts);
	assert_int_equal(run_check(check_huge_boot), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "3760 GiB at the next boot, and the machine has 256 GiB");
	EXPECT_TEXT(permanent, "rm /etc/sysctl.d/80-slipring.conf\n");
}

static void
a_virtual_machine_lacks_huge_pages_and_has_steal_time(void **state)
{
	(void)state;
	read_machine(put_virtual_machine, 1, 1, 0);
	assert_int_equal(run_check(check_huge_pages), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "0 pages of 2 MiB are free, and the node takes 40");
	EXPECT_TEXT(permanent, "w /sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages - - - - 40");
	facts.node.huge_pages = false;
	assert_int_equal(run_check(check_huge_pages), VERDICT_GOOD);
	assert_int_equal(run_check(check_steal), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "the host kept 33.3 %");
	assert_int_equal(run_check(check_isolation), VERDICT_HINT);
	EXPECT_TEXT(permanent, "isolcpus=managed_irq,domain,1 nohz_full=1 rcu_nocbs=1");
	assert_int_equal(run_check(check_governor), VERDICT_NONE); /* the host controls it */
	assert_int_equal(run_check(check_sleep), VERDICT_NONE);
	facts.node.floats = true;
	assert_int_equal(run_check(check_isolation), VERDICT_NONE);
}

static void
a_running_node_without_huge_pages_must_start_again(void **state)
{
	(void)state;
	read_machine(put_virtual_machine, 1, 1, 0);
	facts.node.running = true;
	assert_int_equal(run_check(check_huge_pages), VERDICT_UNKNOWN);
	facts.node.process = 7;
	assert_int_equal(run_check(check_huge_pages), VERDICT_PROBLEM);
	EXPECT_TEXT(now, "sysctl -w vm.nr_hugepages=40\nsystemctl restart slipring\n");
	facts.node.huge_bytes = 80 * MIB;
	assert_int_equal(run_check(check_huge_pages), VERDICT_GOOD);
}

static void
a_laptop_saves_energy(void **state)
{
	(void)state;
	read_machine(put_laptop, 1, 1, 0);
	assert_int_equal(run_check(check_governor), VERDICT_PROBLEM);
	EXPECT_TEXT(now,
	    "for cpu in 1; do echo performance | tee /sys/devices/system/cpu/cpu$cpu/cpufreq/scaling_governor; done\n");
	EXPECT_TEXT(permanent, "printf 'w /sys/devices/system/cpu/cpu%s/cpufreq/scaling_governor "
	    "- - - - performance\\n' 1 >/etc/tmpfiles.d/");
	assert_int_equal(run_check(check_energy), VERDICT_PROBLEM);
	assert_int_equal(run_check(check_turbo), VERDICT_HINT);
	EXPECT_TEXT(now, "echo 0 >/sys/devices/system/cpu/intel_pstate/no_turbo\n");
	assert_int_equal(run_check(check_sleep), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "up to 260 us to wake (C8)");
	EXPECT_TEXT(now, "cpuidle/state[1-9]/disable");
	facts.node.busy = true;
	assert_int_equal(run_check(check_sleep), VERDICT_NONE);
}

static void
other_work_on_a_workers_cpu_is_named(void **state)
{
	(void)state;
	read_machine(put_laptop, 1, 1, 0);
	put_thread(71, "cron", 1, 51000000);
	put("/proc/uptime", "1000.30 1");
	facts_read_again(root, &facts);
	assert_int_equal(run_check(check_threads), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "cron (71) takes 17 % of CPU 1");
	EXPECT_TEXT(now, "systemctl set-property --runtime cron.service AllowedCPUs=0,2-3\n");
	assert_int_equal(run_check(check_interrupts), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "16 (i915)");
	EXPECT_TEXT(now, "for irq in 16; do echo 0,2-3 >/proc/irq/$irq/smp_affinity_list; done\n");
	assert_int_equal(run_check(check_irqbalance), VERDICT_PROBLEM);
	put("/etc/default/irqbalance", "IRQBALANCE_BANNED_CPULIST=\"1\"");
	facts_free(&facts);
	facts_read(root, &facts);
	assert_int_equal(run_check(check_irqbalance), VERDICT_GOOD);
	facts_read_again(root, &facts); /* cron is idle */
	put("/proc/uptime", "1000.60 1");
	facts_read_again(root, &facts);
	assert_int_equal(run_check(check_threads), VERDICT_GOOD);
}

/* --- cards --------------------------------------------------------------------------------------- */

static struct doctor_card
good_card(void)
{
	return (struct doctor_card){ .name = "eth1", .found = true,
		.wire = { .best_mbps = 25000, .ring = 512, .ring_max = 4096 },
		.device = { .link = { .name = "eth1", .up = true, .carrier = true, .speed_mbps = 25000 },
		    .bus = DEVICE_PCI, .id = "0000:03:00.0", .numa_node = -1, .iommu_group = 3 },
		.lane_gts = 8, .lane_gts_max = 8, .lanes = 8, .lanes_max = 8 };
}

static void
links_are_judged_by_what_the_card_can_do(void **state)
{
	struct doctor_card card = good_card();

	(void)state;
	memset(&facts, 0, sizeof facts);
	assert_int_equal(run_card_check(check_link, &card), VERDICT_GOOD);
	assert_int_equal(run_card_check(check_speed, &card), VERDICT_NONE);
	assert_int_equal(run_card_check(check_pcie, &card), VERDICT_GOOD);
	card.device.link.speed_mbps = 100;
	card.wire.half_duplex = true;
	assert_int_equal(run_card_check(check_speed, &card), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "has 100 Mbit/s, and card and module can do 25000; half duplex");
	card.lanes = 4;
	assert_int_equal(run_card_check(check_pcie, &card), VERDICT_GOOD); /* 31 Gbit/s are enough */
	card.lanes = 1;
	assert_int_equal(run_card_check(check_pcie, &card), VERDICT_PROBLEM);
	card.device.link.carrier = false;
	assert_int_equal(run_card_check(check_link, &card), VERDICT_PROBLEM);
	card.device.link.up = false;
	assert_int_equal(run_card_check(check_link, &card), VERDICT_PROBLEM);
	EXPECT_TEXT(now, "ip link set dev eth1 up\n");
	card.found = false;
	assert_int_equal(run_card_check(check_link, &card), VERDICT_PROBLEM);
	assert_int_equal(run_card_check(check_pcie, &card), VERDICT_NONE);
}

static void
xdp_on_a_card_gets_a_hint_to_defer_interrupts(void **state)
{
	struct doctor_card card = good_card();

	(void)state;
	memset(&facts, 0, sizeof facts);
	snprintf(facts.node.driver, sizeof facts.node.driver, "net_af_xdp");
	assert_int_equal(run_card_check(check_busy_polling, &card), VERDICT_NONE);
	card.interrupts_early = true;
	assert_int_equal(run_card_check(check_busy_polling, &card), VERDICT_HINT);
	EXPECT_TEXT(now, "echo 2 >/sys/class/net/eth1/napi_defer_hard_irqs\n");
	card.device.bus = DEVICE_VIRTUAL;
	assert_int_equal(run_card_check(check_busy_polling, &card), VERDICT_NONE);
}

static void
drops_are_reported_if_they_grow_or_were_many(void **state)
{
	struct doctor_card card = good_card();

	(void)state;
	memset(&facts, 0, sizeof facts);
	card.losses.received = 1000000;
	losses_put(&card.losses, "rx_missed", 50);
	assert_int_equal(run_card_check(check_card_drops, &card), VERDICT_GOOD);
	losses_put(&card.losses, "rx_missed", 5000);
	assert_int_equal(run_card_check(check_card_drops, &card), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "rx_missed 5000 (4950 just now)");
	EXPECT_TEXT(now, "ethtool -G eth1 rx 4096\n");
	losses_put(&card.losses, "rx_missed", 5000);
	assert_int_equal(run_card_check(check_card_drops, &card), VERDICT_HINT);
	facts.node.running = true;
	facts.node.drops.received = 1000;
	losses_put(&facts.node.drops, "udp_port", 900); /* unrelated traffic */
	assert_int_equal(run_check(check_node_drops), VERDICT_GOOD);
	losses_put(&facts.node.drops, "udp_checksum", 900);
	assert_int_equal(run_check(check_node_drops), VERDICT_HINT);
	EXPECT_TEXT(text, "ethtool -K DEVICE tx off");
	facts.node.hidden = true;
	assert_int_equal(run_check(check_port_drops), VERDICT_UNKNOWN);
}

static void
a_configuration_needs_an_interface(void **state)
{
	(void)state;
	memset(&facts, 0, sizeof facts);
	snprintf(facts.node.driver, sizeof facts.node.driver, "pci");
	assert_int_equal(run_check(check_configuration), VERDICT_PROBLEM);
	snprintf(facts.node.workers[0].interface, sizeof facts.node.workers[0].interface, "0000:03:00.0");
	assert_int_equal(run_check(check_configuration), VERDICT_GOOD);
	snprintf(facts.node.config_error, sizeof facts.node.config_error, "workerz is no key");
	assert_int_equal(run_check(check_configuration), VERDICT_PROBLEM);
	EXPECT_TEXT(text, "workerz is no key");
}

static void
the_iommu_matters_for_cards_bound_to_dpdk(void **state)
{
	static const struct pmd mlx5 = { .name = "mlx5_eth", .modules = "mlx5_core", .keeps_kernel = true };
	struct doctor_card card = good_card();

	(void)state;
	memset(&facts, 0, sizeof facts);
	snprintf(facts.node.driver, sizeof facts.node.driver, "net_af_xdp");
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_GOOD);
	facts.iommu = true;
	snprintf(card.iommu_domain, sizeof card.iommu_domain, "DMA-FQ");
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_HINT);
	EXPECT_TEXT(permanent, "iommu=pt");
	snprintf(facts.node.driver, sizeof facts.node.driver, "pci");
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_GOOD);
	facts.iommu = false;
	facts.cpus.intel = true;
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_PROBLEM);
	EXPECT_TEXT(permanent, "intel_iommu=on iommu=pt");
	EXPECT_TEXT(now, "slipring nic use 0000:03:00.0 --yes\n");
	snprintf(card.device.driver, sizeof card.device.driver, "uio_pci_generic");
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_HINT);
	facts.cpus.virtual_machine = true;
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_GOOD);
	card.device.pmd = &mlx5;
	assert_int_equal(run_card_check(check_iommu, &card), VERDICT_GOOD);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_server_set_up_well_has_no_findings, remove_machine),
		cmocka_unit_test_teardown(workers_far_from_their_card_and_pages_are_found, remove_machine),
		cmocka_unit_test_teardown(the_control_cpu_gets_a_core_of_its_own_beside_the_workers, remove_machine),
		cmocka_unit_test_teardown(with_too_few_cores_the_fix_has_fewer_workers, remove_machine),
		cmocka_unit_test_teardown(large_tables_get_a_hint_to_use_1_gib_pages, remove_machine),
		cmocka_unit_test_teardown(earlier_advice_that_takes_all_memory_is_found, remove_machine),
		cmocka_unit_test_teardown(a_virtual_machine_lacks_huge_pages_and_has_steal_time, remove_machine),
		cmocka_unit_test_teardown(a_running_node_without_huge_pages_must_start_again, remove_machine),
		cmocka_unit_test_teardown(a_laptop_saves_energy, remove_machine),
		cmocka_unit_test_teardown(other_work_on_a_workers_cpu_is_named, remove_machine),
		cmocka_unit_test(links_are_judged_by_what_the_card_can_do),
		cmocka_unit_test(xdp_on_a_card_gets_a_hint_to_defer_interrupts),
		cmocka_unit_test(drops_are_reported_if_they_grow_or_were_many),
		cmocka_unit_test(a_configuration_needs_an_interface),
		cmocka_unit_test(the_iommu_matters_for_cards_bound_to_dpdk),
	};

	return cmocka_run_group_tests_name("doctor", tests, NULL, NULL);
}
