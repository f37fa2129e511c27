/*
 * batch.h - the requests of a burst whose keys are looked up together: their digests, and their items.
 *
 * Purpose: for serve_run.c. One lookup of many keys overlaps their cache misses.
 * Threads: any worker. Memory: the caller's.
 */
#ifndef SERVE_BATCH_H
#define SERVE_BATCH_H

#include "base/prefetch.h"
#include "serve/state.h"

struct batch {
	struct lookup lookups[LOOKUP_BATCH_MAX];
	const struct item *found[LOOKUP_BATCH_MAX]; /* by lookup */
	uint8_t places[LOOKUP_BATCH_MAX];           /* lookup -> request of the batch */
	const struct item *items[LOOKUP_BATCH_MAX]; /* by request; for writes a hint at most */
};

static inline uint64_t
bit_of(uint64_t digest)
{
	return 1ull << (digest & 63);
}

/* Digests that a write puts in doubt: its key's, or any, when it is an upload's step and names none. */
static inline uint64_t
doubts(const struct request *request)
{
	return op_has_key(request->op) ? bit_of(request->digest) : UINT64_MAX;
}

/* The text of a request that another worker has received is in that worker's cache. */
static inline void
prefetch_text(const struct request *request)
{
	enum { VALUE_LEN_PREFETCHED = 256 }; /* the hardware sees longer copies coming */

	prefetch_read(request->key.data);
	if (!op_is_read(request->op))
		prefetch_read_all(request->value.data,
		    request->value.len < VALUE_LEN_PREFETCHED ? request->value.len : VALUE_LEN_PREFETCHED);
}

/* Sets the digests of the requests that have a key. Flattened, because a call costs a GET 1 % more instructions. */
static inline void __attribute__((flatten))
digest_keys(const struct store *store, struct request *requests, uint32_t n)
{
	for (struct request *at = requests, *end = requests + n; at < end;) {
		uint64_t digests[4];

		if (at->flags & REQUEST_HAS_DIGEST) {
			prefetch_text(at++);
			continue;
		}
		if (end - at >= 4 && op_has_key(at[0].op) && op_has_key(at[1].op) && op_has_key(at[2].op) &&
		    op_has_key(at[3].op)) {
			store_digest_four(store, (struct view[]){ at[0].key, at[1].key, at[2].key, at[3].key },
			    digests);
			for (int i = 0; i < 4; i++)
				at++->digest = digests[i];
			continue;
		}
		if (op_has_key(at->op))
			at->digest = store_digest(store, at->key);
		at++;
	}
}

/* The same for lookups. */
static inline void
digest_lookups(const struct store *store, struct lookup *lookups, uint32_t n)
{
	struct lookup *at = lookups, *end = at + n;
	uint64_t digests[4];

	for (; end - at >= 4; at += 4) {
		store_digest_four(store, (struct view[]){ at[0].key, at[1].key, at[2].key, at[3].key }, digests);
		for (int i = 0; i < 4; i++)
			at[i].digest = digests[i];
	}
	for (; at < end; at++)
		at->digest = store_digest(store, at->key);
}

/*
 * The lookup has brought in an item's head; its value is copied when the whole burst
 * has run. A few lines more hold most values, and the hardware sees long copies coming.
 * Measured with 64-byte values of a million keys: 440 cycles a GET without, 300 with.
 */
static inline void
prefetch_value(const struct item *item)
{
	const uint8_t *head = (const uint8_t *)item;
	size_t size = item_len(item);

	prefetch_read(head + 64);
	if (__builtin_expect(size <= 192, 1)) {
		prefetch_read(head + size - 1);
		return;
	}
	for (size_t at = 128; at < size && at < 512; at += 64)
		prefetch_read(head + at);
}

#endif
