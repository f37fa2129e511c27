/*
 * compose_cluster.h - converts the cluster settings into the control core's configuration.
 *
 * Purpose: resolves names, parses addresses and reads keys.
 * Threads: main thread at start. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_CLUSTER_H
#define SLIPRINGD_CONFIG_COMPOSE_CLUSTER_H

#include "slipringd/config/config.h"
#include "slipringd/core/node.h"

/* Requires cluster.enabled. Errors name the key to change. */
enum status compose_cluster(const struct config *config, struct core_config *core, struct error *error) MUST_USE;
/* Fails if the epoch file forbids a start with these settings. Changes nothing. */
enum status compose_check_floor(const struct config *config, struct error *error) MUST_USE;
/* Creates state_dir and sets the path of the epoch file in it. */
enum status compose_floor(const struct config *config, struct core_config *core, struct error *error) MUST_USE;

#endif
