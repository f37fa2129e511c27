/* What a device is asked for, by what it says of itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include <rte_version.h>

#include "io/device.h"
#include "io/dma.h"

static void
flows_are_spread_under_a_key_that_nobody_knows(void **state)
{
	const struct rte_eth_dev_info info = { .hash_key_size = 52, .flow_type_rss_offloads = RTE_ETH_RSS_NONFRAG_IPV4_TCP };
	uint8_t keys[2][DEVICE_RSS_KEY_MAX] = { 0 };
	struct rte_eth_rss_conf rss;

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		rss = device_rss(&info, keys[i]);
		assert_ptr_equal(rss.rss_key, keys[i]);
		assert_int_equal(rss.rss_key_len, 52);
		assert_int_equal(rss.rss_hf, RTE_ETH_RSS_NONFRAG_IPV4_TCP);
	}
	assert_memory_not_equal(keys[0], keys[1], 52);
	assert_int_equal(keys[0][52], 0);
}

static void
a_device_that_takes_no_key_keeps_its_own(void **state)
{
	const struct rte_eth_dev_info none = { .hash_key_size = 0 }, longer = { .hash_key_size = DEVICE_RSS_KEY_MAX + 1 };
	uint8_t key[DEVICE_RSS_KEY_MAX];

	(void)state;
	assert_null(device_rss(&none, key).rss_key);
	assert_null(device_rss(&longer, key).rss_key);
}

static void
udp_is_spread_by_addresses_where_ports_are_not_hashed(void **state)
{
	/* vmxnet3 before hardware version 4; it also takes a key of 40 bytes, and does not say so. */
	const struct rte_eth_dev_info old = { .driver_name = "net_vmxnet3",
		.flow_type_rss_offloads = RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_IPV6 | RTE_ETH_RSS_NONFRAG_IPV4_TCP };
	const struct rte_eth_dev_info full = { .flow_type_rss_offloads = RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_NONFRAG_IPV4_UDP };
	const struct rte_eth_dev_info none = { .flow_type_rss_offloads = 0 };
	uint8_t key[DEVICE_RSS_KEY_MAX];

	(void)state;
	assert_int_equal(device_rss(&old, key).rss_hf, old.flow_type_rss_offloads);
	assert_int_equal(device_rss(&old, key).rss_key_len, 40);
	assert_int_equal(device_rss(&full, key).rss_hf, RTE_ETH_RSS_NONFRAG_IPV4_UDP);
	assert_int_equal(device_rss(&none, key).rss_hf, 0);
}

/* A folder as /sys/bus/pci/devices, with one card. */
static void
plug(const char *folder, const char *address, const char *driver, const char *group)
{
	char path[256];
	FILE *file;

	snprintf(path, sizeof path, "%s/%s", folder, address);
	assert_int_equal(mkdir(path, 0700), 0);
	snprintf(path, sizeof path, "%s/%s/driver", folder, address);
	if (driver)
		assert_int_equal(symlink(driver, path), 0);
	if (!group)
		return;
	snprintf(path, sizeof path, "%s/%s/iommu_group", folder, address);
	assert_int_equal(mkdir(path, 0700), 0);
	snprintf(path, sizeof path, "%s/%s/iommu_group/name", folder, address);
	file = fopen(path, "w");
	assert_non_null(file);
	fprintf(file, "%s\n", group);
	fclose(file);
}

static void
cards_without_an_iommu_want_physical_addresses(void **state)
{
	char folder[] = "/tmp/slipring-test-XXXXXX", command[64];

	(void)state;
	assert_non_null(mkdtemp(folder));
	plug(folder, "0000:00:01.0", "../../../bus/pci/drivers/vfio-pci", NULL);
	plug(folder, "0000:00:02.0", "../../../bus/pci/drivers/vfio-pci", "vfio-noiommu");
	plug(folder, "0000:00:03.0", "../../../bus/pci/drivers/uio_pci_generic", NULL);
	plug(folder, "0000:00:04.0", "../../../bus/pci/drivers/igb_uio", NULL);
	plug(folder, "0000:00:05.0", "../../../bus/pci/drivers/mlx5_core", NULL);
	assert_int_equal(device_binding(folder, "0000:00:01.0"), DEVICE_VFIO);
	assert_int_equal(device_binding(folder, "0000:00:02.0"), DEVICE_NOIOMMU);
	assert_int_equal(device_binding(folder, "0000:00:03.0"), DEVICE_UIO);
	assert_int_equal(device_binding(folder, "0000:00:04.0"), DEVICE_UIO);
	assert_int_equal(device_binding(folder, "0000:00:05.0"), DEVICE_KERNEL);
	assert_int_equal(device_binding(folder, "635a7ae3-091e-4410-ad59-667c4f8c04c3"), DEVICE_VMBUS);
	assert_false(device_is_physical(DEVICE_VFIO) || device_is_physical(DEVICE_KERNEL));
	assert_true(device_is_physical(DEVICE_NOIOMMU) && device_is_physical(DEVICE_UIO) && device_is_physical(DEVICE_VMBUS));
	snprintf(command, sizeof command, "rm -r %s", folder);
	assert_int_equal(system(command), 0);
}

