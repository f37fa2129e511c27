/*
 * sizing.h - the dimensions of a shard's table, from the store's configuration; private to lib/store.
 *
 * Threads: any. Memory: none.
 */
#ifndef STORE_SIZING_H
#define STORE_SIZING_H

#include "store/store.h"

/*
 * How full a compact table is with the items that it is made for, and at most. Above that, keys stand ever further
 * from their home buckets. A table that can still grow may be fuller while its next level is being prepared.
 */
enum { SIZING_LOAD_PERCENT = 75, SIZING_LOAD_MAX_PERCENT = 80, SIZING_LOAD_GROWING_PERCENT = 90 };

struct sizing {
	uint32_t entries;         /* of an rte_hash; 0: the table is compact */
	uint32_t buckets;         /* of a compact table at the start */
	uint32_t buckets_max;     /* of its largest level; 0: it does not grow */
	uint32_t buckets_total;   /* of all its levels together */
	uint64_t positions;       /* at the start */
	uint64_t positions_max;   /* of the largest level */
	uint64_t positions_total; /* of all levels together */
	uint32_t items_limit;     /* at the start */
	uint64_t bytes;           /* at the start, within the budget */
	/*
	 * By how much a fixed table is larger for the pages of collections, and for a replica's protected keys. The
	 * budget pays for none of that, so a full log fits whatever the policy was.
	 */
	struct {
		uint64_t bytes;
		uint32_t positions, items;
	} uncharged;
};

/* How many shards share the budget. */
uint32_t sizing_writers(const struct store_config *config);
/* The configuration of a shard that has no slots. Its memory is not part of the budget. */
struct store_config sizing_empty_shard(const struct store_config *config);
struct sizing sizing_of(const struct store_config *config);
/* Whether a compact table is in the kernel's memory. DPDK's cannot grow, and has no pieces for the largest tables. */
bool sizing_is_in_kernel(const struct sizing *size);
/* How many items fill a compact table to a percentage. */
uint32_t sizing_items(uint32_t buckets, uint32_t percent);
/* The positions of a compact table that does not grow. */
uint64_t sizing_expected_positions(const struct store_config *config);

#endif
