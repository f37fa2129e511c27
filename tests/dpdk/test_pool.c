/*
 * Packet pools: what a driver is told of the shared memory holds for every buffer.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include <rte_mbuf.h>

#include "base/roles.h"
#include "eal.h"
#include "io/pool.h"

enum { COUNT = 8192 };

struct span {
	uintptr_t first, last;
	uint32_t count;
};

static void
widen(struct rte_mempool *pool, void *argument, void *object, unsigned index)
{
	struct span *span = argument;
	uintptr_t at = (uintptr_t)object;

	(void)pool;
	(void)index;
	span->first = at < span->first ? at : span->first;
	span->last = at > span->last ? at : span->last;
	span->count++;
}

static struct span
span_of(struct rte_mempool *pool)
{
	struct span span = { .first = UINTPTR_MAX };

	rte_mempool_obj_iter(pool, widen, &span);
	return span;
}

static void
buffers_stand_without_gaps(void **state)
{
	struct rte_mempool *pool = pool_create("dense", POOL_DENSE, COUNT);
	uint32_t size = pool_buffer_bytes(POOL_DENSE);
	struct span span;

	(void)state;
	assert_non_null(pool);
	span = span_of(pool);
	assert_int_equal(span.count, COUNT);
	assert_int_equal(pool->nb_mem_chunks, 1);
	assert_int_equal(size, pool->header_size + pool->elt_size + pool->trailer_size);
	assert_int_equal(span.last - span.first, (uintptr_t)(COUNT - 1) * size);
	rte_mempool_free(pool);
}

/* As AF_XDP's driver computes what it shares with the kernel, and where the kernel puts a frame. */
enum { PAGE = 4096, KERNEL_HEADROOM = 256, ROOM_82599 = 2048 };

static void
out_of_its_page(struct rte_mempool *pool, void *count, void *object, unsigned index)
{
	uintptr_t first = (uintptr_t)object - pool->header_size;

	(void)index;
	*(uint32_t *)count += first % PAGE + rte_mempool_calc_obj_size(pool->elt_size, pool->flags, NULL) > PAGE;
}

static void
a_card_behind_an_iommu_finds_each_buffer_in_one_page(void **state)
{
	struct rte_mempool *pool = pool_create("paged", POOL_PAGED, COUNT);
	uint32_t size, outside = 0;
	struct span span;

	(void)state;
	assert_non_null(pool);
	size = rte_mempool_calc_obj_size(pool->elt_size, pool->flags, NULL);
	rte_mempool_obj_iter(pool, out_of_its_page, &outside);
	assert_int_equal(outside, 0);
	span = span_of(pool);
	assert_int_equal(span.count, COUNT);
	assert_int_equal((span.first - pool->header_size) % PAGE, 0);
	assert_ptr_equal(STAILQ_FIRST(&pool->mem_list)->addr, span.first - pool->header_size);
	assert_true(span.last - span.first + size <= (uint64_t)pool_shared_count(pool) * size);
	assert_true((uint64_t)pool_shared_count(pool) * size <= (COUNT + 1ull) * PAGE); /* and no more than there is */
	assert_true(size - KERNEL_HEADROOM - pool->header_size - sizeof(struct rte_mbuf) - RTE_PKTMBUF_HEADROOM >= ROOM_82599);
	rte_mempool_free(pool);
}

static void
append_piece(struct rte_mempool *pool, void *end, struct rte_mempool_memhdr *piece, unsigned index)
{
	(void)pool;
	if (index > 0)
		assert_ptr_equal(piece->addr, *(char **)end);
	*(char **)end = (char *)piece->addr + piece->len;
}

/* The AF_XDP driver of DPDK 24.11 shares the pool's pieces, and refuses gaps between them. */
static void
the_pieces_of_a_paged_pool_fill_its_zone_without_gaps(void **state)
{
	struct rte_mempool *pool = pool_create("pieces", POOL_PAGED, COUNT);
	const struct rte_memzone *zone = rte_memzone_lookup("pieces");
	char *end = NULL;

	(void)state;
	assert_true(pool && zone);
	rte_mempool_mem_iter(pool, append_piece, &end);
	assert_in_range(end - (char *)zone->addr, (size_t)COUNT * PAGE, zone->len);
	rte_mempool_free(pool);
}

static void
check_ready(enum pool_layout layout)
{
	struct rte_mempool *pool = pool_create("ready", layout, COUNT);
	struct rte_mbuf *mbufs[64];

	assert_non_null(pool);
	assert_int_equal(rte_pktmbuf_alloc_bulk(pool, mbufs, 64), 0);
	for (uint32_t i = 0; i < 64; i++) {
		assert_int_equal(rte_pktmbuf_headroom(mbufs[i]), RTE_PKTMBUF_HEADROOM);
		assert_true(rte_pktmbuf_tailroom(mbufs[i]) >= FRAME_LEN_MAX);
	}
	rte_pktmbuf_free_bulk(mbufs, 64);
	rte_mempool_free(pool);
}

static void
buffers_are_ready_for_frames(void **state)
{
	(void)state;
	check_ready(POOL_DENSE);
	check_ready(POOL_PAGED);
	check_ready(POOL_USUAL);
}

static void
a_card_keeps_its_buffers_within_pages(void **state)
{
	struct rte_mempool *pool = pool_create("pci", POOL_USUAL, COUNT);

	(void)state;
	assert_non_null(pool);
	assert_true(span_of(pool).count == COUNT);
	assert_true(span_of(pool).last - span_of(pool).first <= (uintptr_t)COUNT * pool_buffer_bytes(POOL_USUAL));
	rte_mempool_free(pool);
}

static void
af_xdp_on_a_virtual_interface_gets_no_more_buffers_than_it_can_use(void **state)
{
	static struct io_config config = { .worker_count = 1, .interfaces = { "lo" },
		.profile = { .driver = "net_af_xdp", .rx_descriptors = 2048, .tx_descriptors = 2048, .mbufs = COUNT } };

	(void)state;
	assert_int_equal(pool_buffers(&config, 0), 6144);
	config.profile.mbufs = 4096;
	assert_int_equal(pool_buffers(&config, 0), 4096);
	config.profile = (struct io_profile){ .driver = "net_vhost", .mbufs = COUNT };
	assert_int_equal(pool_buffers(&config, 0), COUNT);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(buffers_stand_without_gaps),
		cmocka_unit_test(a_card_behind_an_iommu_finds_each_buffer_in_one_page),
		cmocka_unit_test(the_pieces_of_a_paged_pool_fill_its_zone_without_gaps),
		cmocka_unit_test(af_xdp_on_a_virtual_interface_gets_no_more_buffers_than_it_can_use),
		cmocka_unit_test(buffers_are_ready_for_frames),
		cmocka_unit_test(a_card_keeps_its_buffers_within_pages),
	};

	eal_start();
	role_main_begin();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
