/*
 * eviction_policy.h - which keys a full node may evict. The others are *protected* (store/protection.h).
 *
 * Threads: any. Memory: none.
 */
#ifndef BASE_EVICTION_POLICY_H
#define BASE_EVICTION_POLICY_H

/* In the order of the setting `eviction`. */
enum eviction_policy { EVICTION_ALL = 0, EVICTION_VOLATILE, EVICTION_NONE };

#endif
