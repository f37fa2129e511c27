/*
 * eviction_policy.h - which keys a full node may evict. The others are *protected* (store/protection.h).
 *
 * Threads: any. Memory: none.
 */
#ifndef BASE_EVICTION_POLICY_H
#define BASE_EVICTION_POLICY_H

#include <stdbool.h>

/* In the order of the setting `eviction`. Each protects more than the one before it. */
enum eviction_policy { EVICTION_ALL = 0, EVICTION_VOLATILE, EVICTION_NONE };

static inline bool
eviction_protects(enum eviction_policy policy, bool has_expiry)
{
	return __builtin_expect(policy != EVICTION_ALL, 0) && (policy == EVICTION_NONE || !has_expiry);
}

#endif
