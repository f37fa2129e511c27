/*
 * plan.h - everything that changes when Slipring takes a network device, and the way back.
 *
 * Purpose: the list is made without changing anything, so that it can be shown first; it is kept in a file, by which it
 *   is applied again after a restart of the machine and undone when the device is given back.
 * Threads: one process at a time changes plans (plan_lock). Memory: by value.
 * Invariants: 1. The file is written before the first change and removed after the last one is undone.
 *   2. When a step fails, those before it are undone in reverse order.
 */
#ifndef MACHINE_PLAN_H
#define MACHINE_PLAN_H

#include <stdint.h>

#include "machine/device.h"
#include "machine/setting.h"

enum { PLAN_SETTINGS_MAX = 64 };

struct plan {
	/* By these the device is known again: interfaces may be named otherwise, cards may move to another slot. */
	char name[LINK_NAME_SIZE], id[LINK_BUS_SIZE], mac[18];
	char interface[LINK_NAME_SIZE]; /* its name now, "" while the kernel has none; not kept in the file */
	char profile[16];
	uint32_t workers;
	bool take_nic;            /* the machine needed it, and it was taken all the same */
	int node;                 /* of NUMA, where the card is; -1: the machine has one node */
	struct setting settings[PLAN_SETTINGS_MAX]; /* in the order in which they are made */
	uint32_t count;
};

struct plan_options {
	const char *profile;   /* NULL: the one that fits */
	uint32_t workers;      /* 0: as many as the CPUs and the device allow */
	uint64_t memory;       /* bytes for items, for the count of huge pages */
	bool take_nic;         /* also a device that the machine needs */
};

/* Nothing is changed. Errors say what stands in the way, and the way out. */
enum status plan_make(const char *root, const struct devices *devices, const struct device *device,
    const struct plan_options *options, struct plan *plan, struct error *error) MUST_USE;

/* --- plan_known.c ------------------------------------------------------------------------ */

/* The device that a plan was made for, wherever it is now; NULL with an error. */
const struct device *plan_device(const struct devices *devices, const struct plan *plan, struct error *error);
/* Makes a new plan for a device that was taken before go on from the old one: `former` stays what it was at first. */
void plan_continue(struct plan *plan, const struct plan *old);
/*
 * Makes a plan from before a restart fit the machine as it is now: the card may have another address on its bus, and other
 * cards in its IOMMU group.
 */
enum status plan_renew(const char *root, const struct devices *devices, const struct device *device, struct plan *plan,
    struct error *error) MUST_USE;

/* --- plan_run.c -------------------------------------------------------------------------- */

/* Called for an optional setting that could not be made. */
typedef void plan_warn(const char *text);

/* The value of a setting now; "" when it cannot be told. */
void plan_now(const char *root, const struct plan *plan, uint32_t index, char *value);
/* Whether the setting would be changed by plan_run. */
bool plan_changes(const char *root, const struct plan *plan, uint32_t index);
/* What a person would run for it. */
void plan_command(const char *root, const struct plan *plan, uint32_t index, char *text, size_t size);
enum status plan_run(const char *root, struct plan *plan, plan_warn *warn, struct error *error) MUST_USE;
/* Puts everything back; goes on after a failure and returns the first one. */
enum status plan_undo(const char *root, struct plan *plan, struct error *error) MUST_USE;

/* --- plan_file.c ------------------------------------------------------------------------------ */

/* Where plans are kept; `root` goes before it. */
#define PLAN_FOLDER "/var/lib/slipring/nic"

/* Waits for other processes that change plans; a descriptor to be closed, or -1 with an error. */
int plan_lock(const char *root, struct error *error);
enum status plan_save(const char *root, const struct plan *plan, struct error *error) MUST_USE;
enum status plan_remove(const char *root, const struct plan *plan, struct error *error) MUST_USE;
/* Calls `each` for every plan that is kept; a file that cannot be read is told as an error and passed over. */
void plan_each(const char *root, void (*each)(const struct plan *plan, const struct error *error, void *context), void *context);
/* The plan by which the device was taken, by itself or along with another card; false: none. */
bool plan_of(const char *root, const struct device *device, struct plan *plan);

#endif
