#include "io/health.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <rte_cycles.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_timer.h>

enum { RECOVERING = 1, NEEDS_RESET = 2, REMOVED = 4, RECOVERY_FAILED = 8, BAD_DESCRIPTOR = 16 };

/* Indexed by DPDK's port number, so that an event which races with port_close() touches no freed memory. */
static _Atomic uint32_t flags[RTE_MAX_ETHPORTS];
static atomic_bool has_link[RTE_MAX_ETHPORTS];

static pthread_mutex_t query_lock = PTHREAD_MUTEX_INITIALIZER;

static int
on_event(uint16_t id, enum rte_eth_event_type event, void *argument, void *result)
{
	(void)argument;
	(void)result;
	if (event == RTE_ETH_EVENT_RECOVERY_SUCCESS)
		flags[id] &= ~(uint32_t)RECOVERING;
	else if (event == RTE_ETH_EVENT_ERR_RECOVERING)
		flags[id] |= RECOVERING;
	else if (event == RTE_ETH_EVENT_RECOVERY_FAILED)
		flags[id] |= RECOVERY_FAILED;
	else
		flags[id] |= event == RTE_ETH_EVENT_INTR_RMV ? REMOVED : NEEDS_RESET;
	return 0;
}

enum status
health_subscribe(const struct port *port, struct error *error)
{
	static const enum rte_eth_event_type events[] = { RTE_ETH_EVENT_INTR_RESET, RTE_ETH_EVENT_INTR_RMV,
		RTE_ETH_EVENT_ERR_RECOVERING, RTE_ETH_EVENT_RECOVERY_SUCCESS, RTE_ETH_EVENT_RECOVERY_FAILED };
	int rc = 0;

	flags[port->id] = 0;
	for (size_t i = 0; rc == 0 && i < RTE_DIM(events); i++)
		rc = rte_eth_dev_callback_register(port->id, events[i], on_event, NULL);
	if (rc == 0)
		return STATUS_OK;
	return error_set(error, STATUS_UNAVAILABLE, "interface %s: cannot subscribe to the card's events: %s",
	    port->interface, rte_strerror(-rc));
}

void
health_forget_reset(const struct port *port)
{
	flags[port->id] &= ~(uint32_t)NEEDS_RESET;
}

/*
 * When ENA's driver meets a bad descriptor in a burst, it marks the card for a reset. Its watchdog then returns early
 * for good, without raising the event (ena_timer_wd_callback). Only these counters show it. DPDK 22.11 lacks
 * bad_desc and unknown_error.
 */
void
health_find_counters(struct port *port, uint32_t queues)
{
	static const char *const names[PORT_FATAL_PER_QUEUE][2] = { { "rx", "bad_desc_num" }, { "rx", "bad_req_id" },
		{ "rx", "bad_desc" }, { "rx", "unknown_error" }, { "tx", "bad_req_id" }, { "tx", "prepare_ctx_err" } };
	char name[RTE_ETH_XSTATS_NAME_SIZE];
	struct rte_eth_dev_info info;

	if (rte_eth_dev_info_get(port->id, &info) != 0 || strcmp(info.driver_name, "net_ena") != 0)
		return;
	for (uint32_t queue = 0; queue < queues; queue++)
		for (size_t i = 0; i < RTE_DIM(names); i++) {
			snprintf(name, sizeof name, "%s_q%u_%s", names[i][0], queue, names[i][1]);
			if (rte_eth_xstats_get_id_by_name(port->id, name, &port->fatal_ids[port->fatal_count]) == 0)
				port->fatal_count++;
		}
}

bool
health_is_good(const struct port *port)
{
	return flags[port->id] == 0;
}

void
health_read_link(const struct port *port)
{
	struct rte_eth_link link = { 0 };

	/* The drivers of kernel interfaces say "up" whatever the cable does. */
	if (strcmp(port->driver, "pci") != 0 && port->netdev.socket >= 0) {
		has_link[port->id] = netdev_is_running(&port->netdev);
		return;
	}
	pthread_mutex_lock(&query_lock);
	if (health_is_good(port))
		has_link[port->id] = rte_eth_link_get_nowait(port->id, &link) != 0 || link.link_status;
	pthread_mutex_unlock(&query_lock);
}

bool
health_has_link(const struct port *port)
{
	return has_link[port->id];
}

/* A failed reading repeats the previous one, because a counter that falls and rises again would look like losses. */
void
health_read_losses(struct port *port, struct port_info *info)
{
	struct rte_eth_stats stats;

	pthread_mutex_lock(&query_lock);
	if (health_is_good(port) && rte_eth_stats_get(port->id, &stats) == 0) {
		port->rx_missed = stats.imissed;
		port->rx_nombuf = stats.rx_nombuf;
		port->tx_errors = stats.oerrors;
	}
	info->rx_missed = port->rx_missed;
	info->rx_nombuf = port->rx_nombuf;
	info->tx_errors = port->tx_errors;
	pthread_mutex_unlock(&query_lock);
}

static bool
has_fatal_count(const struct port *port)
{
	uint64_t values[RTE_DIM(port->fatal_ids)], any = 0;
	int count = (int)port->fatal_count;

	if (count == 0 || rte_eth_xstats_get_by_id(port->id, port->fatal_ids, values, port->fatal_count) != count)
		return false;
	for (int i = 0; i < count; i++)
		any |= values[i];
	return any != 0;
}

const char *
port_failure(const struct port *port)
{
	uint32_t found;

	pthread_mutex_lock(&query_lock);
	/* Mellanox' drivers raise the event for a removal only if the port was configured for it. */
	if (port->owns_device && health_is_good(port) && rte_eth_dev_is_removed(port->id))
		flags[port->id] |= REMOVED;
	if (health_is_good(port) && has_fatal_count(port))
		flags[port->id] |= BAD_DESCRIPTOR;
	pthread_mutex_unlock(&query_lock);
	found = flags[port->id];
	if (found & REMOVED)
		return "the card was removed";
	if (found & RECOVERY_FAILED)
		return "the driver could not recover the card from an error";
	if (found & BAD_DESCRIPTOR)
		return "the card needs a reset after a bad descriptor";
	return found & NEEDS_RESET ? "the card needs a reset" : NULL;
}

/*
 * ENA's watchdog declares a card failed when its last keep-alive message is 3 s old. After the process was stopped,
 * that message is still waiting for DPDK's interrupt thread. So the first call after a gap is skipped to let that
 * thread run. rte_timer_manage() does nothing unless a driver has initialized the timer library.
 */
void
io_run_timers(void)
{
	static uint64_t last_cycles;
	static bool skipped;
	uint64_t cycles = rte_get_timer_cycles();

	skipped = !skipped && cycles - last_cycles > rte_get_timer_hz();
	last_cycles = cycles;
	if (skipped)
		return;
	pthread_mutex_lock(&query_lock);
	rte_timer_manage();
	pthread_mutex_unlock(&query_lock);
}
