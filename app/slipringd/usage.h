/*
 * usage.h - the process's CPU and memory usage, for Redis' INFO.
 *
 * Threads: the main thread queries the kernel; workers read the stored values. Memory: the caller's.
 */
#ifndef SLIPRINGD_USAGE_H
#define SLIPRINGD_USAGE_H

#include "proto/stream_facts.h"
#include "store/store.h"

void usage_update(struct stream_usage *usage, struct store *store);

#endif
