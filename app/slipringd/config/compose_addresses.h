/*
 * compose_addresses.h - the addresses that a node advertises, and those of its seeds.
 *
 * Purpose: nodes gossip addresses, never names, so a node resolves its own name once, at its start. Founders are
 *   matched by address. A seed that has the node's own name therefore gets the node's own address, whatever a name
 *   server says. Redis clients are given the name.
 * Threads: the main thread, at the start. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_ADDRESSES_H
#define SLIPRINGD_CONFIG_COMPOSE_ADDRESSES_H

#include "slipringd/config/config.h"
#include "slipringd/core/node.h"

/*
 * Fills in the node's addresses, its host name for clients, and its seeds. Errors name the setting to change.
 * If `problems` is given, an unresolved name adds a warning to it. Otherwise warnings go to the log, and the call waits
 * up to a minute for the node's own names. SIGTERM or SIGINT, if blocked, ends that wait with an error.
 */
enum status compose_addresses(const struct config *config, struct core_config *core, struct problems *problems,
    struct error *error) MUST_USE;

#endif
