/*
 * database.h - numbered databases, and how a key says to which one it belongs.
 *
 * Purpose: a key outside database 0 is stored behind a reserved prefix. Lookup, forwarding, replication and repair
 *   identify a key by its bytes, so they cannot confuse databases. The key without the prefix is its *name*.
 *   The empty name has the prefix in database 0 too, so that no stored key is empty.
 * Format: six fixed bytes, a kind (0; pages have 1, see tree_format.h), and the database's number. The fixed bytes are
 *   not UTF-8. They contain a blank, so no key of memcached's text protocol has them, and a '{', so slot_of_key() looks
 *   for them only in tagged keys.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: 1. No name is reserved: every parser of clients' requests refuses such keys.
 *   2. A key has the slot of its name.
 */
#ifndef BASE_DATABASE_H
#define BASE_DATABASE_H

#include "base/bytes.h"
#include "base/limits.h"
#include "base/view.h"

/* The six fixed bytes, little-endian: ff 7b 20 c1 9d f7. */
#define DATABASE_MARK 0xf79dc1207bffull

enum { DATABASE_MARK_FIRST = DATABASE_MARK & 0xff };

/* What a flush removes: SCOPE_ALL, or scope_of_database(). These numbers are stored, and travel between nodes. */
enum { SCOPE_ALL = 0, SCOPE_COUNT = 1 + DATABASE_COUNT };

static inline uint8_t
scope_of_database(uint8_t database)
{
	return (uint8_t)(1 + database);
}

static inline bool
key_is_reserved(struct view key)
{
	return __builtin_expect(key.len >= DATABASE_PREFIX_LEN && load_le64(key.data) << 16 == DATABASE_MARK << 16, 0);
}

/* Below DATABASE_COUNT, whatever the key is. */
static inline uint8_t
key_database(struct view key)
{
	return key_is_reserved(key) ? key.data[DATABASE_PREFIX_LEN - 1] % DATABASE_COUNT : 0;
}

static inline struct view
key_name(struct view key)
{
	return key_is_reserved(key) ? view_after(key, DATABASE_PREFIX_LEN) : key;
}

static inline bool
key_has_empty_name(struct view key)
{
	return key.len == DATABASE_PREFIX_LEN && key_is_reserved(key);
}

/* Whether a Redis client may use this name. Other protocols lack the empty one, and have a lower limit. */
static inline bool
key_name_is_valid(struct view name)
{
	return name.len <= RESP_KEY_LEN_MAX && !key_is_reserved(name);
}

static inline bool
key_needs_prefix(uint8_t database, struct view name)
{
	return database != 0 || name.len == 0;
}

/* The key of a name. If that needs a prefix, it is written to `room`, which has DATABASE_PREFIX_LEN bytes more. */
static inline struct view
key_in_database(uint8_t *room, uint8_t database, struct view name)
{
	if (!key_needs_prefix(database, name))
		return name;
	store_le64(room, DATABASE_MARK | (uint64_t)database << 56);
	if (name.len > 0)
		memcpy(room + DATABASE_PREFIX_LEN, name.data, name.len);
	return view_of(room, DATABASE_PREFIX_LEN + name.len);
}

#endif
