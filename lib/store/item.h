/*
 * item.h - one cached entry: header, key and value in one allocation.
 *
 * Invariants: 1. Immutable once published, but for freq (readers, relaxed,
 *   below saturation only), mark and pins. 2. An update publishes a new item; the old
 *   one is freed after a grace period and with pins == 0. 3. A page has no pins, and may change (page_items.h).
 * Layout: 16 bytes of header, then the key, then the value, without padding. Most items need nothing else. An item with
 *   an expiry, client flags or a key of 1 KiB or more has a struct item_options of 12 bytes in front of its header.
 *   Allocations are aligned to 16 bytes, so the header's address shows whether it is there. A few items also have a
 *   struct item_extra behind the value.
 */
#ifndef STORE_ITEM_H
#define STORE_ITEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/eviction_policy.h"
#include "base/limits.h"
#include "base/now.h"
#include "base/tree_format.h"

enum { ITEM_VALUE_LEN_BITS = 21, ITEM_KEY_CODE_BITS = 11, ITEM_LONG_KEY = 1 << (ITEM_KEY_CODE_BITS - 1) };

typedef uint64_t item_version __attribute__((aligned(4)));

struct item {
	item_version version;  /* before publishing: the states that it keeps (item_keep_state) */
	union {
		struct {
			uint32_t value_len : ITEM_VALUE_LEN_BITS; /* 0..VALUE_LEN_MAX */
			uint32_t key_code : ITEM_KEY_CODE_BITS;   /* see item_key_len() */
		};
		uint32_t lengths;  /* atomic; both */
	};
	union {
		uint16_t pins;       /* atomic; holders beyond RCU */
		uint16_t page_notes; /* a page has no holders; enum page_note */
	};
	uint8_t freq;          /* atomic; S3-FIFO's 2-bit counter; more bits of enum item_state */
	uint8_t mark;          /* atomic; the owner's: queue; ITEM_STALE; anybody's: ITEM_TOKEN_SENT */
	uint8_t bytes[];       /* key, then value: item_key, item_value */
};

struct item_options {
	uint32_t expiry_low;      /* absolute wall ms, 48 bits; 0: never */
	uint16_t expiry_high;
	uint8_t key_len_high;     /* the key's length / ITEM_LONG_KEY */
	uint32_t client_flags;
};

enum { ITEM_HEADER_LEN = sizeof(struct item), ITEM_OPTIONS_LEN = sizeof(struct item_options) };
_Static_assert(ITEM_HEADER_LEN == 16 && ITEM_OPTIONS_LEN == 12, "header budget");
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "value_len is the low part of `lengths`");
_Static_assert(VALUE_LEN_MAX < 1 << ITEM_VALUE_LEN_BITS && STORED_KEY_LEN_MAX < 16 * ITEM_LONG_KEY, "lengths fit");

static inline bool
item_has_options(const struct item *item)
{
	return (uintptr_t)item & 4;
}

/* The start of the item's allocation. */
static inline void *
item_memory(const struct item *item)
{
	return (void *)((uintptr_t)item & ~(uintptr_t)15);
}

/* Only keymap_nothing has a long key and no options. No real key has its length. */
static inline uint32_t
item_long_key_len(const struct item *item)
{
	const struct item_options *options = item_memory(item);

	if (!item_has_options(item))
		return UINT16_MAX;
	return (uint32_t)options->key_len_high * ITEM_LONG_KEY + item->key_code % ITEM_LONG_KEY;
}

static inline uint32_t
item_key_len(const struct item *item)
{
	uint32_t code = item->key_code;

	return __builtin_expect(code < ITEM_LONG_KEY, 1) ? code : item_long_key_len(item);
}

static inline struct view
item_key(const struct item *item)
{
	return view_of(item->bytes, item_key_len(item));
}

static inline bool
item_is_page(const struct item *item)
{
	return __builtin_expect(item->bytes[0] == DATABASE_MARK_FIRST, 0) && key_is_page(item_key(item));
}

/* The owner's notes on a page. */
enum page_note {
	PAGE_NOTE_SPARE = 0x7fff, /* mask of the bytes that were taken behind the value */
	PAGE_NOTE_SOUND = 0x8000, /* its format has been checked */
};

static inline void
page_set_len(struct item *page, uint32_t len, uint32_t spare)
{
	CHECK(len <= VALUE_LEN_MAX && spare <= PAGE_NOTE_SPARE);
	__atomic_store_n(&page->lengths, (uint32_t)PAGE_KEY_LEN << ITEM_VALUE_LEN_BITS | len, __ATOMIC_RELAXED);
	page->page_notes = (uint16_t)((page->page_notes & PAGE_NOTE_SOUND) | spare);
}

