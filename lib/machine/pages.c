#include "machine/pages.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>

#include "machine/sysfs.h"

static void
read_pool(const char *root, struct pages_pool *pool)
{
	unsigned long long kb = pool->size_kb;
	/* Other programs have mapped these pages, and not touched them yet. */
	const uint64_t promised =
	    (uint64_t)sysfs_number(0, "%s/sys/kernel/mm/hugepages/hugepages-%llukB/resv_hugepages", root, kb);

	pool->all.total =
	    (uint64_t)sysfs_number(0, "%s/sys/kernel/mm/hugepages/hugepages-%llukB/nr_hugepages", root, kb);
	pool->all.free =
	    (uint64_t)sysfs_number(0, "%s/sys/kernel/mm/hugepages/hugepages-%llukB/free_hugepages", root, kb);
	pool->all.free -= promised < pool->all.free ? promised : pool->all.free;
	for (int node = 0; node < PAGES_NODES_MAX; node++) {
		static const char format[] = "%s/sys/devices/system/node/node%d/hugepages/hugepages-%llukB/%s";

		pool->nodes[node].total = (uint64_t)sysfs_number(0, format, root, node, kb, "nr_hugepages");
		pool->nodes[node].free = (uint64_t)sysfs_number(0, format, root, node, kb, "free_hugepages");
	}
}

static void
read_meminfo(const char *root, struct pages *pages)
{
	unsigned long long kb;
	char path[256], line[128];

	snprintf(path, sizeof path, "%s/proc/meminfo", root);
	FILE *file = fopen(path, "re");
	while (file && fgets(line, sizeof line, file)) {
		if (sscanf(line, "Hugepagesize: %llu kB", &kb) == 1)
			pages->default_kb = kb;
		else if (sscanf(line, "MemTotal: %llu kB", &kb) == 1)
			pages->machine_bytes = kb << 10;
		else if (sscanf(line, "MemAvailable: %llu kB", &kb) == 1)
			pages->available_bytes = kb << 10;
	}
	if (file)
		fclose(file);
}

void
huge_pages_read(const char *root, struct pages *pages)
{
	struct dirent *entry;
	char path[256];

	memset(pages, 0, sizeof *pages);
	read_meminfo(root, pages);
	snprintf(path, sizeof path, "%s/sys/kernel/mm/hugepages", root);
	DIR *folder = opendir(path);
	while (folder && pages->count < PAGES_SIZES_MAX && (entry = readdir(folder))) {
		unsigned long long kb;

		if (sscanf(entry->d_name, "hugepages-%llukB", &kb) != 1)
			continue;
		pages->pools[pages->count].size_kb = kb;
		read_pool(root, &pages->pools[pages->count++]);
	}
	if (folder)
		closedir(folder);
}

const struct pages_pool *
pages_find(const struct pages *pages, uint64_t size_kb)
{
	for (uint32_t i = 0; i < pages->count; i++)
		if (pages->pools[i].size_kb == size_kb)
			return &pages->pools[i];
	return NULL;
}

static struct pages_count
count_on(const struct pages_pool *pool, int node)
{
	return node < 0 ? pool->all : node < PAGES_NODES_MAX ? pool->nodes[node] : (struct pages_count){ 0 };
}

struct pages_count
pages_bytes(const struct pages *pages, int node)
{
	struct pages_count bytes = { 0 };

	for (const struct pages_pool *pool = pages->pools; pool < pages->pools + pages->count; pool++) {
		bytes.total += count_on(pool, node).total * pool->size_kb << 10;
		bytes.free += count_on(pool, node).free * pool->size_kb << 10;
	}
	return bytes;
}

bool
pages_are_affordable(const struct pages *pages, uint64_t bytes)
{
	return pages->machine_bytes == 0 || bytes <= pages->machine_bytes / 2;
}

struct pages_demand
pages_demand_of_size(const struct pages *pages, uint64_t size_kb, int node, uint64_t bytes)
{
	const struct pages_pool *pool = pages_find(pages, size_kb);
	struct pages_demand demand = { .node = node };

	if (!pool || size_kb == 0)
		return demand;
	demand.size_kb = size_kb;
	demand.now = count_on(pool, node);
	demand.needed = (bytes + (size_kb << 10) - 1) / (size_kb << 10);
	demand.missing = demand.needed > demand.now.free ? demand.needed - demand.now.free : 0;
	return demand;
}

struct pages_demand
pages_demand(const struct pages *pages, int node, uint64_t bytes)
{
	struct pages_demand best = pages_demand_of_size(pages, pages->default_kb, node, bytes);

	for (uint32_t i = 0; i < pages->count && best.missing > 0; i++) {
		const struct pages_demand other = pages_demand_of_size(pages, pages->pools[i].size_kb, node, bytes);

		if (other.now.free * other.size_kb > best.now.free * best.size_kb)
			best = other;
	}
	return best;
}

void
pages_file(const struct pages_demand *demand, char path[PAGES_TEXT_SIZE])
{
	char place[40] = "kernel/mm";

	if (demand->node >= 0)
		snprintf(place, sizeof place, "devices/system/node/node%d", demand->node);
	snprintf(path, PAGES_TEXT_SIZE, "/sys/%s/hugepages/hugepages-%llukB/nr_hugepages", place,
	    (unsigned long long)demand->size_kb);
}

void
pages_command(const struct pages *pages, const struct pages_demand *demand, char *text, size_t size)
{
	const unsigned long long total = demand->now.total + demand->missing;
	char path[PAGES_TEXT_SIZE];

	pages_file(demand, path);
	if (demand->node < 0 && demand->size_kb == pages->default_kb)
		snprintf(text, size, "sysctl -w vm.nr_hugepages=%llu", total);
	else
		snprintf(text, size, "echo %llu >%s", total, path);
}
