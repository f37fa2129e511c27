/*
 * doors.h - the ports that the user has left open, although the node has a secret for clients.
 *
 * Purpose: such a port is mostly meant for a transition, and is easily forgotten. The log, the status, the live page
 *   and `slipring doctor` all show these sentences.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_DOORS_H
#define SLIPRINGD_CONFIG_DOORS_H

#include "slipringd/config/config.h"

/* Adds a warning for each, which names the port and the setting that closes it. */
void doors_warn(const struct config *config, struct problems *problems);

#endif
