/*
 * staged.h - writes of a shard that wait until all replicas have them; private to lib/store.
 *
 * Purpose: until a write is committed, only the shard's owner sees it; all other readers see what was committed last.
 * How: the table (keymap.h) always shows the committed item, so that readers need to know nothing of this. Each staged write
 *   is a record in a ring, in the order in which the writes were made. The owner looks into the ring first: two small hash
 *   tables lead to the newest record of a key, and of a position in the table. All that the owner keeps about its items
 *   (eviction queue, expiry, counts, which positions are taken) follows the newest write at once. Only the table's pointer and
 *   the old item's memory wait. So a commit swaps a pointer and cannot fail: a key that is not in the table yet gets its
 *   position when it is staged, with `keymap_nothing` there, which has no key that a reader could ask for.
 *   Rejected: the newest item in the table with a link to the committed one. Every GET would have to follow it.
 * What the control core reads: `item`, `version`, `slot`, `kind` and the outcome of each write, as far as shard_submit() went (store.h, struct store_change).
 *   They do not change after that. Eviction and expiry of a staged item set other fields.
 * Several versions of one key: if a frame rewrites a large item in consecutive writes, only the last version stays
 *   staged. Other superseded versions wait for their commit, and no item is evicted to make room for them.
 * Keys that another node leads now: what it tells takes the place of the writes that are still staged here (staged_forget).
 * Threads: the owner; `committed` is read by anyone, and writes by the core as well.
 * Memory: taken by staged_create; 136 bytes for each write that may be staged, of which 48 are touched only by writes that their clients have numbered.
 * Invariants: 1. the number of a write is its place in the ring. 2. the table has a position for every key with a staged write that is not `ended`.
 *   3. no item that the core may read is freed before its commit. 4. eviction takes only keys without such a write.
 * Bounds: when the ring is full, every write is refused.
 */
#ifndef STORE_STAGED_H
#define STORE_STAGED_H

#include "base/change_kind.h"
#include "store/shard.h"

/* Superseded versions with shorter values are not worth a lookup for every write. */
enum { STAGED_LARGE_LEN = 1024 };

/* Writes are counted from 1. */
struct staged_write {
	struct item *item;          /* the new one; of a removal the last one, or one that only has the key; of a flush NULL */
	uint64_t digest;
	uint64_t older_by_key;      /* the write before it with the same low bits of the digest */
	uint64_t older_by_position; /* ... and with the same low bits of the position */
	uint64_t version;
	uint64_t author;            /* shard_set_author() */
	uint32_t position;          /* in the table */
	uint16_t slot;
	uint8_t kind;               /* enum change_kind */
	uint8_t keeps;              /* enum item_state: what a new item takes over from the one that it replaces */
	/* what the commit does; the core does not look at these */
	bool stores, removes;       /* both: the new item was removed before its commit */
	bool drops;                 /* the item is in no table: its memory is given back */
	bool ended;                 /* it says nothing about its key any more */
	bool numbered;              /* its outcome stands beside it */
	bool joined;                /* it is in one group with the write before it */
	bool superseded;            /* its item is counted in shard.superseded_bytes */
};

struct staged {
	uint32_t limit;
	struct staged_write *writes;    /* a ring of `limit`, a power of two */
	struct outcome *outcomes;       /* by the same place */
	uint64_t *by_key, *by_position; /* the last write for the low bits of a digest, and of a position */
	uint64_t put, gone;             /* writes that were ever staged, and committed: those between are staged now */
	uint64_t group_from;            /* writes behind this one may be a group; UINT64_MAX: none may */
	/* what others read has a cache line of its own */
	uint64_t committed;             /* atomic: `gone`, for others */
	uint64_t submitted;                  /* atomic: the core may look at the writes up to this one */
	uint64_t last_flush;            /* atomic: store_last_flush() */
};

_Static_assert(offsetof(struct staged, committed) == 64, "a cache line");

/* NULL with *error when memory is short. */
struct staged *staged_create(uint32_t writes_max, struct error *error) MUST_USE;
void staged_destroy(struct staged *staged);
uint64_t staged_bytes(const struct staged *staged);

