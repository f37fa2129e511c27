/*
 * plan.h - the list of changes that prepares a network device for Slipring, and how to undo them.
 *
 * Purpose: making a plan changes nothing, so it can be shown first. The plan is saved in a file, which is used to apply
 *   it again after a reboot, and to undo it when the device is released.
 * Threads: one process at a time changes plans (plan_lock). Memory: by value.
 * Invariants: 1. The file is written before the first change and removed after the last one is undone.
 *   2. When a step fails, those before it are undone in reverse order.
 */
#ifndef MACHINE_PLAN_H
#define MACHINE_PLAN_H

#include <stdint.h>

#include "machine/device.h"
#include "machine/reservation.h"
#include "machine/setting.h"

enum { PLAN_SETTINGS_MAX = 64 };

struct plan {
	/* These identify the device later, even if its interface was renamed or the NIC moved to another PCI slot. */
	char name[LINK_NAME_SIZE], id[LINK_BUS_SIZE], mac[18];
	char interface[LINK_NAME_SIZE]; /* its current name, or "" if it has no interface; not saved */
	char profile[16];
	uint32_t workers;
	bool take_nic;            /* it was taken although the machine was using it */
	int node;                 /* the NIC's NUMA node; -1 if the machine has only one */
	struct setting settings[PLAN_SETTINGS_MAX]; /* in the order in which they are applied */
	uint32_t count;
	struct reservation pages; /* applied after the settings */
};

struct plan_options {
	const char *profile;   /* NULL: choose automatically */
	uint32_t workers;      /* 0: as many as the CPUs and the device allow */
	uint64_t memory;       /* bytes for items, which determine the number of huge pages */
	bool take_nic;         /* take the device even if the machine uses it */
	bool has_spare;        /* the huge pages are for the packet buffers of a spare port too */
	bool is_spare;         /* so this plan needs none */
};

/* Makes a plan without changing anything. An error names the obstacle and a remedy. */
enum status plan_create(const char *root, const struct devices *devices, const struct device *device,
    const struct plan_options *options, struct plan *plan, struct error *error) MUST_USE;

/* --- plan_known.c ------------------------------------------------------------------------ */

/* Finds a plan's device, even if its address has changed. Returns NULL and sets the error if it is gone. */
const struct device *plan_device(const struct devices *devices, const struct plan *plan, struct error *error);
/* Merges a new plan with the device's old one, so that each `former` keeps the original value. */
void plan_continue(struct plan *plan, const struct plan *old);
/* Finds the huge pages that other plans have added in this boot, and that this plan must not count as its own. */
void plan_count_later_pages(const char *root, struct plan *plan);
/*
 * Adapts a saved plan to the machine after a reboot. The NIC may have another bus address, and its IOMMU group may have
 * other members.
 */
enum status plan_renew(const char *root, const struct devices *devices, const struct device *device, struct plan *plan,
    struct error *error) MUST_USE;

/* --- plan_run.c -------------------------------------------------------------------------- */

/* Called for an optional setting that could not be applied. */
typedef void plan_warn(const char *text);

/* Reads a setting's current value, or "" if it cannot be read. */
void plan_now(const char *root, const struct plan *plan, uint32_t index, char *value);
/* Whether the setting would be changed by plan_run. */
bool plan_changes(const char *root, const struct plan *plan, uint32_t index);
/* Whether plan_run would change a setting or add huge pages. */
bool plan_has_changes(const char *root, const struct plan *plan);
/* Prints the shell command that is equivalent to a setting. */
void plan_command(const char *root, const struct plan *plan, uint32_t index, char *text, size_t size);
enum status plan_run(const char *root, struct plan *plan, plan_warn *warn, struct error *error) MUST_USE;
/* Undoes all settings. It continues after a failure, and returns the first error. */
enum status plan_undo(const char *root, struct plan *plan, plan_warn *warn, struct error *error) MUST_USE;

/* --- plan_file.c ------------------------------------------------------------------------------ */

/* The directory of saved plans, below `root`. */
#define PLAN_FOLDER "/var/lib/slipring/nic"

/* Takes the lock on the plans, waiting if necessary. Returns a descriptor to close, or -1 and an error. */
int plan_lock(const char *root, struct error *error);
enum status plan_save(const char *root, const struct plan *plan, struct error *error) MUST_USE;
enum status plan_remove(const char *root, const struct plan *plan, struct error *error) MUST_USE;
/* Calls `each` for every saved plan. For an unreadable file it passes an error instead of a plan. */
void plan_each(const char *root, void (*each)(const struct plan *plan, const struct error *error, void *context),
    void *context);
/* Finds the plan that took the device, directly or as part of an IOMMU group. Returns false if there is none. */
bool plan_of(const char *root, const struct device *device, struct plan *plan);

#endif
