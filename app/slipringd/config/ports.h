/*
 * ports.h - the ports that a configuration opens for clients.
 *
 * Threads: any. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_PORTS_H
#define SLIPRINGD_CONFIG_PORTS_H

#include "slipringd/config/config.h"

/* 0: closed. */
struct client_ports {
	uint16_t resp, resp_cluster, memcached;
};

struct client_ports ports_plain(const struct config *config);
struct client_ports ports_tls(const struct config *config);
bool ports_serve_native(const struct config *config);

#endif
