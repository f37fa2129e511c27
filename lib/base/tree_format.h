/*
 * tree_format.h - the items of a large value: one *head* under the client's key, and *pages* under reserved keys.
 *
 * Purpose: pages are ordinary items, so replication, takeover, resync and the log need no records of their own. This
 *   file has what the store must know of them. collection/entries.h has the contents of a page.
 * Formats, little-endian. Logs contain them, so they never change; a new format would get other flags.
 *   Page key:  the six fixed bytes of base/database.h, the kind (1), u8 database, u16 tag, u64 id, u32 number.
 *   Head:      u32 magic, u16 tag, u16 stem_len, u64 id, u64 flat_len, u32 count, u32 pages, u32 last_page,
 *     u32 roots[2].
 *     Its client flags are those of the flat form (value_type.def), with a '2' in place of the '1'.
 *   A hash with fields that expire has 20 bytes more: u32 expiring, u64 first_ms, u64 last_ms.
 *   A collection with overflow pages (collection/overflow.h) ends with 4 bytes more: u32 overflows.
 *   A string that is longer than VALUE_LEN_MAX has STRING_HEAD_FLAGS and no roots. Its pages are numbered from 1, and
 *     each stands for `count` bytes. Those that a page lacks at its end are 0. If a memcached client has given
 *     it flags, its stem_len is STRING_HAS_FLAGS, and it ends with 4 bytes more: u32 string_flags.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: 1. Each update writes the head and the pages that it changes as one step. So a page is current or absent.
 *   2. No client can name a page, but any protocol can store a value that looks like a head.
 */
#ifndef BASE_TREE_FORMAT_H
#define BASE_TREE_FORMAT_H

#include "base/database.h"

#define TREE_MAGIC 0x455254f5u /* 0xf5, which no UTF-8 text has, and "TRE" */
#define XSTREAM_MAGIC 0x4d5453f5u /* likewise "STM"; a flat stream begins with it (collection/xstream_flat.h) */
#define XSTREAM_FLAGS 0x53544d31u /* as in value_type.def */
#define STRING_HEAD_FLAGS 0x53545232u /* STR2 */
#define HASH_HEAD_FLAGS 0x48534832u /* HSH2 */
#define DATED_HASH_FLAGS 0x48535831u /* HSX1; collection/dated_hash.h */
#define DATED_HASH_MAGIC "+dated\r\n"
#define FIELD_DATE_MAX ((1ull << 46) - 1) /* as in Redis */

enum { PAGE_KIND = 1, PAGE_TAG_AT = 8, PAGE_KEY_LEN = 22 };
enum { TREE_HEAD_LEN = 44, DATED_HEAD_LEN = 64, OVERFLOWS_LEN = 4, TREE_HEAD_LEN_MAX = DATED_HEAD_LEN + OVERFLOWS_LEN };
enum { STRING_HAS_FLAGS = 1 }; /* no stem is so short */

/* What the keys of a collection's pages have in common. */
struct tree_name {
	uint64_t id;  /* random */
	uint16_t tag; /* its two bytes are the hash tag of the pages: slot_tag() of the slot of the first key */
	uint8_t database;
};

struct tree_head {
	struct tree_name name;
	uint64_t flat_len;  /* of the value that would hold all elements */
	uint32_t count;     /* of elements; at least 1 */
	uint32_t pages;
	uint32_t last_page; /* the number that was given out last */
	uint32_t roots[2];  /* page numbers; 0: the type has no such tree */
	uint32_t expiring;  /* fields of a hash that have dates (collection/field_expiry.h) */
	uint32_t overflows; /* elements that have overflow pages */
	uint32_t stem_len;  /* collection/stem.h; 0 until the collection uses a format of feature level 11 */
	uint32_t string_flags;
	uint64_t first_ms, last_ms; /* of the fields' dates, or 0 */
};

static inline bool
key_is_page(struct view key)
{
	return key.len == PAGE_KEY_LEN && key_is_reserved(key) && key.data[DATABASE_PREFIX_LEN - 2] == PAGE_KIND;
}

