/*
 * hash.h - how a small Redis hash is stored in an item's value, and how its fields are found.
 *
 * Purpose: a hash is an ordinary item with its own client flags. So code that knows nothing about hashes
 *   replicates, forwards, evicts and exports it.
 *   Rejected: a bit in the item's header. It would have to be added to every format between nodes, to the native
 *   protocol and to export files.
 * Format: alternating names and values, in the order in which the fields were added. Each is a RESP bulk string:
 *   "$4\r\nname\r\n". The arguments of HSET arrive in this form, and text stays readable. Export files contain this
 *   format, so it never changes; a new format would get other flags.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: any protocol can store any bytes under these flags. Readers stop at the first malformed bytes, and never
 *   read outside the value.
 * Bounds: VALUE_LEN_MAX bytes. A command reads a long hash a few times at most, however many fields it names.
 */
#ifndef COLLECTION_HASH_H
#define COLLECTION_HASH_H

#include "base/bytes.h"
#include "base/limits.h"

/* Takes the first string from *rest. False: there is none. */
bool hash_next_string(struct view *rest, struct view *string);
/* The same for a field. */
bool hash_next(struct view *rest, struct view *name, struct view *value);
uint32_t hash_count(struct view hash);
/* Whether a value begins with a field, as every stored hash does. */
bool hash_has_field(struct view value);
/* The count, if all bytes are fields exactly as hash_put_string() writes them, or else 0. A reply may copy those. */
uint32_t hash_count_canonical(struct view hash);

static inline bool
hash_is_canonical(struct view hash)
{
	return hash.len == 0 || hash_count_canonical(hash) > 0;
}

/* Where a field stands. Of a missing one, `from` and `to` are the end of the last field. */
struct hash_spot {
	uint32_t from, to;
	struct view value;
};

/* Finds the first field of this name. */
bool hash_find(struct view hash, struct view name, struct hash_spot *spot);

/* The encoded size of a string, and its encoder, which returns the position after the string. */
uint32_t hash_string_size(struct view string);
uint8_t *hash_put_string(uint8_t *at, struct view string);

/*
 * The fields of a hash by rank. The first searches go through all of them, and later ones use a table of their names.
 * A forged value may repeat a name. A search finds the first such field, and empties the spans of the others.
 */
struct hash_index {
	struct view hash;
	struct hash_span {
		uint32_t from, to;
		uint32_t tag; /* of the name; it rules out most fields */
	} *fields;
	uint32_t *places; /* a field's rank plus one, or 0 if free */
	uint32_t count, mask, searches;
	uint64_t seed;
};

enum { HASH_FIELD_LEN_MIN = 12, HASH_NO_RANK = UINT32_MAX };

/* The bytes that an index of up to `count` fields needs. */
uint32_t hash_index_size(uint32_t count);
/* `seed` keeps clients from choosing names that all collide. */
struct hash_index hash_index_build(void *room, struct view hash, uint64_t seed);
/* The rank of a name, or HASH_NO_RANK. */
uint32_t hash_index_find(struct hash_index *index, struct view name);
/* Returns the name. `value` may be NULL. */
struct view hash_index_at(const struct hash_index *index, uint32_t rank, struct view *value);

#endif
