/* The list of network devices, read from a tree that looks like /sys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "machine/device.h"

static char root[] = "/tmp/slipring-device-XXXXXX";

/* Creates a card's folder in the tree. `driver` and `group` may be "". */
static void
make_card(const char *bus, const char *id, const char *facts, const char *driver, const char *group)
{
	char command[1024];

	snprintf(command, sizeof command, "set -e; d=%s/sys/bus/%s/devices/%s; mkdir -p $d; cd $d; %s; "
	    "[ -z '%s' ] || ln -s ../../drivers/%s driver; "
	    "[ -z '%s' ] || ln -s ../../../../kernel/iommu_groups/%s iommu_group",
	    root, bus, id, facts, driver, driver, group, group);
	assert_int_equal(system(command), 0);
}

static int
make_tree(void **state)
{
	(void)state;
	if (!mkdtemp(root))
		return -1;
	make_card("pci", "0000:00:1f.0", "echo 0x060100 >class", "", "");
	make_card("pci", "0000:03:00.0",
	    "echo 0x020000 >class; echo 0x8086 >vendor; echo 0x1592 >device; echo 1 >numa_node", "vfio-pci", "17");
	make_card("pci", "0000:04:00.0", "echo 0x020000 >class; echo 0x8086 >vendor; echo 0x10d3 >device", "", "");
	make_card("pci", "0000:05:00.0", "echo 0x020000 >class; echo 0x1234 >vendor; echo 0x0001 >device", "", "");
	make_card("pci", "0000:06:00.0",
	    "echo 0x020000 >class; echo 0x15b3 >vendor; echo 0x1017 >device; mkdir -p net/absent0", "mlx5_core", "18");
	make_card("pci", "0000:07:00.0",
	    "echo 0x020000 >class; echo 0x1af4 >vendor; echo 0x1041 >device; mkdir virtio0; "
	    "printf %034d%030d 0 0 >virtio0/features", "", "19");
	make_card("pci", "0000:08:00.0",
	    "echo 0x020000 >class; echo 0x1af4 >vendor; echo 0x1041 >device; mkdir virtio1; "
	    "printf %034d%030d 1 0 >virtio1/features", "", "20");
	make_card("vmbus", "5a1b2c3d-0000-1111-2222-333344445555",
	    "echo '{f8615163-df3e-46c5-913f-f2d2f965ed0e}' >class_id", "uio_hv_generic", "");
	return 0;
}

static int
remove_tree(void **state)
{
	char command[64];

	(void)state;
	snprintf(command, sizeof command, "rm -rf %s", root);
	return system(command);
}

static void
cards_without_an_interface_are_listed_with_the_profile_that_fits(void **state)
{
	static const struct {
		const char *id, *profile, *reason;
	} wanted[] = {
		{ "0000:03:00.0", "ice", "net_ice, ready for DPDK: bound to vfio-pci" },
		{ "04:00.0", "e1000", "net_e1000_em, unused, no IOMMU" },
		{ "05:00.0", "", "DPDK has no driver for the card" },
		{ "06:00.0", "", "its interface is in another network namespace" },
		{ "07:00.0", "virtio", "net_virtio, unused, no IOMMU" }, /* the card bypasses the IOMMU */
		{ "08:00.0", "virtio", "net_virtio, unused, IOMMU on" },
		{ "5A1B2C3D-0000-1111-2222-333344445555", "netvsc",
		    "net_netvsc, ready for DPDK: bound to uio_hv_generic" },
	};
	struct devices devices;
	struct error error;

	(void)state;
	assert_int_equal(devices_read(root, &devices, &error), STATUS_OK);
	for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++) {
		const struct device *device = device_find(&devices, wanted[i].id);

		assert_non_null(device);
		assert_string_equal(device->profile, wanted[i].profile);
		assert_string_equal(device->reason, wanted[i].reason);
		assert_false(device_is_needed(device));
		assert_string_equal(device_name(device), device->id);
	}
	const struct device *ice = device_find(&devices, "0000:03:00.0");
	assert_true(ice->numa_node == 1 && ice->iommu_group == 17 && ice->vendor == 0x8086);
	assert_null(device_find(&devices, "0000:00:1f.0")); /* a bridge of the board */
	assert_null(device_find(&devices, ""));
	assert_null(device_find(&devices, "lo"));
	devices_free(&devices);
}

static void
the_uses_of_a_device_are_described(void **state)
{
	struct device device = { .needs = { .address = "10.0.0.2", .default_route = true, .member_of = "br0",
		.ssh = true } };
	char text[120];

	(void)state;
	device_needs_text(&device, text, sizeof text);
	assert_string_equal(text, "address 10.0.0.2, default route, part of br0, your ssh session");
	assert_true(device_is_needed(&device));
	device_needs_text(&device, text, 12); /* cut off, not overrun */
	assert_string_equal(text, "address 10.");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cards_without_an_interface_are_listed_with_the_profile_that_fits),
		cmocka_unit_test(the_uses_of_a_device_are_described),
	};

	return cmocka_run_group_tests(tests, make_tree, remove_tree);
}
