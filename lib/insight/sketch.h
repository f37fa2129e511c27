/*
 * sketch.h - the heaviest names of a stream of samples, in fixed memory.
 *
 * How: Space-Saving (Metwally, Agrawal and El Abbadi, 2005), in sets of SKETCH_WAYS entries so that an update is short.
 *   A new name replaces the entry with the lowest score in its set, and inherits that score. Its traffic starts at 0.
 * Threads: the caller's lock. Memory: by value; all zero is empty.
 * Invariants: 1. An entry's traffic is at most what was added for its name. 2. A free entry has the score 0.
 * Bounds: a name stays while it has more than 1 / SKETCH_WAYS of its set's score, so about 0.2 % of all.
 */
#ifndef INSIGHT_SKETCH_H
#define INSIGHT_SKETCH_H

#include "base/limits.h"
#include "base/view.h"

enum { SKETCH_SETS = 64, SKETCH_WAYS = 8, SKETCH_NAME_MAX = DATABASE_PREFIX_LEN + 128 };

struct traffic {
	uint64_t requests, bytes;
};

struct sketch_entry {
	uint64_t hash;     /* tells names apart, also those that are cut */
	struct traffic traffic;
	uint32_t largest;  /* bytes of one request and its reply */
	uint32_t name_len; /* before it was cut */
	uint8_t name[SKETCH_NAME_MAX];
};

struct sketch {
	struct sketch_set {
		uint64_t hashes[SKETCH_WAYS], scores[SKETCH_WAYS];
	} sets[SKETCH_SETS];
	struct sketch_entry entries[SKETCH_SETS][SKETCH_WAYS];
};

struct sketch_sample {
	uint64_t hash;
	struct view name;
	struct traffic traffic; /* that the sample stands for */
	uint32_t size;          /* bytes of the sampled request and its reply */
};

static inline void
traffic_add(struct traffic *sum, struct traffic more)
{
	sum->requests += more.requests;
	sum->bytes += more.bytes;
}

static inline struct view
sketch_name(const struct sketch_entry *entry)
{
	return view_of(entry->name, entry->name_len < SKETCH_NAME_MAX ? entry->name_len : SKETCH_NAME_MAX);
}

/* With a score of 0, the sample counts only if its name has an entry. */
void sketch_add(struct sketch *sketch, const struct sketch_sample *sample, uint64_t score);
/* All zero for a name that has no entry. */
struct traffic sketch_find(const struct sketch *sketch, uint64_t hash);
/* Halves all scores and all traffic so many times, fewer than 64. */
void sketch_decay(struct sketch *sketch, uint32_t halvings);

#endif
