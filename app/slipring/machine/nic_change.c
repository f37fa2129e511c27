/* slipring nic use, release and apply: set a device up, restore it, and set it up again after a reboot. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/holder.h"
#include "machine/program.h"
#include "machine/user_dirs.h"
#include "nic.h"

enum { MEMORY = 256 << 20 }; /* slipring.yaml's default */

static void
print_warning(const char *text)
{
	fprintf(stderr, "slipring: %s\n", text);
}

/* --- conditions ----------------------------------------------------------------------- */

static bool
may_change(const struct cli *cli)
{
	if (geteuid() == 0)
		return true;
	cli_fail(cli, EXIT_REFUSED, "only root may change network devices: sudo slipring nic ...");
	return false;
}

/* Fails if a program is using the card: unbinding would block in the kernel until that program closes it. */
static enum status
check_free(const struct device *device, struct error *error)
{
	struct holder holder;
	char command[96];

	holder_find(nic_root(), device, &holder);
	if (!holder.pid)
		return STATUS_OK;
	if (holder.pid < 0)
		return error_set(error, STATUS_UNAVAILABLE,
		    "%s is in use by a slipringd that cannot be seen from here, perhaps in a container: stop it first",
		    device_name(device));
	if (*holder.unit)
		snprintf(command, sizeof command, "systemctl stop %s", holder.unit);
	else
		snprintf(command, sizeof command, "kill %d", (int)holder.pid);
	return error_set(error, STATUS_UNAVAILABLE, "%s is in use by %s, process %d: stop it first (%s)",
	    device_name(device), *holder.name ? holder.name : "a program", (int)holder.pid, command);
}

/* --- the systemd unit for reboots -------------------------------------------------------- */

static const char unit[] = "slipring-nic.service";

static bool
has_unit(void)
{
	return !*nic_root() && access("/run/systemd/system", F_OK) == 0 &&
	       program_run("systemctl", "cat", unit, NULL) == 0;
}

static bool
is_unit_on(void)
{
	return program_run("systemctl", "is-enabled", "--quiet", unit, NULL) == 0;
}

static void
count_plan(const struct plan *plan, const struct error *error, void *count)
{
	(void)plan;
	(void)error;
	++*(int *)count;
}

/* --- use ------------------------------------------------------------------------------------ */

/* The devices of one node, and their plans. */
struct use {
	const struct device *devices[2]; /* the second is the spare, or NULL */
	struct plan plans[2];
	bool has_changes[2];
	uint32_t count; /* of plans; a spare in the first device's IOMMU group is part of the first plan */
};

/* Makes a plan. If the device already has one, the new plan continues it. */
static int
make_plan(const struct cli *cli, const struct devices *devices, const struct device *device,
    struct plan_options wish, struct plan *plan)
{
	struct plan_options again = wish;
	struct error error;
	struct plan old;
	bool known = plan_of(nic_root(), device, &old);

	if (known && strcmp(old.id, device->id) != 0)
		return cli_fail(cli, EXIT_USAGE,
		    "%s was rebound together with %s, as both are in one IOMMU group: it can be used as it is, with "
		    "`profile: %s`. To give both back: slipring nic release %s",
		    device_name(device), old.id, old.profile, old.id);
	if (known && wish.profile && strcmp(old.profile, wish.profile) != 0)
		return cli_fail(cli, EXIT_USAGE, "%s is set up for profile %s: slipring nic release %s first",
		    device_name(device), old.profile, device_name(device));
	if (known)
		again.profile = old.profile;
	if (known && !wish.workers)
		again.workers = old.workers;
	if (plan_create(nic_root(), devices, device, &again, plan, &error) != STATUS_OK)
		return cli_fail(cli, error.status == STATUS_INVALID ? EXIT_USAGE : EXIT_REFUSED, "%s", error.text);
	if (known)
		plan_continue(plan, &old);
	if (known && !cli->memory && old.pages.needed_bytes > plan->pages.needed_bytes)
		plan->pages = old.pages; /* an earlier --memory still holds */
	return EXIT_OK;
}

static bool
rebinds(const struct plan *plan, const struct device *device)
{
	for (uint32_t i = 0; i < plan->count; i++)
		if (plan->settings[i].kind == SETTING_DRIVER && strcmp(plan->settings[i].target, device->id) == 0)
			return true;
	return false;
}

