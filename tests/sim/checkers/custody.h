/*
 * custody.h - which volumes have each acknowledged key, whichever history of the cluster they belong to.
 *
 * How: clients only add keys, so a later state of a slot has all keys of an earlier one.
 * Checked: 1. The last volume that has a key gives it up only after a table has declared and counted the loss.
 *   2. If the cluster waits for disks without end, even that is no excuse, unless the volume was not mounted at some
 *      start, or its node had ceased to own the slot.
 *   3. Neither is it if a recovery has gone on from an earlier table than the one that acknowledged the key.
 *   4. In the end every key of the remaining history is served, unless its loss was declared.
 * Threads: none. Memory: the caller's.
 */
#ifndef TESTS_SIM_CHECKERS_CUSTODY_H
#define TESTS_SIM_CHECKERS_CUSTODY_H

#include "tests/sim/nodes/site.h"

enum { CUSTODY_KEYS = 400, CUSTODY_HISTORIES = 64 };

/* In sets of volumes, bit 2n is the mounted one of node n, and bit 2n + 1 its other one. */
struct custody_key {
	uint32_t history; /* that has acknowledged it; 0: none has */
	uint16_t slot;
	uint16_t holders, overlooked; /* these have it; the cluster could not count on these */
	uint64_t epoch;               /* that all nodes had saved when it was acknowledged */
	bool is_declared, is_bypassed;
};

struct custody_history {
	uint32_t id, parent;
	uint64_t epoch, rollbacks;
};

struct custody {
	struct custody_key keys[CUSTODY_KEYS];
	struct custody_history histories[CUSTODY_HISTORIES];
	uint32_t key_count, history_count;
};

/* site->custody must be set for all of these. */

/* Sends a new key to a node, if that is running. */
void custody_write(struct site *site, uint16_t node);
void custody_on_table(struct site *site, const struct authority *authority);
void custody_step(struct site *site);
void custody_on_swap(struct site *site, uint16_t node);
/* The node's volume is destroyed, or the operator has had its data set aside. */
void custody_release(struct site *site, uint16_t node);
/* Needs a cluster with all copies. */
void custody_verify(struct site *site);

#endif
