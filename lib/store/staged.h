/*
 * staged.h - writes of a shard that wait until all replicas have them; private to lib/store.
 *
 * Purpose: until a write is committed, only the shard's owner sees it. All other readers see the last committed value.
 * How: the table (keymap.h) always holds the committed item, so readers need not know about staging. Each staged write
 *   is a record in a ring, in the order of execution. The owner searches the ring first: two small hash tables lead to
 *   the newest record of a key, and of a table position.
 *   The owner's bookkeeping (eviction queue, expiry, counts, occupied positions) follows the newest write at once. Only
 *   the table's pointer and the old item's memory wait. So a commit swaps a pointer and cannot fail. A key that is not
 *   in the table yet gets its position when it is staged. The position then holds `keymap_nothing`, a placeholder that
 *   matches no key.
 *   Rejected: the newest item in the table, with a link to the committed one. Every GET would have to follow the link.
 * The control core reads `item`, `version`, `slot`, `kind` and the outcome of each write that shard_submit() has
 *   submitted (store.h, struct store_change). These do not change afterwards. Eviction and expiry of a staged item set
 *   other fields.
 * Several versions of one key: if a frame rewrites a large item in consecutive writes, only the last version stays
 *   staged. The same holds for the items of collections within a *run*: unsubmitted writes that follow each other in
 *   one slot, and then become one group. Other superseded versions wait for their commit, and no item is evicted to
 *   make room for them.
 * Keys that another node leads now: the new leader's changes replace the writes still staged here (staged_forget).
 * Threads: the owner. Any thread reads `committed`, and the core also reads the writes.
 * Memory: 128 bytes for each write that may be staged (staged_ring.h). Only numbered writes touch the 48 bytes for the
 *   outcome. A write with a patch (staged_patch.h) touches 64 bytes more, outside the budget.
 * Invariants:
 *   1. A write's number determines its index in the ring.
 *   2. The table has a position for every key with a staged write that is not `ended`.
 *   3. No item that the core may read is freed before its commit.
 *   4. Eviction takes only keys without such a write.
 * Bounds: when the ring is full, every write is refused. A large group borrows its own room (loan.h).
 */
#ifndef STORE_STAGED_H
#define STORE_STAGED_H

#include "base/change_kind.h"
#include "store/shard.h"

/* Superseded versions with shorter values are not worth a lookup for every write. */
enum { STAGED_LARGE_LEN = 1024 };
/* A run ends after so many bytes of records, so that its group stays far below what any replica takes as one. */
enum { STAGED_RUN_BYTES = 1 << 20, STAGED_RECORD_BYTES = 128 /* about what a record has beside its value */ };

/* Writes are counted from 1. */
struct staged_write {
	/*
	 * SET: the new item. Removal: the last item, or one that only holds the key. Flush: its key holds the slots,
	 * and its client flags the scope.
	 */
	struct item *item;
	uint64_t digest;
	uint64_t older_by_key;      /* the previous write with the same low bits of the digest */
	uint64_t older_by_position; /* the previous write with the same low bits of the position */
	uint64_t version;
	uint64_t author;            /* shard_set_author() */
	uint64_t position;          /* in the table */
	uint16_t slot;
	uint8_t kind;               /* enum change_kind */
	uint8_t keeps;              /* enum item_state: the bits that a new item inherits from the one it replaces */
	bool is_eviction;           /* a delete that only tells replicas of an eviction (absences.h) */
	/* actions of the commit; the core does not read these */
	bool stores, removes;       /* both: the new item was removed before its commit */
	bool drops;                 /* the item is in no table, so the commit frees it */
	bool ended;                 /* the write no longer affects its key */
	bool numbered;              /* its outcome is stored in `outcomes` */
	bool joined;                /* it belongs to the same group as the previous write */
	bool superseded;            /* its item is counted in shard.superseded_bytes */
	bool wants_patch;           /* staged_may_patch(); it gets its patch when it is submitted */
	bool patched;               /* its recipe is stored in `recipes` */
};

/* The last write for the low bits of a digest, and of a position. */
struct staged_heads {
	uint64_t *by_key, *by_position;
	uint32_t key_mask, position_mask;
};

struct staged { // NOLINT(clang-analyzer-optin.performance.Padding): cache lines
	uint32_t limit, loan;           /* the ring holds so many writes together; `limit` is a power of two */
	struct staged_heads heads;
	uint64_t put, gone;             /* how many writes were ever staged, and how many of them are committed */
	uint64_t group_from;            /* writes after this one may form a group; UINT64_MAX: no group is open */
	uint64_t run_from, run_joined;  /* the run has the writes after the first, and is one group up to the second */
	uint64_t run_bytes;
	uint64_t run_version;           /* of the run's first write */
	uint64_t last_wanting;          /* the last write with `wants_patch` */
	uint64_t due;                   /* above `gone` while a commit takes several calls */
	uint32_t promised;              /* writes that a large write set has yet to stage */
	uint32_t chunk_count;
	bool has_step;                  /* among the writes up to `due` */
	uint64_t heads_from;            /* the heads know nothing of the writes up to this one */
	struct staged_heads own_heads;  /* `heads` without a loan */
	/* fields that other threads read, on their own cache lines */
	_Alignas(64) struct staged_chunk **chunks;
	uint32_t chunk_mask;
	_Alignas(64) uint64_t committed; /* atomic: `gone` at the end of the last commit */
	uint64_t submitted;                  /* atomic: the core may read the writes up to this one */
	uint64_t last_flush;            /* atomic: store_last_flush() */
};

