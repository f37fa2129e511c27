/*
 * compose_sockets.h - which kernel sockets a configuration asks for.
 *
 * Purpose: lists every protocol on every address of sockets.bind. A protocol without a password is kept to loopback
 *   unless sockets.insecure is set.
 * Threads: the main thread. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_COMPOSE_SOCKETS_H
#define SLIPRINGD_CONFIG_COMPOSE_SOCKETS_H

#include "slipringd/config/config.h"
#include "sock/listeners.h"

/* Fills the list, and opens nothing. */
void compose_sockets(const struct config *config, struct sock_listeners *listeners);

enum reach { REACH_NOBODY, REACH_LOOPBACK, REACH_NETWORK };

/* From where clients reach a port of that list. */
enum reach compose_sockets_reach(const struct sock_listeners *listeners, enum sock_kind kind, uint32_t port);
/* Adds a warning for each protocol that is kept to loopback although other addresses are bound. */
void compose_sockets_warn(const struct config *config, struct problems *problems);

#endif
