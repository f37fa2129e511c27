/*
 * keymap.h - key -> item: the table of one shard. One writer, readers without locks.
 *
 * There are two tables behind this interface: rte_hash (keymap_rte.h) and the compact table, which is described here.
 *
 * Intuition: a GET should wait for memory as rarely as possible. So a bucket is one cache line with seven words, and
 *   each word has an item's address and 16 bits of its key's digest, the tag. Only an item with the right tag is read.
 * How: a word is tag << 48 | address. The digest's upper bits select the key's home bucket. If that is full, the key
 *   probes further by double hashing, and each bucket on the way counts it in one of 16 classes. A search continues
 *   only from a bucket that some key of the same class has passed. A key keeps its position, so queues can store it.
 * Source: Folly's F14 (Bronson and Shi, 2019) has one such counter. Here that made misses read five buckets: items
 *   leave in the order in which they came, so home buckets have room again while their keys stand elsewhere.
 * Growth (growth.h): a larger *level* of buckets is added behind the present one, with higher positions. Keys move
 *   there one by one, and each leaves its new position in its old word, under tag 0. Meanwhile readers search the old
 *   level and then the new one. A reader that misses checks that no level was added during its search. The addresses
 *   of an old level stay mapped and read as an empty table, so releasing it needs no grace period.
 * Threads: "owner" functions on the shard's owner only; "reader" functions on any registered RCU reader (reclaim.h).
 * Memory: 64 bytes a bucket (hugemem.h).
 * Invariants: 1. a key has at most one position. 2. the low 16 bits of a digest are not 0 (keymap_digest), so an empty
 *   word has no key's tag. 3. a key is counted by every bucket between its home and its own.
 * Bounds: buckets read by a hit and by a miss, simulated with keys that are replaced in the order in which they came:
 *   1.33 and 1.11 at a load of 0.75, 1.48 and 1.18 at 0.8, 2.2 and 1.6 at 0.9.
 */
#ifndef STORE_KEYMAP_H
#define STORE_KEYMAP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/roles.h"
#include "base/status.h"
#include "store/item.h"

enum {
	KEYMAP_WAYS = 7,
	KEYMAP_BUCKET_BYTES = 64,
	KEYMAP_BUCKET_POSITIONS = 8, /* that a bucket has numbers for; the last one is never used */
	KEYMAP_BUCKETS_MAX = 750000007, /* of a level. A prime, for 4.2 billion keys, so that 32 bits count them */
	KEYMAP_POSITION_BITS = 35,      /* for all levels together */
	/* A prime, for all levels of a table that has only some of the keys. A cursor must also name its shard. */
	KEYMAP_PART_BUCKETS_MAX = (1 << 25) - 39,
};

struct keymap;

/* Stands for a key that has a position, but no item for readers yet (staged.h). No key is as long as its. */
extern const struct item keymap_nothing;

/* A result of keymap_guess() that sends the caller to keymap_find(). */
static inline struct item *
keymap_needs_find(void)
{
	return (struct item *)(uintptr_t)&keymap_nothing;
}

/* A table other than the compact one. Each member implements the keymap_ function of the same name. */
struct keymap_ops {
	void *(*create)(uint32_t entries, struct error *error);
	void (*destroy)(void *table);
	void (*guess)(const void *table, const uint64_t *const digests[], uint32_t n, struct item *items[]);
	struct item *(*find)(const void *table, uint64_t digest, struct view key, uint64_t *position);
	bool (*put)(void *table, uint64_t digest, const struct item *item, uint64_t *position);
	void (*replace)(void *table, uint64_t position, uint64_t digest, const struct item *item);
	void (*remove)(void *table, uint64_t position, uint64_t digest);
	struct item *(*at)(const void *table, uint64_t position);
	void (*tick)(void *table, uint32_t limit);
	uint32_t (*room)(const void *table);
};

