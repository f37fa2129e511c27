/* Whether NICs are bound as their DPDK drivers need, tested on a fake /sys tree. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "machine/binding.h"
#include "machine/plan.h"

static char root[40];
static struct error error;
static bool in_our_namespace; /* treat the cards' interfaces as part of this network namespace */

static void
run(const char *format, ...)
{
	char command[1024];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(command, sizeof command, format, arguments);
	va_end(arguments);
	assert_int_equal(system(command), 0);
}

static int
make_tree(void **state)
{
	(void)state;
	snprintf(root, sizeof root, "/tmp/slipring-binding-XXXXXX");
	return mkdtemp(root) ? 0 : -1;
}

static int
remove_tree(void **state)
{
	(void)state;
	run("rm -rf %s", root);
	return 0;
}

/* group < 0: there is no IOMMU. */
static void
make_card(const char *id, unsigned vendor, unsigned device, const char *driver, int group)
{
	run("set -e; d=%s/sys/bus/pci/devices/%s; mkdir -p $d; cd $d; "
	    "echo 0x020000 >class; echo 0x%04x >vendor; echo 0x%04x >device; "
	    "[ -z '%s' ] || ln -s ../../drivers/%s driver", root, id, vendor, device, driver, driver);
	if (group >= 0)
		run("set -e; g=%s/sys/kernel/iommu_groups/%d; mkdir -p $g/devices/%s; "
		    "ln -s $g %s/sys/bus/pci/devices/%s/iommu_group",
		    root, group, id, root, id);
}

/* "" when the card may be used, else the reason. */
static const char *
binding_error(const char *id, enum binding_way *way)
{
	struct devices devices;

	error.text[0] = '\0';
	assert_int_equal(devices_read(root, &devices, &error), STATUS_OK);
	struct device *device = device_find(&devices, id);
	assert_non_null(device);
	device->elsewhere &= !in_our_namespace;
	if (binding_check(root, device, &error) == STATUS_OK)
		error.text[0] = '\0';
	*way = binding_way(root, device);
	devices_free(&devices);
	return error.text;
}

static void
expect(const char *id, const char *reason)
{
	enum binding_way way;

	if (*reason)
		assert_non_null(strstr(binding_error(id, &way), reason));
	else
		assert_string_equal(binding_error(id, &way), "");
}

/* Regression: such a card was refused, with the advice to unbind the driver that it needs. */
static void
a_connectx_card_stays_with_its_own_driver(void **state)
{
	enum binding_way way;

	(void)state;
	make_card("0000:01:00.0", 0x15b3, 0x1017, "mlx5_core", 3);
	expect("0000:01:00.0",
	    "has no RDMA verbs device, which mlx5_eth needs: modprobe -a ib_uverbs mlx5_core mlx5_ib");
	run("mkdir %s/sys/bus/pci/devices/0000:01:00.0/infiniband", root);
	expect("0000:01:00.0", "the interface of card 0000:01:00.0 is in another network namespace");
	in_our_namespace = true;
	assert_string_equal(binding_error("0000:01:00.0", &way), "");
	assert_int_equal(way, BINDING_VERBS);
	make_card("0000:02:00.0", 0x15b3, 0x1017, "vfio-pci", 4);
	expect("0000:02:00.0",
	    "is bound to vfio-pci, but mlx5_eth needs the card's own kernel driver: modprobe mlx5_core; "
	    "dpdk-devbind.py -b mlx5_core 0000:02:00.0");
	make_card("0000:03:00.0", 0x15b3, 0x1003, "", 5);
	expect("0000:03:00.0",
	    "has no kernel driver, but net_mlx4 needs the card's own kernel driver: modprobe mlx4_core");
}

static void
other_cards_need_vfio_if_there_is_an_iommu(void **state)
{
	enum binding_way way;

	(void)state;
	make_card("0000:01:00.0", 0x8086, 0x1592, "ice", 3);
	expect("0000:01:00.0", "belongs to the kernel's driver ice, and a node needs it bound to vfio-pci: "
	    "slipring nic use 0000:01:00.0 --yes");
	make_card("0000:02:00.0", 0x8086, 0x1592, "vfio-pci", 4);
	assert_string_equal(binding_error("0000:02:00.0", &way), "");
	assert_int_equal(way, BINDING_VFIO);
	make_card("0000:02:00.1", 0x8086, 0x1592, "ice", 4);
	expect("0000:02:00.0", "shares IOMMU group 4 with 0000:02:00.1, which the kernel's driver ice has");
	make_card("0000:04:00.0", 0x19ee, 0x4000, "vfio-pci", 6);
	expect("0000:04:00.0", ""); /* its driver calls it "vfio" */
}

