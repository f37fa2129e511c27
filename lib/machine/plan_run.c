/* Applies plans, and undoes them. */
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "machine/bind.h"
#include "machine/plan.h"
#include "machine/program.h"
#include "machine/sysfs.h"

enum { TIMEOUT_MS = 10000, POLL_MS = 50 };

static struct place
place_of(const char *root, const struct plan *plan)
{
	return (struct place){ root, plan->interface, plan->node };
}

static bool
is_interface_setting(enum setting_kind kind)
{
	return kind < SETTING_NOIOMMU;
}

/* --- huge pages: each device adds to the existing pool ------------------------------------------- */

static void
read_boot(const char *root, char *boot, size_t size)
{
	sysfs_text(boot, size, "%s/proc/sys/kernel/random/boot_id", root);
	if (!*boot)
		snprintf(boot, size, "unknown");
}

/* Whether the pages were added during this boot. A reboot removes them. */
static bool
has_pages(const char *root, const struct setting *setting)
{
	char boot[SETTING_TARGET_SIZE];

	read_boot(root, boot, sizeof boot);
	return strcmp(boot, setting->target) == 0;
}

static uint64_t
pages_total(const struct place *place)
{
	char value[SETTING_VALUE_SIZE];

	return setting_read(place, SETTING_PAGES, "-", value) ? strtoull(value, NULL, 10) : 0;
}

static enum status
set_pages(const struct place *place, uint64_t total, struct error *error)
{
	char value[SETTING_VALUE_SIZE];

	snprintf(value, sizeof value, "%llu", (unsigned long long)total);
	return setting_write(place, SETTING_PAGES, "-", value, error);
}

static enum status
add_pages(const struct place *place, struct setting *setting, struct error *error)
{
	enum status status = set_pages(place, pages_total(place) + strtoull(setting->wanted, NULL, 10), error);

	read_boot(place->root, setting->target, sizeof setting->target);
	return status;
}

/* Removes the pages that the plan added, but only free ones: another program may have taken some meanwhile. */
static enum status
take_pages(const struct place *place, struct setting *setting, struct error *error)
{
	uint64_t page_bytes, free_pages = setting_free_pages(place, &page_bytes);
	uint64_t added = strtoull(setting->wanted, NULL, 10);
	uint64_t total = pages_total(place);

	if (!has_pages(place->root, setting))
		return STATUS_OK;
	added = added > free_pages ? free_pages : added;
	snprintf(setting->target, sizeof setting->target, "-");
	return set_pages(place, total > added ? total - added : 0, error);
}

/* --- one setting ------------------------------------------------------------------------------------- */

void
plan_now(const char *root, const struct plan *plan, uint32_t index, char *value)
{
	const struct setting *setting = &plan->settings[index];
	const struct place place = place_of(root, plan);

	if (!setting_read(&place, setting->kind, setting->target, value))
		value[0] = '\0';
}

bool
plan_changes(const char *root, const struct plan *plan, uint32_t index)
{
	const struct setting *setting = &plan->settings[index];
	char now[SETTING_VALUE_SIZE];

	if (setting->kind == SETTING_PAGES)
		return !has_pages(root, setting);
	if (strcmp(setting->wanted, "-") == 0 || (is_interface_setting(setting->kind) && !*plan->interface))
		return false;
	plan_now(root, plan, index, now);
	return strcmp(now, setting->wanted) != 0;
}

void
plan_command(const char *root, const struct plan *plan, uint32_t index, char *text, size_t size)
{
	const struct setting *setting = &plan->settings[index];
	const struct place place = place_of(root, plan);
	char value[SETTING_VALUE_SIZE];

	snprintf(value, sizeof value, "%s", setting->wanted);
	if (setting->kind == SETTING_PAGES)
		snprintf(value, sizeof value, "%llu",
		    (unsigned long long)pages_total(&place) + strtoull(setting->wanted, NULL, 10));
	setting_command(&place, setting->kind, setting->target, value, text, size);
}

/* Waits until a NIC that returns to its kernel driver has an interface, and udev has named it. */
static void
wait_for_interface(const char *root, struct plan *plan)
{
	const struct timespec pause = { .tv_nsec = POLL_MS * 1000000 };

	for (int waited = 0; waited < TIMEOUT_MS && !device_interface(root, plan->id, plan->interface);
	     waited += POLL_MS)
		nanosleep(&pause, NULL);
	if (!*root && program_run("udevadm", "settle", "--timeout=10", NULL) == 0)
		device_interface(root, plan->id, plan->interface);
}

