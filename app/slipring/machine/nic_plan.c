/* Prints a plan as text or JSON: the equivalent shell commands, and the lines for slipring.yaml. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/firmware.h"
#include "machine/placement.h"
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

static bool
stays_with_kernel(const struct plan *plan)
{
	return strcmp(plan->profile, "af_xdp") == 0 || strcmp(plan->profile, "af_packet") == 0;
}

void
nic_print_plan(const struct plan *plan, const struct device *device)
{
	char command[200], now[SETTING_VALUE_SIZE];
	struct firmware_lack lack;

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
	if (!stays_with_kernel(plan) && firmware_is_lacking(nic_root(), device, &lack))
		printf("  %-58s # run this yourself: %s\n", lack.command, lack.reason);
}

/* The configuration names a card by its PCI address, or by its interface if the kernel keeps driving it. */
static const char *
config_name(const struct plan *plan, const struct device *device)
{
	return stays_with_kernel(plan) ? device_name(device) : device->id;
}

/* The CPUs that the configuration should name. There are none if the node's own choice is as good. */
static struct placement
place_threads(const struct plan *plan, uint32_t *workers_max)
{
	static struct cpus cpus;
	struct placement placement;

	cpus_read(nic_root(), &cpus);
	*workers_max = placement_workers_max(&cpus, plan->node);
	placement = placement_choose(&cpus, plan->node, plan->workers);
	if (plan->node < 0 && placement_is_default(&cpus, &placement))
		placement.worker_count = 0;
	return placement;
}

static bool
must_take(const struct device *device)
{
	return device && (*device->needs.address || device->needs.default_route);
}

void
nic_print_config(const struct cli *cli, const struct plan *plan, const struct device *device,
    const struct device *spare)
{
	uint32_t workers_max;
	const struct placement placement = place_threads(plan, &workers_max);
	char workers[PLACEMENT_TEXT_SIZE];

	if (plan->workers > workers_max)
		printf("# Only %u of the workers can have a physical core of their own%s. The others are slower.\n",
		    workers_max, plan->node < 0 ? "" : " at the card's socket");
	placement_print_workers(&placement, workers);
	printf("profile: %s\ninterfaces: [\"%s\"]\n", plan->profile, config_name(plan, device));
	if (spare)
		printf("spare_interface: \"%s\"\n", config_name(plan, spare));
	printf("workers: %u\n", plan->workers);
	if (plan->workers > 1)
		printf("# Each worker writes a share of the keys, so transactions need hash tags. "
		    "Avoid that with writers: one.\n");
	if (placement.worker_count > 0)
		printf("control_cpu: %d\nworker_cpus: %s\n", placement.control, workers);
	if (cli->memory)
		printf("memory: %lluM\n", (unsigned long long)cli->memory >> 20);
	if (must_take(device) || must_take(spare))
		printf("take_nic: true\n");
}

static void
add_cpus(json_t *config, const struct plan *plan)
{
	uint32_t workers_max;
	const struct placement placement = place_threads(plan, &workers_max);
	char workers[PLACEMENT_TEXT_SIZE];

	if (placement.worker_count == 0)
		return;
	placement_print_workers(&placement, workers);
	json_object_set_new(config, "control_cpu", json_integer(placement.control));
	json_object_set_new(config, "worker_cpus", json_loads(workers, 0, NULL));
}

json_t *
nic_changes_json(const struct plan *plan)
{
	json_t *changes = json_array();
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
	return changes;
}

json_t *
nic_config_json(const struct cli *cli, const struct plan *plan, const struct device *device, const struct device *spare)
{
	json_t *config = json_pack("{s:s, s:[s], s:s*, s:i}", "profile", plan->profile,
	    "interfaces", config_name(plan, device), "spare_interface", spare ? config_name(plan, spare) : NULL,
	    "workers", (int)plan->workers);

	add_cpus(config, plan);
	if (cli->memory)
		json_set_text(config, "memory", "%lluM", (unsigned long long)cli->memory >> 20);
	if (must_take(device) || must_take(spare))
		json_object_set_new(config, "take_nic", json_true());
	return config;
}
