/* Owners and readers at once over jemalloc and liburcu, with each of the two tables. */
#include "tests/conformance/race.h"

#include "store/keymap_rte.h"
#include "tests/dpdk/eal.h"

int
main(void)
{
	int failed;

	eal_start();
	failed = cmocka_run_group_tests_name("store race, compact", race_tests, start_reader, stop_reader);
	tested_table = &keymap_rte_hash;
	return failed + cmocka_run_group_tests_name("store race, rte_hash", race_tests, start_reader, stop_reader);
}
