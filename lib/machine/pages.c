#include "machine/pages.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>

#include "machine/sysfs.h"

static void
read_pool(const char *root, struct pages_pool *pool)
{
	unsigned long long kb = pool->size_kb;

	pool->all.total =
	    (uint64_t)sysfs_number(0, "%s/sys/kernel/mm/hugepages/hugepages-%llukB/nr_hugepages", root, kb);
	pool->all.free =
	    (uint64_t)sysfs_number(0, "%s/sys/kernel/mm/hugepages/hugepages-%llukB/free_hugepages", root, kb);
	for (int node = 0; node < PAGES_NODES_MAX; node++) {
		static const char format[] = "%s/sys/devices/system/node/node%d/hugepages/hugepages-%llukB/%s";

		pool->nodes[node].total = (uint64_t)sysfs_number(0, format, root, node, kb, "nr_hugepages");
		pool->nodes[node].free = (uint64_t)sysfs_number(0, format, root, node, kb, "free_hugepages");
	}
}

static uint64_t
default_kb(const char *root)
{
	unsigned long long kb = 0;
	char path[256], line[128];

	snprintf(path, sizeof path, "%s/proc/meminfo", root);
	FILE *file = fopen(path, "re");
	while (file && !kb && fgets(line, sizeof line, file))
		if (sscanf(line, "Hugepagesize: %llu kB", &kb) != 1)
			kb = 0;
	if (file)
		fclose(file);
	return kb;
}

void
huge_pages_read(const char *root, struct pages *pages)
{
	struct dirent *entry;
	char path[256];

	memset(pages, 0, sizeof *pages);
	pages->default_kb = default_kb(root);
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
