/*
 * change.h - wire format of a change to one item, as a leader sends it to its replicas.
 *
 * Purpose: a change has the resulting state of a key, not the operation. So a replica needs to know no client
 *   protocol, and applying a change twice does no harm. A patch is the exception, and is never sent twice.
 * Format, little-endian, one record after the other:
 *    0 u32 length of the record, these 32 bytes included
 *    4 u8 kind   5 u8 state of the item (enum item_state)   6 u16 slot
 *    8 u64 version
 *   16 u64 expiry in milliseconds of the sender's clock, whose time is in the enclosing message; 0: never
 *   24 u32 client flags   28 u16 key length   30 u8 heat of the item (store/heat.h), 0 if unknown
 *   31 u8 database of the key, which has its prefix (base/database.h); plus 128 for a page (base/tree_format.h),
 *      32 for the empty key, or in a log 64 for a stream and 32 for a head with overflow pages
 *   32 key, then the value
 * Some kinds use the fields differently:
 *   PATCH        Like SET. The state also has the bits of enum patch_state.
 *   DELETE       In a log, state CHANGE_SOURCE_EVICTED marks an eviction. Version and heat are the item's.
 *   FLUSH_SLOTS  Items below `version` are removed in a set of slots. The key is their bitmap of 2048 bytes, and byte
 *                31 the scope. A record with no slots ends a resync; its state is CHANGE_SOURCE_EVICTED if the sender
 *                may lack keys that others have.
 *   FLUSH_LATER  Slots as for FLUSH_SLOTS; expiry is their deadline. The record with the highest version counts.
 *   OUTCOME      The result of a write (struct outcome): version is its version, expiry its number, state its status,
 *                and client flags its enum outcome_kind. The key is u64 client, u64 sequence, u64 floor.
 *   REPLY        Precedes the outcome of a transaction. change_next() returns its value as that of the outcome.
 *   COMPARE      Version is a digest of value and flags, and expiry is the item's version. If the sender has no item,
 *                version is 0, and expiry is the version below which it has flushed. The worker that applies the
 *                record sets state to 1 if its own item differs. With client flags of CHANGE_PERMANENT the item has
 *                no expiry; or, without an item, the sender may have evicted one that has an expiry. With
 *                CHANGE_PERMANENT_COLLECTION it is also a collection; or the sender may have evicted any other item.
 * Versions: a reader skips a kind that it does not know, by the record's length. It also skips a reserved key whose
 *   byte 31 is 0: a client of a release without databases has made that up.
 * Threads: any. Memory: borrowed; views die with the bytes. Pure.
 * Invariants: readers never touch a byte outside the message, and every record that they accept fits an item.
 */
#ifndef PROTO_PEER_CHANGE_H
#define PROTO_PEER_CHANGE_H

#include "base/bytes.h"
#include "base/change_kind.h"
#include "base/database.h"
#include "base/outcome.h"
#include "base/patch.h"

enum {
	CHANGE_HEADER_LEN = 32,
	CHANGE_OUTCOME_KEY = 24,
	CHANGE_OUTCOME_LEN = CHANGE_HEADER_LEN + CHANGE_OUTCOME_KEY,
	CHANGE_MARK_OF_LEVEL_11 = 16,
	CHANGE_MARK_OF_LEVEL_10 = 32,
	CHANGE_MARK_OF_STREAM = 64,
	CHANGE_MARK_OF_PAGE = 128,
	CHANGE_LEN_MAX = 2 * CHANGE_HEADER_LEN + STORED_KEY_LEN_MAX + VALUE_LEN_MAX,
};
enum { CHANGE_SOURCE_EVICTED = 1, CHANGE_PERMANENT = 1, CHANGE_PERMANENT_COLLECTION = 2 };

enum patch_state {
	PATCH_NEEDS_BASE = 0x01, /* in a log: the key is protected, and the log has its previous value */
	/* A replica's worker notes these for its core and its log. They are never sent or logged. */
	PATCH_DROPPED = 0x02,    /* it did not fit, so the key was removed */
	PATCH_WANTED = 0x40,     /* and the leader is to send the key again */
	PATCH_LOST = 0x80,       /* and the key was protected */
	PATCH_RESULTS = PATCH_DROPPED | PATCH_WANTED | PATCH_LOST,
};

