/* slipring nic: lists the machine's network devices and the profile that suits each. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "nic.h"

const char *
nic_root(void)
{
	const char *root = getenv("SLIPRING_ROOT");

	return root ? root : "";
}

/* --- finding a device by name ---------------------------------------------------------- */

/* The Levenshtein distance. */
static size_t
edit_distance(const char *a, const char *b)
{
	enum { LONGEST = 40 };
	size_t row[LONGEST + 1], len = strnlen(b, LONGEST);

	for (size_t j = 0; j <= len; j++)
		row[j] = j;
	for (size_t i = 0; a[i]; i++) {
		size_t corner = row[0]++;

		for (size_t j = 1; j <= len; j++) {
			size_t change = corner + (a[i] != b[j - 1]), least = row[j] < row[j - 1] ? row[j] : row[j - 1];

			corner = row[j];
			row[j] = change < least + 1 ? change : least + 1;
		}
	}
	return row[len];
}

/* A card bound to DPDK has no kernel interface, but users still call it by its former name. */
struct former {
	const struct devices *devices;
	const char *name;
	const struct device *found;
};

static void
compare_former(const struct plan *plan, const struct error *error, void *context)
{
	struct former *former = context;

	if (!error && *plan->id && strcmp(plan->name, former->name) == 0)
		former->found = device_find(former->devices, plan->id);
}

const struct device *
nic_find(const struct cli *cli, const struct devices *devices, const char *name)
{
	struct former former = { devices, name, device_find(devices, name) };
	const char *likely = NULL;
	size_t least = 3; /* suggest names with at most two typos */

	if (!former.found)
		plan_each(nic_root(), compare_former, &former);
	const struct device *found = former.found;
	for (size_t i = 0; !found && i < devices->count; i++) {
		const char *names[] = { devices->list[i].link.name, devices->list[i].id };

		for (int j = 0; j < 2; j++)
			if (*names[j] && edit_distance(name, names[j]) < least) {
				least = edit_distance(name, names[j]);
				likely = names[j];
			}
	}
	if (!found && likely)
		cli_fail(cli, EXIT_USAGE, "there is no network device %s; did you mean %s?", name, likely);
	else if (!found)
		cli_fail(cli, EXIT_USAGE, "there is no network device %s; `slipring nic` lists them", name);
	return found;
}

/* --- the list ------------------------------------------------------------------------------ */

static void
link_text(const struct device *device, char *text, size_t size)
{
	const struct link *link = &device->link;

	if (!link->index)
		snprintf(text, size, "-");
	else if (!link->up || !link->carrier)
		snprintf(text, size, link->up ? "no cable" : "down");
	else if (link->speed_mbps >= 1000 && link->speed_mbps % 1000 == 0)
		snprintf(text, size, "%u Gbit/s", link->speed_mbps / 1000);
	else if (link->speed_mbps)
		snprintf(text, size, "%u Mbit/s", link->speed_mbps);
	else
		snprintf(text, size, "up");
}

static void
number_text(int number, char *text, size_t size)
{
	snprintf(text, size, number < 0 ? "-" : "%d", number);
}

static void
print_device(const struct device *device, int width, int id_width)
{
	char speed[24], node[12], group[12], mtu[12] = "-", queues[24] = "-", needs[160];

	link_text(device, speed, sizeof speed);
	number_text(device->numa_node, node, sizeof node);
	number_text(device->iommu_group, group, sizeof group);
	device_needs_text(device, needs, sizeof needs);
	if (device->link.index) {
		snprintf(mtu, sizeof mtu, "%u", device->link.mtu);
		snprintf(queues, sizeof queues, "%u/%u", device->link.queues, device->link.queues_max);
	}
	printf("%-*s %-15s %-*s %-5s %-10s %-5s %-7s %-6s %-6s %-10s %s\n", width, device_name(device),
	    *device->driver ? device->driver : "-", id_width, *device->id ? device->id : "-", node, speed, mtu, queues,
	    group, *needs ? "yes" : "no", *device->profile ? device->profile : "none", device->reason);
}

