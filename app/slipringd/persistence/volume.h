/*
 * volume.h - warns of a volume that is too small for the log of a full cache.
 *
 * Threads: main.
 */
#ifndef SLIPRINGD_PERSISTENCE_VOLUME_H
#define SLIPRINGD_PERSISTENCE_VOLUME_H

#include "slipringd/config/config.h"

/* `memory_bytes` is the store's budget. state_dir need not exist yet. */
void volume_warn(const struct config *config, uint64_t memory_bytes, struct problems *problems);

#endif
