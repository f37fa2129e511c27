/* Profiles of drivers-config and the cards they are for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "app/slipringd/config/profile.h"
#include "machine/choice.h"

static struct io_profile profile;

static void
load(const char *name)
{
	struct problems problems = { 0 };

	profile_load(&profile, name, &problems);
	assert_int_equal(problems.count, 0);
	assert_string_equal(profile.name, name);
}

static void
every_nic_family_has_a_profile_that_lists_it(void **state)
{
	static const char *const families[] = {
		"mlx5_eth", "net_ice", "net_i40e", "net_iavf", "net_ixgbe", "net_ixgbe_vf", "net_e1000_igb",
		"net_e1000_igb_vf", "net_igc", "net_e1000_em", "net_ena", "net_gve", "net_bnxt", "net_virtio",
		"net_vmxnet3",
	};

	(void)state;
	for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
		load(profile_of_pmd(families[i]));
		assert_string_equal(profile.driver, "pci");
		assert_true(pmd_is_listed(profile.cards, families[i]));
	}
	load(profile_of_pmd("net_qede"));
	assert_string_equal(profile.name, "pci");
	assert_string_equal(profile.cards, ""); /* for any card */
}

static void
only_driver_pci_may_list_cards(void **state)
{
	static const char text[] = "driver: net_ring\ncards: net_ice\n";
	struct problems problems = { 0 };

	(void)state;
	profile_read(&profile, "p", "p.yaml", text, strlen(text), &problems);
	assert_int_equal(problems.count, 1);
	assert_non_null(strstr(problems.list[0].text, "p.yaml: cards: only allowed with driver pci"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_nic_family_has_a_profile_that_lists_it),
		cmocka_unit_test(only_driver_pci_may_list_cards),
	};

	return cmocka_run_group_tests_name("profile", tests, NULL, NULL);
}