static int
make_plans(const struct cli *cli, const struct devices *devices, struct use *use)
{
	struct plan *first = &use->plans[0], *second = &use->plans[1];
	struct plan_options wish = { .profile = cli->profile, .workers = cli->workers, .take_nic = cli->take_nic,
		.memory = cli->memory ? cli->memory : MEMORY, .has_spare = use->devices[1] != NULL };
	int code = make_plan(cli, devices, use->devices[0], wish, first);

	use->count = 1;
	if (code != EXIT_OK || !use->devices[1] || rebinds(first, use->devices[1]))
		return code;
	use->count = 2;
	struct plan_options spare = { .profile = first->profile, .workers = cli->workers, .take_nic = cli->take_nic,
		.is_spare = true };
	code = make_plan(cli, devices, use->devices[1], spare, second);
	if (code != EXIT_OK || first->workers == second->workers)
		return code;
	/* Without --workers, the device that allows fewer decides. */
	wish.workers = spare.workers = first->workers < second->workers ? first->workers : second->workers;
	code = make_plan(cli, devices, use->devices[0], wish, first);
	return code == EXIT_OK ? make_plan(cli, devices, use->devices[1], spare, second) : code;
}

/* Saves the plan first, so that `slipring nic release` can undo it even if this process is killed halfway. */
static int
execute_plan(const struct cli *cli, struct use *use, uint32_t index)
{
	const struct device *device = use->devices[index];
	struct plan *plan = &use->plans[index];
	struct plan old;
	bool known = plan_of(nic_root(), device, &old);
	struct error error, later;
	interrupt_catch(); /* Ctrl-C must not leave the plan half executed */
	int lock = plan_lock(nic_root(), &error);

	if (lock < 0 || plan_save(nic_root(), plan, &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	if (plan_run(nic_root(), plan, print_warning, &error) != STATUS_OK) {
		if ((known ? plan_save(nic_root(), &old, &later) : plan_remove(nic_root(), plan, &later)) != STATUS_OK)
			print_warning(later.text);
		close(lock);
		if (index == 0)
			return cli_fail(cli, EXIT_REFUSED, "%s. Everything is as it was before", error.text);
		return cli_fail(cli, EXIT_REFUSED, "%s. %s is as it was before, but %s is set up", error.text,
		    device_name(device), device_name(use->devices[0]));
	}
	enum status status = plan_save(nic_root(), plan, &error);
	close(lock);
	return status == STATUS_OK ? EXIT_OK : cli_fail(cli, EXIT_REFUSED, "%s", error.text);
}

static void
print_use(const struct cli *cli, const struct plan *plan, const struct device *device, bool changes, bool boot)
{
	printf("%s%s%s%s for profile %s, %u worker%s: %s\n", device_name(device),
	    *device->id && *device->link.name ? " (" : "", *device->link.name ? device->id : "",
	    *device->id && *device->link.name ? ")" : "", plan->profile, plan->workers, plan->workers == 1 ? "" : "s",
	    !changes   ? "nothing to change"
	    : cli->yes ? "changing"
		       : "this would be changed");
	nic_print_plan(plan, device);
	if (boot)
		printf("  %-58s # does the same at each start of the machine\n", "systemctl enable slipring-nic");
	fflush(stdout);
}

/* The command repeats the options, because the queues and huge pages that were shown depend on them. */
static void
print_command_to_confirm(const struct cli *cli, const char *name)
{
	printf("Nothing was changed yet; to apply it: slipring nic use %s", name);
	if (cli->spare)
		printf(" --spare %s", cli->spare);
	if (cli->profile)
		printf(" --profile %s", cli->profile);
	if (cli->workers)
		printf(" --workers %u", (unsigned)cli->workers);
	if (cli->memory)
		printf(" --memory %lluM", (unsigned long long)cli->memory >> 20);
	printf("%s --yes\n", cli->take_nic ? " --take-nic" : "");
}

static json_t *
use_json(const struct cli *cli, const struct use *use)
{
	json_t *object = json_pack("{s:s, s:o, s:o}", "device", device_name(use->devices[0]),
	    "changes", nic_changes_json(&use->plans[0]),
	    "config", nic_config_json(cli, &use->plans[0], use->devices[0], use->devices[1]));

	if (use->devices[1])
		json_object_set_new(object, "spare", json_pack("{s:s, s:o}", "device", device_name(use->devices[1]),
		    "changes", use->count > 1 ? nic_changes_json(&use->plans[1]) : json_array()));
	return object;
}

static int
find_devices(const struct cli *cli, const struct devices *devices, const char *name, struct use *use)
{
	use->devices[0] = nic_find(cli, devices, name);
	use->devices[1] = use->devices[0] && cli->spare ? nic_find(cli, devices, cli->spare) : NULL;
	if (!use->devices[0] || (cli->spare && !use->devices[1]))
		return EXIT_USAGE;
	if (use->devices[0] == use->devices[1])
		return cli_fail(cli, EXIT_USAGE, "--spare: %s is the first port itself; name another", cli->spare);
	return EXIT_OK;
}

int
nic_use(struct cli *cli, const struct devices *devices, const char *name)
{
	struct use *use = cli_alloc(cli, sizeof *use);
	struct error error;
	int code;

	if ((code = find_devices(cli, devices, name, use)) != EXIT_OK ||
	    (code = make_plans(cli, devices, use)) != EXIT_OK)
		return code;
	if (cli->yes && !may_change(cli))
		return EXIT_REFUSED;
	const bool systemd = has_unit(), boot = systemd && !is_unit_on();
	for (uint32_t i = 0; i < use->count; i++) {
		use->has_changes[i] = plan_has_changes(nic_root(), &use->plans[i]) || boot;
		if (cli->yes && use->has_changes[i] && check_free(use->devices[i], &error) != STATUS_OK)
			return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	}
	json_t *object = cli->json ? use_json(cli, use) : NULL;
	for (uint32_t i = 0; i < use->count && !cli->json; i++)
		print_use(cli, &use->plans[i], use->devices[i], use->has_changes[i], boot && i + 1 == use->count);
	for (uint32_t i = 0; i < use->count && cli->yes; i++)
		if ((code = execute_plan(cli, use, i)) != EXIT_OK) {
			json_decref(object);
			return code;
		}
	if (cli->yes && boot && program_run("systemctl", "enable", unit, NULL) != 0)
		print_warning("systemctl enable slipring-nic failed: run it, or `slipring nic apply` after each start "
			      "of the machine");
	if (cli->json) {
		json_object_set_new(object, "done", json_boolean(cli->yes));
		return json_print(object);
	}
	if (!cli->yes && (use->has_changes[0] || use->has_changes[1]))
		print_command_to_confirm(cli, name);
	else if (!systemd)
		printf("After each start of the machine: slipring nic apply\n");
	printf("\n# for %s, in place of the keys that are there\n", default_config_file);
	nic_print_config(cli, &use->plans[0], use->devices[0], use->devices[1]);
	return EXIT_OK;
}

/* --- release ----------------------------------------------------------------------------------- */

static int
undo_plan(const struct cli *cli, struct plan *plan)
{
	struct error error;
	int left = 0;

	interrupt_catch();
	int lock = plan_lock(nic_root(), &error);
	if (lock < 0)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	enum status status = plan_undo(nic_root(), plan, print_warning, &error);
	if (status == STATUS_OK)
		status = plan_remove(nic_root(), plan, &error);
	close(lock);
	if (status != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	plan_each(nic_root(), count_plan, &left);
	if (!left && has_unit() && is_unit_on())
		program_run("systemctl", "disable", unit, NULL);
	return EXIT_OK;
}

/* A search for the plan of a card that was removed or replaced. */
struct gone {
	const struct devices *devices;
	const char *name;
	struct plan *plan;
	bool found;
};

static void
compare_gone(const struct plan *plan, const struct error *error, void *context)
{
	struct gone *gone = context;
	struct error why;

	if (error || gone->found || (strcmp(plan->name, gone->name) != 0 && strcmp(plan->id, gone->name) != 0))
		return;
	gone->found = plan_device(gone->devices, plan, &why) == NULL;
	if (gone->found)
		*gone->plan = *plan;
}

/* Undoes only the machine-wide settings, since the card is gone. */
static int
forget_missing_device(const struct cli *cli, struct plan *plan)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < plan->count; i++)
		if (plan->settings[i].kind == SETTING_NOIOMMU)
			plan->settings[count++] = plan->settings[i];
	plan->count = count;
	if (!may_change(cli) || undo_plan(cli, plan) != EXIT_OK)
		return EXIT_REFUSED;
	if (cli->json)
		return json_print(
		    json_pack("{s:s, s:b}", "device", *plan->name ? plan->name : plan->id, "released", 1));
	printf("%s no longer exists; its saved setup was removed\n", *plan->name ? plan->name : plan->id);
	return EXIT_OK;
}

int
nic_release(struct cli *cli, const struct devices *devices, const char *name)
{
	struct plan *plan = cli_alloc(cli, sizeof *plan);
	struct gone gone = { devices, name, plan, false };
	struct error error;
	int code;

	plan_each(nic_root(), compare_gone, &gone);
	if (gone.found)
		return forget_missing_device(cli, plan);
	const struct device *device = nic_find(cli, devices, name);
	if (!device)
		return EXIT_USAGE;
	if (!plan_of(nic_root(), device, plan))
		return cli_fail(cli, EXIT_NO, "%s was not taken with `slipring nic use`, so there is nothing to undo",
		    device_name(device));
	if (strcmp(plan->id, device->id) != 0)
		return cli_fail(cli, EXIT_USAGE,
		    "%s was rebound together with %s, as both are in one IOMMU group: slipring nic release %s gives "
		    "back both",
		    device_name(device), plan->id, plan->id);
	if (!may_change(cli))
		return EXIT_REFUSED;
	if (check_free(device, &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	snprintf(plan->interface, sizeof plan->interface, "%s", device->link.name);
	if ((code = undo_plan(cli, plan)) != EXIT_OK)
		return code;
	if (cli->json)
		return json_print(
		    json_pack("{s:s, s:b}", "device", *plan->interface ? plan->interface : plan->id, "released", 1));
	printf("%s is as it was before\n", *plan->interface ? plan->interface : plan->id);
	return EXIT_OK;
}

/* --- apply ---------------------------------------------------------------------------------------- */

struct applying {
	const struct cli *cli;
	const struct devices *devices;
	json_t *list;
	int code;
};

static enum status
apply_plan(const struct applying *applying, struct plan *plan, bool *changed, struct error *error)
{
	const struct device *device = plan_device(applying->devices, plan, error);
	struct error ignored;
	struct plan old = *plan;
	char text[200];

	if (!device)
		return error->status;
	snprintf(plan->interface, sizeof plan->interface, "%s", device->link.name);
	if (strcmp(plan->id, device->id) != 0) {
		snprintf(text, sizeof text, "%s is at %s now, and was at %s: change `interfaces` in slipring.yaml",
		    device_name(device), device->id, plan->id);
		print_warning(text);
	}
	plan->take_nic = plan->take_nic || applying->cli->take_nic;
	if (!device_is_bound_for_dpdk(device) &&
	    plan_renew(nic_root(), applying->devices, device, plan, error) != STATUS_OK)
		return error->status;
	plan_count_later_pages(nic_root(), plan);
	*changed = plan_has_changes(nic_root(), plan);
	if (*changed && check_free(device, error) != STATUS_OK)
		return error->status;
	if (plan_run(nic_root(), plan, print_warning, error) != STATUS_OK)
		return error->status;
	if (*device->link.name)
		snprintf(plan->name, sizeof plan->name, "%s", device->link.name);
	if (strcmp(plan->id, old.id) != 0 && plan_remove(nic_root(), &old, &ignored) != STATUS_OK)
		print_warning(ignored.text);
	return plan_save(nic_root(), plan, error);
}

static void
apply_one(const struct plan *kept, const struct error *unread, void *context)
{
	struct applying *applying = context;
	struct error error = { 0 };
	bool changed = false;
	struct plan plan;

	if (unread)
		error = *unread;
	else
		plan = *kept;
	bool good = !unread && apply_plan(applying, &plan, &changed, &error) == STATUS_OK;
	if (!good)
		applying->code = EXIT_REFUSED;
	if (applying->cli->json)
		json_array_append_new(applying->list, good ?
		    json_pack("{s:s, s:s, s:b}", "device", *plan.id ? plan.id : plan.interface,
		    "profile", plan.profile, "changed", changed) :
		    json_pack("{s:s}", "error", error.text));
	else if (good)
		printf("%s: %s for profile %s\n", *plan.name ? plan.name : plan.id, changed ? "set up" : "was ready",
		    plan.profile);
	else
		print_warning(error.text);
}

int
nic_apply(struct cli *cli, const struct devices *devices)
{
	struct applying applying = { cli, devices, json_array(), EXIT_OK };
	struct error error;
	int lock = may_change(cli) ? plan_lock(nic_root(), &error) : -1;

	if (lock < 0) {
		json_decref(applying.list);
		return geteuid() != 0 ? EXIT_REFUSED : cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	}
	plan_each(nic_root(), apply_one, &applying);
	close(lock);
	if (cli->json)
		json_print(json_pack("{s:O}", "devices", applying.list));
	json_decref(applying.list);
	return applying.code;
}