/* Lists these modules in the tree as those of the running kernel. */
static void
make_modules(const char *names)
{
	run("set -e; d=%s/lib/modules/$(uname -r); mkdir -p $d; "
	    "for m in %s; do echo kernel/drivers/$m.ko:; done >$d/modules.dep", root, names);
}

/* The driver that `slipring nic use` would bind the card to; "" on error. */
static const char *
planned_driver(const char *id)
{
	static char driver[SETTING_VALUE_SIZE];
	const struct plan_options wish = { .profile = "pci", .memory = 1 << 20 };
	struct devices devices;
	struct plan plan;

	driver[0] = error.text[0] = '\0';
	assert_int_equal(devices_read(root, &devices, &error), STATUS_OK);
	if (plan_create(root, &devices, device_find(&devices, id), &wish, &plan, &error) == STATUS_OK)
		for (uint32_t i = 0; i < plan.count; i++)
			if (plan.settings[i].kind == SETTING_DRIVER)
				snprintf(driver, sizeof driver, "%s", plan.settings[i].wanted);
	devices_free(&devices);
	return driver;
}

/* Regression: the daemon suggested a vfio mode that Debian's kernels lack, while `slipring nic use` chose igb_uio. */
static void
without_an_iommu_check_and_plan_name_the_same_driver(void **state)
{
	static const struct { const char *modules, *id, *driver; } cases[] = {
		{ "uio_pci_generic", "0000:01:00.0", "uio_pci_generic" },
		{ "uio_pci_generic", "0000:02:00.0", "" },
		{ "uio_pci_generic", "0000:03:00.0", "" },
		{ "uio_pci_generic igb_uio", "0000:01:00.0", "uio_pci_generic" },
		{ "uio_pci_generic igb_uio", "0000:02:00.0", "igb_uio" },
		{ "uio_pci_generic igb_uio", "0000:03:00.0", "igb_uio" },
	};
	char needs[64];

	(void)state;
	make_card("0000:01:00.0", 0x8086, 0x10d3, "e1000e", -1);
	make_card("0000:02:00.0", 0x1d0f, 0xec20, "ena", -1);
	make_card("0000:03:00.0", 0x1ae0, 0x0042, "gve", -1);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		make_modules(cases[i].modules);
		assert_string_equal(planned_driver(cases[i].id), cases[i].driver);
		snprintf(needs, sizeof needs, "needs it bound to %s: slipring nic use %s", cases[i].driver,
		    cases[i].id);
		expect(cases[i].id, *cases[i].driver ? needs : "apt-get install dpdk-kmods-dkms");
	}
	run("mkdir -p %s/sys/module/vfio/parameters; echo N >%s/sys/module/vfio/parameters/enable_unsafe_noiommu_mode",
	    root, root);
	make_modules("vfio-pci");
	assert_string_equal(planned_driver("0000:03:00.0"), "vfio-pci");
	expect("0000:03:00.0", "needs it bound to vfio-pci");
}

static void
cards_without_working_legacy_interrupts_do_not_get_uio_pci_generic(void **state)
{
	static const struct { unsigned vendor, device, pin; bool suits; const char *driver; } cards[] = {
		{ 0x8086, 0x1572, 1, false, "i40e" },    /* X710 */
		{ 0x8086, 0x37d2, 1, false, "i40e" },    /* X722 */
		{ 0x8086, 0x1563, 1, false, "ixgbe" },   /* X550 */
		{ 0x8086, 0x10fb, 1, true, "ixgbe" },    /* 82599 */
		{ 0x8086, 0x154c, 0, false, "iavf" },    /* a virtual function of an X710 */
		{ 0x14e4, 0x16dc, 0, false, "bnxt_en" }, /* a virtual function with the driver of the next card */
		{ 0x14e4, 0x16d7, 1, true, "bnxt_en" },
	};
	char id[16];

	(void)state;
	for (unsigned i = 0; i < sizeof cards / sizeof *cards; i++) {
		snprintf(id, sizeof id, "0000:%02u:00.0", i + 1);
		make_card(id, cards[i].vendor, cards[i].device, cards[i].driver, -1);
		run("{ head -c 61 /dev/zero; printf '\\%u\\0\\0'; } >%s/sys/bus/pci/devices/%s/config", cards[i].pin,
		    root, id);
		make_modules("uio_pci_generic igb_uio");
		assert_string_equal(planned_driver(id), cards[i].suits ? "uio_pci_generic" : "igb_uio");
		make_modules("uio_pci_generic");
		expect(id, cards[i].suits ? "needs it bound to uio_pci_generic" : "apt-get install dpdk-kmods-dkms");
	}
}

