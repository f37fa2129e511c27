/*
 * late_network.h - under a service manager, waits for addresses and interfaces that a boot provides late.
 *
 * Purpose: network-online.target does not wait for every address. A node that failed at once would use up the unit's
 *   StartLimitBurst within seconds, and systemd would give up for good. Starts that each wait ten seconds stay below
 *   that limit, so systemd repeats them until the network is there. A mistyped address still gets its error.
 * Threads: main thread, with the signals blocked. Memory: static.
 */
#ifndef SLIPRINGD_LATE_NETWORK_H
#define SLIPRINGD_LATE_NETWORK_H

#include "io/io.h"
#include "slipringd/config/config.h"

/* Also returns when a signal asks for a stop. The start reports what is still missing then. */
void late_network_await(const struct config *config, const struct io_profile *profile);

#endif
