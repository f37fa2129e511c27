/*
 * compose.h - converts the operator's settings into the configurations of the modules.
 *
 * Purpose: builds struct node_config from struct config and a profile. It chooses the CPUs that were not set, reads the
 *   shared key, and computes the memory for EAL.
 * Threads: main thread at start. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_H
#define SLIPRINGD_CONFIG_COMPOSE_H

#include <sys/types.h>

#include "proto/persistence.h"
#include "slipringd/config/config.h"
#include "slipringd/node.h"

/* The read level for struct serve_config, where LEVEL_DEFAULT means quorum. */
static inline enum level
compose_read_level(const struct config *config)
{
	return config->cluster_read_consistency == LEVEL_QUORUM ? LEVEL_DEFAULT
								: (enum level)config->cluster_read_consistency;
}

/* Errors name the key to change, or say what to run. */
enum status compose_node(const struct config *config, const struct io_profile *profile,
    struct persistence *persistence, struct node_config *node, struct error *error) MUST_USE;
/*
 * Builds only the part for lib/io: the workers' CPUs and interfaces, and DPDK's memory for packets and tables. That
 * does not include the budget for items.
 */
enum status compose_io(const struct config *config, const struct io_profile *profile, struct io_config *io,
    struct error *error) MUST_USE;

/* Adds an error to `problems` if the hash tables do not fit into `memory`, on whatever machine. */
void compose_check_tables(const struct config *config, struct problems *problems);

/*
 * A dry run of compose_node(): adds its errors and warnings about CPUs, memory and host names to `problems`. Files are
 * checked by secrets_check(). Resources held by the process `self` (0: none) count as free.
 */
void compose_look(const struct config *config, const struct io_profile *profile, pid_t self, struct problems *problems);

#endif
