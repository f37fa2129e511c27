/*
 * ports.h - the ports of a configuration: what guards each, and who can reach it.
 *
 * Purpose: all protocols lead to the same keys, so one rule decides for the card and for the kernel's sockets:
 *   1. A port that asks for a secret is open on every address. So is one that auth.open names.
 *   2. Any other port is closed if the node has a secret for clients.
 *   3. Otherwise it is open on loopback, or with sockets.insecure on every address.
 * Threads: any. Memory: by value.
 */
#ifndef SLIPRINGD_CONFIG_PORTS_H
#define SLIPRINGD_CONFIG_PORTS_H

#include "base/pkt.h"
#include "slipringd/config/config.h"
#include "sock/listeners.h"

enum door_id {
	DOOR_RESP_TLS, DOOR_RESP_TLS_SECOND, DOOR_MEMCACHED_TLS, DOOR_RESP, DOOR_RESP_SECOND, DOOR_MEMCACHED,
	DOOR_MEMCACHED_UDP, DOOR_NATIVE,
	DOOR_CLIENT_PORTS, /* the count of those above, which follow the rule */
	DOOR_ECHO = DOOR_CLIENT_PORTS, DOOR_RESP_SOCKET, DOOR_MEMCACHED_SOCKET, DOOR_CLUSTER,
	DOOR_COUNT
};

enum guard {
	GUARD_NONE,
	GUARD_USERS, /* as much as the default user needs a password, which users_file.h checks */
	GUARD_PASSWORD,
	GUARD_CERTIFICATE,
	GUARD_KEY,
	GUARD_PERMISSIONS,
};

/* A card serves the ports that reach the network. */
enum reach { REACH_NOBODY, REACH_LOOPBACK, REACH_NETWORK };

struct door {
	const char *setting;  /* of its port or path */
	const char *protocol; /* its name in auth.open; NULL: it has none */
	const char *secret;   /* the setting that guards it; NULL: there is none */
	enum sock_kind kind;
	enum service service;
	uint16_t port;        /* 0: disabled. A Unix socket has the TCP port whose rules apply */
	const char *path;     /* of a Unix socket; it refers to the configuration */
	enum guard guard;
	enum reach reach;
	bool is_sentinel;     /* it shows no keys, and asks for a login only with auth.required */
};

struct door ports_door(const struct config *config, enum door_id id);
/* Whether a password, users, a client CA or a native key is set. */
bool ports_have_secret(const struct config *config);
bool ports_is_protocol(const char *name);
bool ports_is_left_open(const struct config *config, const char *protocol);

/* 0: closed. */
struct client_ports {
	uint16_t resp, resp_cluster, memcached;
};

/* The TCP ports that have at least this reach. */
struct client_ports ports_tcp(const struct config *config, bool tls, enum reach reach);

static inline struct client_ports
ports_plain(const struct config *config)
{
	return ports_tcp(config, false, REACH_LOOPBACK);
}

static inline struct client_ports
ports_tls(const struct config *config)
{
	return ports_tcp(config, true, REACH_LOOPBACK);
}

#endif
