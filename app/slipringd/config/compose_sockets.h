/*
 * compose_sockets.h - which kernel sockets a configuration asks for.
 *
 * Purpose: lists each port of ports.h on the addresses of sockets.bind that are within its reach.
 * Threads: the main thread. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_SOCKETS_H
#define SLIPRINGD_CONFIG_COMPOSE_SOCKETS_H

#include "slipringd/config/config.h"
#include "sock/listeners.h"

/* Fills the list, and opens nothing. */
void compose_sockets(const struct config *config, struct sock_listeners *listeners);

#endif