static void
a_card_bound_to_uio_is_used_if_its_driver_supports_that(void **state)
{
	enum binding_way way;

	(void)state;
	make_modules("uio_pci_generic igb_uio");
	make_card("0000:01:00.0", 0x8086, 0x10d3, "uio_pci_generic", -1);
	assert_string_equal(binding_error("0000:01:00.0", &way), "");
	assert_int_equal(way, BINDING_PHYSICAL);
	make_card("0000:02:00.0", 0x1ae0, 0x0042, "uio_pci_generic", -1);
	expect("0000:02:00.0",
	    "is bound to uio_pci_generic, with which net_gve does not work; it needs igb_uio: slipring nic use");
	make_card("0000:03:00.0", 0x1d0f, 0xec20, "uio_pci_generic", -1);
	assert_string_equal(planned_driver("0000:03:00.0"), "igb_uio");
	expect("0000:03:00.0", "with which net_ena does not work; it needs igb_uio");
}

static void
legacy_virtio_is_detected_by_its_capabilities(void **state)
{
	enum binding_way way;

	(void)state;
	make_card("0000:01:00.0", 0x1af4, 0x1000, "uio_pci_generic", -1);
	run("head -c 256 /dev/zero >%s/sys/bus/pci/devices/0000:01:00.0/config", root);
	assert_string_equal(binding_error("0000:01:00.0", &way), "");
	assert_int_equal(way, BINDING_PORTS);
	/* The status register announces capabilities: MSI-X at 0x40, then a vendor-specific one at 0x50. */
	run("python3 -c \"import sys; c = bytearray(256); c[6] = 16; c[52] = 64; c[64:66] = 17, 80; c[80] = 9; "
	    "sys.stdout.buffer.write(c)\" >%s/sys/bus/pci/devices/0000:01:00.0/config", root);
	binding_error("0000:01:00.0", &way);
	assert_int_equal(way, BINDING_PHYSICAL);
}

static void
a_card_that_no_driver_knows_stays_with_the_kernel(void **state)
{
	(void)state;
	make_card("0000:01:00.0", 0x1234, 0x0001, "odd", 3);
	expect("0000:01:00.0",
	    "DPDK has no driver for card 0000:01:00.0 (1234:0001): leave it to the kernel, and give its interface");
}

static void
hyper_v_cards_are_known_by_their_uuid(void **state)
{
	static const char id[] = "5a1b2c3d-0000-1111-2222-333344445555";

	(void)state;
	run("set -e; d=%s/sys/bus/vmbus/devices/%s; mkdir -p $d; cd $d; "
	    "echo '{f8615163-df3e-46c5-913f-f2d2f965ed0e}' >class_id; "
	    "ln -s ../../drivers/hv_netvsc driver", root, id);
	expect(id, "belongs to the kernel's driver hv_netvsc, and a node needs it bound to uio_hv_generic: "
	    "slipring nic use 5a1b2c3d-0000-1111-2222-333344445555 --yes");
	run("ln -sfn ../../drivers/uio_hv_generic %s/sys/bus/vmbus/devices/%s/driver", root, id);
	expect(id, "");
}

static void
a_plan_that_cannot_be_saved_reports_the_real_error(void **state)
{
	static const struct plan plan = { .id = "0000:01:00.0" };

	(void)state;
	run("mkdir -p %s" PLAN_FOLDER "/%s", root, plan.id);
	errno = EEXIST; /* as plan_lock() leaves it */
	assert_int_equal(plan_save(root, &plan, &error), STATUS_IO);
	assert_non_null(strstr(error.text, strerror(EISDIR)));
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, make_tree, remove_tree)
	const struct CMUnitTest tests[] = {
		TEST(a_connectx_card_stays_with_its_own_driver),
		TEST(other_cards_need_vfio_if_there_is_an_iommu),
		TEST(without_an_iommu_check_and_plan_name_the_same_driver),
		TEST(cards_without_working_legacy_interrupts_do_not_get_uio_pci_generic),
		TEST(a_card_bound_to_uio_is_used_if_its_driver_supports_that),
		TEST(legacy_virtio_is_detected_by_its_capabilities),
		TEST(a_card_that_no_driver_knows_stays_with_the_kernel),
		TEST(hyper_v_cards_are_known_by_their_uuid),
		TEST(a_plan_that_cannot_be_saved_reports_the_real_error),
	};

	return cmocka_run_group_tests_name("binding", tests, NULL, NULL);
}
