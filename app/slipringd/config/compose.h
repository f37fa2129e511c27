/*
 * compose.h - from what the operator said to what the modules want.
 *
 * Purpose: struct config and a profile become struct node_config; CPUs left
 *   open are chosen, the shared key is read, memory for EAL is computed.
 * Threads: main thread at start. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_H
#define SLIPRINGD_CONFIG_COMPOSE_H

#include <sys/types.h>

#include "slipringd/config/config.h"
#include "slipringd/node.h"

/* For struct serve_config: quorum is what reads are without a level. */
static inline enum level
compose_read_level(const struct config *config)
{
	return config->cluster_read_consistency == LEVEL_QUORUM ? LEVEL_DEFAULT : (enum level)config->cluster_read_consistency;
}

/* Errors name the key to change, or say what to run. */
enum status compose_node(const struct config *config, const struct io_profile *profile,
    struct node_config *node, struct error *error) MUST_USE;
/*
 * Its part for lib/io: the workers' CPUs and interfaces, and how much memory DPDK takes for packets and tables; the
 * budget for items is not part of that.
 */
enum status compose_io(const struct config *config, const struct io_profile *profile, struct io_config *io,
    struct error *error) MUST_USE;

/*
 * Adds what about CPUs, memory and names would stop compose_node() or make it warn; files are secrets_check()'s. Changes
 * nothing. What the process `self` holds (0: none) counts as free.
 */
void compose_look(const struct config *config, const struct io_profile *profile, pid_t self, struct problems *problems);

#endif
