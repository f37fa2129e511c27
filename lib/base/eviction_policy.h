/*
 * eviction_policy.h - which keys a full node may evict. The others are *protected* (store/protection.h).
 *
 * Threads: any. Memory: none.
 */
#ifndef BASE_EVICTION_POLICY_H
#define BASE_EVICTION_POLICY_H

#include "base/tree_format.h"

/*
 * In the order of the choices of the setting `eviction`. The numbers travel between nodes and are stored, so they never
 * change. They do not say which policy protects more: eviction_covers() does.
 */
enum eviction_policy {
	EVICTION_ALL = 0,  /* protects nothing */
	EVICTION_VOLATILE, /* protects the keys without an expiry */
	EVICTION_NONE,     /* protects all keys */
	EVICTION_AUTO,     /* protects the collections without an expiry */
	EVICTION_COUNT,
};

/* Whether `policy` protects every key that `other` protects. The order is ALL, AUTO, VOLATILE, NONE. */
static inline bool
eviction_covers(enum eviction_policy policy, enum eviction_policy other)
{
	return policy == other || policy == EVICTION_NONE || other == EVICTION_ALL ||
	    (policy == EVICTION_VOLATILE && other == EVICTION_AUTO);
}

/* Whether a policy protects some keys, and evicts others. */
static inline bool
eviction_is_selective(enum eviction_policy policy)
{
	return policy == EVICTION_AUTO || policy == EVICTION_VOLATILE;
}

/* Whether a string may be missing at any time, as in a plain cache. */
static inline bool
eviction_takes_strings(enum eviction_policy policy)
{
	return policy == EVICTION_ALL || policy == EVICTION_AUTO;
}

/*
 * The weakest policy that protects an item. A page does not show what it is a part of, so it counts as a collection,
 * and leaves when its head has.
 */
static inline enum eviction_policy
eviction_protector(bool is_page, uint32_t client_flags, uint64_t expiry_ms)
{
	if (expiry_ms != 0)
		return EVICTION_NONE;
	return is_page || value_has_collection_flags(client_flags) ? EVICTION_AUTO : EVICTION_VOLATILE;
}

#endif