/* Where the value of an unpublished item is to be written. */
static inline uint8_t *
item_value_room(struct item *item)
{
	return item->bytes + item_key_len(item);
}

/* What memcached's meta commands know of an item, in bits that eviction leaves free. */
enum item_state {
	ITEM_FETCHED = 0x04,    /* in freq: read since it was stored; two readers at once may lose it once */
	ITEM_UNREPORTED = 0x08, /* in freq: read on this node since its heat was last reported (heat.h) */
	ITEM_READ_PERIOD = 0x70, /* in freq: the period in which a read at this replica was last reported, or 0 */
	ITEM_CLAIMED = 0x80,    /* in freq: a RENAME is moving it; a hint, which a concurrent read may erase */
	ITEM_STALE = 0x10,      /* in mark: set before it is published */
	ITEM_TOKEN_SENT = 0x20, /* in mark: one reader was told to refill it */
	ITEM_EXTRA = 0x40,      /* in mark, from the item's beginning to its end: it has a struct item_extra */
	ITEM_FREQ_MASK = 0x03,
	ITEM_MARK_STATES = ITEM_STALE | ITEM_TOKEN_SENT,
	ITEM_MARK_OWN = ITEM_MARK_STATES | ITEM_EXTRA, /* the bits that are not eviction's */
	ITEM_STATES = ITEM_FETCHED | ITEM_MARK_STATES,
};

/* All of them, whichever byte they are in. Any reader. */
static inline uint8_t
item_state(const struct item *item)
{
	return (__atomic_load_n(&item->freq, __ATOMIC_RELAXED) & ITEM_FETCHED) |
	    (__atomic_load_n(&item->mark, __ATOMIC_RELAXED) & ITEM_MARK_STATES);
}

/* Of an item that is not published yet. */
static inline void
item_set_state(struct item *item, uint8_t state)
{
	item->freq = (uint8_t)((item->freq & ~ITEM_FETCHED) | (state & ITEM_FETCHED));
	item->mark = (uint8_t)((item->mark & ~ITEM_MARK_STATES) | (state & ITEM_MARK_STATES));
}

/*
 * Of an item that is not published yet. `kept` are the states that it takes over from the item that it will replace. When it is
 * staged (store.h), readers may still add some of them to the old item until the commit, which then passes them on.
 */
static inline void
item_keep_state(struct item *item, const struct item *old, uint8_t kept, uint8_t more)
{
	item_set_state(item, (item_state(old) & kept) | more);
	item->version = kept;
}

/* Any reader. Takes the token to refill it; false: another one has it. */
static inline bool
item_win(const struct item *item)
{
	uint8_t *mark = (uint8_t *)(uintptr_t)&item->mark;

	return !(__atomic_fetch_or(mark, ITEM_TOKEN_SENT, __ATOMIC_RELAXED) & ITEM_TOKEN_SENT);
}

/*
 * The owner. False: the item was claimed before. Items that replace it do not inherit the claim. item_read() does not
 * count reads of a claimed item, so the claim marks it as hot, and eviction drops the claim when it spares the item.
 */
static inline bool
item_claim(struct item *item)
{
	uint8_t bits = ITEM_CLAIMED | ITEM_UNREPORTED | ITEM_FETCHED | ITEM_FREQ_MASK;

	return !(__atomic_fetch_or(&item->freq, bits, __ATOMIC_RELAXED) & ITEM_CLAIMED);
}

/* The part of mark that is eviction's. The owner. */
static inline uint8_t
item_queue(const struct item *item)
{
	return __atomic_load_n(&item->mark, __ATOMIC_RELAXED) & (uint8_t)~ITEM_MARK_OWN;
}