static void
run_in(const char *folder, const char *script)
{
	char command[512];

	snprintf(command, sizeof command, "cd %s && %s", folder, script);
	assert_int_equal(system(command), 0);
}

static void
small_pages_must_fit_into_the_mappings_of_vfio(void **state)
{
	const uint32_t merging = RTE_VERSION_NUM(22, 11, 11, 99), later = RTE_VERSION_NUM(24, 11, 0, 99);
	struct io_config config = { .worker_count = 1, .interfaces = { "0000:00:01.0" }, .profile.driver = "pci" };
	char root[] = "/tmp/slipring-test-XXXXXX", cards[64];
	struct error error;

	(void)state;
	assert_non_null(mkdtemp(root));
	run_in(root, "mkdir -p ." DEVICE_PCI_FOLDER " sys/module/vfio_iommu_type1/parameters");
	snprintf(cards, sizeof cards, "%s" DEVICE_PCI_FOLDER, root);
	plug(cards, "0000:00:01.0", "vfio-pci", NULL);
	plug(cards, "0000:00:02.0", "igb_uio", NULL);
	config.memory_mb = 255;
	assert_int_equal(dma_check_small_pages(root, later, &config, &error), STATUS_OK);
	config.memory_mb = 256;
	assert_int_equal(dma_check_small_pages(root, merging, &config, &error), STATUS_OK);
	assert_int_equal(dma_check_small_pages(root, later, &config, &error), STATUS_NO_MEMORY);
	assert_non_null(strstr(error.text, "vfio maps at most 255 MiB of small pages"));
	run_in(root, "echo 512000 >sys/module/vfio_iommu_type1/parameters/dma_entry_limit");
	assert_int_equal(dma_check_small_pages(root, later, &config, &error), STATUS_OK);
	strcpy(config.interfaces[0], "0000:00:02.0");
	assert_int_equal(dma_check_small_pages(root, merging, &config, &error), STATUS_NO_MEMORY);
	run_in(root, "rm -r \"$PWD\"");
}

static void
interrupts_are_requested_only_where_they_work(void **state)
{
	/* The capabilities of power management at 0x40, and of MSI-X with 9 vectors at 0x70. */
	const uint8_t space[256] = { [0x34] = 0x40, [0x40] = 0x01, 0x70, [0x70] = 0x11, 0x00, 0x08, 0x80 };
	char folder[] = "/tmp/slipring-test-XXXXXX", path[64];
	FILE *file;

	(void)state;
	assert_non_null(mkdtemp(folder));
	plug(folder, "card", "vfio-pci", NULL);
	assert_null(device_interrupt_obstacle(folder, "card", "net_iavf", 4));
	assert_non_null(device_interrupt_obstacle(folder, "card", "net_iavf", 5));
	snprintf(path, sizeof path, "%s/card/config", folder);
	assert_non_null(file = fopen(path, "w"));
	assert_int_equal(fwrite(space, sizeof space, 1, file), 1);
	fclose(file);
	assert_null(device_interrupt_obstacle(folder, "card", "net_iavf", 8));
	assert_non_null(device_interrupt_obstacle(folder, "card", "net_iavf", 9));
	assert_non_null(device_interrupt_obstacle(folder, "card", "net_i40e", 1));
	assert_null(device_interrupt_obstacle(folder, "card", "net_ice", 16));
	run_in(folder, "rm -r \"$PWD\"");
}

static void
arguments_of_the_profile_reach_the_device(void **state)
{
	struct io_config config = { .worker_count = 1, .interfaces = { "lo" }, .profile = { .driver = "net_af_xdp",
		.arguments = "iface={interface},start_queue={queue},busy_budget=0" } };
	char text[128];

	(void)state;
	device_arguments(&config, 0, text, sizeof text);
	assert_string_equal(text, "iface=lo,start_queue=0,busy_budget=0"); /* no card: its driver does not sleep */
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(flows_are_spread_under_a_key_that_nobody_knows),
		cmocka_unit_test(a_device_that_takes_no_key_keeps_its_own),
		cmocka_unit_test(udp_is_spread_by_addresses_where_ports_are_not_hashed),
		cmocka_unit_test(cards_without_an_iommu_want_physical_addresses),
		cmocka_unit_test(small_pages_must_fit_into_the_mappings_of_vfio),
		cmocka_unit_test(interrupts_are_requested_only_where_they_work),
		cmocka_unit_test(arguments_of_the_profile_reach_the_device),
	};

	return cmocka_run_group_tests_name("devices", tests, NULL, NULL);
}
