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

enum { TIMEOUT_MS = 10000, POLL_MS = 50 };

static struct place
place_of(const char *root, const struct plan *plan)
{
	return (struct place){ root, plan->interface };
}

static bool
is_interface_setting(enum setting_kind kind)
{
	return kind < SETTING_NOIOMMU;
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

	if (strcmp(setting->wanted, "-") == 0 || (is_interface_setting(setting->kind) && !*plan->interface))
		return false;
	plan_now(root, plan, index, now);
	return strcmp(now, setting->wanted) != 0;
}

bool
plan_has_changes(const char *root, const struct plan *plan)
{
	struct pages pages;

	for (uint32_t i = 0; i < plan->count; i++)
		if (plan_changes(root, plan, i))
			return true;
	huge_pages_read(root, &pages);
	return reservation_demand(&plan->pages, &pages, plan->node).missing > 0;
}

void
plan_command(const char *root, const struct plan *plan, uint32_t index, char *text, size_t size)
{
	const struct setting *setting = &plan->settings[index];
	const struct place place = place_of(root, plan);

	setting_command(&place, setting->kind, setting->target, setting->wanted, text, size);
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
	struct error error;

	while (index-- > 0) {
		struct setting *setting = &plan->settings[index];
		enum status status = !*before[index] ? STATUS_OK :
		    apply_setting(root, plan, index, before[index], &error);

		if (status != STATUS_OK && !setting_is_optional(setting->kind))
			warn(error.text);
	}
}

enum status
plan_run(const char *root, struct plan *plan, plan_warn *warn, struct error *error)
{
	char before[PLAN_SETTINGS_MAX][SETTING_VALUE_SIZE] = { "" };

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
		status = apply_setting(root, plan, i, setting->wanted, error);
		if (status == STATUS_OK)
			continue;
		if (setting_is_optional(setting->kind)) {
			warn(error->text);
			continue;
		}
		roll_back(root, plan, before, i + 1, warn);
		return error->status;
	}
	if (reservation_apply(root, plan->node, &plan->pages, error) != STATUS_OK)
		warn(error->text); /* most nodes can run without huge pages */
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
	struct need need = { plan, false };

	if (setting->kind == SETTING_NOIOMMU)
		plan_each(root, find_need, &need);
	return need.found ? STATUS_OK : apply_setting(root, plan, index, setting->former, error);
}

enum status
plan_undo(const char *root, struct plan *plan, plan_warn *warn, struct error *error)
{
	struct error later;
	enum status status = STATUS_OK;

	if (reservation_undo(root, plan->node, &plan->pages, &later) != STATUS_OK)
		warn(later.text);
	for (uint32_t i = plan->count; i-- > 0;) {
		bool optional = setting_is_optional(plan->settings[i].kind);

		if (undo_one(root, plan, i, status == STATUS_OK ? error : &later) != STATUS_OK && !optional &&
		    status == STATUS_OK)
			status = error->status;
	}
	return status;
}