struct change {
	struct view key, value;
	uint64_t version, expiry_ms;
	const struct patch_recipe *recipe; /* PATCH, to compose it: if not NULL, `value` is the result */
	uint64_t cas; /* SET: if not 0, a record of kind CAS precedes it */
	uint32_t client_flags;
	uint16_t slot;
	uint8_t kind;  /* enum change_kind */
	uint8_t state; /* enum item_state */
	uint8_t heat;  /* SET: item_heat() */
	uint8_t scope; /* FLUSH_SLOTS: what is removed in those slots */
};

static inline bool
change_is_eviction(const struct change *change)
{
	return change->kind == CHANGE_DELETE && change->state == CHANGE_SOURCE_EVICTED;
}

/* The encoded length of a change. */
static inline uint32_t
change_len(const struct change *change)
{
	return (change->cas ? 2 : 1) * CHANGE_HEADER_LEN + change->key.len +
	    (change->recipe ? change->recipe->len : change->value.len);
}

/* The length of the value that a change from change_next() stores. */
static inline uint32_t
change_stored_len(const struct change *change)
{
	return change->kind == CHANGE_PATCH ? patch_result_len(change->value) : change->value.len;
}

/* Parses the next record of a known kind. Returns false at the end, or if the input is malformed (in->failed). */
bool change_next(struct reader *in, struct change *change);
/* Appends a record. If it does not fit, nothing is written and out->failed is set. */
void change_compose(struct writer *out, const struct change *change);

/* Only for a log. An older replica would refuse such a record too, and so could never be in sync. */
void changes_mark_streams(uint8_t *records, uint32_t len);

/* Replaces the state of a record with a key, in the bytes that it was parsed from. */
static inline void
change_set_state(const struct change *change, uint8_t state)
{
	((uint8_t *)(uintptr_t)change->key.data)[5 - CHANGE_HEADER_LEN] = state;
}

/* Replaces the version of a record with a key, likewise. */
static inline void
change_set_version(const struct change *change, uint64_t version)
{
	store_le64((uint8_t *)(uintptr_t)change->key.data + 8 - CHANGE_HEADER_LEN, version);
}

/* Replaces the slot of a record with a key, likewise. */
static inline void
change_set_slot(const struct change *change, uint16_t slot)
{
	store_le16((uint8_t *)(uintptr_t)change->key.data + 6 - CHANGE_HEADER_LEN, slot);
}

/* Convert an outcome to a record and back. */
void change_outcome_compose(struct writer *out, uint16_t slot, const struct outcome *outcome);
struct outcome change_outcome(const struct change *change);

/* An outcome that only tells a client's floor (base/outcome.h). It concerns all slots. */
static inline bool
change_is_floor(const struct change *change)
{
	return change->kind == CHANGE_OUTCOME && load_le64(change->key.data + 16) > load_le64(change->key.data + 8);
}

enum { CHANGE_OUTCOME_NAME_WORDS = 3 };

/*
 * Returns the name by which records in doubt are deduplicated. Usually that is the key. For an outcome it is the
 * client, the sequence number and whether it is doubted, which are stored in `words`. `doubted`: the outcome's batch is
 * doubted.
 */
static inline struct view
change_name(const struct change *change, bool doubted, uint64_t words[CHANGE_OUTCOME_NAME_WORDS])
{
	struct outcome outcome;

	if (change->kind != CHANGE_OUTCOME)
		return change->key;
	outcome = change_outcome(change);
	words[0] = outcome.client;
	words[1] = outcome.sequence;
	words[2] = (uint64_t)(outcome.kind == OUTCOME_DOUBT) << 1 | doubted;
	return view_of((const uint8_t *)words, CHANGE_OUTCOME_NAME_WORDS * sizeof *words);
}

#endif
