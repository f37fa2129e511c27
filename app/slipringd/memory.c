#include "memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

/* Facts of /proc/meminfo. */
struct memory {
	uint64_t page_bytes, huge_total; /* huge pages */
	uint64_t available;              /* MemAvailable in bytes, which excludes huge pages */
};

static void
read_memory(struct memory *memory)
{
	FILE *file = fopen("/proc/meminfo", "r");
	unsigned long long pages = 0, size_kb = 2048, available_kb = 0;
	char line[128];

	while (file && fgets(line, sizeof line, file)) {
		sscanf(line, "HugePages_Total: %llu", &pages);
		sscanf(line, "Hugepagesize: %llu kB", &size_kb);
		sscanf(line, "MemAvailable: %llu kB", &available_kb);
	}
	if (file)
		fclose(file);
	*memory = (struct memory){ size_kb * 1024, pages, available_kb * 1024 };
}

struct memory_held
memory_held_by(pid_t process)
{
	unsigned long long huge_kb = 0, small_kb = 0;
	char path[40], line[256];

	if (!process)
		return (struct memory_held){ 0 };
	snprintf(path, sizeof path, "/proc/%d/status", (int)process);
	FILE *file = fopen(path, "r");
	while (file && fgets(line, sizeof line, file)) {
		sscanf(line, "HugetlbPages: %llu kB", &huge_kb);
		sscanf(line, "RssAnon: %llu kB", &small_kb);
	}
	if (file)
		fclose(file);
	return (struct memory_held){ huge_kb * 1024, small_kb * 1024 };
}

/* A starting node normally allocates its pages in much less time. */
enum { START_LOCK_WAIT_MS = 10000 };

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

/*
 * Reports too few huge pages: as an error with huge_pages: yes, otherwise as a warning. Both give the command to run.
 */
static void
report_shortage(const struct config *config, const struct memory *memory, uint64_t bytes, uint64_t huge_free_bytes,
    struct problems *problems)
{
	unsigned long long needed = (bytes + memory->page_bytes - 1) / memory->page_bytes;
	unsigned long long free_pages = huge_free_bytes / memory->page_bytes;
	unsigned long long to_set = memory->huge_total + needed - free_pages;

	if (config->huge_pages == HUGE_PAGES_YES)
		problems_add(problems, false, "%llu huge pages of %llu KiB are needed and %llu are free: "
		    "sysctl -w vm.nr_hugepages=%llu (huge_pages: auto runs without them)", needed,
		    (unsigned long long)(memory->page_bytes >> 10), free_pages, to_set);
	else
		problems_add(problems, true,
		    "only %llu of %llu huge pages are free: using %llu MiB of small pages instead. For speed: sysctl "
		    "-w vm.nr_hugepages=%llu",
		    free_pages, needed, (unsigned long long)(bytes >> 20), to_set);
}

bool
memory_decide(const struct config *config, uint64_t bytes, uint64_t huge_free_bytes, uint64_t small_free_bytes,
    struct problems *problems)
{
	bool no_huge = config->huge_pages == HUGE_PAGES_NO || huge_free_bytes < bytes;
	uint64_t needed = config->memory + (no_huge ? bytes : 0);
	struct memory memory;

	read_memory(&memory);
	if (config->huge_pages != HUGE_PAGES_NO && no_huge)
		report_shortage(config, &memory, bytes, huge_free_bytes, problems);
	/* Only a warning: other processes may free memory before the cache is full. */
	if (memory.available && needed > memory.available + small_free_bytes)
		problems_add(problems, true,
		    "memory: the node may grow to %llu MiB, and %llu MiB are available now; once they are used up the "
		    "kernel kills processes",
		    (unsigned long long)(needed >> 20),
		    (unsigned long long)((memory.available + small_free_bytes) >> 20));
	return no_huge;
}
