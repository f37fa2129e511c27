/*
 * health.h - whether a device still works, according to its driver; private to lib/io.
 *
 * Purpose: ENA cards and virtual functions stop when their host resets them, and their drivers only raise an event.
 *   Other drivers report that the card was removed, or that they are recovering it themselves.
 * Rejected: rte_eth_dev_reset(). It discards the queues under the workers and their interrupt descriptors, and many
 *   drivers lack it. A new process takes the one path that every start exercises.
 * Threads: drivers raise events on any thread. DPDK forbids parallel calls on a device, and gve's admin queue has no
 *   lock, so all queries of running devices are here, under one lock. Memory: two words for each of DPDK's ports.
 */
#ifndef IO_HEALTH_H
#define IO_HEALTH_H

#include "io/port.h"

/* Subscribes to the events of the port's device. Call it before the device is configured. */
enum status health_subscribe(const struct port *port, struct error *error) MUST_USE ON_MAIN;
/*
 * Call this just before the device starts. To get more queues, iavf has the host reset the function while it is being
 * configured, and reports that like any other reset.
 */
void health_forget_reset(const struct port *port) ON_MAIN;
/* Finds the driver's counters of fatal errors. Call it when the device has started with `queues` queues. */
void health_find_counters(struct port *port, uint32_t queues) ON_MAIN;
/* False once the device has failed, and while its driver recovers it: it must not be queried then. Any thread. */
bool health_is_good(const struct port *port);
/* Asks for the device's link, which takes some drivers milliseconds. health_has_link() repeats the answer. */
void health_read_link(const struct port *port);
bool health_has_link(const struct port *port);
/* Fills in rx_missed, rx_nombuf and tx_errors. Any thread. */
void health_read_losses(struct port *port, struct port_info *info);

#endif
