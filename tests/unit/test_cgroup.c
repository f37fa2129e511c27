/* Unit tests of reading cgroup limits, in made-up trees of /proc and /sys. */
#include <ftw.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "machine/cgroup.h"
#include "tests/support/scratch.h"

#define MIB (1ull << 20)
#define V2_MOUNT "29 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
#define V1_UNLIMITED "9223372036854771712\n"

/* Writes a file of the tree and creates its folders. */
static void
put(const char *name, const char *text)
{
	char path[PATH_MAX];
	FILE *file;

	snprintf(path, sizeof path, "%s/%s", scratch, name);
	for (char *slash = strchr(path + strlen(scratch), '/'); slash; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		mkdir(path, 0700);
		*slash = '/';
	}
	file = fopen(path, "w");
	assert_non_null(file);
	fputs(text, file);
	assert_int_equal(fclose(file), 0);
}

static int
remove_entry(const char *path, const struct stat *st, int kind, struct FTW *place)
{
	(void)st, (void)kind;
	return place->level > 0 ? remove(path) : 0;
}

static int
empty_tree(void **state)
{
	(void)state;
	return nftw(scratch, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static void
expect(uint64_t memory_bytes, uint64_t cpu_millis)
{
	struct cgroup_limits limits = cgroup_limits_read(scratch);

	assert_int_equal(limits.memory_bytes, memory_bytes);
	assert_int_equal(limits.cpu_millis, cpu_millis);
}

static void
the_lowest_limit_of_all_ancestors_counts(void **state)
{
	(void)state;
	put("proc/self/mountinfo", V2_MOUNT);
	put("proc/self/cgroup", "0::/pods/a:b/node\n");
	put("sys/fs/cgroup/pods/a:b/node/memory.max", "max\n");
	put("sys/fs/cgroup/pods/a:b/node/cpu.max", "max 100000\n");
	put("sys/fs/cgroup/pods/other/memory.max", "1048576\n");
	expect(0, 0);
	put("sys/fs/cgroup/pods/a:b/node/memory.max", "536870912\n");
	put("sys/fs/cgroup/pods/a:b/node/cpu.max", "25000 10000\n");
	expect(512 * MIB, 2500);
	put("sys/fs/cgroup/pods/memory.max", "268435456\n");
	put("sys/fs/cgroup/pods/a:b/cpu.max", "50000 100000\n");
	expect(256 * MIB, 500);
	put("sys/fs/cgroup/pods/a:b/memory.high", "134217728\n");
	expect(128 * MIB, 500);
	put("sys/fs/cgroup/pods/hugetlb.2MB.max", "max\n");
	put("sys/fs/cgroup/pods/hugetlb.1GB.max", "0\n");
	assert_int_equal(cgroup_limits_read(scratch).huge_bytes, 0);
	assert_int_equal(cgroup_limits_read(scratch).giant_bytes, 1);
}

static void
a_namespace_shows_the_group_at_the_top(void **state)
{
	(void)state;
	put("proc/self/mountinfo", V2_MOUNT);
	put("proc/self/cgroup", "0::/\n");
	put("sys/fs/cgroup/memory.max", "268435456\n");
	put("sys/fs/memory.max", "1048576\n");
	expect(256 * MIB, 0);
	put("proc/self/cgroup", "0::/../outside\n");
	expect(0, 0);
}

static void
version_1_has_a_tree_for_each_controller(void **state)
{
	(void)state;
	put("proc/self/mountinfo", "35 34 0:30 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
	    "36 34 0:31 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n"
	    "37 34 0:32 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
	    "38 34 0:33 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n");
	put("proc/self/cgroup", "5:cpuset:/x\n4:memory:/m/n\n3:cpu,cpuacct:/c\n1:name=systemd:/x\n0::/x\n");
	put("sys/fs/cgroup/memory/m/n/memory.limit_in_bytes", V1_UNLIMITED);
	put("sys/fs/cgroup/memory/m/n/memory.stat", "cache 4096\nhierarchical_memory_limit " V1_UNLIMITED);
	put("sys/fs/cgroup/cpu,cpuacct/c/cpu.cfs_quota_us", "-1\n");
	put("sys/fs/cgroup/cpu,cpuacct/c/cpu.cfs_period_us", "100000\n");
	expect(0, 0);
	put("sys/fs/cgroup/memory/m/memory.limit_in_bytes", "268435456\n");
	put("sys/fs/cgroup/cpu,cpuacct/c/cpu.cfs_quota_us", "150000\n");
	expect(256 * MIB, 1500);
}

/* Docker without a cgroup namespace mounts the container's own group. */
static void
a_mount_may_show_a_subtree(void **state)
{
	(void)state;
	put("proc/self/mountinfo", "38 34 0:33 /docker/a\\134x2db /my\\040groups ro - cgroup cgroup rw,memory\n"
	    "39 34 0:33 /docker/a /sibling ro - cgroup cgroup rw,memory\n");
	put("proc/self/cgroup", "4:memory:/docker/a\\x2db\n");
	put("sibling/memory.limit_in_bytes", "1048576\n");
	put("my groups/memory.limit_in_bytes", "536870912\n");
	expect(512 * MIB, 0);
	put("my groups/memory.stat", "rss 1\nhierarchical_memory_limit 268435456\nhierarchical_memsw_limit 7\n");
	expect(256 * MIB, 0);
}

static void
missing_and_malformed_files_set_no_limit(void **state)
{
	(void)state;
	expect(0, 0);
	put("proc/self/mountinfo", "\n - \n1 2 - cgroup2\n1 2 3 4 5 - cgroup x\n" V2_MOUNT);
	expect(0, 0);
	put("proc/self/cgroup", "\nnonsense\n0:\n0::/a");
	put("sys/fs/cgroup/a/memory.max", "");
	put("sys/fs/cgroup/a/cpu.max", "50000 0\n");
	put("sys/fs/cgroup/cpu.max", "99999999999999999999 1\n");
	expect(0, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(the_lowest_limit_of_all_ancestors_counts, empty_tree),
		cmocka_unit_test_teardown(a_namespace_shows_the_group_at_the_top, empty_tree),
		cmocka_unit_test_teardown(version_1_has_a_tree_for_each_controller, empty_tree),
		cmocka_unit_test_teardown(a_mount_may_show_a_subtree, empty_tree),
		cmocka_unit_test_teardown(missing_and_malformed_files_set_no_limit, empty_tree),
	};

	return cmocka_run_group_tests_name("cgroup", tests, scratch_begin, scratch_end);
}
