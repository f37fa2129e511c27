/* Checks of the workers' CPUs: competing threads and interrupts, clock speed, and wake-up latency. */
#include <string.h>

#include "doctor.h"
#include "machine/placement.h"

enum {
	LATE_US = 50,     /* the longest acceptable wake-up latency of an idle CPU */
	SHOWN_MAX = 5,    /* the most threads or interrupts that a finding lists */
	BUSY_PERCENT = 2, /* share of a CPU that counts as busy; kernel threads stay below it */
};

/* Whether workers have CPUs of their own, so that it matters what else runs there. */
static bool
are_pinned(const struct facts *facts)
{
	return !facts->node.floats && !facts->node.assumed;
}

static void
print_others(const struct facts *facts, char *text, size_t size)
{
	cpu_set_t others;

	CPU_XOR(&others, &facts->cpus.online, &facts->watched);
	cpulist_print(&others, text, size);
}

/* --- competing threads --------------------------------------------------------------------- */

/* A machine without a spare core has no better place for the control threads. */
static bool
report_control_core(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;
	const struct cpu *list = facts->cpus.list;
	const struct placement better = placement_choose(&facts->cpus, worker_home(facts, 0), node->worker_count);

	if (better.worker_count == 0 || list[better.control].core == list[better.workers[0]].core)
		return false;
	for (uint32_t i = 0; i < node->worker_count; i++) {
		if (list[node->workers[i].cpu].core != list[node->control_cpu].core)
			continue;
		finding_add(finding->text, "worker %u (CPU %d) shares its physical core with control_cpu %d",
		    i, node->workers[i].cpu, node->control_cpu);
		finding_add_placement(finding, facts, worker_home(facts, i));
		return true;
	}
	return false;
}

enum verdict
check_cores(const struct facts *facts, struct finding *finding)
{
	const struct doctor_node *node = &facts->node;

	if (!are_pinned(facts) || node->worker_count == 0)
		return VERDICT_NONE;
	for (uint32_t i = 0; i < node->worker_count; i++) {
		for (uint32_t k = i + 1; k < node->worker_count; k++) {
			int a = node->workers[i].cpu, b = node->workers[k].cpu;

			if (facts->cpus.list[a].core != facts->cpus.list[b].core)
				continue;
			finding_add(finding->text,
			    "workers %u and %u (CPUs %d and %d) share one physical core: each has about half of it", i,
			    k, a, b);
			finding_add_placement(finding, facts, worker_home(facts, i));
			return VERDICT_PROBLEM;
		}
	}
	if (report_control_core(facts, finding))
		return VERDICT_HINT;
	if (node->worker_count < 2)
		return VERDICT_NONE;
	finding_add(finding->text, "no two workers share a physical core");
	return VERDICT_GOOD;
}

static void
add_isolation(const struct facts *facts, struct finding *finding)
{
	char parameters[1024], list[256];

	cpulist_print(&facts->watched, list, sizeof list);
	snprintf(parameters, sizeof parameters, "isolcpus=managed_irq,domain,%s nohz_full=%s rcu_nocbs=%s", list, list,
	    list);
	finding_add_boot(finding, "cpus", parameters);
}

enum verdict
check_isolation(const struct facts *facts, struct finding *finding)
{
	const struct cpus *cpus = &facts->cpus;
	int count = CPU_COUNT(&facts->watched);

	if (!are_pinned(facts) || CPU_COUNT(&cpus->online) <= count)
		return VERDICT_NONE;
	bool isolated = cpulist_common(&facts->watched, &cpus->isolated) == count;
	bool tickless = cpulist_common(&facts->watched, &cpus->tickless) == count;

	if (isolated && tickless && cpulist_common(&facts->watched, &cpus->rcu_offloaded) == count) {
		finding_add(finding->text, "the workers' CPUs are theirs alone");
		return VERDICT_GOOD;
	}
	finding_add(finding->text, isolated ? "the kernel's timer or RCU still interrupts the workers' CPUs" :
	    "the kernel may run any thread on the workers' CPUs; with idle: busy and for steady latency keep them off");
	add_isolation(facts, finding);
	return VERDICT_HINT;
}

/* Whether a thread belongs to the node. If the process id is unknown, DPDK's name for worker threads decides. */
static bool
is_ours(const struct facts *facts, const struct activity_thread *thread)
{
	if (!facts->node.running)
		return false;
	return facts->node.process ? thread->process == facts->node.process
				   : strncmp(thread->name, "rte-worker", 10) == 0;
}

