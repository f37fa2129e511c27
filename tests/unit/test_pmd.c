/* Which DPDK driver supports which NIC, according to the drivers' own tables. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "machine/pmd.h"

static void
cards_have_their_drivers(void **state)
{
	static const struct {
		uint16_t vendor, device;
		const char *name;
	} cards[] = {
		{ 0x15b3, 0x1017, "mlx5_eth" }, /* ConnectX-5 */
		{ 0x8086, 0x1592, "net_ice" }, /* E810-C */
		{ 0x8086, 0x1583, "net_i40e" }, /* XL710 */
		{ 0x8086, 0x10fb, "net_ixgbe" }, /* 82599 */
		{ 0x8086, 0x15f3, "net_igc" }, /* I225-V */
		{ 0x1d0f, 0xec20, "net_ena" },
		{ 0x1ae0, 0x0042, "net_gve" },
		{ 0x14e4, 0x1750, "net_bnxt" }, /* BCM57508 */
		{ 0x8086, 0x10d3, "net_e1000_em" }, /* 82574L, QEMU's e1000e */
		{ 0x1af4, 0x1000, "net_virtio" },
		{ 0x15ad, 0x07b0, "net_vmxnet3" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cards / sizeof *cards; i++) {
		const struct pmd *pmd = pmd_find(cards[i].vendor, cards[i].device);

		assert_non_null(pmd);
		assert_string_equal(pmd->name, cards[i].name);
	}
	assert_null(pmd_find(0x8086, 0x0000));
}

static void
each_driver_needs_its_own_kernel_modules(void **state)
{
	const struct pmd *mlx5 = pmd_find(0x15b3, 0x1017), *ice = pmd_find(0x8086, 0x1592),
	    *gve = pmd_find(0x1ae0, 0x0042);

	(void)state;
	assert_true(mlx5->keeps_kernel && pmd_works_with(mlx5, "mlx5_core") && !pmd_works_with(mlx5, "vfio-pci"));
	assert_true(!ice->keeps_kernel && pmd_works_with(ice, "vfio-pci") && pmd_works_with(ice, "uio_pci_generic"));
	assert_false(pmd_works_with(ice, "ice"));
	assert_false(pmd_works_with(gve, "uio_pci_generic")); /* it needs MSI-X */
	assert_false(pmd_works_with(ice, "")); /* bound to nothing */
	assert_false(pmd_works_with(ice, "vfio"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cards_have_their_drivers),
		cmocka_unit_test(each_driver_needs_its_own_kernel_modules),
	};

	return cmocka_run_group_tests_name("pmd", tests, NULL, NULL);
}
