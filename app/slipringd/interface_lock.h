/*
 * interface_lock.h - ensures that only one slipringd uses an interface.
 *
 * How: the lock is an abstract UNIX socket. The kernel scopes it to the network namespace, like interfaces, and
 *   releases it when the process dies. The socket listens, so that a second process can find out who holds it.
 * Threads: main thread. Memory: one descriptor per lock; close(2) releases it.
 */
#ifndef SLIPRINGD_INTERFACE_LOCK_H
#define SLIPRINGD_INTERFACE_LOCK_H

#include <sys/types.h>

#include "base/status.h"
#include "io/io.h"

#define INTERFACE_IN_USE \
	"interface %s is in use by another slipringd, process %d: stop that one, or give this one its own interface"

/* The lock's descriptor, or -1 with *error. */
int interface_lock(const struct io_profile *profile, const char *interface, struct error *error) MUST_USE;
/* Accepts and closes pending connections. Call it periodically, because the backlog is limited. */
void interface_lock_answer(int fd);
/* Returns the process that holds the lock, or 0. */
pid_t interface_lock_holder(const struct io_profile *profile, const char *interface);

#endif
