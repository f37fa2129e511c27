/* Finds the device of a saved plan, and updates the plan without losing the values needed to undo it. */
#include <stdio.h>
#include <string.h>

#include "machine/plan.h"

static void
mac_text(const struct device *device, char *text, size_t size)
{
	const uint8_t *mac = device->link.mac;

	snprintf(text, size, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
}

static const struct device *
by_mac(const struct devices *devices, const struct plan *plan)
{
	char mac[sizeof plan->mac];

	for (size_t i = 0; i < devices->count; i++) {
		const struct device *device = &devices->list[i];

		mac_text(device, mac, sizeof mac);
		if (device->link.index && *plan->id && *device->id && strcmp(mac, plan->mac) == 0)
			return device;
	}
	return NULL;
}

/*
 * Bus addresses can change when cards are added or removed, so the MAC address is tried first. The NIC that now has the
 * old bus address could be the machine's management interface.
 */
const struct device *
plan_device(const struct devices *devices, const struct plan *plan, struct error *error)
{
	const char *name = *plan->id ? plan->id : plan->name;
	const struct device *device = by_mac(devices, plan);
	char mac[sizeof plan->mac];

	if (device)
		return device;
	device = device_find(devices, name);
	if (!device) {
		error_set(error, STATUS_UNAVAILABLE, "there is no network device %s%s%s now", name,
		    *plan->mac ? " with MAC address " : "", plan->mac);
		return NULL;
	}
	mac_text(device, mac, sizeof mac);
	if (!*plan->id || !*plan->mac || !device->link.index || strcmp(mac, plan->mac) == 0)
		return device;
	error_set(error, STATUS_UNAVAILABLE, "%s (%s) is not the card that was taken: its MAC address is %s and "
	    "was %s. Take it again with `slipring nic use`, or forget the old one with `slipring nic release`",
	    name, device->link.name, mac, plan->mac);
	return NULL;
}

static struct setting *
same_setting(struct plan *plan, const struct setting *wanted)
{
	for (uint32_t i = 0; i < plan->count; i++)
		if (plan->settings[i].kind == wanted->kind && strcmp(plan->settings[i].target, wanted->target) == 0)
			return &plan->settings[i];
	return NULL;
}

void
plan_continue(struct plan *plan, const struct plan *old)
{
	struct plan fresh = *plan;

	/* Keep the old list and update its wanted values, so that earlier changes can still be undone. */
	plan->count = old->count;
	memcpy(plan->settings, old->settings, sizeof plan->settings);
	plan->pages.added = old->pages.added;
	plan->pages.size_kb = old->pages.size_kb;
	if (!*plan->name)
		snprintf(plan->name, sizeof plan->name, "%s", old->name);
	if (!*plan->mac)
		snprintf(plan->mac, sizeof plan->mac, "%s", old->mac);
	for (uint32_t i = 0; i < fresh.count; i++) {
		const struct setting *setting = &fresh.settings[i];
		struct setting *there = same_setting(plan, setting);

		if (there && strcmp(setting->wanted, "-") != 0)
			snprintf(there->wanted, sizeof there->wanted, "%s", setting->wanted);
		else if (!there && plan->count < PLAN_SETTINGS_MAX)
			plan->settings[plan->count++] = *setting;
	}
}

/* A plan that was made while this plan's node ran has more foreign pages. A boot may apply that plan first. */
static void
add_later_pages(const struct plan *other, const struct error *error, void *context)
{
	struct plan *plan = context;

	if (!error && other->node == plan->node && other->pages.foreign_bytes > plan->pages.foreign_bytes)
		plan->pages.later_bytes += other->pages.added * other->pages.size_kb << 10;
}

void
plan_count_later_pages(const char *root, struct plan *plan)
{
	plan_each(root, add_later_pages, plan);
}

static bool
is_for_other_nic(const struct plan *plan, const struct setting *setting)
{
	return setting->kind == SETTING_DRIVER && strcmp(setting->target, plan->id) != 0;
}

enum status
plan_renew(const char *root, const struct devices *devices, const struct device *device, struct plan *plan,
    struct error *error)
{
	const struct plan_options options = { .profile = plan->profile, .workers = plan->workers,
		.take_nic = plan->take_nic };
	struct plan old = *plan, fresh;

	if (plan_create(root, devices, device, &options, &fresh, error) != STATUS_OK)
		return error->status;
	plan->count = 0;
	if (plan->pages.added == 0) /* the NIC may be at another socket, or the machine may have only one now */
		plan->node = fresh.node;
	snprintf(plan->id, sizeof plan->id, "%s", device->id);
	for (uint32_t i = 0; i < old.count; i++) {
		struct setting *setting = &plan->settings[plan->count];

		if (is_for_other_nic(&old, &old.settings[i]))
			continue;
		*setting = old.settings[i];
		if (setting->kind == SETTING_DRIVER)
			snprintf(setting->target, sizeof setting->target, "%s", device->id);
		plan->count++;
	}
	for (uint32_t i = 0; i < fresh.count && plan->count < PLAN_SETTINGS_MAX; i++)
		if (is_for_other_nic(&fresh, &fresh.settings[i])) {
			const struct setting *before = same_setting(&old, &fresh.settings[i]);

			plan->settings[plan->count++] = before ? *before : fresh.settings[i];
		}
	return STATUS_OK;
}