/* NULL with *error when memory is short. */
struct staged *staged_create(uint32_t writes_max, uint32_t loan_max, struct error *error) MUST_USE;
void staged_destroy(struct staged *staged);
uint64_t staged_bytes(const struct staged *staged);

/* Whether a write of the key at this position is staged. */
bool staged_has(const struct staged *staged, uint64_t position);
/* The item that an uncommitted write has replaced. NULL: the key had none. */
const struct item *staged_replaced(const struct shard *shard, const struct staged_write *last);
/* The number of the write that has stored this page, if the page is its key's newest item; or 0. */
uint64_t staged_find_write(const struct staged *staged, const struct item *page, uint64_t digest);
/* Whether the next write of the shard's author will be in one run with that write, if it is of the same slot. */
bool staged_run_goes_on(const struct shard *shard, uint64_t number);
/* Makes the run one group, if it has both this write and the last one. Returns whether it has. */
bool staged_join_run(struct staged *staged, uint64_t number);
/* No later write replaces an earlier one as a part of its run. */
void staged_end_run(struct staged *staged);
/* The digest of the key at a position that holds `keymap_nothing`. */
uint64_t staged_digest_at(const struct staged *staged, uint64_t position);
/* A key has moved to another position of the table. Its staged writes, if it has any, follow. */
void staged_move(struct staged *staged, uint64_t from, uint64_t to);
/* Whether the ring is so full that new writes should wait. */
bool staged_is_nearly_full(const struct shard *shard);
/* Stages the removal of a key that the owner sees. The caller has checked that there is room. */
void staged_remove(struct shard *shard, uint64_t position, struct item *item, uint64_t digest);
/* These two stage a write for replicas only: of an item in no table, which the commit frees; of the present item. */
void staged_pass_on(struct shard *shard, struct item *item, uint64_t digest, enum change_kind kind);
void staged_repeat(struct shard *shard, struct item *item, uint64_t digest);
/* Likewise a delete, whose name the caller keeps until the commit (absences.h). */
void staged_remove_name(struct shard *shard, struct item *name, uint64_t digest);
/*
 * Removes a key from the table and cancels its staged writes, so that their commits change nothing. Use it only for a
 * key that nobody reads on this node. Returns false, and does nothing, if the key has no staged write.
 */
bool staged_forget(struct shard *shard, uint64_t digest, struct view key);

/*
 * Stages a flush of the versions below `version` in these slots. The write lists the slots, because this node may lead
 * other slots by the time the write is sent to replicas. With CHANGE_FLUSH_LATER it stages the slots' deadline `due_ms`
 * instead. Call it before any reader can see the effect. `scopes` has a bit for each. Returns false, and stages
 * none, if there is no room now.
 */
bool staged_flush(struct shard *shard, enum change_kind kind, uint32_t scopes, const struct slot_set *slots,
    uint64_t version, uint64_t due_ms) ON_WORKER;

/* Within a step: other workers read nothing of the shard until the step is published. */
void shard_hold_readers(struct shard *shard);

/* For the control core. */
uint64_t staged_submitted(const struct staged *staged);
void staged_read_change(const struct staged *staged, uint64_t number, struct store_change *change);

/* The slow paths of the inline functions below, used while staging is on. */
struct item *staged_lookup(const struct shard *shard, uint64_t digest, struct view key, uint64_t *position);
struct item *staged_newest(const struct staged *staged, uint64_t position, struct item *item);
bool staged_add(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint64_t *position) MUST_USE;
bool staged_change(struct shard *shard, uint64_t position, struct item *item, uint64_t digest, uint8_t keeps) MUST_USE;
void staged_take_back(struct shard *shard, uint64_t position, struct item *item, uint64_t digest);

/*
 * The table as the owner sees it. While staging is off, these are keymap.h's functions behind a branch that is always
 * predicted.
 */

static inline struct item *
staged_find(const struct shard *shard, uint64_t digest, struct view key, uint64_t *position)
{
	return __builtin_expect(!shard->staging, 1) ? keymap_find(shard->map, digest, key, position) :
	    staged_lookup(shard, digest, key, position);
}

static inline struct item *
staged_at(const struct shard *shard, uint64_t position)
{
	struct item *item = keymap_at(shard->map, position);

	return __builtin_expect(!shard->staging || !item, 1) ? item : staged_newest(shard->staging, position, item);
}

/* Returns the number of the last write of this key, or a higher one. */
uint64_t staged_last(const struct staged *staged, uint64_t digest);

/* Adds a key that the owner does not see; false: no room. */
static inline bool
staged_put(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint64_t *position)
{
	if (__builtin_expect(shard->staging != NULL, 0))
		return staged_add(shard, item, digest, keeps, position);
	if (!keymap_put(shard->map, digest, item, position))
		return false;
	shard_report_change(shard, digest, item, shard->author);
	return true;
}

/* Replaces the item that the owner sees, and retires the old one. Returns false if there is no room. */
static inline bool
staged_replace(struct shard *shard, uint64_t position, struct item *old, struct item *item, uint64_t digest,
    uint8_t keeps)
{
	if (__builtin_expect(shard->staging != NULL, 0))
		return staged_change(shard, position, item, digest, keeps);
	keymap_replace(shard->map, position, digest, item);
	shard_report_change(shard, digest, item, shard->author);
	retire_put(&shard->retired, old);
	return true;
}

/*
 * Removes the item that the owner sees, because it was evicted or is hidden. While staging is off, the removal may also
 * be a client's write (`by_author`).
 */
static inline void
staged_unlink(struct shard *shard, uint64_t position, struct item *item, uint64_t digest, bool by_author)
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
