/* Prints a plan as text or JSON: the equivalent shell commands, and the lines for slipring.yaml. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/cpus.h"
#include "nic.h"

static void
now_text(const struct plan *plan, uint32_t index, char *now)
{
	plan_now(nic_root(), plan, index, now);
	if (!*now)
		snprintf(now, SETTING_VALUE_SIZE, "unknown");
}

/* Returns the huge pages that the plan would add, and prints the command for that. */
static struct pages_demand
find_missing_pages(const struct plan *plan, char *command, size_t size)
{
	struct pages pages;

	huge_pages_read(nic_root(), &pages);
	const struct pages_demand demand = reservation_demand(&plan->pages, &pages, plan->node);
	pages_command(&pages, &demand, command, size);
	return demand;
}

/* Intel's E8xx cards need a firmware file that Debian ships in a separate package. */
static bool
lacks_firmware(const struct plan *plan)
{
	static const char *const files[] = { "updates/", "" };
	static const char *const ends[] = { "", ".xz", ".zst" };
	char path[PATH_MAX];

	for (size_t i = 0; i < 6; i++) {
		snprintf(path, sizeof path, "%s/lib/firmware/%sintel/ice/ddp/ice.pkg%s", nic_root(), files[i % 2],
		    ends[i / 2]);
		if (access(path, F_OK) == 0)
			return false;
	}
	return strcmp(plan->profile, "ice") == 0;
}

void
nic_print_plan(const struct plan *plan, const struct device *device)
{
	char command[200], now[SETTING_VALUE_SIZE];

	for (uint32_t i = 0; i < plan->count; i++) {
		const struct setting *setting = &plan->settings[i];

		if (!plan_changes(nic_root(), plan, i))
			continue;
		plan_command(nic_root(), plan, i, command, sizeof command);
		now_text(plan, i, now);
		printf("  %-58s # now %s%s\n", command, now,
		    setting->kind == SETTING_DRIVER && strcmp(setting->target, device->id) != 0
			? "; in the same IOMMU group, so it is rebound too"
			: "");
	}
	const struct pages_demand pages = find_missing_pages(plan, command, sizeof command);
	if (pages.missing > 0)
		printf("  %-58s # now %llu\n", command, (unsigned long long)pages.now.total);
	if (lacks_firmware(plan))
		printf("  %-58s # missing: the card needs its firmware (section non-free-firmware)\n",
		    "apt-get install firmware-misc-nonfree");
}

/* The configuration names a card by its PCI address, or by its interface if the kernel keeps driving it. */
static const char *
config_name(const struct plan *plan, const struct device *device)
{
	bool by_name = strcmp(plan->profile, "af_xdp") == 0 || strcmp(plan->profile, "af_packet") == 0;

	return by_name ? device_name(device) : device->id;
}

/*
 * On a NUMA machine, lists the CPUs of the card's NUMA node: the first for control threads, the following ones for
 * workers. Otherwise both texts are empty.
 */
static void
cpus_text(const struct plan *plan, char *control, char *workers, size_t size)
{
	struct cpus *cpus = calloc(1, sizeof *cpus);
	uint32_t count = 0;
	size_t at = 0;

	control[0] = workers[0] = '\0';
	if (!cpus)
		return;
	cpus_read(nic_root(), cpus);
	for (int i = 0; plan->node >= 0 && i < CPU_SETSIZE && count <= plan->workers; i++) {
		if (!CPU_ISSET(i, &cpus->allowed) || !CPU_ISSET(i, &cpus->online) || cpus->list[i].node != plan->node)
			continue;
		if (count++ == 0)
			snprintf(control, size, "%d", i);
		else if (at < size)
			at += (size_t)snprintf(workers + at, size - at, "%s%d", at ? ", " : "", i);
	}
	if (count <= plan->workers) /* too few: let the daemon choose */
		control[0] = workers[0] = '\0';
	free(cpus);
}

static bool
must_take(const struct plan *plan, const struct device *device)
{
	(void)plan;
	return *device->needs.address || device->needs.default_route;
}

void
nic_print_config(const struct cli *cli, const struct plan *plan, const struct device *device)
{
	char control[128], workers[128];

	cpus_text(plan, control, workers, sizeof control);
	printf("profile: %s\ninterfaces: [\"%s\"]\nworkers: %u\n", plan->profile, config_name(plan, device),
	    plan->workers);
	if (*workers)
		printf("control_cpu: %s\nworker_cpus: [%s]\n", control, workers);
	if (cli->memory)
		printf("memory: %lluM\n", (unsigned long long)cli->memory >> 20);
	if (must_take(plan, device))
		printf("take_nic: true\n");
}

json_t *
nic_plan_json(const struct cli *cli, const struct plan *plan, const struct device *device)
{
	json_t *changes = json_array(), *config;
	char command[200], now[SETTING_VALUE_SIZE];

	for (uint32_t i = 0; i < plan->count; i++) {
		if (!plan_changes(nic_root(), plan, i))
			continue;
		plan_command(nic_root(), plan, i, command, sizeof command);
		now_text(plan, i, now);
		json_array_append_new(
		    changes, json_pack("{s:s, s:s, s:s, s:s}", "setting", setting_name(plan->settings[i].kind), "now",
				 now, "wanted", plan->settings[i].wanted, "command", command));
	}
	const struct pages_demand pages = find_missing_pages(plan, command, sizeof command);
	if (pages.missing > 0)
		json_array_append_new(changes, json_pack("{s:s, s:o, s:o, s:s}", "setting", "pages",
		    "now", json_sprintf("%llu", (unsigned long long)pages.now.total),
		    "wanted", json_sprintf("%llu", (unsigned long long)pages.missing), "command", command));
	config = json_pack("{s:s, s:[s], s:i}", "profile", plan->profile, "interfaces", config_name(plan, device),
	    "workers", (int)plan->workers);
	if (cli->memory)
		json_set_text(config, "memory", "%lluM", (unsigned long long)cli->memory >> 20);
	if (must_take(plan, device))
		json_object_set_new(config, "take_nic", json_true());
	return json_pack("{s:s, s:o, s:o}", "device", device_name(device), "changes", changes, "config", config);
}
