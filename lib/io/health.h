/*
 * health.h - whether a device still works, according to its driver; private to lib/io.
 *
 * Purpose: ENA cards and virtual functions stop when their host resets them, and their drivers only raise an event.
 *   Other drivers report that the card was removed, or that they are recovering it themselves.
 * Rejected: rte_eth_dev_reset(). It discards the queues under the workers and their interrupt descriptors, and many
 *   drivers lack it. A new process takes the one path that every start exercises.
 * Threads: drivers raise events on any thread. Memory: one word for each of DPDK's ports.
 */
#ifndef IO_HEALTH_H
#define IO_HEALTH_H

#include "io/port.h"

/* Subscribes to the events of the port's device. Call it before the device is configured. */
enum status health_subscribe(const struct port *port, struct error *error) MUST_USE ON_MAIN;
/* Finds the driver's counters of fatal errors. Call it when the device has started with `queues` queues. */
void health_find_counters(struct port *port, uint32_t queues) ON_MAIN;
/* False once the device has failed, and while its driver recovers it: it must not be queried then. Any thread. */
bool health_is_good(const struct port *port);

#endif
