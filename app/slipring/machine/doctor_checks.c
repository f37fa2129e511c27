/* The table of checks, and shared functions that compose the suggested commands. */
#include <stdarg.h>
#include <string.h>

#include "doctor.h"
#include "machine/placement.h"
#include "machine/user_dirs.h"

static enum verdict
check_open_ports(const struct facts *facts, struct finding *finding)
{
	finding_add(finding->text, "%s", facts->node.open_ports);
	return *facts->node.open_ports ? VERDICT_PROBLEM : VERDICT_NONE;
}

const struct check doctor_checks[] = {
	{ "configuration", check_configuration, NULL },
	{ "open_ports", check_open_ports, NULL },
	{ "huge_pages_at_boot", check_huge_boot, NULL },
	{ "huge_pages", check_huge_pages, NULL },
	{ "huge_pages_by_node", check_huge_spread, NULL },
	{ "huge_pages_size", check_huge_size, NULL },
	{ "iommu", NULL, check_iommu },
	{ "numa_distance", check_distance, NULL },
	{ "worker_cores", check_cores, NULL },
	{ "cpu_isolation", check_isolation, NULL },
	{ "other_threads", check_threads, NULL },
	{ "interrupts", check_interrupts, NULL },
	{ "irqbalance", check_irqbalance, NULL },
	{ "cpu_governor", check_governor, NULL },
	{ "cpu_energy", check_energy, NULL },
	{ "cpu_turbo", check_turbo, NULL },
	{ "cpu_sleep", check_sleep, NULL },
	{ "steal_time", check_steal, NULL },
	{ "link", NULL, check_link },
	{ "link_speed", NULL, check_speed },
	{ "pcie", NULL, check_pcie },
	{ "busy_polling", NULL, check_busy_polling },
	{ "interface_drops", NULL, check_card_drops },
	{ "port_drops", check_port_drops, NULL },
	{ "node_drops", check_node_drops, NULL },
	{ 0 },
};

const struct doctor_card *
worker_card(const struct facts *facts, uint32_t worker)
{
	for (uint32_t i = 0; i < facts->card_count; i++)
		if (facts->cards[i].found && strcmp(facts->cards[i].name, facts->node.workers[worker].interface) == 0)
			return &facts->cards[i];
	return NULL;
}

int
worker_home(const struct facts *facts, uint32_t worker)
{
	const struct doctor_card *card = worker_card(facts, worker);

	return card && card->device.numa_node >= 0 ? card->device.numa_node :
	    facts->cpus.list[facts->node.workers[worker].cpu].node;
}

void
finding_add(char text[FINDING_SIZE], const char *format, ...)
{
	size_t len = strlen(text);
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text + len, FINDING_SIZE - len, format, arguments);
	va_end(arguments);
}

/* Debian's grub reads all files of grub.d after its own settings. */
void
finding_add_boot(struct finding *finding, const char *name, const char *parameters)
{
	finding_add(finding->permanent,
	    "echo 'GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX %s\"' >/etc/default/grub.d/slipring-%s.cfg\n"
	    "update-grub # takes effect at the next reboot\n",
	    parameters, name);
}

static void
add_numbers(char text[FINDING_SIZE], const cpu_set_t *cpus)
{
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, cpus))
			finding_add(text, " %d", cpu);
}

void
finding_add_cpus(struct finding *finding, const struct facts *facts, const cpu_set_t *cpus, const char *file,
    const char *value, const char *name)
{
	static const char folder[] = "/sys/devices/system/cpu/cpu";

	if (CPU_EQUAL(cpus, &facts->cpus.online)) {
		finding_add(finding->now, "echo %s | tee %s[0-9]*/%s\n", value, folder, file);
		finding_add(finding->permanent, "echo 'w %s[0-9]*/%s - - - - %s' >/etc/tmpfiles.d/slipring-%s.conf\n",
		    folder, file, value, name);
		return;
	}
	finding_add(finding->now, "for cpu in");
	add_numbers(finding->now, cpus);
	finding_add(finding->now, "; do echo %s | tee %s$cpu/%s; done\n", value, folder, file);
	finding_add(finding->permanent, "printf 'w %s%%s/%s - - - - %s\\n'", folder, file, value);
	add_numbers(finding->permanent, cpus);
	finding_add(finding->permanent, " >/etc/tmpfiles.d/slipring-%s.conf\n", name);
}

/* sed would remove only the first line of a multi-line value. --check-config then rejects the file. */
void
finding_add_placement(struct finding *finding, const struct facts *facts, int numa_node)
{
	const struct doctor_node *node = &facts->node;
	const char *file = node->file[0] ? node->file : default_config_file;
	const uint32_t most = placement_workers_max(&facts->cpus, numa_node);
	const uint32_t count = node->worker_count < most ? node->worker_count : most;
	const struct placement placement = placement_choose(&facts->cpus, numa_node, count);
	char list[PLACEMENT_TEXT_SIZE];

	if (count < node->worker_count)
		finding_add(finding->text, ". Beside the control CPU, %s has cores for %u worker%s",
		    facts->cpus.node_count < 2 ? "the machine" : "that socket", count, count == 1 ? "" : "s");
	/* With an interface for each worker, only the operator knows which ones to give up. */
	if (placement.worker_count == 0 || (count < node->worker_count && facts->card_count > 1))
		return;
	placement_print_workers(&placement, list);
	finding_add(finding->permanent, "sed -i -e '$a workers: %u\\ncontrol_cpu: %d\\nworker_cpus: %s' "
	    "-e '/^workers:/d; /^control_cpu:/d; /^worker_cpus:/d' %s\n", count, placement.control, list, file);
	if (count < node->worker_count && strcmp(node->driver, "net_af_xdp") == 0)
		finding_add(finding->permanent, "systemctl stop slipring && slipring nic use %s --profile af_xdp "
		    "--workers %u --yes\n", node->workers[0].interface, count);
	finding_add(finding->permanent, "slipringd --check-config --config %s && systemctl restart slipring\n", file);
}
