/*
 * segments.h - keeps the kernel from merging TCP segments (GRO, LRO) on the node's interfaces while it runs.
 *
 * Purpose: AF_PACKET receives after GRO, and a merged packet does not fit a frame of its ring. AF_XDP receives before
 *   GRO and is not affected.
 * How: the enabled features are recorded in run_dir before they are turned off, so that a start after kill -9 can still
 *   restore them.
 * Threads: main thread. Memory: by value; a file in run_dir while a feature is turned off.
 */
#ifndef SLIPRINGD_SEGMENTS_H
#define SLIPRINGD_SEGMENTS_H

#include "slipringd/config/config.h"

struct segments {
	struct {
		char interface[VALUE_ITEM_SIZE];
		uint32_t were_on; /* merging.h */
	} list[WORKER_MAX];
	uint32_t count;
	char note[VALUE_TEXT_SIZE + VALUE_NAME_SIZE + 12];
};

/* Reads which features an earlier process of this node turned off and did not restore. */
void segments_init(struct segments *segments, const struct config *config);
/* Turns merging off on one more interface. */
void segments_split(struct segments *segments, const char *interface);
/* Restores the features and removes the file. */
void segments_restore(struct segments *segments);

#endif
