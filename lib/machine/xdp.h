/*
 * xdp.h - the conditions under which a kernel driver accepts an XDP program.
 *
 * Purpose: if a driver knows XDP and refuses a program, the kernel does not fall back to generic XDP, and DPDK reports
 *   only "Invalid argument". The drivers of Amazon's and Google's cards refuse in their default state.
 * Source: Linux 6.12, ena_xdp_allowed() and gve's verify_xdp_configuration().
 * Threads: any. Memory: by value.
 */
#ifndef MACHINE_XDP_H
#define MACHINE_XDP_H

#include "base/status.h"
#include "machine/link.h"

/* The values that DPDK's guide to AF_XDP pairs with preferred busy polling, which a node uses on a physical card. */
enum { XDP_DEFERRED_IRQS = 2, XDP_FLUSH_TIMEOUT_NS = 200000 };

/* Whether the driver offers XDP in the interface's present state. Linux reports that from 6.3 on. */
enum xdp_offer { XDP_OFFER_UNKNOWN, XDP_OFFER_NO, XDP_OFFER_YES };

/* Only the drivers that have conditions are asked. */
enum xdp_offer xdp_read_offer(const struct link *link);
/* The most queues with which the driver accepts a program under every kernel. */
uint32_t xdp_queues_advised(const char *driver, const struct link *link);
/* Whether the driver will accept a program once the interface has so many queues. The error names a remedy. */
enum status xdp_check(const char *driver, const struct link *link, enum xdp_offer offer, uint32_t queues,
    struct error *error) MUST_USE;
uint32_t xdp_mtu_max(const char *driver, enum xdp_offer offer);
bool xdp_forbids_lro(const char *driver, enum xdp_offer offer);

#endif
