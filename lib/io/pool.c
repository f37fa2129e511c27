#include "io/pool.h"

#include <string.h>

#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_mbuf_pool_ops.h>

#include "io/netdev.h"
#include "io/tx_backlog.h"

enum {
	PAGE = 4096, LINE = RTE_CACHE_LINE_SIZE, HEADER = RTE_ALIGN(sizeof(struct rte_mempool_objhdr), RTE_MEMPOOL_ALIGN),
	USUAL = sizeof(struct rte_mbuf) + RTE_MBUF_DEFAULT_BUF_SIZE,
	KERNEL_HEADROOM = 256, /* XDP_PACKET_HEADROOM, before each frame */
	PAGED = HEADER + USUAL + KERNEL_HEADROOM,
	PLACES = (PAGE - PAGED) / LINE + 1,
	PIECE = 192, /* what EAL notes of each piece of memory */
	XDP_FILL_RING = 2048, /* whatever rx_descriptors says */
	OUTSIDE_RINGS = 2048,
};

_Static_assert(PAGE + LINE < 2 * PAGED, "a piece of the paged pool has room for one buffer only");
_Static_assert(SPARE_MAX + POOL_CACHED + TX_BACKLOG_MAX + 8 * BURST_MAX <= OUTSIDE_RINGS, "what a worker may hold");

static const struct {
	uint32_t element; /* mbuf and buffer; DPDK puts HEADER before it */
	uint32_t flags;
} layouts[] = {
	[POOL_DENSE] = { USUAL, RTE_MEMPOOL_F_NO_IOVA_CONTIG },
	[POOL_PAGED] = { PAGED - HEADER, RTE_MEMPOOL_F_NO_SPREAD | RTE_MEMPOOL_F_NO_IOVA_CONTIG },
	[POOL_USUAL] = { USUAL, 0 },
};

enum pool_layout
pool_layout(const struct io_config *config, uint32_t worker)
{
	if (strcmp(config->profile.driver, "pci") == 0)
		return POOL_USUAL;
	return strcmp(config->profile.driver, "net_af_xdp") == 0 && netdev_is_nic(config->interfaces[worker]) ? POOL_PAGED : POOL_DENSE;
}

uint32_t
pool_buffers(const struct io_config *config, uint32_t worker)
{
	const struct io_profile *profile = &config->profile;
	uint32_t most = XDP_FILL_RING + RTE_MAX(profile->rx_descriptors, profile->tx_descriptors) + OUTSIDE_RINGS;

	if (strcmp(profile->driver, "net_af_xdp") != 0 || pool_layout(config, worker) != POOL_DENSE)
		return profile->mbufs;
	return RTE_MIN(profile->mbufs, most);
}

uint32_t
pool_buffer_bytes(enum pool_layout layout)
{
	if (layout == POOL_PAGED)
		return PAGE + PIECE;
	return layout == POOL_DENSE ? rte_mempool_calc_obj_size(layouts[layout].element, layouts[layout].flags, NULL) : PAGE;
}

static void
free_pages(struct rte_mempool_memhdr *piece, void *zone)
{
	(void)piece;
	rte_memzone_free(zone);
}

static size_t
paged_offset(uint32_t buffer)
{
	return (size_t)buffer * PAGE + buffer % PLACES * LINE;
}

/*
 * DPDK puts a buffer at the start of each piece of memory, so each buffer is a piece of its own. A piece ends where the
 * next one begins, because the AF_XDP driver of DPDK 24.11 refuses a pool with gaps. The first piece frees the zone,
 * which has a page more for the end of the last piece and for pool_shared_count().
 */
static int
populate_pages(struct rte_mempool *pool)
{
	const struct rte_memzone *zone = rte_memzone_reserve_aligned(pool->name, (size_t)(pool->size + 1) * PAGE, SOCKET_ID_ANY, 0, PAGE);
	int rc = zone ? 1 : -ENOMEM;

	for (uint32_t i = 0; i < pool->size && rc == 1; i++)
		rc = rte_mempool_populate_iova(pool, (char *)zone->addr + paged_offset(i), RTE_BAD_IOVA,
		    paged_offset(i + 1) - paged_offset(i), i ? NULL : free_pages, i ? NULL : (void *)(uintptr_t)zone);
	return rc;
}

uint32_t
pool_shared_count(const struct rte_mempool *pool)
{
	if (pool->elt_size != layouts[POOL_PAGED].element)
		return pool->populated_size;
	return (uint32_t)((uint64_t)(pool->populated_size + 1) * PAGE / PAGED);
}

int
pool_attach(struct rte_mempool *pool, uint16_t port, uint16_t queue, uint16_t descriptors)
{
	uint32_t count = pool->populated_size;
	int rc;

	pool->populated_size = pool_shared_count(pool);
	rc = rte_eth_rx_queue_setup(port, queue, descriptors, SOCKET_ID_ANY, NULL, pool);
	pool->populated_size = count;
	return rc;
}

static int
populate(struct rte_mempool *pool, enum pool_layout layout)
{
	int error = rte_mempool_set_ops_byname(pool, rte_mbuf_best_mempool_ops(), NULL);

	if (error == 0) {
		rte_pktmbuf_pool_init(pool, NULL);
		error = layout == POOL_PAGED ? populate_pages(pool) : rte_mempool_populate_default(pool);
	}
	if (error < 0)
		return error;
	/* The AF_XDP driver of DPDK 22.11 shares the first piece of memory only. */
	if (layout == POOL_DENSE && pool->nb_mem_chunks != 1)
		return -ENOMEM;
	rte_mempool_obj_iter(pool, rte_pktmbuf_init, NULL);
	return 0;
}

struct rte_mempool *
pool_create(const char *name, enum pool_layout layout, uint32_t count)
{
	struct rte_mempool *pool = rte_mempool_create_empty(name, count, layouts[layout].element, POOL_CACHE,
	    sizeof(struct rte_pktmbuf_pool_private), SOCKET_ID_ANY, layouts[layout].flags);
	int error = pool ? populate(pool, layout) : 0;

	if (error == 0)
		return pool;
	rte_mempool_free(pool);
	rte_errno = -error;
	return NULL;
}
