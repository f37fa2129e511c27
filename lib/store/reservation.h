/*
 * reservation.h - room that a shard keeps for a large write before any owner has stored it.
 *
 * Purpose: such a write is applied as a whole, and cannot wait for evictions or be refused halfway.
 * How: a reservation counts like stored items, both for eviction and for protection (protection.h). It is granted when
 *   the memory is free and the table has grown. The write's items then use it up.
 * Overhead: a replica buffers the write's changes, and a leader has an entry for each. Whatever exceeds
 *   store_config.overhead_max of that is kept free in the budget too, until the reservation ends.
 * Threads: the shard's owner. A ticket is shared with the control core. Memory: part of the shard.
 * Bounds: a wait that gets no further ends. The write is refused then if protected items are in its way. Otherwise it
 *   is granted, and may exceed the budget until eviction has caught up.
 */
#ifndef STORE_RESERVATION_H
#define STORE_RESERVATION_H

#include "base/room_need.h"
#include "store/store.h"

/* The control core numbers its reservations. A worker without replicas makes its own one. */
enum { RESERVATIONS_MAX = 64, RESERVATION_OWN = RESERVATIONS_MAX - 1 };

struct room_amount {
	uint64_t free_bytes;      /* that eviction keeps free, with the overhead */
	uint64_t protected_bytes;
	uint64_t keys, protected_keys;
};

struct reservation {
	struct room_amount left;
	uint64_t overhead;
	uint64_t least_lack, progress_ns; /* while it waits; progress_ns 0: it has not waited yet */
	uint16_t slot;
	bool is_leaders;
};

/*
 * How a leader's worker asks its core to reserve room at all owners. The counts follow each other: `asked`, `closed`
 * and `released`. The worker asks again only when all three are equal.
 */
struct room_ticket {
	/* the worker's */
	struct room_need need;
	uint64_t epoch;
	_Atomic uint64_t asked;
	uint64_t written;        /* the last staged write that uses the room; 0: none does */
	_Atomic uint64_t closed;
	/* the core's */
	_Atomic uint8_t verdict; /* enum room_verdict */
	_Atomic uint64_t released;
};

struct reservations {
	struct room_amount total;
	uint64_t held;           /* bit i: at[i] counts in the total */
	uint64_t overhead_max;
	struct reservation at[RESERVATIONS_MAX];
	struct room_ticket ticket;
};

enum reserver {
	RESERVER_LEADER,  /* its paused write set has the items already */
	RESERVER_REPLICA,
	RESERVER_QUEUED,  /* a replica whose turn has not come, so it can only be refused */
};

/* Does a part of the work for a reservation. Call it again while the verdict is pending. */
enum room_verdict shard_reserve(struct shard *shard, const struct now *now, uint32_t number,
    const struct room_need *need, enum reserver reserver) ON_WORKER;
/* Ends it, whatever its verdict was. */
void shard_unreserve(struct shard *shard, uint32_t number) ON_WORKER;
/* Whether eviction keeps any memory free for a reservation. */
bool shard_has_reserved(const struct shard *shard) ON_WORKER;
/* Any thread. */
struct room_ticket *shard_ticket(struct shard *shard);
/* store_config.overhead_max, or UINT64_MAX. Any thread. */
uint64_t store_overhead_max(struct store *store);
/* The bytes of changes that a node may buffer for several large writes at once. Any thread. */
uint64_t store_buffer_bytes(struct store *store);

/* For lib/store. */

/* Counts a copy of this size against its slot's reservation. Returns false if there is none. */
bool reservation_use(struct shard *shard, uint16_t slot, uint64_t bytes);
/* The leader's write set is being committed. */
void reservation_use_all(struct shard *shard);

#endif
