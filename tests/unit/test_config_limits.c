/* Unit tests of fitting a configuration into the limits of a cgroup. */
#include "app/slipringd/config/limits.h"
#include "tests/unit/config_rig.h"

#define MIB (1ull << 20)
#define CARD "ipv4: 10.9.0.1/24\ninterfaces: [e0]\n"
#define CLUSTER "cluster:\n  enabled: true\n"

static struct cgroup_limits limits;
static bool loads_earlier_data;

/* Applies the limits as the daemon does at startup. */
static void
fit(const char *yaml, uint64_t limit_mib, uint64_t cpu_millis)
{
	limits = (struct cgroup_limits){ .memory_bytes = limit_mib * MIB, .cpu_millis = cpu_millis };
	read_text(yaml);
	assert_int_equal(problems.count, 0);
	limits_fit(&limits, &config, loads_earlier_data, &problems);
	if (!problems.errors)
		limits_warn(&limits, &config, &problems);
}

static void
percentages_refer_to_the_lower_of_limit_and_ram(void **state)
{
	(void)state;
	assert_int_equal(limits_ram_bytes(&(struct cgroup_limits){ 0 }, 8 * GIB), 8 * GIB);
	assert_int_equal(limits_ram_bytes(&(struct cgroup_limits){ .memory_bytes = GIB }, 8 * GIB), GIB);
	assert_int_equal(limits_ram_bytes(&(struct cgroup_limits){ .memory_bytes = 9 * GIB }, 8 * GIB), 8 * GIB);
}

static void
defaults_shrink_to_fit_and_given_values_stay(void **state)
{
	static const struct {
		const char *yaml;
		uint64_t limit_mib, memory_mib, tcp_mib;
	} cases[] = {
		{ "", 0, 256, 64 }, { "", 1024, 256, 64 }, { "", 400, 256, 24 }, { "", 256, 135, 17 },
		{ "", 128, 35, 17 }, { "workers: 2\n", 256, 92, 16 }, { CARD, 256, 113, 17 }, { CLUSTER, 256, 71, 17 },
		{ "memory: 32M\ntcp:\n  memory: 8M\n", 128, 32, 8 }, { "tcp:\n  out_of_order: 32M\n", 128, 35, 64 },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		fit(cases[i].yaml, cases[i].limit_mib, 0);
		assert_int_equal(problems.count, 0);
		assert_int_equal(config.memory, cases[i].memory_mib * MIB);
		assert_int_equal(config.tcp_memory, cases[i].tcp_mib * MIB);
	}
}

static void
the_backlog_grows_with_the_budget_and_counts_toward_the_limit(void **state)
{
	static const struct {
		uint64_t memory_mib, backlog_mib;
	} cases[] = { { 64, 32 }, { 4095, 32 }, { 4096, 64 }, { 100000, 1024 }, { 1 << 20, 2048 } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		config.memory = cases[i].memory_mib * MIB;
		assert_int_equal(limits_backlog_bytes(&config), cases[i].backlog_mib * MIB);
	}
	fit(CLUSTER "memory: 4G\n", 4096 + 512 + 144 + 32, 0);
	assert_int_equal(problems.count, 0);
	fit(CLUSTER "memory: 4G\n", 4096 + 512 + 144 + 31, 0);
	assert_int_equal(problems.count, 1);
}

static void
a_budget_that_cannot_fit_is_refused(void **state)
{
	(void)state;
	fit("memory: 256M\n", 256, 0);
	assert_int_equal(problems.errors, 1);
	assert_problem(0, "f:1:9: memory: 256M does not fit into the limit of 256M that the container or cgroup sets, "
	    "because the rest of the process takes about 104M under load; raise the limit to 360M, "
	    "or set memory to 135M");
	fit("", 32, 0);
	assert_int_equal(problems.errors, 1);
	assert_problem(0, "memory: 16M does not fit into the limit of 32M");
	assert_null(strstr(problems.list[0].text, "or set memory"));
	fit("cluster:\n  witness: true\n", 32, 0);
	assert_int_equal(problems.errors, 0);
}

static void
a_tight_limit_gets_a_warning(void **state)
{
	(void)state;
	fit("memory: 64M\n" CLUSTER, 128, 0);
	assert_int_equal(problems.errors, 0);
	assert_problem(0, "f:1:9: memory: 64M may not fit into the limit of 128M");
	fit("memory: 64M\n", 143, 0);
	assert_int_equal(problems.count, 1);
	fit("memory: 64M\n", 144, 0);
	assert_int_equal(problems.count, 0);
	fit("memory: 64M\n" CLUSTER, 215, 0);
	assert_int_equal(problems.count, 1);
	fit("memory: 64M\n" CLUSTER, 216, 0);
	assert_int_equal(problems.count, 0);
}

