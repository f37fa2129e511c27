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
 * Installing: a long step's set with many keys is published or staged in slices. It takes effect as a whole when it is
 *   committed: shard_written() counts all of it, other readers go to the owner, and the core sees none of it before its
 *   end. Until then the owner must not write, tick, or read a key of the set.
 * Threads: the shard's owner. A set is closed before the owner's next quiescent state, or paused (hold.h).
 * Memory: private items count against the shard's budget. The set has 512 KiB, and a large one 32 bytes for each key.
 * Bounds: enum write_set_bound.
 */
#ifndef STORE_WRITE_SET_H
#define STORE_WRITE_SET_H

#include "base/room_need.h"
#include "store/store.h"

enum {
	WRITE_SET_KEYS_MAX = 16384,
	WRITE_SET_BYTES_MAX = 8 << 20, /* of a set that may not be large */
	WRITE_SET_LARGE_BYTES_MAX = 256 << 20,
};

enum write_set_bound {
	WRITE_BOUND_SMALL,  /* WRITE_SET_KEYS_MAX or WRITE_SET_BYTES_MAX, of a set that may not be large */
	WRITE_BOUND_UNRESERVED, /* LARGE_WRITE_BYTES, of a set that must leave large writes to a long step */
	WRITE_BOUND_KEYS,   /* store_config.step_keys_max */
	WRITE_BOUND_BYTES,  /* WRITE_SET_LARGE_BYTES_MAX */
	WRITE_BOUND_MEMORY, /* a quarter of the shard's */
	WRITE_BOUND_TABLE,  /* the room in a table that cannot grow */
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
	enum write_set_bound bound; /* that makes it TOO_LARGE */
};

/* An item is NULL if the key is missing then. For a page, both are. */
struct written_key {
	struct view key;
	const struct item *before, *after;
};

struct write_set;

/* Returns NULL if memory is short. */
struct write_set *write_set_create(void) MUST_USE;
void write_set_destroy(struct write_set *set);

/* From now on it may close in slices, and has the large bounds. */
void write_set_make_long(struct write_set *set);
/* In a cluster, all keys of the set belong to `slot`. */
void write_set_open(struct write_set *set, struct shard *shard, const struct now *now, uint16_t slot) ON_WORKER;
/* A large write (base/room_need.h) is too large for the open set, which could not wait for a reservation. */
void write_set_refuse_large(struct write_set *set);
/* Once the state is not OK, the set can only be aborted. */
const struct write_set_usage *write_set_usage(const struct write_set *set);
/* How many keys it has written. */
uint32_t write_set_count(const struct write_set *set);
/* The key that was first written as number `index`. */
struct written_key write_set_written(const struct write_set *set, const struct now *now, uint32_t index);
/* The memory of its new items. */
uint64_t write_set_bytes(const struct write_set *set);
/* New items of at least so many bytes will follow. Returns false if the set has failed, now or before. */
bool write_set_expect(struct write_set *set, uint64_t bytes);
/*
 * Drops its earlier writes in a scope (base/database.h), and hides the shard's items there. Only a deliberate bug
 * `keeps_writes`. Before the commit the caller must flush the store, with write_set_commit_flushes().
 */
void write_set_flush(struct write_set *set, uint8_t scope, bool keeps_writes);
/* A full shard admits these writes into a part of its reserve (protection.h). */
void write_set_lend_reserve(struct write_set *set);
/* Responses may refer to private items that were replaced since. Call this after FRAME_OPS_MAX writes at most. */
void write_set_free_replaced(struct write_set *set) ON_WORKER;
/* Whether it would be installed in slices. */
bool write_set_needs_slices(const struct write_set *set);
/* Does a slice of write_set_prepare()'s work for a long step. Returns whether more is left. No write may follow. */
bool write_set_weigh(struct write_set *set, const struct now *now) ON_WORKER;
/* About how many of the weighed keys the table lacks. */
uint32_t write_set_new_keys(const struct write_set *set);
/* Whether the weighed set is a large write. It is a removal if it leaves less than it has found. */
bool write_set_need(const struct write_set *set, struct room_need *need, bool *is_removal);
/* What its owners have said (reservation.h). Without a verdict, the shard admits the set like any other. */
void write_set_note_verdict(struct write_set *set, enum room_verdict verdict);
/* Checks that the set can be committed, with room for one more staged write. No write may follow. */
enum write_set_state write_set_prepare(struct write_set *set, const struct now *now) ON_WORKER;
/* That its items get, once it is prepared. */
uint64_t write_set_version(const struct write_set *set);
/* Flushes a single node's store, and puts the prepared writes behind that. Returns false if it has done nothing. */
bool write_set_commit_flushes(struct write_set *set, struct store *store, uint32_t shard,
    const struct now *now) ON_WORKER;
/* Publishes or stages the prepared writes as one step, and closes the set. */
void write_set_commit(struct write_set *set, const struct now *now) ON_WORKER;
void write_set_abort(struct write_set *set) ON_WORKER;
/* After either, a long step's set may need more slices before it can be opened again. */
bool write_set_is_closing(const struct write_set *set);
void write_set_close_slice(struct write_set *set, const struct now *now) ON_WORKER;

/* For hold.c. */

void write_set_detach(struct write_set *set);
void write_set_attach(struct write_set *set);
/* Whether a flush has come since it was opened. Only a deliberate bug forgets that. */
bool write_set_is_flushed(const struct write_set *set);
void write_set_forget_flush(struct write_set *set);

/* For lib/store: what the shard's functions of the same names do while the set is open. */

/* Returns false if the set has neither written nor flushed the key. Otherwise *item is NULL if the key was removed. */
bool write_set_find(const struct write_set *set, struct view key, uint64_t digest, struct item **item);
/* False: it has not written this page. That answer needs no digest. */
bool write_set_may_have_page(const struct write_set *set, uint64_t id, uint32_t number);
enum store_result write_set_publish(struct write_set *set, const struct now *now, struct item *item,
    uint64_t digest) ON_WORKER;
void write_set_remove(struct write_set *set, struct item *item, uint64_t digest);
bool write_set_remove_absent(struct write_set *set, struct view key, uint64_t digest) ON_WORKER;
bool write_set_restage(struct write_set *set, struct item *item, uint64_t digest);
/* The set's version of an item of the table; NULL if it has removed the key. */
struct item *write_set_newest(const struct write_set *set, struct item *item);
/* The item of the key that was written as number `index`, if a walk through the table does not come to that key. */
struct item *write_set_added(const struct write_set *set, uint32_t index);
/* Whether it has flushed a database. */
bool write_set_hides(const struct write_set *set, uint8_t database);
/* By how much the set changes shard_live(), after its flushes. */
int64_t write_set_growth(const struct write_set *set, uint8_t database);
/* The shard had no memory for an item of this size. */
enum store_result write_set_refuse(struct write_set *set, uint64_t bytes);

#endif
