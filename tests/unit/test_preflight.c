/* Unit tests of preflight's decisions that need no interface, and of reading one that is always there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "app/slipringd/log.h"
#include "app/slipringd/memory.h"
#include "app/slipringd/nic.h"
#include "app/slipringd/preflight.h"
#include "machine/xdp.h"

#define MIB (1ull << 20)

static bool no_huge;
static const char *obstacle;
static struct error error;

static enum status
decide(enum config_huge_pages wish, uint64_t need, uint64_t available)
{
	const struct config config = { .huge_pages = wish };
	const struct memory_supply supply = { .pages = { .default_kb = 2048, .count = 1,
		.pools = { { .size_kb = 2048, .all = { 100, available / (2 * MIB) } } } } };
	struct problems problems = { 0 };

	no_huge = memory_decide(&config, &supply, need, 0, obstacle, &problems) == 0;
	return preflight_verdict(&problems, &error);
}

static void
huge_pages_are_used_when_enough_are_free(void **state)
{
	(void)state;
	assert_int_equal(decide(HUGE_PAGES_AUTO, 60 * MIB, 64 * MIB), STATUS_OK);
	assert_false(no_huge);
	assert_int_equal(decide(HUGE_PAGES_AUTO, 64 * MIB, 64 * MIB), STATUS_OK);
	assert_false(no_huge);
	assert_int_equal(decide(HUGE_PAGES_YES, 60 * MIB, 64 * MIB), STATUS_OK);
	assert_false(no_huge);
	assert_int_equal(decide(HUGE_PAGES_NO, 60 * MIB, 64 * MIB), STATUS_OK);
	assert_true(no_huge);
}

static void
the_warning_about_growth_counts_the_tables_once(void **state)
{
	const struct config config = { .huge_pages = HUGE_PAGES_NO, .memory = 1000 * MIB };

	(void)state;
	for (uint64_t lacking = 0; lacking < 2; lacking++) {
		const struct memory_supply supply = { .pages.available_bytes = 1050 * MIB - lacking };
		struct problems problems = { 0 };

		memory_decide(&config, &supply, 250 * MIB, 200 * MIB, NULL, &problems);
		assert_int_equal(problems.count, lacking);
	}
}

static void
without_enough_it_goes_without_or_says_what_to_run(void **state)
{
	unsigned long long needed, page_kib, available, to_run;

	(void)state;
	assert_int_equal(decide(HUGE_PAGES_AUTO, 65 * MIB, 64 * MIB), STATUS_OK);
	assert_true(no_huge);
	assert_int_equal(decide(HUGE_PAGES_YES, 65 * MIB, 4 * MIB), STATUS_UNAVAILABLE);
	assert_int_equal(sscanf(error.text, "%llu huge pages of %llu KiB are needed and %llu are free: "
	    "sysctl -w vm.nr_hugepages=%llu", &needed, &page_kib, &available, &to_run), 4);
	assert_true(needed * page_kib * 1024 >= 65 * MIB && (needed - 1) * page_kib * 1024 < 65 * MIB);
	assert_int_equal(available, 4 * MIB / (page_kib * 1024));
	assert_true(to_run >= needed - available); /* on top of what there is */
}

static void
a_card_that_needs_huge_pages_does_not_start_without(void **state)
{
	(void)state;
	obstacle = "buffers must be in huge pages";
	assert_int_equal(decide(HUGE_PAGES_AUTO, 64 * MIB, 64 * MIB), STATUS_OK);
	assert_int_equal(decide(HUGE_PAGES_AUTO, 65 * MIB, 64 * MIB), STATUS_UNAVAILABLE);
	assert_non_null(strstr(error.text, "in huge pages, and too few are free: sysctl -w vm.nr_hugepages=101"));
	assert_int_equal(decide(HUGE_PAGES_NO, 64 * MIB, 64 * MIB), STATUS_UNAVAILABLE);
	obstacle = NULL;
}

static void
pages_of_any_size_count_as_far_as_the_node_may_map_them(void **state)
{
	struct memory_supply supply = { .pages = { .default_kb = 2048, .count = 2, .pools = {
		{ .size_kb = PAGES_GIANT_KB, .all = { 100, 100 }, .nodes = { { 100, 100 } } },
		{ .size_kb = 2048, .all = { 50, 50 }, .nodes = { { 50, 50 } } } } } };

	(void)state;
	assert_int_equal(memory_page_kb(&supply, 100 * MIB), 2048);
	assert_int_equal(memory_page_kb(&supply, 101 * MIB), PAGES_GIANT_KB);
	assert_int_equal(memory_page_kb(&supply, 70000 * MIB), 0);
	supply.limits.giant_bytes = 1;
	assert_int_equal(memory_page_kb(&supply, 101 * MIB), 0);
}