/* A systemd unit can be kept off CPUs both now and permanently, any other process only until it exits. */
static void
add_thread(const struct activity_thread *thread, const char *others, struct finding *finding)
{
	if (thread->unit[0])
		finding_add(finding->now, "systemctl set-property --runtime %s AllowedCPUs=%s\n", thread->unit, others);
	else if (!thread->kernel)
		finding_add(finding->now, "taskset -a -c -p %s %d\n", others, thread->process);
	if (thread->unit[0])
		finding_add(finding->permanent, "systemctl set-property %s AllowedCPUs=%s\n", thread->unit, others);
}

enum verdict
check_threads(const struct facts *facts, struct finding *finding)
{
	const struct activity *activity = &facts->activity;
	char others[256];
	int shown = 0;

	if (!are_pinned(facts) || CPU_COUNT(&facts->watched) >= CPU_COUNT(&facts->cpus.online) ||
	    activity->seconds_lately <= 0)
		return VERDICT_NONE;
	print_others(facts, others, sizeof others);
	for (size_t i = 0; i < activity->thread_count && shown < SHOWN_MAX; i++) {
		const struct activity_thread *thread = &activity->threads[i];
		double percent = (double)thread->run_ns / 1e7 / activity->seconds_lately;

		if (percent < BUSY_PERCENT || is_ours(facts, thread))
			continue;
		finding_add(finding->text, "%s%s (%d) takes %.0f %% of CPU %d", shown++ ? ", " : "", thread->name,
		    thread->process, percent, thread->cpu);
		add_thread(thread, others, finding);
	}
	if (!shown) {
		finding_add(finding->text, "nothing else takes time on the workers' CPUs now");
		return VERDICT_GOOD;
	}
	add_isolation(facts, finding);
	return VERDICT_PROBLEM;
}

/* --- interrupts ------------------------------------------------------------------------------ */

enum verdict
check_interrupts(const struct facts *facts, struct finding *finding)
{
	const struct activity *activity = &facts->activity;
	char others[256], parameter[300];
	int found = 0;

	if (!are_pinned(facts) || CPU_COUNT(&facts->watched) >= CPU_COUNT(&facts->cpus.online))
		return VERDICT_NONE;
	print_others(facts, others, sizeof others);
	for (size_t i = 0; i < activity->irq_count; i++) {
		const struct activity_irq *irq = &activity->irqs[i];

		if ((double)irq->count < activity->seconds) /* less than one a second */
			continue;
		if (found++ < SHOWN_MAX)
			finding_add(finding->text, "%s%d (%s)",
			    found > 1 ? ", " : "the workers' CPUs serve interrupts ", irq->number, irq->name);
		finding_add(finding->now, found > 1 ? " %d" : "for irq in %d", irq->number);
	}
	if (!found) {
		finding_add(finding->text, "no other device interrupts the workers' CPUs");
		return VERDICT_GOOD;
	}
	finding_add(finding->now, "; do echo %s >/proc/irq/$irq/smp_affinity_list; done\n", others);
	if (found > SHOWN_MAX)
		finding_add(finding->text, " and %d more", found - SHOWN_MAX);
	finding_add(finding->text,
	    "; one that refuses to move (I/O error) is placed by its driver, and moves with isolcpus=managed_irq");
	snprintf(parameter, sizeof parameter, "irqaffinity=%s", others);
	finding_add_boot(finding, "interrupts", parameter);
	return VERDICT_PROBLEM;
}

enum verdict
check_irqbalance(const struct facts *facts, struct finding *finding)
{
	int count = CPU_COUNT(&facts->watched);
	char list[256];

	if (!are_pinned(facts) || !facts->irqbalance || CPU_COUNT(&facts->cpus.online) <= count)
		return VERDICT_NONE;
	if (cpulist_common(&facts->watched, &facts->banned) == count) {
		finding_add(finding->text, "it leaves the workers' CPUs alone");
		return VERDICT_GOOD;
	}
	cpulist_print(&facts->watched, list, sizeof list);
	finding_add(finding->text, "it runs, and may move interrupts to the workers' CPUs");
	finding_add(finding->permanent,
	    "echo IRQBALANCE_BANNED_CPULIST=%s >>/etc/default/irqbalance && systemctl restart irqbalance\n", list);
	return VERDICT_PROBLEM;
}

/* --- clock speed and wake-up latency ----------------------------------------------------------- */

