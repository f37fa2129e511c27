#include "machine/setting.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/bind.h"
#include "machine/device.h"
#include "machine/program.h"
#include "machine/sysfs.h"

static const char unsafe_mode[] = "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode";

/*
 * Each setting's name in plan files, and its shell command. Argument 1 of the format is the interface or NIC, and
 * argument 2 is the value. A format must not skip argument 1, so "%1$.0s" consumes it without printing.
 */
static const struct {
	const char *name, *command;
	bool optional;
} kinds[SETTING_KINDS] = {
	[SETTING_UP] = { "link", "ip link set dev %s %s", false },
	[SETTING_QUEUES] = { "queues", "ethtool -L %s combined %s", false },
	[SETTING_MTU] = { "mtu", "ip link set dev %s mtu %s", false },
	[SETTING_GRO] = { "gro", "ethtool -K %s gro %s", true },
	[SETTING_LRO] = { "lro", "ethtool -K %s lro %s", true },
	[SETTING_VLAN] = { "rxvlan", "ethtool -K %s rxvlan %s", true },
	[SETTING_IPV6] = { "ipv6", "sysctl -w net.ipv6.conf.%s.disable_ipv6=%s", true },
	[SETTING_DEFERRED_IRQS] = { "napi_defer_hard_irqs", "echo %2$s >/sys/class/net/%1$s/napi_defer_hard_irqs",
	    true },
	[SETTING_FLUSH_TIMEOUT] = { "gro_flush_timeout", "echo %2$s >/sys/class/net/%1$s/gro_flush_timeout", true },
	[SETTING_NOIOMMU] = { "noiommu",
	    "modprobe vfio; echo %1$.0s%2$s >/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", false },
	[SETTING_DRIVER] = { "driver", "dpdk-devbind.py -b %2$s %1$s", false },
};

const char *
setting_name(enum setting_kind kind)
{
	return kinds[kind].name;
}

enum setting_kind
setting_kind(const char *name)
{
	enum setting_kind kind = 0;

	while (kind < SETTING_KINDS && strcmp(kinds[kind].name, name) != 0)
		kind++;
	return kind;
}

bool
setting_is_optional(enum setting_kind kind)
{
	return kinds[kind].optional;
}

/* --- reading ------------------------------------------------------------------------- */

static bool
find_link(const char *name, struct link *found)
{
	struct link *links;
	size_t count;
	bool there = false;

	if (link_list(&links, &count) != 0)
		return false;
	for (size_t i = 0; i < count && !there; i++)
		if ((there = strcmp(links[i].name, name) == 0))
			*found = links[i];
	free(links);
	return there;
}

void
setting_command(const struct place *place, enum setting_kind kind, const char *target, const char *value, char *text,
    size_t size)
{
	const char *who = kind == SETTING_DRIVER ? target : place->interface;
	struct link link;

	if (kind == SETTING_IPV6)
		value = strcmp(value, "on") == 0 ? "0" : "1";
	if (kind == SETTING_DRIVER && strcmp(value, "none") == 0)
		snprintf(text, size, "dpdk-devbind.py -u %s", target);
	else if (kind == SETTING_QUEUES && find_link(place->interface, &link) && link.separate_queues)
		snprintf(text, size, "ethtool -L %s rx %s tx %s", who, value, value);
	else
		snprintf(text, size, kinds[kind].command, who, value);
}

static void
set_number(char *value, unsigned long number)
{
	snprintf(value, SETTING_VALUE_SIZE, "%lu", number);
}

static void
set_word(char *value, const char *word)
{
	snprintf(value, SETTING_VALUE_SIZE, "%s", word);
}

static bool
read_machine_setting(const struct place *place, enum setting_kind kind, const char *target, char *value)
{
	if (kind == SETTING_DRIVER) {
		bind_driver(place->root, target, value, SETTING_VALUE_SIZE);
		if (!*value)
			set_word(value, "none");
	} else {
		sysfs_text(value, SETTING_VALUE_SIZE, "%s%s", place->root, unsafe_mode);
		if (!*value)
			set_word(value, "N");
	}
	return *value != '\0';
}

