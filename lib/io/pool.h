/*
 * pool.h - a port's packet buffers; private to lib/io.
 *
 * Purpose: mbuf pools whose buffers stand as the port's driver wants them.
 * Dense, one buffer behind the other, for drivers that copy frames. AF_XDP's takes the shared memory to be (number of
 *   buffers) x (size of one) from the first on. DPDK's usual pool lets no buffer cross a page: on 4 KiB pages a buffer of
 *   2.4 KiB takes a whole one, two of five lie behind what the kernel was told of, and each of these that is sent or
 *   offered for a frame is lost without a word, until the port is deaf.
 * Paged, one buffer to each 4 KiB page, for AF_XDP on a card. Its kernel driver reaches buffers by DMA ("zero copy"), and behind an
 *   IOMMU neighbouring pages have unrelated addresses, also those of one huge page. The kernel refuses a buffer that crosses into
 *   such a page without a word, and more than half of dense buffers do. Two to a page are too small: Ethernet's frame, the kernel's 256 bytes
 *   and DPDK's 320 do not fit into 2 KiB. Each has 2 KiB for its frame, because an 82599 counts in whole KiB and would drop full frames.
 *   Buffers begin at 24 places in turn: if all began where their page does, their headers would compete for the same few lines of the
 *   CPU's caches (measured on a burst's headers: 200 cycles a packet, 80 in turn, 70 dense).
 * Usual, DPDK's own layout, for cards that DPDK drives: no buffer crosses a page whose neighbour has another physical address.
 * Threads: main thread. Memory: EAL's.
 */
#ifndef IO_POOL_H
#define IO_POOL_H

#include <rte_mempool.h>

#include "io/io.h"

enum pool_layout { POOL_DENSE, POOL_PAGED, POOL_USUAL };

/* What worker i's port wants. */
enum pool_layout pool_layout(const struct io_config *config, uint32_t worker);

/*
 * How many buffers worker i's pool gets: the profile's mbufs, with one exception. AF_XDP makes its whole pool resident.
 * On a virtual interface it sends at once, so no buffer waits in a card, and the pool has no more than can be in use.
 */
uint32_t pool_buffers(const struct io_config *config, uint32_t worker);

/* Buffers that the pool's per-core cache may keep: half as much again as its size. */
enum { POOL_CACHE = 256, POOL_CACHED = POOL_CACHE * 3 / 2 };

/* Bytes that a buffer takes of EAL's memory, without huge pages. */
uint32_t pool_buffer_bytes(enum pool_layout layout);

/*
 * How many buffers AF_XDP's driver has to be told of, one behind the other from the first on, for all of the pool to be shared;
 * pool_attach() tells it, and sets the port's queue up. Only DPDK 22.11 needs the count; 24.11 shares all pieces.
 */
uint32_t pool_shared_count(const struct rte_mempool *pool);
int pool_attach(struct rte_mempool *pool, uint16_t port, uint16_t queue, uint16_t descriptors) MUST_USE ON_MAIN;

/* `count` buffers; NULL and rte_errno: no memory. */
struct rte_mempool *pool_create(const char *name, enum pool_layout layout, uint32_t count) MUST_USE ON_MAIN;

#endif
