/*
 * changes.h - which settings differ between two configurations, and which of them can change at run time.
 *
 * Purpose: compares a reloaded configuration with the current one. Settings that can change without a restart are
 *   applied (config_take), and the other differences are reported.
 * Threads: any, on the caller's objects. Memory: the caller's. Pure.
 * Invariants: 1. a key is in at most one of the two lists. 2. lists are in config.def's order.
 */
#ifndef SLIPRINGD_CONFIG_CHANGES_H
#define SLIPRINGD_CONFIG_CHANGES_H

#include "slipringd/config/config.h"

struct config_list {
	uint32_t count;
	uint16_t keys[CONFIG_KEY_COUNT]; /* enum config_key */
};

struct config_changes {
	struct config_list live;    /* can change at run time */
	struct config_list restart; /* need a restart */
};

bool config_is_reloadable(enum config_key key);
/* Whether the setting decides who is served, or with which rights. */
bool config_restricts_access(enum config_key key);
void config_compare(const struct config *before, const struct config *after, struct config_changes *changes);
/* Copies one key's value and origin from `from` to `config`. */
void config_take(struct config *config, const struct config *from, enum config_key key);
/* Moves a key from the `live` list to the `restart` list. */
void config_defer(struct config_changes *changes, enum config_key key);
/* Prints e.g. "cluster.name, workers", or "none" for an empty list. Truncates to `size`. */
void config_list_print(const struct config_list *list, char *text, size_t size);

#endif
