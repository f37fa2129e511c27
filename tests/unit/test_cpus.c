/* Which CPUs a process may pin its threads to, on a machine that isolates some. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "machine/cpus.h"

static char root[] = "/tmp/slipring-cpus-XXXXXX";

static int
make_root(void **state)
{
	(void)state;
	return mkdtemp(root) ? 0 : -1;
}

static int
remove_root(void **state)
{
	char command[64];

	(void)state;
	snprintf(command, sizeof command, "rm -rf %s", root);
	return system(command);
}

static void
isolate(int cpu)
{
	char command[256];

	snprintf(command, sizeof command,
	    "mkdir -p %s/sys/devices/system/cpu && echo %d >%s/sys/devices/system/cpu/isolated", root, cpu, root);
	assert_int_equal(system(command), 0);
}

static void
isolated_cpus_are_usable_outside_the_affinity_mask(void **state)
{
	cpu_set_t all, one, usable, after;

	(void)state;
	assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
	if (CPU_COUNT(&all) < 2) {
		print_message("needs two CPUs\n");
		skip();
	}
	int first = cpulist_first(&all), second = first + 1;
	while (!CPU_ISSET(second, &all))
		second++;
	CPU_ZERO(&one);
	CPU_SET(first, &one);
	assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
	assert_true(cpus_usable(root, &usable) && CPU_EQUAL(&usable, &one));
	isolate(second);
	assert_true(cpus_usable(root, &usable));
	assert_true(CPU_COUNT(&usable) == 2 && CPU_ISSET(second, &usable));
	assert_int_equal(sched_getaffinity(0, sizeof after, &after), 0);
	assert_true(CPU_EQUAL(&after, &one)); /* the affinity is unchanged */
	isolate(first); /* the mask has an isolated CPU, so it was set on purpose */
	assert_true(cpus_usable(root, &usable) && CPU_EQUAL(&usable, &one));
	assert_int_equal(sched_setaffinity(0, sizeof all, &all), 0);
}

static void
an_arm_machine_is_known_without_flags(void **state)
{
	static const char *const products[] = { "c7g.metal", "c7g.large" };
	static struct cpus cpus;
	char command[512];

	(void)state;
	for (int is_virtual = 0; is_virtual < 2; is_virtual++) {
		snprintf(command, sizeof command,
		    "cd %s && d=sys/class/dmi/id h=sys/kernel/mm/hugepages/hugepages-1048576kB && mkdir -p proc $d $h"
		    " && echo 0 >$h/nr_hugepages && echo 'CPU implementer\t: 0x41' >proc/cpuinfo"
		    " && echo Amazon EC2 >$d/sys_vendor && echo %s >$d/product_name", root, products[is_virtual]);
		assert_int_equal(system(command), 0);
		cpus_read(root, &cpus);
		assert_true(cpus.arm && cpus.giant_pages && !cpus.intel && cpus.virtual_machine == is_virtual);
	}
}

static void
cpu_lists_use_the_format_of_the_kernel(void **state)
{
	static const char *const lists[] = { "", "0", "0-3,8", "1,3,5-7", "1023" };
	cpu_set_t cpus;
	char text[64];

	(void)state;
	for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
		cpulist_parse(lists[i], &cpus);
		cpulist_print(&cpus, text, sizeof text);
		assert_string_equal(text, lists[i]);
	}
	cpulist_parse("(null)", &cpus); /* nohz_full without any */
	assert_int_equal(CPU_COUNT(&cpus), 0);
	cpulist_parse("1000-5000", &cpus);
	assert_int_equal(CPU_COUNT(&cpus), 24);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(isolated_cpus_are_usable_outside_the_affinity_mask),
		cmocka_unit_test(an_arm_machine_is_known_without_flags),
		cmocka_unit_test(cpu_lists_use_the_format_of_the_kernel),
	};

	return cmocka_run_group_tests_name("cpus", tests, make_root, remove_root);
}
