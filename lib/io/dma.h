/*
 * dma.h - which kind of pages a node's cards can reach; private to lib/io.
 *
 * Threads: any. Memory: by value. `root` is a prefix for /sys: "" or a test tree.
 */
#ifndef IO_DMA_H
#define IO_DMA_H

#include "io/io.h"

/* Whether a card needs physical addresses. Most virtual machines have no IOMMU. */
bool dma_is_physical(const struct io_config *config);
/* io_check_small_pages() for a version of DPDK, as RTE_VERSION_NUM makes it. */
enum status dma_check_small_pages(const char *root, uint32_t dpdk_version, const struct io_config *config,
    struct error *error) MUST_USE;

#endif