enum verdict
check_governor(const struct facts *facts, struct finding *finding)
{
	const char *slow = NULL;
	bool known = false;

	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		const char *governor = facts->cpus.list[cpu].governor;

		if (!CPU_ISSET(cpu, &facts->watched) || !governor[0])
			continue;
		known = true;
		if (strcmp(governor, "performance") != 0)
			slow = governor;
	}
	if (!known)
		return VERDICT_NONE;
	if (!slow) {
		finding_add(finding->text, "performance");
		return VERDICT_GOOD;
	}
	finding_add(finding->text, "%s: the workers' CPUs slow down between frames", slow);
	finding_add_cpus(finding, facts, &facts->watched, "cpufreq/scaling_governor", "performance", "governor");
	return VERDICT_PROBLEM;
}

/* With the governor "performance" Intel's driver sets this by itself. */
enum verdict
check_energy(const struct facts *facts, struct finding *finding)
{
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		const char *preference = facts->cpus.list[cpu].preference;

		if (!CPU_ISSET(cpu, &facts->watched) || !preference[0] || strcmp(preference, "performance") == 0 ||
		    strcmp(preference, "0") == 0)
			continue;
		finding_add(finding->text, "the hardware prefers %s on CPU %d", preference, cpu);
		finding_add_cpus(
		    finding, facts, &facts->watched, "cpufreq/energy_performance_preference", "performance", "energy");
		return VERDICT_PROBLEM;
	}
	return VERDICT_NONE;
}

enum verdict
check_turbo(const struct facts *facts, struct finding *finding)
{
	const char *file = facts->cpus.turbo_switch;
	int on = strstr(file, "no_turbo") == NULL;

	if (!file[0])
		return VERDICT_NONE;
	finding_add(finding->text, "off: no CPU goes above its nominal clock");
	finding_add(finding->now, "echo %d >%s\n", on, file);
	finding_add(finding->permanent, "echo 'w %s - - - - %d' >/etc/tmpfiles.d/slipring-turbo.conf\n", file, on);
	return VERDICT_HINT;
}

/* Returns the first enabled idle state whose wake-up is too slow, or -1. */
static int
slow_state(const struct cpu *cpu)
{
	for (uint32_t i = 0; i < cpu->state_count; i++)
		if (cpu->states[i].wake_us > LATE_US && !cpu->states[i].off)
			return (int)i;
	return -1;
}

enum verdict
check_sleep(const struct facts *facts, struct finding *finding)
{
	char file[48];
	bool known = false;

	if (facts->node.busy)
		return VERDICT_NONE; /* its CPUs never sleep */
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		const struct cpu *one = &facts->cpus.list[cpu];
		int state = slow_state(one);

		known |= CPU_ISSET(cpu, &facts->watched) && one->state_count > 0;
		if (!CPU_ISSET(cpu, &facts->watched) || state < 0)
			continue;
		const struct cpu_state *deepest = &one->states[one->state_count - 1];
		finding_add(finding->text,
		    "an idle CPU takes up to %u us to wake (%s): the first frame after a pause waits for it",
		    deepest->wake_us, deepest->name);
		snprintf(file, sizeof file, "cpuidle/state[%d-9]/disable", state);
		finding_add_cpus(finding, facts, &facts->watched, file, "1", "sleep");
		return VERDICT_PROBLEM;
	}
	if (!known)
		return VERDICT_NONE;
	finding_add(finding->text, "idle CPUs wake within %d us", LATE_US);
	return VERDICT_GOOD;
}

/* Steal time: this virtual machine was runnable, but the host ran something else. */
enum verdict
check_steal(const struct facts *facts, struct finding *finding)
{
	const struct activity *activity = &facts->activity;

	if (!facts->cpus.virtual_machine || activity->ticks == 0)
		return VERDICT_NONE;
	double always = 100.0 * (double)activity->steal_ticks / (double)activity->ticks;
	double lately =
	    activity->ticks_lately ? 100.0 * (double)activity->steal_lately / (double)activity->ticks_lately : 0;

	finding_add(finding->text, "the host kept %.1f %% of the workers' CPU time since the start, %.0f %% just now",
	    always, lately);
	if (always < 1 && lately < 10)
		return VERDICT_GOOD;
	finding_add(finding->text,
	    "; this cannot be fixed inside the virtual machine: give it dedicated or pinned CPUs, or a quieter host");
	return VERDICT_PROBLEM;
}
