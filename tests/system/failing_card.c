/*
 * failing_card.c - linked into a copy of slipringd, makes its first virtual device fail like a real NIC.
 *
 * Like ENA's driver, it starts a periodic DPDK timer with the device and raises events from that timer. CARD_FAULT
 * names a file that selects the event, or a counter to raise. With CARD_OF_22_11 the card has only the counters of that
 * DPDK. The linker routes the daemon's calls to the __wrap_ functions (scripts/build.mk).
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_timer.h>

#include "base/check.h"

enum { FIRST_COUNTER_ID = 1000 };

/* ENA's counters of a failure in DPDK 24.11. Those of 22.11 come first. */
static const char *const counter_names[] = { "rx_q0_bad_desc_num", "rx_q0_bad_req_id", "tx_q0_bad_req_id",
	"tx_q0_prepare_ctx_err", "rx_q0_bad_desc", "rx_q0_unknown_error" };
enum { COUNTERS_OF_22_11 = 4 };

/* DPDK's interface for drivers, whose header is not installed. The array begins with port 0. */
extern char rte_eth_devices[];
int rte_eth_dev_callback_process(void *device, enum rte_eth_event_type event, void *result);

static struct rte_timer timer;
static uint64_t counts[RTE_DIM(counter_names)];

static void
on_timer(struct rte_timer *expired, void *path)
{
	static const struct { const char *name; enum rte_eth_event_type event; } events[] = {
		{ "reset", RTE_ETH_EVENT_INTR_RESET },
		{ "removed", RTE_ETH_EVENT_INTR_RMV },
		{ "recovering", RTE_ETH_EVENT_ERR_RECOVERING },
		{ "recovered", RTE_ETH_EVENT_RECOVERY_SUCCESS },
		{ "not-recovered", RTE_ETH_EVENT_RECOVERY_FAILED },
	};
	FILE *file = fopen(path, "r");
	char fault[32] = "";

	(void)expired;
	if (!file)
		return;
	if (fgets(fault, sizeof fault, file))
		for (size_t i = 0; i < RTE_DIM(counts); i++)
			counts[i] += strcmp(fault, counter_names[i]) == 0;
	fclose(file);
	for (size_t i = 0; i < RTE_DIM(events); i++)
		if (strcmp(fault, events[i].name) == 0)
			rte_eth_dev_callback_process(rte_eth_devices, events[i].event, NULL);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names. */
int __real_rte_eth_dev_start(uint16_t id);
int __real_rte_eth_dev_info_get(uint16_t id, struct rte_eth_dev_info *info);
int __real_rte_eth_dev_configure(uint16_t id, uint16_t rx, uint16_t tx, const struct rte_eth_conf *conf);

/* iavf raises this event when it asks its host for more queues. */
int
__wrap_rte_eth_dev_configure(uint16_t id, uint16_t rx, uint16_t tx, const struct rte_eth_conf *conf)
{
	if (getenv("CARD_RESETS_FOR_QUEUES"))
		rte_eth_dev_callback_process(rte_eth_devices, RTE_ETH_EVENT_INTR_RESET, NULL);
	return __real_rte_eth_dev_configure(id, rx, tx, conf);
}

int
__wrap_rte_eth_dev_start(uint16_t id)
{
	if (id == 0) {
		CHECK(rte_timer_subsystem_init() == 0);
		rte_timer_init(&timer);
		rte_timer_reset_sync(&timer, rte_get_timer_hz() / 10, PERIODICAL, rte_lcore_id(), on_timer,
		    getenv("CARD_FAULT"));
	}
	return __real_rte_eth_dev_start(id);
}

int
__wrap_rte_eth_dev_info_get(uint16_t id, struct rte_eth_dev_info *info)
{
	int rc = __real_rte_eth_dev_info_get(id, info);

	if (id == 0)
		info->driver_name = "net_ena";
	return rc;
}

int
__wrap_rte_eth_xstats_get_id_by_name(uint16_t id, const char *name, uint64_t *counter)
{
	size_t known = getenv("CARD_OF_22_11") ? COUNTERS_OF_22_11 : RTE_DIM(counter_names);

	(void)id;
	for (size_t i = 0; i < known; i++)
		if (strcmp(name, counter_names[i]) == 0) {
			*counter = FIRST_COUNTER_ID + i;
			return 0;
		}
	return -EINVAL;
}

int
__wrap_rte_eth_xstats_get_by_id(uint16_t id, const uint64_t *counters, uint64_t *values, unsigned count)
{
	(void)id;
	for (unsigned i = 0; i < count; i++)
		values[i] = counts[counters[i] - FIRST_COUNTER_ID];
	return (int)count;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
