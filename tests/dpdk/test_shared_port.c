/* Two workers on one device, as on a PCI NIC. A ring device with two queues simulates the NIC. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <rte_eth_ring.h>
#include <rte_ethdev.h>

#include "io/io.h"
#include "tests/dpdk/eal.h"

static uint64_t missed;
static bool unreadable, is_linked = true;
static uint32_t link_queries;

/* The linker routes the library's calls here (scripts/build.mk). */
int /* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__wrap_rte_eth_stats_get(uint16_t id, struct rte_eth_stats *stats)
{
	(void)id;
	*stats = (struct rte_eth_stats){ 0 };
	if (unreadable)
		return -EIO;
	*stats = (struct rte_eth_stats){ .imissed = missed, .rx_nombuf = 2 * missed, .oerrors = 3 * missed };
	return 0;
}

int /* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__wrap_rte_eth_link_get_nowait(uint16_t id, struct rte_eth_link *link)
{
	(void)id;
	link_queries++;
	link->link_status = is_linked;
	return 0;
}

static void
expect_link_from_one_query(struct port *const ports[2])
{
	link_queries = 0;
	for (uint32_t i = 0; i < 2; i++)
		assert_int_equal(port_read_link(ports[i]), is_linked);
	assert_int_equal(link_queries, 1);
}

static void
expect_sums(struct port *const ports[2], uint64_t expected)
{
	struct port_info first, second;

	port_info(ports[0], &first);
	port_info(ports[1], &second);
	assert_true(first.port == second.port && first.queue == 0 && second.queue == 1);
	assert_int_equal(first.rx_missed + second.rx_missed, expected);
	assert_int_equal(first.rx_nombuf + second.rx_nombuf, 2 * expected);
	assert_int_equal(first.tx_errors + second.tx_errors, 3 * expected);
}

static void
drops_and_the_link_are_read_once_for_the_device(void **state)
{
	static const struct io_config config = { .worker_count = 2, .no_huge = true,
		.interfaces = { "net_ring_card", "net_ring_card" },
		.profile = { .driver = "pci", .rx_descriptors = 64, .tx_descriptors = 64, .mbufs = 2048 } };
	struct rte_ring *rings[] = { rte_ring_create("q0", 64, 0, 0), rte_ring_create("q1", 64, 0, 0) };
	struct port *ports[2];
	struct error error;
	uint8_t mac[6];

	(void)state;
	assert_true(rte_eth_from_rings("card", rings, 2, rings, 2, 0) >= 0);
	for (uint32_t i = 0; i < 2; i++)
		if (!(ports[i] = port_open(&config, i, mac, &error)))
			fail_msg("%s", error.text);
	missed = 8;
	expect_sums(ports, 8);
	unreadable = true;
	expect_sums(ports, 8);
	expect_link_from_one_query(ports);
	is_linked = false;
	expect_link_from_one_query(ports);
	port_stop(ports[0]);
	port_close(ports[1]);
	port_close(ports[0]);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drops_and_the_link_are_read_once_for_the_device),
	};

	eal_start();
	return cmocka_run_group_tests_name("shared port", tests, NULL, NULL);
}
