/*
 * probe.h - follows a key from the root of a tree (paged.h) to its leaf, one page at a time.
 *
 * Purpose: the caller loads pages into the CPU's cache, for many probes side by side. No result depends on a probe.
 * Threads: any. Memory: the caller's; the member is borrowed. Pure.
 */
#ifndef COLLECTION_PROBE_H
#define COLLECTION_PROBE_H

#include "collection/pages.h"

struct probe {
	uint8_t front[8];
	uint32_t front_len;
	struct view member;
};

/* These begin a probe, which goes down from roots[0] of a collection with this id, and from roots[1]. */
void probe_member(struct probe *probe, uint64_t id, struct view member);
void probe_score(struct probe *probe, double score, struct view member);

/* The level of a page that page_is_sound(); 0 for a leaf. */
uint32_t probe_level(struct view page);
/* The next page below an inner one. Leaves a hint for the search that will follow. */
uint32_t probe_child(const struct probe *probe, struct view page, struct tree_hints *hints);
/* The score that the leaf of a probe by member has. Returns false if it has none. */
bool probe_find_score(const struct probe *probe, struct view leaf, double *score);

#endif