static inline struct view
page_key(uint8_t room[PAGE_KEY_LEN], const struct tree_name *name, uint32_t number)
{
	store_le64(room, DATABASE_MARK | (uint64_t)PAGE_KIND << 48 | (uint64_t)name->database << 56);
	store_le16(room + PAGE_TAG_AT, name->tag);
	store_le64(room + 10, name->id);
	store_le32(room + 18, number);
	return view_of(room, PAGE_KEY_LEN);
}

static inline struct tree_name
page_key_tree(struct view key)
{
	return (struct tree_name){ load_le64(key.data + 10), load_le16(key.data + PAGE_TAG_AT), key_database(key) };
}

static inline uint32_t
page_key_number(struct view key)
{
	return load_le32(key.data + 18);
}

static inline bool
tree_has_flags(uint32_t flags)
{
	if (__builtin_expect((flags & 0xff) != '2', 1))
		return false;
	switch (flags - 1) {
#define VALUE_TYPE(suffix, number, name, flat_flags, ...) case flat_flags:
#include "base/value_type.def"
#undef VALUE_TYPE
	case STRING_HEAD_FLAGS - 1:
		return true;
	default:
		return false;
	}
}

/* Whether the flags are those of a hash, list, set, sorted set or stream, flat or as a head. */
static inline bool
value_has_collection_flags(uint32_t flags)
{
	return flags != 0 && flags != STRING_HEAD_FLAGS && flags != STRING_HEAD_FLAGS - 1 &&
	    (tree_has_flags(flags) || tree_has_flags(flags + 1) || flags == DATED_HASH_FLAGS);
}

/* Whether a value has the magic, and a number at `at` that is between 1 and the count of elements. */
static inline bool
tree_counts_some(struct view value, uint32_t at)
{
	return load_le32(value.data) == TREE_MAGIC && load_le32(value.data + at) - 1 < load_le32(value.data + 24);
}

/* Whether it is the head of a hash with fields that expire. */
static inline bool
tree_is_dated_head(uint32_t client_flags, struct view value)
{
	return client_flags == HASH_HEAD_FLAGS && (value.len == DATED_HEAD_LEN ||
	    (value.len == TREE_HEAD_LEN_MAX && tree_counts_some(value, DATED_HEAD_LEN))) &&
	    tree_counts_some(value, TREE_HEAD_LEN);
}

/* Whether it is the head of a collection with overflow pages. */
static inline bool
tree_is_overflow_head(uint32_t client_flags, struct view value)
{
	if (__builtin_expect(value.len != TREE_HEAD_LEN + OVERFLOWS_LEN, 1))
		return value.len == TREE_HEAD_LEN_MAX && tree_is_dated_head(client_flags, value);
	return client_flags != STRING_HEAD_FLAGS && tree_has_flags(client_flags) &&
	    tree_counts_some(value, TREE_HEAD_LEN);
}

/* Whether a large string can have these flags of its client. Others would make its parts look like a collection's. */
static inline bool
string_may_have_flags(uint32_t flags)
{
	return !value_has_collection_flags(flags) && flags != STRING_HEAD_FLAGS;
}

static inline bool
tree_is_flagged_string(uint32_t client_flags, struct view value)
{
	return client_flags == STRING_HEAD_FLAGS && value.len == TREE_HEAD_LEN + sizeof(uint32_t) &&
	    load_le32(value.data) == TREE_MAGIC && load_le16(value.data + 6) == STRING_HAS_FLAGS &&
	    load_le32(value.data + 24) > 0 && load_le32(value.data + TREE_HEAD_LEN) != 0 &&
	    string_may_have_flags(load_le32(value.data + TREE_HEAD_LEN));
}

static inline bool
tree_is_head(uint32_t client_flags, struct view value)
{
	if (!tree_has_flags(client_flags))
		return false;
	if (value.len != TREE_HEAD_LEN)
		return tree_is_dated_head(client_flags, value) || tree_is_overflow_head(client_flags, value) ||
		    tree_is_flagged_string(client_flags, value);
	return load_le32(value.data) == TREE_MAGIC && load_le32(value.data + 24) > 0;
}

static inline bool
tree_has_due_fields(const struct tree_head *head, uint64_t date_ms)
{
	return __builtin_expect(head->expiring > 0, 0) && head->first_ms <= date_ms;
}

