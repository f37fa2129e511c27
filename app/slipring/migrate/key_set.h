/*
 * key_set.h - remembers which keys were seen, by digests of 128 bits.
 *
 * Threads: one. Memory: at most 64 bytes a key while it grows.
 */
#ifndef SLIPRING_MIGRATE_KEY_SET_H
#define SLIPRING_MIGRATE_KEY_SET_H

#include "base/bytes.h"

/* All zero: empty. */
struct key_set {
	struct key_digest *digests;
	size_t count, places;
};

/* Returns whether the key is new. */
bool key_set_add(struct key_set *set, uint64_t database, struct view key);
bool key_set_has(const struct key_set *set, uint64_t database, struct view key);
void key_set_free(struct key_set *set);

#endif
