/*
 * limits.h - fits a node into the memory and CPU limits of its control group.
 *
 * Purpose: the kernel kills a process that exceeds its memory limit, and stops one that has used up its CPU quota until
 *   the next period, usually 100 ms. Both happen under load, long after the start. So defaults shrink to fit the limit,
 *   a budget that cannot fit is refused, and the remaining risks get a warning.
 * Threads: any. Memory: the caller's. The limits are an argument; nothing is read here.
 */
#ifndef SLIPRINGD_CONFIG_LIMITS_H
#define SLIPRINGD_CONFIG_LIMITS_H

#include "machine/cgroup.h"
#include "slipringd/config/config.h"
#include "store/arena.h"

/* The memory that percentages refer to: the machine's RAM or the limit, whichever is lower. */
uint64_t limits_ram_bytes(const struct cgroup_limits *limits, uint64_t machine_bytes);

/*
 * Lowers `memory` and `tcp.memory` if they were not given. Adds an error if a full cache cannot fit. A data directory
 * of a release before 0.5.0 may be full of that release's larger default, so with one, `memory` is lowered no further.
 */
void limits_fit(const struct cgroup_limits *limits, struct config *config, bool loads_earlier_data,
    struct problems *problems);

/* Adds warnings about a memory limit that load may exceed and about a CPU quota. */
void limits_warn(const struct cgroup_limits *limits, const struct config *config, struct problems *problems);

/* The value of resp.step_memory, or its default. */
uint64_t limits_step_memory(const struct cgroup_limits *limits, const struct config *config);

/* The value of replication_config.backlog. */
uint32_t limits_backlog_bytes(const struct config *config);

/* The value of store_config.overhead_max. */
uint64_t limits_write_overhead(const struct cgroup_limits *limits, const struct config *config);

/* Chooses what the node puts on transparent huge pages, which are faster but take more memory. */
enum arena_huge limits_huge_pages(const struct cgroup_limits *limits, const struct config *config);

#endif