bool
setting_read(const struct place *place, enum setting_kind kind, const char *target, char *value)
{
	struct link link;
	bool on;

	if (kind >= SETTING_NOIOMMU)
		return read_machine_setting(place, kind, target, value);
	if (!*place->interface || !find_link(place->interface, &link))
		return false;
	switch (kind) {
	case SETTING_UP: set_word(value, link.up ? "up" : "down"); return true;
	case SETTING_QUEUES: set_number(value, link.queues); return true;
	case SETTING_MTU: set_number(value, link.mtu); return true;
	case SETTING_DEFERRED_IRQS:
	case SETTING_FLUSH_TIMEOUT:
		sysfs_text(value, SETTING_VALUE_SIZE, "%s/sys/class/net/%s/%s", place->root, place->interface,
		    kinds[kind].name);
		return *value != '\0';
	case SETTING_IPV6: {
		long off = sysfs_number(-1, "%s/proc/sys/net/ipv6/conf/%s/disable_ipv6", place->root, place->interface);

		set_word(value, off ? "off" : "on");
		return off >= 0;
	}
	default: {
		int failed = link_get_offload(place->interface,
		    kind == SETTING_GRO ? LINK_GRO : kind == SETTING_LRO ? LINK_LRO : LINK_VLAN, &on);

		set_word(value, on ? "on" : "off");
		return !failed;
	}
	}
}

/* --- writing --------------------------------------------------------------------------- */

static int
write_link_setting(const struct place *place, enum setting_kind kind, const char *value)
{
	bool on = strcmp(value, "on") == 0;

	switch (kind) {
	case SETTING_UP: return link_set_up(place->interface, strcmp(value, "up") == 0);
	case SETTING_QUEUES: return link_set_queues(place->interface, (uint32_t)strtoul(value, NULL, 10));
	case SETTING_MTU: return link_set_mtu(place->interface, (uint32_t)strtoul(value, NULL, 10));
	case SETTING_GRO: return link_set_offload(place->interface, LINK_GRO, on);
	case SETTING_LRO: return link_set_offload(place->interface, LINK_LRO, on);
	case SETTING_VLAN: return link_set_offload(place->interface, LINK_VLAN, on);
	case SETTING_DEFERRED_IRQS:
	case SETTING_FLUSH_TIMEOUT:
		return sysfs_write(value, "%s/sys/class/net/%s/%s", place->root, place->interface, kinds[kind].name);
	default:
		return sysfs_write(on ? "0" : "1", "%s/proc/sys/net/ipv6/conf/%s/disable_ipv6", place->root,
		    place->interface);
	}
}

static enum status
write_unsafe_mode(const struct place *place, const char *value, struct error *error)
{
	char now[SETTING_VALUE_SIZE];

	sysfs_text(now, sizeof now, "%s%s", place->root, unsafe_mode);
	if (!*now && strcmp(value, "N") == 0)
		return STATUS_OK;
	if (!*now)
		program_run("modprobe", "vfio", NULL);
	int failed = sysfs_write(value, "%s%s", place->root, unsafe_mode);
	if (failed)
		return error_set(error, STATUS_UNAVAILABLE, "cannot set vfio's no-IOMMU mode: %s%s: %s", place->root,
		    unsafe_mode, strerror(failed));
	return STATUS_OK;
}

enum status
setting_write(const struct place *place, enum setting_kind kind, const char *target, const char *value,
    struct error *error)
{
	char now[SETTING_VALUE_SIZE], command[160];

	if (setting_read(place, kind, target, now) && strcmp(now, value) == 0)
		return STATUS_OK;
	if (kind == SETTING_NOIOMMU)
		return write_unsafe_mode(place, value, error);
	if (kind == SETTING_DRIVER)
		return bind_to(place->root, target, strcmp(value, "none") == 0 ? "" : value,
		    bind_is_for_dpdk(value), error);
	int failed = *place->interface ? write_link_setting(place, kind, value) : ENODEV;
	if (!failed)
		return STATUS_OK;
	setting_command(place, kind, target, value, command, sizeof command);
	return error_set(error, STATUS_IO, "%s: %s", command, strerror(failed));
}