static inline void
item_set_queue(struct item *item, uint8_t queue)
{
	uint8_t now = __atomic_load_n(&item->mark, __ATOMIC_RELAXED);

	while (!__atomic_compare_exchange_n(&item->mark, &now, (uint8_t)(queue | (now & ITEM_MARK_OWN)), true,
	    __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
}

/* Bytes of an item with options. */
static inline size_t
item_size(uint32_t key_len, uint32_t value_len)
{
	return (size_t)ITEM_OPTIONS_LEN + ITEM_HEADER_LEN + key_len + value_len;
}

/* What only some clients of memcached want. It stands behind the value, at the next multiple of 4. */
struct item_extra {
	uint8_t cas[8];  /* the CAS value that a client gave the item; 0: that is its version */
	uint32_t read_s; /* atomic: wall time of the last read, in seconds; 0: none was noted */
};

enum { ITEM_EXTRA_SIZE = 16 };

/* NULL: it has none. */
static inline struct item_extra *
item_extra(const struct item *item)
{
	if (!(__atomic_load_n(&item->mark, __ATOMIC_RELAXED) & ITEM_EXTRA))
		return NULL;
	return (struct item_extra *)(uintptr_t)(item->bytes + ((item_key_len(item) + item->value_len + 3) & ~3u));
}

/* Bytes of header, key and value, which follow each other. */
static inline size_t
item_len(const struct item *item)
{
	return ITEM_HEADER_LEN + item_key_len(item) + item->value_len;
}

/* Bytes that it was taken with. */
static inline size_t
item_taken(const struct item *item)
{
	size_t extra = __atomic_load_n(&item->mark, __ATOMIC_RELAXED) & ITEM_EXTRA ? ITEM_EXTRA_SIZE : 0;

	if (item_is_page(item))
		extra += item->page_notes & PAGE_NOTE_SPARE;
	return (uintptr_t)item % 16 + item_len(item) + extra;
}

/* Whether two items of one key, which are no pages, have the same layout and length. */
static inline bool
item_has_size_of(const struct item *item, const struct item *other)
{
	uint8_t mark = __atomic_load_n(&item->mark, __ATOMIC_RELAXED);

	return item->value_len == other->value_len && item_has_options(item) == item_has_options(other) &&
	    !((mark ^ __atomic_load_n(&other->mark, __ATOMIC_RELAXED)) & ITEM_EXTRA);
}

/* 0: no client gave it one. */
static inline uint64_t
item_own_cas(const struct item *item)
{
	const struct item_extra *extra = item_extra(item);

	return extra ? load_le64(extra->cas) : 0;
}

/* The CAS value that memcached's clients see. */
static inline uint64_t
item_cas(const struct item *item)
{
	return item_own_cas(item) ? item_own_cas(item) : item->version;
}

/* Whether a client of any protocol knows the item by this number. */
static inline bool
item_is_known_as(const struct item *item, uint64_t cas)
{
	return cas == item->version || cas == item_cas(item);
}

/* A search may meet a page whose digest has the same tag, while the owner changes that page's length. */
static inline bool
item_has_key(const struct item *item, struct view key)
{
	uint32_t len = __atomic_load_n(&item->lengths, __ATOMIC_RELAXED) >> ITEM_VALUE_LEN_BITS;

	if (__builtin_expect(key.len >= ITEM_LONG_KEY, 0) && len >= ITEM_LONG_KEY)
		len = item_long_key_len(item);
	return len == key.len && bytes_equal(item->bytes, key.data, key.len);
}

static inline struct view
item_value(const struct item *item)
{
	return view_of(item->bytes + item_key_len(item), item->value_len);
}

static inline uint64_t
item_expiry_ms(const struct item *item)
{
	const struct item_options *options = item_memory(item);

	return item_has_options(item) ? (uint64_t)options->expiry_high << 32 | options->expiry_low : 0;
}

static inline uint32_t
item_client_flags(const struct item *item)
{
	return item_has_options(item) ? ((const struct item_options *)item_memory(item))->client_flags : 0;
}

static inline enum eviction_policy
item_protector(const struct item *item)
{
	return eviction_protector(item_is_page(item), item_client_flags(item), item_expiry_ms(item));
}

/* Whether it is the head of a large collection. */
static inline bool
item_is_head(const struct item *item)
{
	return item_has_options(item) && tree_is_head(item_client_flags(item), item_value(item));
}

static inline bool
item_is_string_head(const struct item *item)
{
	return value_is_string_head(item_client_flags(item), item_value(item));
}

static inline struct tree_head
item_head(const struct item *item)
{
	return tree_head_read(item_value(item), key_database(item_key(item)));
}

/* These two are about a hash with fields that expire. */
static inline bool
item_has_due_fields(const struct item *item, const struct now *now)
{
	return tree_is_dated_head(item_client_flags(item), item_value(item)) && item_head(item).first_ms <= now_date(now);
}

/* Reads take such a key for missing until it is purged. */
static inline bool
item_is_spent(const struct item *item, const struct now *now)
{
	struct tree_head head;

	if (__builtin_expect(!item_has_due_fields(item, now), 1))
		return false;
	head = item_head(item);
	return tree_is_spent(&head, now_date(now));
}

/* These two are for unpublished items. An item without options (shard_take_plain) accepts only 0. */
static inline void
item_set_expiry_ms(struct item *item, uint64_t expiry_ms)
{
	struct item_options *options = item_memory(item);

	if (!item_has_options(item)) {
		CHECK(expiry_ms == 0);
		return;
	}
	options->expiry_low = (uint32_t)expiry_ms;
	options->expiry_high = (uint16_t)(expiry_ms >> 32);
}

static inline void
item_set_client_flags(struct item *item, uint32_t client_flags)
{
	struct item_options *options = item_memory(item);

	if (item_has_options(item))
		options->client_flags = client_flags;
	else
		CHECK(client_flags == 0);
}

#endif
