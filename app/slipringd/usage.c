#include "usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "slipringd/logins.h"

/* The kernel counts huge pages apart from the resident set. */
static uint64_t
resident_bytes(void)
{
	FILE *file = fopen("/proc/self/status", "re");
	uint64_t kibibytes = 0;
	char line[256];

	if (!file)
		return 0;
	while (fgets(line, sizeof line, file))
		if (strncmp(line, "VmRSS:", 6) == 0 || strncmp(line, "HugetlbPages:", 13) == 0)
			kibibytes += strtoull(strchr(line, ':') + 1, NULL, 10);
	fclose(file);
	return kibibytes * 1024;
}

static uint64_t
microseconds(struct timeval time)
{
	return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

void
usage_update(struct stream_usage *usage, struct store *store)
{
	struct shard_stats stats;
	struct rusage used;

	if (getrusage(RUSAGE_SELF, &used) == 0) {
		usage->user_us = microseconds(used.ru_utime);
		usage->system_us = microseconds(used.ru_stime);
	}
	usage->resident_bytes = resident_bytes();
	usage->http_logins_failed = logins_failed_over_http();
	usage->machine_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	store_stats(store, &stats);
	if (stats.active_bytes + stats.table_bytes > usage->peak_bytes)
		usage->peak_bytes = stats.active_bytes + stats.table_bytes;
}