/* Whether a write of the key at this position is staged. */
bool staged_has(const struct staged *staged, uint32_t position);
/* So few more writes can be staged that new ones should wait. */
bool staged_is_nearly_full(const struct shard *shard);
/* Stages the removal of a key that the owner sees. There is room. */
void staged_remove(struct shard *shard, uint32_t position, struct item *item, uint64_t digest);
/*
 * Takes a key out of the table, with all its staged writes: their commits change nothing any more. Only for a key that nobody reads here.
 * False: it has no staged write, and nothing was done.
 */
bool staged_forget(struct shard *shard, uint64_t digest, struct view key);

/*
 * Stages a flush of these slots below a version. It names them: when it goes to replicas, another table may be in force, by which this node leads other ones.
 * CHANGE_FLUSH_LATER: their deadline instead, with `due_ms`. Call it before any reader can see the effect.
 * False: no room for it now.
 */
bool staged_flush(struct shard *shard, enum change_kind kind, const struct slot_set *slots, uint64_t version,
    uint64_t due_ms);

/* The core. */
uint64_t staged_submitted(const struct staged *staged);
void staged_read_change(const struct staged *staged, uint64_t number, struct store_change *change);

/* What the functions below do while writes are staged. */
struct item *staged_lookup(const struct shard *shard, uint64_t digest, struct view key, uint32_t *position);
struct item *staged_newest(const struct staged *staged, uint32_t position, struct item *item);
bool staged_add(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint32_t *position) MUST_USE;
bool staged_change(struct shard *shard, uint32_t position, struct item *item, uint64_t digest, uint8_t keeps) MUST_USE;
void staged_take_back(struct shard *shard, uint32_t position, struct item *item, uint64_t digest);

/*
 * The table as the owner sees it. While nothing is staged, these are keymap.h's functions behind a branch that is always
 * predicted.
 */

static inline struct item *
staged_find(const struct shard *shard, uint64_t digest, struct view key, uint32_t *position)
{
	return __builtin_expect(!shard->staging, 1) ? keymap_find(shard->map, digest, key, position) :
	    staged_lookup(shard, digest, key, position);
}

static inline struct item *
staged_at(const struct shard *shard, uint32_t position)
{
	struct item *item = keymap_at(shard->map, position);

	return __builtin_expect(!shard->staging || !item, 1) ? item : staged_newest(shard->staging, position, item);
}

/* Number of the last write of a key, or of one that shares its place. */
uint64_t staged_last(const struct staged *staged, uint64_t digest);

/* Adds a key that the owner does not see; false: no room. */
static inline bool
staged_put(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint32_t *position)
{
	if (__builtin_expect(shard->staging != NULL, 0))
		return staged_add(shard, item, digest, keeps, position);
	if (!keymap_put(shard->map, digest, item, position))
		return false;
	shard_report_change(shard, digest, item, shard->author);
	return true;
}

/* Puts an item in the place of the one that the owner sees, and retires that one; false: no room. */
static inline bool
staged_replace(struct shard *shard, uint32_t position, struct item *old, struct item *item, uint64_t digest, uint8_t keeps)
{
	if (__builtin_expect(shard->staging != NULL, 0))
		return staged_change(shard, position, item, digest, keeps);
	keymap_replace(shard->map, position, digest, item);
	shard_report_change(shard, digest, item, shard->author);
	retire_put(&shard->retired, old);
	return true;
}

/* Takes the item that the owner sees out, because it was evicted or is hidden, or as a write (by_author) while nothing is staged. */
static inline void
staged_unlink(struct shard *shard, uint32_t position, struct item *item, uint64_t digest, bool by_author)
{
	if (__builtin_expect(shard->staging != NULL, 0)) {
		staged_take_back(shard, position, item, digest);
		return;
	}
	keymap_remove(shard->map, position, digest);
	shard_report_change(shard, digest, item, by_author ? shard->author : 0);
	retire_put(&shard->retired, item);
}

#endif
