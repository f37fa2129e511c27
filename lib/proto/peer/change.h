/*
 * change.h - bytes of a change to one item, as a leader tells its replicas.
 *
 * Purpose: one format for all who follow a leader's changes. It says what became of a key, not which operation did it: applying a change twice
 *   does no harm, and a replica needs no rules of protocols.
 * Format, little-endian, records one behind the other:
 *    0 u32 length of the record, these 32 bytes included
 *    4 u8 kind   5 u8 state of the item (enum item_state)   6 u16 slot
 *    8 u64 version   FLUSH: versions below it are gone, in all slots that the sender leads; FLUSH_SLOTS: in the slots whose bits, 2048 bytes, stand for a key
 *   16 u64 expiry    in milliseconds of the sender's clock, which the message around it tells; 0: never
 *   24 u32 client flags   28 u16 key length   30 u8 heat of the item (store/heat.h), 0 if unknown   31 u8 0
 *   32 key, then the value
 *   OUTCOME: version, expiry (as it is) and state are version, number and status of the result, client flags enum outcome_kind; 24 bytes stand for a key: u64
 *   client, u64 sequence, u64 floor.
 *   FLUSH_LATER: slots as for FLUSH_SLOTS; expiry is their deadline. The record with the highest version counts.
 *   COMPARE: version is a digest of value and flags, and expiry the item's version; without an item 0, and versions below expiry are flushed there. Whoever
 *     applies it sets state to 1 if it has something else.
 *   FLUSH_SLOTS of no slots ends a resync: state is CHANGE_SOURCE_EVICTED if the sender may lack keys that others have.
 * Versions: a reader skips a kind that it does not know, by the record's length.
 * Threads: any. Memory: borrowed; views die with the bytes. Pure.
 * Invariants: readers never touch a byte outside the message, and what they accept fits an item.
 */
#ifndef PROTO_PEER_CHANGE_H
#define PROTO_PEER_CHANGE_H

#include "base/bytes.h"
#include "base/change_kind.h"
#include "base/limits.h"
#include "base/outcome.h"

enum { CHANGE_HEADER_LEN = 32, CHANGE_OUTCOME_KEY = 24, CHANGE_OUTCOME_LEN = CHANGE_HEADER_LEN + CHANGE_OUTCOME_KEY, CHANGE_LEN_MAX = 2 * CHANGE_HEADER_LEN + RESP_KEY_LEN_MAX + VALUE_LEN_MAX };
enum { CHANGE_SOURCE_EVICTED = 1 };

struct change {
	struct view key, value;
	uint64_t version, expiry_ms;
	uint64_t cas; /* SET: if not 0, a record of kind CAS stands before it */
	uint32_t client_flags;
	uint16_t slot;
	uint8_t kind;  /* enum change_kind */
	uint8_t state; /* enum item_state */
	uint8_t heat;  /* SET: item_heat() */
};

static inline bool
change_is_flush(const struct change *change)
{
	return change->kind == CHANGE_FLUSH || change_names_slots(change->kind);
}

/* Bytes of its record. */
static inline uint32_t
change_len(const struct change *change)
{
	return (change->cas ? 2 : 1) * CHANGE_HEADER_LEN + change->key.len + change->value.len;
}

/* The next record of a known kind; false at the end, and when the rest makes no sense (in->failed). */
bool change_next(struct reader *in, struct change *change);
/* Appends a record; without room for it nothing is written, and out->failed is set. */
void change_compose(struct writer *out, const struct change *change);

/* The mark of a COMPARE that came to a difference, in the record itself. */
static inline void
change_set_differs(const struct change *change)
{
	((uint8_t *)(uintptr_t)change->key.data)[5 - CHANGE_HEADER_LEN] = 1;
}

/* An outcome as a record, and back. */
void change_outcome_compose(struct writer *out, uint16_t slot, const struct outcome *outcome);
struct outcome change_outcome(const struct change *change);

enum { CHANGE_OUTCOME_NAME_WORDS = 3 };

/*
 * What tells records in doubt apart: the key; of an outcome its client, its number and whether it is doubted, which are
 * put into `words`. `doubted`: it is, whatever the record says.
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