/* Whether all its fields have expired. */
static inline bool
tree_is_spent(const struct tree_head *head, uint64_t date_ms)
{
	return __builtin_expect(head->expiring == head->count, 0) && head->last_ms <= date_ms;
}

static inline bool
value_is_dated_hash(uint32_t client_flags, struct view value)
{
	return __builtin_expect(client_flags == DATED_HASH_FLAGS, 0) &&
	    view_begins_with(value, view_text(DATED_HASH_MAGIC));
}

/* Whether a value is a stream, flat or as a head. Earlier releases must not take it for a string. */
static inline bool
value_is_stream(uint32_t client_flags, struct view value)
{
	if (__builtin_expect(client_flags - XSTREAM_FLAGS > 1, 1))
		return false;
	return client_flags == XSTREAM_FLAGS ? value.len >= 4 && load_le32(value.data) == XSTREAM_MAGIC :
	    tree_is_head(client_flags, value);
}

static inline bool
value_is_string_head(uint32_t client_flags, struct view value)
{
	return __builtin_expect(client_flags == STRING_HEAD_FLAGS, 0) && tree_is_head(client_flags, value);
}

/* Whether releases below feature level 9 would take a value for a short string. */
static inline bool
value_needs_level_9(uint32_t client_flags, struct view value)
{
	return value_is_stream(client_flags, value) || value_is_string_head(client_flags, value) ||
	    tree_is_dated_head(client_flags, value);
}

/* Whether releases below feature level 11 would misread the pages of a value. */
static inline bool
value_needs_level_11(uint32_t client_flags, struct view value)
{
	return tree_is_head(client_flags, value) && load_le16(value.data + 6) != 0;
}

/* `value` is a head, under a key of this database. */
static inline struct tree_head
tree_head_read(struct view value, uint8_t database)
{
	const uint8_t *at = value.data;
	struct tree_head head = { .name = { load_le64(at + 8), load_le16(at + 4), database },
		.flat_len = load_le64(at + 16), .count = load_le32(at + 24), .pages = load_le32(at + 28),
		.last_page = load_le32(at + 32), .roots = { load_le32(at + 36), load_le32(at + 40) },
		.stem_len = load_le16(at + 6) };

	if (__builtin_expect(value.len == TREE_HEAD_LEN, 1))
		return head;
	if (head.stem_len == STRING_HAS_FLAGS)
		head.string_flags = load_le32(at + TREE_HEAD_LEN);
	else if (value.len != DATED_HEAD_LEN)
		head.overflows = load_le32(at + value.len - OVERFLOWS_LEN);
	if (value.len >= DATED_HEAD_LEN) {
		head.expiring = load_le32(at + 44);
		head.first_ms = load_le64(at + 48);
		head.last_ms = load_le64(at + 56);
	}
	return head;
}

static inline uint32_t
tree_head_len(const struct tree_head *head)
{
	return (head->expiring > 0 ? DATED_HEAD_LEN : TREE_HEAD_LEN) +
	    (head->overflows > 0 || head->string_flags != 0 ? OVERFLOWS_LEN : 0);
}

/* `room` has tree_head_len() bytes. */
static inline struct view
tree_head_write(uint8_t *room, const struct tree_head *head)
{
	store_le32(room, TREE_MAGIC);
	store_le32(room + 4, head->name.tag | head->stem_len << 16);
	store_le64(room + 8, head->name.id);
	store_le64(room + 16, head->flat_len);
	store_le32(room + 24, head->count);
	store_le32(room + 28, head->pages);
	store_le32(room + 32, head->last_page);
	store_le32(room + 36, head->roots[0]);
	store_le32(room + 40, head->roots[1]);
	if (__builtin_expect(head->expiring > 0, 0)) {
		store_le32(room + 44, head->expiring);
		store_le64(room + 48, head->first_ms);
		store_le64(room + 56, head->last_ms);
	}
	if (__builtin_expect(head->overflows > 0 || head->string_flags != 0, 0))
		store_le32(room + tree_head_len(head) - OVERFLOWS_LEN, head->overflows | head->string_flags);
	return view_of(room, tree_head_len(head));
}

static inline void
tree_set_string_flags(struct tree_head *head, uint32_t flags)
{
	head->string_flags = flags;
	head->stem_len = flags != 0 ? STRING_HAS_FLAGS : 0;
}

#endif
