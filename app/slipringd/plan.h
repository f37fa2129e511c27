/*
 * plan.h - prints the CPUs, interfaces and memory that a node would use.
 *
 * Purpose: tools that check the machine (`slipring doctor`) need not repeat the daemon's decisions.
 * Threads: main thread.
 */
#ifndef SLIPRINGD_PLAN_H
#define SLIPRINGD_PLAN_H

#include <stdio.h>

#include "io/io.h"
#include "slipringd/config/config.h"

/*
 * Prints one JSON object. If the configuration does not fit this machine, prints an error to stderr and returns false.
 */
bool plan_print(const struct config *config, const struct io_profile *profile, FILE *out);

#endif