static json_t *
device_json(const struct device *device)
{
	const struct device_needs *needs = &device->needs;
	const struct link *link = &device->link;
	json_t *object = json_object();

	json_set_text(object, "name", "%s", device_name(device));
	json_object_set_new(object, "interface", *link->name ? json_string(link->name) : json_null());
	json_object_set_new(object, "address", *device->id ? json_string(device->id) : json_null());
	json_object_set_new(object, "driver", *device->driver ? json_string(device->driver) : json_null());
	json_object_set_new(object, "dpdk_driver", device->pmd ? json_string(device->pmd->name) : json_null());
	json_object_set_new(object, "numa_node", device->numa_node < 0 ? json_null() : json_integer(device->numa_node));
	json_object_set_new(
	    object, "iommu_group", device->iommu_group < 0 ? json_null() : json_integer(device->iommu_group));
	json_object_set_new(object, "virtual", json_boolean(device->bus == DEVICE_VIRTUAL));
	if (link->index) {
		json_object_set_new(object, "up", json_boolean(link->up));
		json_object_set_new(object, "carrier", json_boolean(link->carrier));
		json_object_set_new(
		    object, "speed_mbps", link->speed_mbps ? json_integer(link->speed_mbps) : json_null());
		json_set_number(object, "mtu", link->mtu);
		json_set_number(object, "queues", link->queues);
		json_set_number(object, "queues_max", link->queues_max);
	}
	json_object_set_new(object, "needed", json_boolean(device_is_needed(device)));
	json_object_set_new(object, "needs",
	    json_pack("{s:s*, s:b, s:s*, s:b, s:b}", "ip", *needs->address ? needs->address : NULL, "default_route",
		needs->default_route, "member_of", *needs->member_of ? needs->member_of : NULL, "ssh", needs->ssh,
		"storage", needs->storage));
	json_object_set_new(object, "profile", *device->profile ? json_string(device->profile) : json_null());
	json_set_text(object, "reason", "%s", device->reason);
	return object;
}

int
nic_list(const struct cli *cli, const struct devices *devices)
{
	int width = 12, id_width = 12;

	if (cli->json) {
		json_t *list = json_array();

		for (size_t i = 0; i < devices->count; i++)
			json_array_append_new(list, device_json(&devices->list[i]));
		return json_print(json_pack("{s:b, s:o}", "iommu", devices->iommu, "devices", list));
	}
	if (!devices->count) {
		printf("this machine has no network devices here\n");
		return EXIT_OK;
	}
	for (size_t i = 0; i < devices->count; i++) {
		int len = (int)strlen(device_name(&devices->list[i])), id_len = (int)strlen(devices->list[i].id);

		width = len > width ? len : width;
		id_width = id_len > id_width ? id_len : id_width;
	}
	printf("%-*s %-15s %-*s %-5s %-10s %-5s %-7s %-6s %-6s %-10s %s\n", width, "DEVICE", "DRIVER", id_width,
	    "ADDRESS", "NODE", "LINK", "MTU", "QUEUES", "IOMMU", "NEEDED", "PROFILE", "WHY");
	for (size_t i = 0; i < devices->count; i++)
		print_device(&devices->list[i], width, id_width);
	return EXIT_OK;
}

/* --- the command ------------------------------------------------------------------------------- */

static int
fail_too_many_devices(
    const struct cli *cli, const struct devices *devices, const char *action, const char *first, const char *second)
{
	const struct device *device = device_find(devices, first);

	if (device && device == device_find(devices, second))
		return cli_fail(cli, EXIT_USAGE, "%s and %s are one device: name it once", first, second);
	if (strcmp(action, "use") == 0)
		return cli_fail(cli, EXIT_USAGE, "one device at a time: slipring nic use %s; for a spare port, add "
		    "--spare %s", first, second);
	return cli_fail(cli, EXIT_USAGE, "one device at a time: slipring nic %s %s", action, first);
}

static int
run_action(struct cli *cli, const struct devices *devices, int argc, char **argv)
{
	bool use = strcmp(argv[0], "use") == 0, release = strcmp(argv[0], "release") == 0;

	if (cli->spare && release)
		return cli_fail(cli, EXIT_USAGE, "--spare is for nic use; release each device by itself");
	if (strcmp(argv[0], "apply") == 0)
		return argc == 1
			   ? nic_apply(cli, devices)
			   : cli_fail(cli, EXIT_USAGE,
				 "nic apply takes no device: it sets up all that were taken with `slipring nic use`");
	if (!use && !release && device_find(devices, argv[0]))
		return cli_fail(cli, EXIT_USAGE, "%s needs an action: slipring nic use %s, or: slipring nic release %s",
		    argv[0], argv[0], argv[0]);
	if (!use && !release)
		return cli_fail(cli, EXIT_USAGE, "%s: not use, release or apply; see slipring nic --help", argv[0]);
	if (argc == 1)
		return cli_fail(cli, EXIT_USAGE, "nic %s: which device? `slipring nic` lists them", argv[0]);
	if (argc > 2)
		return fail_too_many_devices(cli, devices, argv[0], argv[1], argv[2]);
	return use ? nic_use(cli, devices, argv[1]) : nic_release(cli, devices, argv[1]);
}

int
command_nic(struct cli *cli, int argc, char **argv)
{
	struct devices devices;
	struct error error;
	int code;

	if (devices_read(nic_root(), &devices, &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	code = argc == 0 ? nic_list(cli, &devices) : run_action(cli, &devices, argc, argv);
	devices_free(&devices);
	return code;
}