static void
xdp_has_conditions_on_the_cards_of_clouds(void **state)
{
	static const struct {
		const char *driver;
		enum xdp_offer offer;
		uint32_t most;
	} cards[] = { { "ena", XDP_OFFER_UNKNOWN, 4 }, { "ena", XDP_OFFER_NO, 4 }, { "ena", XDP_OFFER_YES, 6 },
		{ "gve", XDP_OFFER_UNKNOWN, 8 }, { "gve", XDP_OFFER_NO, 0 }, { "gve", XDP_OFFER_YES, 4 },
		{ "ice", XDP_OFFER_UNKNOWN, 8 } };
	const struct link link = { .name = "eth1", .queues = 6, .queues_max = 8 };

	(void)state;
	for (size_t i = 0; i < sizeof cards / sizeof *cards; i++)
		for (uint32_t queues = 1; queues <= link.queues_max; queues++)
			assert_int_equal(xdp_check(cards[i].driver, &link, cards[i].offer, queues, &error) == STATUS_OK,
			    queues <= cards[i].most);
}

static void
the_loopback_interface_is_read(void **state)
{
	struct nic nic;

	(void)state;
	assert_int_equal(nic_read("lo", &nic, &error), STATUS_OK);
	assert_int_equal(nic.xdp_program, 0);
	assert_true(nic.rx_queues >= 1);
	assert_false(nic.default_route);
	assert_true(nic.loopback);
	assert_int_equal(nic_read("nosuch0", &nic, &error), STATUS_UNAVAILABLE);
	assert_non_null(strstr(error.text, "nosuch0: No such device"));
}

static void
expect_refusal(const char *driver, const char *interface, const char *expected)
{
	struct config config = { .workers = 1, .interfaces = { .count = interface ? 1 : 0 } };
	struct io_profile profile = { .name = "p", .queues = 1 };
	struct preflight preflight;

	snprintf(profile.driver, sizeof profile.driver, "%s", driver);
	snprintf(config.run_dir, sizeof config.run_dir, "/tmp");
	snprintf(config.control_socket, sizeof config.control_socket, "/tmp/test_preflight.none");
	if (interface)
		snprintf(config.interfaces.values[0], VALUE_ITEM_SIZE, "%s", interface);
	assert_int_not_equal(preflight_run(&preflight, &config, &profile, &error), STATUS_OK);
	if (!strstr(error.text, expected))
		fail_msg("%s\nlacks: %s", error.text, expected);
	assert_int_equal(preflight.lock_count, 0);
}

static void
cards_and_sockets_that_are_not_there_are_refused(void **state)
{
	char file[64];

	(void)state;
	expect_refusal("net_af_packet", NULL, "no interface is given");
	expect_refusal("net_af_packet", "lo",
	    geteuid() == 0 ? "interface lo is the loopback and no network card" : "needs rights this process lacks");
	expect_refusal("pci", "ffff:ff:1f.7", "there is no network card ffff:ff:1f.7");
	expect_refusal("pci", "../../../etc", "there is no network card");
	expect_refusal("net_virtio_user", "/nonexistent/s", "no vhost-user socket /nonexistent/s: start the switch first");
	snprintf(file, sizeof file, "/tmp/test_preflight.%d", (int)getpid());
	fclose(fopen(file, "w"));
	expect_refusal("net_vhost", file, "exists and is not a socket; remove it or give another path");
	expect_refusal("net_virtio_user", file, "there is no vhost-user socket");
	unlink(file);
}

static void
an_interface_is_locked_until_it_is_released(void **state)
{
	struct config config = { .workers = 1, .interfaces = { .count = 1 } }, other;
	struct io_profile profile = { .name = "vhost", .driver = "net_vhost", .queues = 1 };
	struct preflight first, second;

	(void)state;
	snprintf(config.run_dir, sizeof config.run_dir, "/tmp");
	snprintf(config.control_socket, sizeof config.control_socket, "/tmp/test_preflight.none");
	snprintf(config.interfaces.values[0], VALUE_ITEM_SIZE, "/tmp/test_vhost.%d", (int)getpid());
	assert_int_equal(preflight_run(&first, &config, &profile, &error), STATUS_OK);
	assert_int_equal(first.lock_count, 1);
	other = config;
	assert_int_equal(preflight_run(&second, &other, &profile, &error), STATUS_UNAVAILABLE);
	assert_non_null(strstr(error.text, "is in use by another slipringd, process "));
	preflight_release(&first);
	assert_int_equal(preflight_run(&second, &other, &profile, &error), STATUS_OK);
	preflight_release(&second);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(huge_pages_are_used_when_enough_are_free),
		cmocka_unit_test(the_warning_about_growth_counts_the_tables_once),
		cmocka_unit_test(without_enough_it_goes_without_or_says_what_to_run),
		cmocka_unit_test(a_card_that_needs_huge_pages_does_not_start_without),
		cmocka_unit_test(pages_of_any_size_count_as_far_as_the_node_may_map_them),
		cmocka_unit_test(xdp_has_conditions_on_the_cards_of_clouds),
		cmocka_unit_test(the_loopback_interface_is_read),
		cmocka_unit_test(cards_and_sockets_that_are_not_there_are_refused),
		cmocka_unit_test(an_interface_is_locked_until_it_is_released),
	};

	return cmocka_run_group_tests_name("preflight", tests, NULL, NULL);
}
