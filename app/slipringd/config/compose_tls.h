/*
 * compose_tls.h - a node's TLS for Redis and memcached clients: ports, limits, credentials and the CPUs of handshakes.
 *
 * Threads: the main thread, before DPDK pins it. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_TLS_H
#define SLIPRINGD_CONFIG_COMPOSE_TLS_H

#include "slipringd/config/config.h"
#include "slipringd/node.h"

/* Chooses the CPUs of the handshake threads, given those of the other threads. */
enum status compose_tls_cpus(const struct config *config, const struct io_config *io, struct node_tls *tls,
    struct error *error) MUST_USE;
/* Fills node->tls. The node's CPUs and cluster keys are known. */
enum status compose_tls(const struct config *config, struct node_config *node, struct error *error) MUST_USE;

#endif
