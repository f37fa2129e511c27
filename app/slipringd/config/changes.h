/*
 * changes.h - which settings differ between two configurations, and which of them a running node can take.
 *
 * Purpose: a configuration that was read again is compared with the one in force. What can change without a restart is taken over (config_take), and everything
 *   else that differs is named.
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
	struct config_list live;    /* a running node can take these */
	struct config_list restart; /* these are read at a start only */
};

void config_compare(const struct config *before, const struct config *after, struct config_changes *changes);
/* Sets one key of `config` to what it is in `from`, with its origin. */
void config_take(struct config *config, const struct config *from, enum config_key key);
/* A key that was to be taken needs a restart after all. */
void config_defer(struct config_changes *changes, enum config_key key);
/* "cluster.name, workers"; "none" of an empty list. Cut where there is no more room. */
void config_list_print(const struct config_list *list, char *text, size_t size);

#endif
