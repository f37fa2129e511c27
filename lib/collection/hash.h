/*
 * hash.h - how a small Redis hash is stored in an item's value, and how its fields are found.
 *
 * Purpose: a hash is an ordinary item whose client flags are HASH_FLAGS. So code that knows nothing about hashes
 *   replicates, forwards, evicts and exports it, even on nodes of older releases.
 *   Rejected: a bit in the item's header. It would have to be added to every format between nodes, to the native
 *   protocol and to export files.
 * Format: alternating names and values, in the order in which the fields were added. Each is a RESP bulk string:
 *   "$4\r\nname\r\n". The arguments of HSET arrive in this form, and text stays readable. Export files contain this
 *   format, so it never changes; a new format would get other flags.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: any protocol can store any bytes under these flags. Readers stop at the first malformed bytes, and never
 *   read outside the value.
 * Bounds: VALUE_LEN_MAX bytes. A command reads the whole hash once or twice, however many fields it names.
 */
#ifndef COLLECTION_HASH_H
#define COLLECTION_HASH_H

#include "base/bytes.h"
#include "base/limits.h"

#define HASH_FLAGS 0x48534831u /* "HSH1" */

/* Takes the first string from *rest. False: there is none. */
bool hash_next_string(struct view *rest, struct view *string);
/* The same for a field. */
bool hash_next(struct view *rest, struct view *name, struct view *value);
uint32_t hash_count(struct view hash);
bool hash_find(struct view hash, struct view name, struct view *value);

/* The encoded size of a string, and its encoder, which returns the position after the string. */
uint32_t hash_string_size(struct view string);
uint8_t *hash_put_string(uint8_t *at, struct view string);

/* A hash table over a list of fields, or of names only. Among equal names it finds the last. */
struct hash_index {
	struct view list;
	/* A name's offset in the list plus one, or 0 if free. The bits from HASH_MARK up belong to the caller. */
	uint32_t *places;
	uint32_t mask;
	uint64_t seed;
};

enum { HASH_PLACES_MAX = VALUE_LEN_MAX / 4, HASH_MARK = 1 << 28 };

/* The number of entries (`places`) that an index of this list needs. */
uint32_t hash_index_places(struct view list, bool values);
/* `seed` keeps clients from choosing names that all collide. */
void hash_index_build(struct hash_index *index, uint32_t *places, struct view list, bool values, uint64_t seed);
/* Returns the entry for a name. It holds 0 if the name is not in the list. */
uint32_t *hash_index_find(const struct hash_index *index, struct view name);
struct view hash_index_value(const struct hash_index *index, const uint32_t *place);

#endif
