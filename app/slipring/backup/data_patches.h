/*
 * data_patches.h - checks that the patches of a log fit their bases, as a node does when it loads the log.
 *
 * How: the first pass notes the keys that have a patch with PATCH_NEEDS_BASE. The second follows their values. Other
 *   patches may lack their bases, after an eviction or during a checkpoint.
 * Threads: one. Memory: the values of those keys.
 */
#ifndef SLIPRING_BACKUP_DATA_PATCHES_H
#define SLIPRING_BACKUP_DATA_PATCHES_H

#include "proto/peer/change.h"

/* All zero at first. */
struct data_patches {
	void *root; /* of tsearch(); NULL: no patch needs its base */
	bool lacks_memory;
};

/* For each change of the first pass. */
void data_patches_note(struct data_patches *patches, const struct change *change);
/* For each change of the second pass. Returns false for a patch that needs its base, and does not fit. */
bool data_patches_follow(struct data_patches *patches, const struct change *change);
void data_patches_free(struct data_patches *patches);

#endif