/* The nodes of scripts/endurance, whose peaks exceed these limits. */
static void
a_cluster_node_asks_for_room_for_its_peaks(void **state)
{
	(void)state;
	fit("memory: 128M\nworkers: 2\n" CLUSTER, 304, 0);
	assert_non_null(strstr(problems.list[0].text, "raise the limit to 368M, or set memory to 42M"));
	fit("memory: 128M\nworkers: 2\n" CLUSTER, 368, 0);
	assert_int_equal(problems.count, 0);
	assert_int_equal(config.tcp_memory, 16 * MIB); /* the room is not given to connections */
}

static void
data_of_an_earlier_release_keeps_its_default_budget(void **state)
{
	(void)state;
	loads_earlier_data = true;
	fit("", 256, 0);
	assert_int_equal(config.memory, 177 * MIB);
	fit(CLUSTER, 256, 0);
	assert_int_equal(config.memory, 142 * MIB);
	assert_int_equal(problems.errors, 0);
	assert_problem(0, "memory: 142M may not fit into the limit of 256M");
	fit(CLUSTER, 432, 0);
	assert_int_equal(config.memory, 256 * MIB);
	assert_int_equal(problems.count, 0);
	loads_earlier_data = false;
}

static void
a_cpu_quota_gets_a_warning_where_it_stalls_the_node(void **state)
{
	(void)state;
	fit("workers: 2\n", 0, 2000);
	assert_int_equal(problems.count, 0);
	fit("workers: 2\n", 0, 1500);
	assert_int_equal(problems.errors, 0);
	assert_problem(0, "workers: 2, but the container or cgroup has a CPU quota of 1.5");
	fit(CLUSTER, 0, 4000);
	assert_int_equal(problems.errors, 0);
	assert_problem(0, "the container or cgroup has a CPU quota of 4");
	assert_non_null(strstr(problems.list[0].text, "remove the CPU limit"));
}

static void
huge_pages_are_used_where_there_is_room(void **state)
{
	static const struct {
		const char *yaml;
		uint64_t limit_mib;
		enum arena_huge huge;
	} cases[] = {
		{ "memory: 64M\n", 0, ARENA_HUGE_NOTHING }, { "", 0, ARENA_HUGE_ITEMS },
		{ "", 4096, ARENA_HUGE_NOTHING },
		{ CARD, 0, ARENA_HUGE_ITEMS }, { CARD, 4096, ARENA_HUGE_ITEMS }, { CARD, 512, ARENA_HUGE_NOTHING },
		{ CARD "memory: 1G\n", 0, ARENA_HUGE_ALL }, { CARD "memory: 1G\n", 4096, ARENA_HUGE_ALL },
		{ CARD "memory: 1G\n", 1400, ARENA_HUGE_NOTHING },
		{ "ipv4: 10.9.0.1/24\ninterfaces: [e0, e1]\nworkers: 2\nmemory: 1G\n", 0, ARENA_HUGE_ITEMS },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		fit(cases[i].yaml, cases[i].limit_mib, 0);
		assert_int_equal(limits_huge_pages(&limits, &config), cases[i].huge);
	}
}

static void
a_step_gets_a_quarter_of_the_memory_or_what_the_limit_leaves(void **state)
{
	static const struct {
		const char *yaml;
		uint64_t limit_mib, step_mib;
	} cases[] = {
		{ "memory: 64M\n", 0, 64 }, { "memory: 1G\n", 0, 256 }, { "memory: 1G\n", 4096, 256 },
		{ "memory: 64M\n", 128, 32 }, { "memory: 64M\nresp: { step_memory: 100M }\n", 128, 100 },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		fit(cases[i].yaml, cases[i].limit_mib, 0);
		assert_int_equal(limits_step_memory(&limits, &config), cases[i].step_mib << 20);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(percentages_refer_to_the_lower_of_limit_and_ram),
		cmocka_unit_test(defaults_shrink_to_fit_and_given_values_stay),
		cmocka_unit_test(the_backlog_grows_with_the_budget_and_counts_toward_the_limit),
		cmocka_unit_test(a_budget_that_cannot_fit_is_refused),
		cmocka_unit_test(a_tight_limit_gets_a_warning),
		cmocka_unit_test(a_cluster_node_asks_for_room_for_its_peaks),
		cmocka_unit_test(data_of_an_earlier_release_keeps_its_default_budget),
		cmocka_unit_test(a_cpu_quota_gets_a_warning_where_it_stalls_the_node),
		cmocka_unit_test(huge_pages_are_used_where_there_is_room),
		cmocka_unit_test(a_step_gets_a_quarter_of_the_memory_or_what_the_limit_leaves),
	};

	return cmocka_run_group_tests_name("config: limits of a cgroup", tests, NULL, NULL);
}
