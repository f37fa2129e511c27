/*
 * doors.h - the ways in that have no secret although another one has.
 *
 * Purpose: all protocols lead to the same keys, so such a node only looks protected. The log, the status, the live page
 *   and `slipring doctor` all show these sentences. Unix sockets are guarded by their permissions.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_DOORS_H
#define SLIPRINGD_CONFIG_DOORS_H

#include "slipringd/config/config.h"

/* Adds a warning for each, which names the port and the setting that closes it. */
void doors_warn(const struct config *config, struct problems *problems);

#endif
