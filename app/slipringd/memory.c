#include "memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "rights.h"

#define SOCKET_BYTES_MAX (64ull << 30) /* of one page size: DPDK's RTE_MAX_MEM_MB_PER_TYPE */

static uint64_t
least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

void
memory_read(pid_t replaced, struct memory_supply *supply)
{
	struct pages *pages = &supply->pages;
	unsigned long long huge_kb = 0, small_kb = 0;
	char path[40], line[256];

	huge_pages_read("", pages);
	supply->limits = cgroup_limits_read("");
	snprintf(path, sizeof path, "/proc/%d/status", (int)replaced);
	FILE *file = replaced ? fopen(path, "r") : NULL;
	while (file && fgets(line, sizeof line, file)) {
		sscanf(line, "HugetlbPages: %llu kB", &huge_kb);
		sscanf(line, "RssAnon: %llu kB", &small_kb);
	}
	if (file)
		fclose(file);
	pages->available_bytes += small_kb << 10;
	/* The kernel does not say of which size the process's pages are. */
	for (struct pages_pool *pool = pages->pools; pool < pages->pools + pages->count; pool++)
		pool->all.free = least(pool->all.total, pool->all.free + huge_kb / pool->size_kb);
}

static uint64_t
usable_bytes(const struct memory_supply *supply, const struct pages_pool *pool)
{
	const uint64_t page_bytes = pool->size_kb << 10;
	const uint64_t limit = pool->size_kb == PAGES_GIANT_KB ? supply->limits.giant_bytes :
	    pool->size_kb == 2048 ? supply->limits.huge_bytes : 0;
	uint64_t mappable = 0;

	for (int node = 0; node < PAGES_NODES_MAX; node++)
		mappable += least(pool->nodes[node].total * page_bytes, SOCKET_BYTES_MAX);
	if (mappable == 0) /* a kernel without NUMA */
		mappable = SOCKET_BYTES_MAX;
	return least(pool->all.free * page_bytes, limit ? least(limit, mappable) : mappable);
}

uint64_t
memory_page_kb(const struct memory_supply *supply, uint64_t bytes)
{
	uint64_t size_kb = 0;

	for (uint32_t i = 0; i < supply->pages.count; i++) {
		const struct pages_pool *pool = &supply->pages.pools[i];

		if (usable_bytes(supply, pool) >= bytes && (size_kb == 0 || pool->size_kb < size_kb))
			size_kb = pool->size_kb;
	}
	return size_kb;
}

/* A starting node takes about a second for each GiB of its tables. */
enum { START_LOCK_WAIT_MS = 60000 };

static int start_lock_fd = -1;

void
memory_start_lock(void)
{
	const struct timespec pause = { 0, 1000000 };

	start_lock_fd = open("/proc/sys/vm/nr_hugepages", O_RDONLY | O_CLOEXEC);
	for (uint32_t ms = 0;
	     start_lock_fd >= 0 && ms < START_LOCK_WAIT_MS && flock(start_lock_fd, LOCK_EX | LOCK_NB) != 0; ms++)
		nanosleep(&pause, NULL);
}

void
memory_start_unlock(void)
{
	if (start_lock_fd >= 0)
		close(start_lock_fd);
	start_lock_fd = -1;
}

static void
print_remedy(const struct pages *pages, const struct pages_demand *demand, uint64_t bytes, char *text, size_t size)
{
	if (demand->size_kb == 0)
		snprintf(text, size, "use a kernel that has huge pages");
	else if (!pages_are_affordable(pages, bytes))
		snprintf(text, size, "lower `memory`, because the pages would take over half of this machine's memory");
	else if (demand->missing > 0)
		pages_command(pages, demand, text, size);
	else if (bytes > SOCKET_BYTES_MAX)
		snprintf(text, size, "set table: auto, because DPDK maps at most 64 GiB at one socket");
	else
		snprintf(text, size, "raise the container's or cgroup's limit of huge pages");
}

static void
report_shortage(const struct config *config, const struct memory_supply *supply, uint64_t bytes, const char *obstacle,
    struct problems *problems)
{
	const struct pages_demand demand = pages_demand(&supply->pages, -1, bytes);
	const struct pages_pool *pool = pages_find(&supply->pages, demand.size_kb);
	unsigned long long needed = demand.needed;
	unsigned long long usable = pool ? usable_bytes(supply, pool) / 1024 / pool->size_kb : 0;
	char remedy[2 * PAGES_TEXT_SIZE];

	print_remedy(&supply->pages, &demand, bytes, remedy, sizeof remedy);
	if (obstacle)
		problems_add(problems, false, "%s, and too few are free: %s", obstacle, remedy);
	else if (config->huge_pages == HUGE_PAGES_YES)
		problems_add(problems, false, "%llu huge pages of %llu KiB are needed and %llu are free: %s "
		    "(huge_pages: auto runs without them)", needed, (unsigned long long)demand.size_kb, usable, remedy);
	else
		problems_add(problems, true,
		    "only %llu of %llu huge pages are free: using %llu MiB of small pages instead. For speed: %s",
		    usable, needed, (unsigned long long)(bytes >> 20), remedy);
}

uint64_t
memory_decide(const struct config *config, const struct memory_supply *supply, uint64_t bytes, uint64_t budgeted,
    const char *obstacle, struct problems *problems)
{
	const uint64_t page_kb = config->huge_pages == HUGE_PAGES_NO ? 0 : memory_page_kb(supply, bytes);
	const uint64_t needed = config->memory - least(budgeted, config->memory) + (page_kb ? 0 : bytes);
	const uint64_t available = supply->pages.available_bytes;

	if (config->huge_pages == HUGE_PAGES_NO && obstacle)
		problems_add(problems, false, "%s: remove `huge_pages: no`", obstacle);
	else if (config->huge_pages != HUGE_PAGES_NO && page_kb == 0)
		report_shortage(config, supply, bytes, obstacle, problems);
	/* Only a warning: other processes may free memory before the cache is full. */
	if (available && needed > available)
		problems_add(problems, true,
		    "memory: the node may grow to %llu MiB, and %llu MiB are available now; once they are used up the "
		    "kernel kills processes",
		    (unsigned long long)(needed >> 20), (unsigned long long)(available >> 20));
	return page_kb;
}

void
memory_check_locked(uint64_t bytes, struct problems *problems)
{
	if (!rights_may_lock(bytes))
		problems_add(problems, false, "vfio locks up to %llu MiB of packet buffers and tables: raise "
		    "`ulimit -l` or LimitMEMLOCK=, or grant cap_ipc_lock", (unsigned long long)bytes >> 20);
}
