/*
 * listeners.h - the bound sockets of a node, which all its workers share.
 *
 * Purpose: opens TCP, UDP and Unix sockets, with errors that name the setting to change.
 *   SO_REUSEPORT is never set: a second node started by mistake would silently get half of the clients.
 * Threads: opened and closed on the main thread. In between, worker 0 owns the TCP and Unix sockets, each UDP
 *   socket is read by one worker, and any worker may send from it.
 * Memory: the caller's.
 */
#ifndef SOCK_LISTENERS_H
#define SOCK_LISTENERS_H

#include <stdatomic.h>

#include "base/limits.h"
#include "base/status.h"
#include "sock/address.h"

enum {
	SOCK_BIND_MAX = 8,
	/* On each address: native ports, memcached over UDP, echo, peers and six TCP ports. And two Unix sockets. */
	SOCK_LISTENERS_MAX = SOCK_BIND_MAX * (WORKER_MAX + 9) + 2,
	SOCK_PATH_SIZE = 108,
	SOCK_LOCALS_MAX = UINT8_MAX,
};

_Static_assert((int)SOCK_LISTENERS_MAX < (int)ENDPOINT_ANY_SOCKET, "endpoint.socket can name each of them");

enum sock_kind { SOCK_KIND_UDP, SOCK_KIND_TCP, SOCK_KIND_UNIX };

struct sock_listener {
	const char *setting;       /* the configuration key of the port or path, for errors */
	uint8_t kind;              /* enum sock_kind */
	uint8_t service;           /* enum service */
	uint8_t worker;            /* UDP: the worker that reads it */
	bool optional;             /* it is left out if the machine does not have the address */
	uint8_t ip[16];
	uint16_t port;             /* of a Unix socket: the TCP port whose rules apply */
	char path[SOCK_PATH_SIZE]; /* Unix */
	uint16_t mode;             /* Unix: its permissions */
	int fd;                    /* -1: closed */
};

struct sock_listeners {
	struct sock_listener list[SOCK_LISTENERS_MAX];
	uint32_t count;
	bool is_deferred; /* the kernel refuses connections and datagrams until sock_listeners_begin() */
	/* Addresses at which wildcard UDP sockets were reached; endpoint.local counts them from 1. Only appended to. */
	uint8_t locals[SOCK_LOCALS_MAX][16];
	_Atomic uint32_t local_count;
	atomic_flag appending;
};

/* Binds all sockets of the list. A Unix socket's path must be free. After an error none is open. */
enum status sock_listeners_open(struct sock_listeners *listeners, struct error *error) MUST_USE;
/* Lets clients reach deferred sockets. They stay open after an error. */
enum status sock_listeners_begin(const struct sock_listeners *listeners, struct error *error) MUST_USE;
/* Closes one socket, and removes its path. Does nothing if it is closed. */
void sock_listener_close(struct sock_listener *listener);
void sock_listeners_close(struct sock_listeners *listeners);

#endif
