/*
 * keymap_rte.h - DPDK's rte_hash as a shard's table (leaf: rte_hash).
 *
 * How: the rte_hash key is the 8-byte digest, and its data is the item. Readers take no lock (RW_CONCURRENCY_LF) and
 *   look a batch up in one bulk call. A position is the number of rte_hash's key slot, which cuckoo moves do not
 *   change. The number is scrambled, so that keys are spread over all positions as in the compact table.
 *   Keys with the same digest are stored under the digest plus a small ordinal. Until that happens for the first time,
 *   a lookup tries only ordinal 0.
 *   A write searches its key up to three times: in its batch, when it is executed, and to replace the item.
 * Threads: as in keymap.h.
 * Memory: all taken from EAL at creation (base/table_size.h). The table does not grow.
 * Invariant: the slot of a removed key is reused only after a grace period (reclaim.h), as rte_hash requires.
 */
#ifndef STORE_KEYMAP_RTE_H
#define STORE_KEYMAP_RTE_H

#include "store/keymap.h"

extern const struct keymap_ops keymap_rte_hash;

#endif
