/*
 * hyperloglog.h - estimates how many distinct elements a string has seen, in the format of Redis.
 *
 * Format: "HYLL", u8 encoding, three unused bytes, a little-endian u64 count that is outdated if its highest bit is
 *   set, and HLL_REGISTERS registers. An element's MurmurHash64A names a register by its lowest 14 bits, and raises it
 *   to the position of the lowest 1 in the other bits.
 *   Encoding 0 is *dense*: six bits for each register, from the lowest bit of each byte on.
 *   Encoding 1 is *sparse*: runs of equal registers, with one less than their length in the n bits.
 *     00nnnnnn zeros    01nnnnnn nnnnnnnn zeros    1vvvvvnn the value v + 1
 * The estimate is the improved raw estimator of O. Ertl, "New cardinality estimation algorithms for HyperLogLog
 *   sketches" (2017).
 * Threads: any. Memory: the caller's. Pure.
 * Invariants: any client can store any bytes. All functions but hll_check() need a value that has passed it.
 */
#ifndef COLLECTION_HYPERLOGLOG_H
#define COLLECTION_HYPERLOGLOG_H

#include "base/bytes.h"

enum {
	HLL_REGISTERS = 1 << 14,
	HLL_HEADER_LEN = 16,
	HLL_DENSE_LEN = HLL_HEADER_LEN + HLL_REGISTERS * 6 / 8,
	HLL_SPARSE_MAX = 3000, /* a value that would grow beyond it becomes dense */
};

enum hll_state { HLL_SOUND, HLL_FOREIGN, HLL_DAMAGED };

/* A value that can be changed. It is copied to `room` when that first happens. */
struct hll {
	struct view value;
	uint8_t *room; /* HLL_DENSE_LEN bytes */
};

/* Takes linear time in a sparse value, and constant time in a dense one. */
enum hll_state hll_check(struct view value);
struct view hll_empty(void);

static inline bool
hll_is_dense(struct view value)
{
	return value.data[4] == 0;
}

/* Returns whether a register has risen. */
bool hll_add(struct hll *hll, struct view element);
/* Raises each register to that of a value. */
void hll_merge(uint8_t registers[HLL_REGISTERS], struct view value);
/* The value is sparse if it may and can be. */
struct view hll_compose(const uint8_t registers[HLL_REGISTERS], bool may_be_sparse, uint8_t room[HLL_DENSE_LEN]);

/* These return a negative number if the registers are impossible. The first also does without a current count. */
int64_t hll_stored_count(struct view value);
int64_t hll_count(struct view value);
int64_t hll_count_registers(const uint8_t registers[HLL_REGISTERS]);

#endif
