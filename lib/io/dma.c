#include "io/dma.h"

#include <limits.h>
#include <stdio.h>

#include <rte_memory.h>
#include <rte_version.h>

#include "io/device.h"

enum { VFIO_MAPPINGS_DEFAULT = 65535 };

static bool
is_vfio(enum device_binding binding)
{
	return binding == DEVICE_VFIO;
}

/* The address of the first card with such a binding, or NULL. */
static const char *
find_card(const char *root, const struct io_config *config, bool (*matches)(enum device_binding))
{
	char folder[PATH_MAX];

	snprintf(folder, sizeof folder, "%s" DEVICE_PCI_FOLDER, root);
	for (uint32_t i = 0; i < config->worker_count && device_is_pci(config); i++)
		if (matches(device_binding(folder, config->interfaces[i])))
			return config->interfaces[i];
	if (device_is_pci(config) && config->spare[0] && matches(device_binding(folder, config->spare)))
		return config->spare;
	return NULL;
}

bool
dma_is_physical(const struct io_config *config)
{
	return find_card("", config, device_is_physical) != NULL;
}

bool
io_locks_memory(const struct io_config *config)
{
	return find_card("", config, is_vfio) != NULL;
}

static uint64_t
vfio_mappings_max(const char *root)
{
	char path[PATH_MAX];
	unsigned limit;

	snprintf(path, sizeof path, "%s/sys/module/vfio_iommu_type1/parameters/dma_entry_limit", root);
	FILE *file = fopen(path, "re");
	if (!file || fscanf(file, "%u", &limit) != 1)
		limit = VFIO_MAPPINGS_DEFAULT;
	if (file)
		fclose(file);
	return limit;
}

enum status
dma_check_small_pages(const char *root, uint32_t dpdk_version, const struct io_config *config, struct error *error)
{
	const char *physical = find_card(root, config, device_is_physical), *vfio = find_card(root, config, is_vfio);
	const uint64_t mappable_mb = vfio_mappings_max(root) * RTE_PGSIZE_4K >> 20;

	/* Only huge pages keep their physical addresses. */
	if (physical)
		return error_set(error, STATUS_NO_MEMORY, "interface %s: the card works without an IOMMU here, so its "
		    "packet buffers must be in huge pages", physical);
	/* Earlier versions give vfio adjacent pages as one mapping (vfio_type1_dma_map). */
	if (vfio && dpdk_version >= RTE_VERSION_NUM(23, 7, 0, 0) && config->memory_mb > mappable_mb)
		return error_set(error, STATUS_NO_MEMORY, "interface %s: vfio maps at most %llu MiB of small pages "
		    "(dma_entry_limit), so %u MiB of packet buffers and tables must be in huge pages", vfio,
		    (unsigned long long)mappable_mb, config->memory_mb);
	return STATUS_OK;
}

enum status
io_check_small_pages(const struct io_config *config, struct error *error)
{
	return dma_check_small_pages("", RTE_VERSION, config, error);
}
