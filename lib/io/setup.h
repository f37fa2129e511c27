/*
 * setup.h - configures a port's device before it starts; private to lib/io.
 *
 * Purpose: only features that the device advertises are requested. If it still rejects one, the error names the setting
 *   or the command that fixes the problem.
 * Threads: main thread.
 */
#ifndef IO_SETUP_H
#define IO_SETUP_H

#include "io/port.h"

/*
 * Call these in order. setup_device() sets queue count, offloads and MTU, which a device's first port does for all its
 * ports. The other two create the port's buffers and its queue.
 */
enum status setup_device(struct port *port, const struct io_config *config, struct error *error) MUST_USE ON_MAIN;
enum status setup_pools(struct port *port, const struct io_config *config, struct error *error) MUST_USE ON_MAIN;
enum status setup_queue(struct port *port, const struct io_config *config, struct error *error) MUST_USE ON_MAIN;

#endif
