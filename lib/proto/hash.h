/*
 * hash.h - how a hash of Redis stands in an item's value, and how its fields are found.
 *
 * Purpose: a hash is an item like any other, whose client flags are HASH_FLAGS. So it is copied, forwarded, evicted and exported by code that knows nothing of
 *   hashes, also by nodes of older releases.
 *   Rejected: a bit in the item's header. It would have to be added to every format between nodes, to the native protocol and to export files.
 * Format: names and values by turns, in the order in which fields were added, each as RESP writes a string: "$4\r\nname\r\n". Arguments of HSET have this form
 *   when they arrive, and text stays text. Export files hold it, so it never changes: another format would get other flags.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: any protocol can store anything under these flags. Readers stop at the first bytes that make no sense, and never look outside the value.
 * Bounds: VALUE_LEN_MAX bytes. A command reads the whole hash once or twice, however many fields it names.
 */
#ifndef PROTO_HASH_H
#define PROTO_HASH_H

#include "base/bytes.h"
#include "base/limits.h"

#define HASH_FLAGS 0x48534831u /* "HSH1" */

/* Takes the first string from *rest. False: there is none. */
bool hash_next_string(struct view *rest, struct view *string);
/* The same for a field. */
bool hash_next(struct view *rest, struct view *name, struct view *value);
uint32_t hash_count(struct view hash);
bool hash_find(struct view hash, struct view name, struct view *value);

/* Bytes that a string takes, and writing it. Returns where the next one goes. */
uint32_t hash_string_size(struct view string);
uint8_t *hash_put_string(uint8_t *at, struct view string);

/* Finds names in a list of fields, or of names alone, without going through the list. Of equal names it finds the last. */
struct hash_index {
	struct view list;
	uint32_t *places; /* where a name begins in the list, and 1; 0: free. The bits from HASH_MARK up are the caller's */
	uint32_t mask;
	uint64_t seed;
};

enum { HASH_PLACES_MAX = VALUE_LEN_MAX / 4, HASH_MARK = 1 << 28 };

/* Places that an index of this list needs. */
uint32_t hash_index_places(struct view list, bool values);
/* `seed` keeps clients from choosing names that all want one place. */
void hash_index_build(struct hash_index *index, uint32_t *places, struct view list, bool values, uint64_t seed);
/* The place of a name, which is 0 if the list does not have it. */
uint32_t *hash_index_find(const struct hash_index *index, struct view name);
struct view hash_index_value(const struct hash_index *index, const uint32_t *place);

#endif