/* How many buckets a table with at least so many words has, as far as one may have them. */
uint32_t keymap_buckets(uint64_t words);
/* Main thread, after EAL start; buckets from keymap_buckets. NULL with *error when memory is short. */
struct keymap *keymap_create(uint32_t buckets, const uint8_t secret[16], struct error *error) MUST_USE ON_MAIN;
/*
 * The same for a compact table in the kernel's memory, whose levels may have `buckets_total` together. `huge`: on
 * transparent huge pages.
 */
struct keymap *keymap_create_growing(uint32_t buckets, uint32_t buckets_total, bool huge, const uint8_t secret[16],
    struct error *error) MUST_USE ON_MAIN;
/* The same for another table. Its positions are below table_power_above(entries). */
struct keymap *keymap_create_other(const struct keymap_ops *ops, uint32_t entries, const uint8_t secret[16],
    struct error *error) MUST_USE ON_MAIN;
void keymap_destroy(struct keymap *map) ON_MAIN;

/* Any thread. SipHash-1-3 of a key under the secret, but for a bit (invariant 2). */
uint64_t keymap_digest(const uint8_t secret[16], struct view key);
void keymap_digest_four(const uint8_t secret[16], const struct view keys[4], uint64_t digests[4]);

/*
 * Reader. For 1 <= n <= LOOKUP_BATCH_MAX digests the first item with that tag, or NULL: there is none. The caller compares the key; when it is
 * another one, keymap_find tells.
 */
void keymap_guess(const struct keymap *map, const uint64_t *const digests[], uint32_t n, struct item *items[]);
/* Reader. The item of a key and its position, or NULL. */
struct item *keymap_find(const struct keymap *map, uint64_t digest, struct view key, uint64_t *position);

/* Owner. Adds an item, or keymap_nothing, whose key is not there; false: the table is full. */
bool keymap_put(struct keymap *map, uint64_t digest, const struct item *item, uint64_t *position) MUST_USE;
/* Owner. Puts another item of the same key, or keymap_nothing, at a key's position. */
void keymap_replace(struct keymap *map, uint64_t position, uint64_t digest, const struct item *item);
/* Owner. Takes out what stands at a key's position. */
void keymap_remove(struct keymap *map, uint64_t position, uint64_t digest);

/* Owner. What stands at a position: an item, keymap_nothing or NULL. */
struct item *keymap_at(const struct keymap *map, uint64_t position);
/* Owner. Starts to load the items at some taken positions of a compact table. */
void keymap_prefetch(const struct keymap *map, const uint64_t *positions, uint32_t n);
/* Owner. Starts to load the bucket that a search reads first, in a compact table that is not growing. */
void keymap_prefetch_home(const struct keymap *map, uint64_t digest);
/* Owner. The first position of that bucket, or 0 in any other table. */
uint64_t keymap_home_position(const struct keymap *map, uint64_t digest);
/* Any thread. The digest of an item's key. */
uint64_t keymap_digest_of(const struct keymap *map, const struct item *item);

/* Owner. Frees up to `limit` positions of removed keys, in a table that reuses them only after a grace period. */
void keymap_tick(struct keymap *map, uint32_t limit);
/* Owner. How many keys may be added before new ones must wait for that. UINT32_MAX in other tables. */
uint32_t keymap_room(const struct keymap *map);

/* The rest is for tables from keymap_create_growing(), and for the owner. */

/* How many positions are taken. */
uint32_t keymap_used(const struct keymap *map);
/* Makes a range of bytes of the next level resident. */
void keymap_touch_next(struct keymap *map, uint64_t from, uint64_t to);
/* Adds a level, which gets all new keys. The moves to the level before must have ended. */
void keymap_add_level(struct keymap *map, uint32_t buckets);
/* Moves the key at a position of the old level to the new one, and returns its new position. */
uint64_t keymap_move(struct keymap *map, uint64_t position, uint64_t digest);
/* The position to which a key has moved from this one, or else this one. */
uint64_t keymap_moved_to(const struct keymap *map, uint64_t position);
/* The old level holds no key any more. */
void keymap_end_moves(struct keymap *map);
/* Releases the memory of a range of whole buckets in former levels. */
void keymap_release(struct keymap *map, uint64_t from, uint64_t to);

#endif
