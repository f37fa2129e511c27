/*
 * staged_patch.h - gives the staged update of a collection a patch (base/patch.h); private to lib/store.
 *
 * Purpose: replicas and the log may take the patch instead of the value. The whole item stays staged, for those that
 *   cannot. Strings get none: a SET owes nothing to the previous value, and must restore a key that was evicted.
 * Invariants: a base is visible at least as long as the item that is made from it. Otherwise a replica or a load could
 *   drop the base, by expiry or a flush, and then lose the key.
 * Threads: the shard's owner. Memory: a recipe in the ring (staged_ring.h).
 */
#ifndef STORE_STAGED_PATCH_H
#define STORE_STAGED_PATCH_H

#include "base/patch_make.h"
#include "store/staged.h"

enum {
	PATCH_VALUE_LEN_MIN = 48,
	PATCH_LIFETIME_MIN_MS = 30000, /* far longer than a replica in sync can lag */
};

static inline bool
staged_may_patch(const struct item *item)
{
	return item->value_len >= PATCH_VALUE_LEN_MIN &&
	    (item_is_page(item) || (item_has_options(item) && patch_knows_flags(item_client_flags(item))));
}

/* Makes the patches of the writes after this one, which are not submitted yet. */
void staged_patch(struct shard *shard, uint64_t after);

#endif
