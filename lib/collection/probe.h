/*
 * probe.h - follows a key from the root of a tree (paged.h) to its leaf, one page at a time.
 *
 * Purpose: the caller loads pages into the CPU's cache, for many probes side by side. Nothing depends on the results.
 * Threads: any. Memory: the caller's; the member is borrowed. Pure.
 */
#ifndef COLLECTION_PROBE_H
#define COLLECTION_PROBE_H

#include "base/tree_format.h"

struct probe {
	uint8_t front[8];
	uint32_t front_len;
	struct view member;
};

/* These begin a probe, which goes down from roots[0] of a collection with this id, and from roots[1]. */
void probe_member(struct probe *probe, uint64_t id, struct view member);
void probe_score(struct probe *probe, double score, struct view member);

/* The next page below one that page_is_sound(), or 0 if that is the leaf. */
uint32_t probe_child(const struct probe *probe, struct view page);
/* The score that the leaf of a probe by member has. Returns false if it has none. */
bool probe_find_score(const struct probe *probe, struct view leaf, double *score);

#endif
