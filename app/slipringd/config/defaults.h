/*
 * defaults.h - settings whose values follow from others.
 *
 * Purpose: a node without a network card has other defaults than config.def's, and port_offset shifts every port.
 * Threads: the main thread. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_DEFAULTS_H
#define SLIPRINGD_CONFIG_DEFAULTS_H

#include "slipringd/config/config.h"

/* Called once by config_load(), after all sources have been read and before config_verify(). */
void config_derive(struct config *config, struct problems *problems);

#endif
