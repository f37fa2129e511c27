/*
 * usage.h - what the process has used of CPU and memory, for Redis' INFO.
 *
 * Threads: the main thread asks the kernel; workers read what it has noted. Memory: the caller's.
 */
#ifndef SLIPRINGD_USAGE_H
#define SLIPRINGD_USAGE_H

#include "proto/stream_facts.h"
#include "store/store.h"

void usage_update(struct stream_usage *usage, struct store *store);

#endif
