/*
 * filter.h - TLS between a worker's transports and its application.
 *
 * Purpose: turns the turns (base/turn.h) of connections on TLS ports into turns of plaintext, and seals what the
 *   application writes. Other turns pass unchanged. The application sees a connection once its handshake is complete.
 * How: a connection's replies are sealed together, a portion in each round. Sealing copies large values, so the rest
 *   stays in its items while the transport is backlogged, and nothing more is executed meanwhile.
 * A round: tls_filter_resume, tls_filter_next_order; the transports' turns; tls_filter_open; the application;
 *   tls_filter_seal; the transports apply their turns.
 * Threads: a filter belongs to its worker. Handshakes run elsewhere (handshakers.h).
 * Memory: tables taken at creation, whose pages come with their first use. Waiting plaintext is kept in the turns'
 *   blocks, and the transports learn of it from tls_filter_stores(). Sessions come from malloc.
 * Invariants: 1. a connection that the application has seen gets exactly one turn with `closed`. 2. no plaintext
 *   reaches the application before the client is verified.
 * Bounds: `handshakes_max` handshakes have begun; further clients wait. Each has `timeout_ns` from its opening.
 */
#ifndef TLS_FILTER_H
#define TLS_FILTER_H

#include "base/counters.h"
#include "base/turn_store.h"
#include "tls/handshakers.h"

enum { TLS_PORTS_MAX = 3 };

/* Why a connection was ended. */
enum tls_trouble { TLS_TROUBLE_CLEAR_TEXT, TLS_TROUBLE_TOO_SLOW, TLS_TROUBLE_HANDSHAKE, TLS_TROUBLE_RECORD,
	TLS_TROUBLE_COUNT };

struct tls_filter_config {
	struct tls_handshakers *handshakers; /* destroyed before the filter */
	uint16_t ports[TLS_PORTS_MAX];       /* local ports; 0: unused */
	uint32_t handshakes_max;
	uint64_t timeout_ns;
	void (*report)(enum tls_trouble trouble, const struct endpoint *peer, const char *cause);
	/* of each worker */
	uint32_t connections_max;            /* indexes of connections are below it */
	struct counters *counters;
	void (*wake)(void *context);         /* called on another thread when tls_filter_next_order() has news */
	void *context;
};

static inline bool
tls_filter_has_port(const struct tls_filter_config *config, uint16_t port)
{
	for (int i = 0; i < TLS_PORTS_MAX; i++)
		if (port != 0 && port == config->ports[i])
			return true;
	return false;
}

struct tls_filter;

/* NULL: no memory. */
struct tls_filter *tls_filter_create(const struct tls_filter_config *config) MUST_USE;
/* After sock_destroy(), which uses its stores, and before the blocks are freed. Does nothing for NULL. */
void tls_filter_destroy(struct tls_filter *filter);
/* For tcp_config.stores. */
struct turn_store *tls_filter_stores(struct tls_filter *filter);

/* The application resumes a connection. The caller tells the transport too. */
void tls_filter_resume(struct tls_filter *filter, struct connection id);

enum tls_order { TLS_ORDER_NONE, TLS_ORDER_RESUME, TLS_ORDER_RESET };

/* What the transport is to do with a connection whose handshake can go on, or has taken too long. */
enum tls_order tls_filter_next_order(struct tls_filter *filter, uint64_t now_ns, struct connection *id);
/* When there will be an order without a wake; UINT64_MAX: never. */
uint64_t tls_filter_deadline(const struct tls_filter *filter);

/* Makes the application's turns from at most BURST_MAX of the transports. Returns them, and their number in *count. */
struct turn *tls_filter_open(struct tls_filter *filter, uint64_t now_ns, struct turn *turns, uint32_t *count);
/* Completes the transports' turns, after the application has had its own. */
void tls_filter_seal(struct tls_filter *filter, struct turn *turns, uint32_t count);

#endif