/* Writes a setting. A change of the NIC's driver also removes or creates its interface. */
static enum status
apply_setting(const char *root, struct plan *plan, uint32_t index, const char *value, struct error *error)
{
	const struct setting *setting = &plan->settings[index];
	const struct place place = place_of(root, plan);
	bool own = setting->kind == SETTING_DRIVER && strcmp(setting->target, plan->id) == 0;
	char now[SETTING_VALUE_SIZE];

	plan_now(root, plan, index, now);
	if (setting_write(&place, setting->kind, setting->target, value, error) != STATUS_OK)
		return error->status;
	if (!own || strcmp(now, value) == 0)
		return STATUS_OK;
	plan->interface[0] = '\0';
	if (!bind_is_for_dpdk(value) && strcmp(value, "none") != 0)
		wait_for_interface(root, plan);
	return STATUS_OK;
}

/* --- all of them ------------------------------------------------------------------------------------------ */

static void
roll_back(const char *root, struct plan *plan, char (*before)[SETTING_VALUE_SIZE], uint32_t index, plan_warn *warn)
{
	const struct place place = place_of(root, plan);
	struct error error;

	while (index-- > 0) {
		struct setting *setting = &plan->settings[index];
		enum status status = !*before[index] ? STATUS_OK :
		    setting->kind == SETTING_PAGES ? take_pages(&place, setting, &error) :
		    apply_setting(root, plan, index, before[index], &error);

		if (status != STATUS_OK && !setting_is_optional(setting->kind))
			warn(error.text);
	}
}

enum status
plan_run(const char *root, struct plan *plan, plan_warn *warn, struct error *error)
{
	char before[PLAN_SETTINGS_MAX][SETTING_VALUE_SIZE] = { "" };
	const struct place place = place_of(root, plan);

	for (uint32_t i = 0; i < plan->count; i++) {
		struct setting *setting = &plan->settings[i];
		enum status status;

		plan_now(root, plan, i, before[i]);
		if (!plan_changes(root, plan, i)) {
			/*
			 * A driver change resets the interface, so settings without a wanted value are rolled back too.
			 */
			if (strcmp(setting->wanted, "-") != 0)
				before[i][0] = '\0';
			continue;
		}
		status = setting->kind == SETTING_PAGES ? add_pages(&place, setting, error) :
		    apply_setting(root, plan, i, setting->wanted, error);
		if (status == STATUS_OK)
			continue;
		if (setting_is_optional(setting->kind)) {
			warn(error->text);
			continue;
		}
		roll_back(root, plan, before, i + 1, warn);
		return error->status;
	}
	return STATUS_OK;
}

/* vfio's no-IOMMU mode stays on while another plan needs it. */
struct need {
	const struct plan *but;
	bool found;
};

static void
find_need(const struct plan *plan, const struct error *error, void *context)
{
	struct need *need = context;

	if (error || strcmp(plan->id, need->but->id) == 0)
		return;
	for (uint32_t i = 0; i < plan->count; i++)
		need->found = need->found || plan->settings[i].kind == SETTING_NOIOMMU;
}

static enum status
undo_one(const char *root, struct plan *plan, uint32_t index, struct error *error)
{
	struct setting *setting = &plan->settings[index];
	const struct place place = place_of(root, plan);
	struct need need = { plan, false };

	if (setting->kind == SETTING_PAGES)
		return take_pages(&place, setting, error);
	if (setting->kind == SETTING_NOIOMMU)
		plan_each(root, find_need, &need);
	return need.found ? STATUS_OK : apply_setting(root, plan, index, setting->former, error);
}

enum status
plan_undo(const char *root, struct plan *plan, struct error *error)
{
	struct error later;
	enum status status = STATUS_OK;

	for (uint32_t i = plan->count; i-- > 0;) {
		bool optional = setting_is_optional(plan->settings[i].kind);

		if (undo_one(root, plan, i, status == STATUS_OK ? error : &later) != STATUS_OK && !optional &&
		    status == STATUS_OK)
			status = error->status;
	}
	return status;
}
