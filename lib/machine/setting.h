/*
 * setting.h - one system setting that `slipring nic` changes, with its old and its wanted value.
 *
 * Purpose: all settings are read, written, shown and undone in the same way, so that a list of them can be applied
 *   again after a reboot, and undone in reverse order.
 * Threads: any. Memory: by value.
 * Invariants: 1. Writing the current value changes nothing.
 */
#ifndef MACHINE_SETTING_H
#define MACHINE_SETTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum setting_kind {
	SETTING_UP,      /* "up", "down" */
	SETTING_QUEUES,  /* a number, like the MTU */
	SETTING_MTU,
	SETTING_GRO,     /* "on", "off" */
	SETTING_LRO,
	SETTING_VLAN,    /* the NIC strips VLAN tags */
	SETTING_IPV6,    /* IPv6 on the interface; a router advertisement would give it an address */
	SETTING_DEFERRED_IRQS, SETTING_FLUSH_TIMEOUT, /* these keep interrupts off while a worker polls (xdp.h) */
	SETTING_NOIOMMU, /* vfio's no-IOMMU mode; machine-wide */
	SETTING_DRIVER,  /* the kernel driver of NIC `target`, or "none" */
	SETTING_KINDS
};

enum { SETTING_VALUE_SIZE = 32, SETTING_TARGET_SIZE = 40 };

struct setting {
	enum setting_kind kind;
	char target[SETTING_TARGET_SIZE]; /* "-": the plan's interface */
	char former[SETTING_VALUE_SIZE];
	char wanted[SETTING_VALUE_SIZE];  /* "-": not changed, but restored on undo (a driver change resets it) */
};

/* The machine and interface that a setting applies to. */
struct place {
	const char *root;      /* as for devices_read */
	const char *interface; /* "" while the kernel has none */
};

/* Convert between a kind and its name in plan files, such as "mtu". An unknown name gives SETTING_KINDS. */
const char *setting_name(enum setting_kind kind);
enum setting_kind setting_kind(const char *name);
/* Reads the current value. Returns false if that fails, for example because the device lacks the feature. */
bool setting_read(const struct place *place, enum setting_kind kind, const char *target, char *value);
enum status setting_write(const struct place *place, enum setting_kind kind, const char *target, const char *value,
    struct error *error) MUST_USE;
/* Whether a node can run without the setting. A failure to apply it is then only a warning. */
bool setting_is_optional(enum setting_kind kind);
/* Prints the equivalent shell command, such as "ip link set dev eth1 mtu 1500". */
void setting_command(const struct place *place, enum setting_kind kind, const char *target, const char *value,
    char *text, size_t size);

#endif
