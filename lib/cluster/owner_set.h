/*
 * owner_set.h - the owners of a table in a few words, so that a node can remember them over a restart.
 *
 * How: their number, and a Bloom filter of their ids. Ids are hashes, so each word takes six other bits of them.
 * Threads: none. Memory: by value.
 * Bounds: another member passes for an owner once in 30,000 times with five owners, and once in 11 with fifty.
 */
#ifndef CLUSTER_OWNER_SET_H
#define CLUSTER_OWNER_SET_H

#include "ring/table.h"

enum { OWNER_SET_WORDS = 4 };

struct owner_set {
	uint64_t count; /* 0: the owners are not known */
	uint64_t filter[OWNER_SET_WORDS];
};

static inline uint64_t
owner_set_bit(uint64_t id, unsigned word)
{
	return 1ull << (id >> 6 * word) % 64;
}

static inline struct owner_set
owner_set_of(const struct ring_topology *ring)
{
	struct owner_set set = {};

	for (uint16_t i = 0; i < ring->count; i++) {
		if (!ring_state_owns(ring->members[i].state))
			continue;
		set.count++;
		for (unsigned word = 0; word < OWNER_SET_WORDS; word++)
			set.filter[word] |= owner_set_bit(ring->members[i].id, word);
	}
	return set;
}

static inline bool
owner_set_may_have(const struct owner_set *set, uint64_t id)
{
	for (unsigned word = 0; word < OWNER_SET_WORDS; word++)
		if (!(set->filter[word] & owner_set_bit(id, word)))
			return false;
	return true;
}

#endif
