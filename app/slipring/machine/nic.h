/*
 * nic.h - parts of `slipring nic`: the list, what a device's plan says, and changes.
 *
 * Threads: one.
 */
#ifndef SLIPRING_NIC_H
#define SLIPRING_NIC_H

#include "slipring/cli.h"
#include "machine/device.h"
#include "machine/plan.h"

/* $SLIPRING_ROOT, which goes before /sys, /proc and /var: "" but in tests. */
const char *nic_root(void);
/* The device of a name; NULL after complaining, with the likely one. */
const struct device *nic_find(const struct cli *cli, const struct devices *devices, const char *name);
int nic_list(const struct cli *cli, const struct devices *devices);

/* nic_plan.c: what would be run, or was, and the lines for slipring.yaml. */
void nic_print_plan(const struct plan *plan, const struct device *device);
void nic_print_config(const struct cli *cli, const struct plan *plan, const struct device *device);
json_t *nic_plan_json(const struct cli *cli, const struct plan *plan, const struct device *device);

int nic_use(struct cli *cli, const struct devices *devices, const char *name);
int nic_release(struct cli *cli, const struct devices *devices, const char *name);
int nic_apply(struct cli *cli, const struct devices *devices);

#endif
