/*
 * nic.h - the parts of `slipring nic`: listing devices, printing a device's plan, and making changes.
 *
 * Threads: one.
 */
#ifndef SLIPRING_NIC_H
#define SLIPRING_NIC_H

#include "slipring/cli.h"
#include "machine/device.h"
#include "machine/plan.h"

/* $SLIPRING_ROOT, a prefix for /sys, /proc and /var. It is "" except in tests. */
const char *nic_root(void);
/* Finds a device by name. If there is none, prints an error that suggests a similar name, and returns NULL. */
const struct device *nic_find(const struct cli *cli, const struct devices *devices, const char *name);
int nic_list(const struct cli *cli, const struct devices *devices);

/* nic_plan.c: prints the equivalent shell commands, and the lines for slipring.yaml. */
void nic_print_plan(const struct plan *plan, const struct device *device);
/* `spare` may be NULL. */
void nic_print_config(const struct cli *cli, const struct plan *plan, const struct device *device,
    const struct device *spare);
json_t *nic_changes_json(const struct plan *plan);
json_t *nic_config_json(const struct cli *cli, const struct plan *plan, const struct device *device,
    const struct device *spare);

int nic_use(struct cli *cli, const struct devices *devices, const char *name);
int nic_release(struct cli *cli, const struct devices *devices, const char *name);
int nic_apply(struct cli *cli, const struct devices *devices);

#endif
