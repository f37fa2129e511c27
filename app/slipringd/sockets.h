/*
 * sockets.h - opens and closes a node's kernel sockets.
 *
 * Threads: the main thread. Memory: the caller's, and the group until sockets_close().
 */
#ifndef SLIPRINGD_SOCKETS_H
#define SLIPRINGD_SOCKETS_H

#include "sock/sock.h"

/* Binds the listeners, replacing Unix sockets that a killed process has left. NULL: see *error. */
struct sock_group *sockets_open(struct sock_listeners *listeners, uint32_t workers, struct error *error) MUST_USE;
/* Does nothing if the group is NULL. */
void sockets_close(struct sock_listeners *listeners, struct sock_group *group);
/* Whether sockets_open() could bind the listeners now. It leaves nothing open. */
enum status sockets_try(struct sock_listeners *listeners, struct error *error) MUST_USE;
/* Raises the limit of open files as far as the process may, and returns how many are left for connections. */
uint32_t sockets_descriptors(const struct sock_listeners *listeners, uint32_t workers);

#endif
