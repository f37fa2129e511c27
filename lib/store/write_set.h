/*
 * write_set.h - writes of a shard's owner that are published together, or not at all.
 *
 * Purpose: a transaction runs the ordinary code of its commands, and can still be aborted (serve/redis/run/command.h).
 * How: while a set is open, shard_publish(), shard_remove(), shard_remove_absent() and shard_restage() only record the
 *   key's newest state in it, and shard_find() looks there first. Nothing is evicted, so reads are repeatable.
 *   shard_live() and walks see the set too. Its new keys have the positions behind the table's.
 *   write_set_prepare() checks all that a write needs, so write_set_commit() cannot fail. All items get one version:
 *   a flush by another worker hides all of them or none.
 *   Rejected: publishing at once, with an undo log. Other workers would read what may be undone.
 * Threads: the shard's owner. A set is closed before the owner's next quiescent state, or paused (hold.h).
 * Memory: private items count against the shard's budget. The set itself has 448 KiB.
 * Bounds: WRITE_SET_KEYS_MAX and WRITE_SET_BYTES_MAX, and less in a shard that is too small for them.
 */
#ifndef STORE_WRITE_SET_H
#define STORE_WRITE_SET_H

#include "store/store.h"

enum {
	WRITE_SET_KEYS_MAX = 16384,
	WRITE_SET_BYTES_MAX = 8 << 20, /* replicas apply no more as one group */
};

enum write_set_state {
	WRITE_SET_OK,
	WRITE_SET_TOO_LARGE,
	WRITE_SET_NO_MEMORY, /* eviction will help */
	WRITE_SET_BUSY,      /* a commit or a grace period will help, or a flush has come between */
	WRITE_SET_FULL,      /* it would add data, and protected items fill the shard (protection.h) */
};

struct write_set_usage {
	uint64_t peak_bytes;     /* the most that it needed at once, including what was refused */
	uint64_t replaced_bytes; /* that write_set_free_replaced() would free */
	uint64_t record_bytes;   /* of its changes, as replicas and logs get them */
	enum write_set_state state;
};

struct write_set;

/* Returns NULL if memory is short. */
struct write_set *write_set_create(void) MUST_USE;
void write_set_destroy(struct write_set *set);

/* In a cluster, all keys of the set belong to `slot`. */
void write_set_open(struct write_set *set, struct shard *shard, const struct now *now, uint16_t slot) ON_WORKER;
/* Once the state is not OK, the set can only be aborted. */
const struct write_set_usage *write_set_usage(const struct write_set *set);
/* How many keys it has written. */
uint32_t write_set_count(const struct write_set *set);
/* Responses may refer to private items that were replaced since. Call this after FRAME_OPS_MAX writes at most. */
void write_set_free_replaced(struct write_set *set) ON_WORKER;
/* Checks that the set can be committed, with room for one more staged write. No write may follow. */
enum write_set_state write_set_prepare(struct write_set *set, const struct now *now) ON_WORKER;
/* Publishes or stages the prepared writes as one step, and closes the set. */
void write_set_commit(struct write_set *set, const struct now *now) ON_WORKER;
void write_set_abort(struct write_set *set) ON_WORKER;

/* For hold.c. */

void write_set_detach(struct write_set *set);
void write_set_attach(struct write_set *set);
/* Whether a flush has come since it was opened. Only a deliberate bug forgets that. */
bool write_set_is_flushed(const struct write_set *set, const struct now *now);
void write_set_forget_flush(struct write_set *set, const struct now *now);

/* For lib/store: what the shard's functions of the same names do while the set is open. */

/* Returns false if the set has not written the key. Otherwise *item is NULL if the key was removed. */
bool write_set_find(const struct write_set *set, struct view key, uint64_t digest, struct item **item);
enum store_result write_set_publish(struct write_set *set, const struct now *now, struct item *item,
    uint64_t digest) ON_WORKER;
void write_set_remove(struct write_set *set, struct item *item, uint64_t digest);
bool write_set_remove_absent(struct write_set *set, struct view key, uint64_t digest) ON_WORKER;
bool write_set_restage(struct write_set *set, struct item *item, uint64_t digest);
/* The set's version of an item of the table; NULL if it has removed the key. */
struct item *write_set_newest(const struct write_set *set, struct item *item);
/* The item of the key that was written as number `index`, if a walk through the table does not come to that key. */
struct item *write_set_added(const struct write_set *set, uint32_t index);
/* By how much the set changes shard_live(). */
int64_t write_set_growth(const struct write_set *set, const struct now *now, uint8_t database);
/* The shard had no memory for an item of this size. */
enum store_result write_set_refuse(struct write_set *set, uint64_t bytes);

#endif
