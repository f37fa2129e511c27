/*
 * check_nic.h - checks that the node may take a kernel interface, and that its profile will work there.
 *
 * Threads: main thread. Memory: by value. Nothing is changed.
 */
#ifndef SLIPRINGD_CHECK_NIC_H
#define SLIPRINGD_CHECK_NIC_H

#include "slipringd/config/config.h"
#include "io/io.h"
#include "nic.h"

/* Adds every problem of the interface to `problems`. */
void check_nic(
    const struct config *config, const struct io_profile *profile, const char *interface, struct problems *problems);
/* Returns the number of workers that open a queue of this interface. */
uint32_t check_queues_wanted(const struct config *config, const char *interface);

#endif
